// SPDX-License-Identifier: MIT
// Calls that take a path. Unlike libc's, they leave absolute paths and the working directory to the host.
#include <dirent.h>
#include <wasi/libc-nocwd.h>

#include "layer.h"

static int linux_flags(int flags) {
    static const struct {
        int ours, theirs;
    } table[] = {
        {O_CREAT, 0100},     {O_EXCL, 0200},         {O_TRUNC, 01000},      {O_APPEND, 02000},
        {O_NONBLOCK, 04000}, {O_DIRECTORY, 0200000}, {O_NOFOLLOW, 0400000}, {O_CLOEXEC, 02000000},
    };
    int result = (flags & O_RDWR) == O_RDWR ? 2 : flags & O_WRONLY ? 1 : 0;
    for (size_t i = 0; i < sizeof table / sizeof *table; i++)
        if (flags & table[i].ours)
            result |= table[i].theirs;
    return result;
}

static int open_file(int directory, const char *path, int flags, va_list rest) {
    int fd, mode = flags & O_CREAT ? va_arg(rest, int) & 07777 : 0;
    return INTERRUPTIBLE(host_file_open(directory, path, strlen(path), linux_flags(flags), mode, &fd)) ?: fd;
}

int openat(int directory, const char *path, int flags, ...) {
    va_list rest;
    va_start(rest, flags);
    int fd = open_file(directory, path, flags, rest);
    va_end(rest);
    return fd;
}

int open(const char *path, int flags, ...) {
    va_list rest;
    va_start(rest, flags);
    int fd = open_file(AT_FDCWD, path, flags, rest);
    va_end(rest);
    return fd;
}

DIR *opendir(const char *path) {
    int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0)
        return NULL;
    DIR *directory = fdopendir(fd);
    if (!directory)
        close(fd);
    return directory;
}

int mkdirat(int directory, const char *path, mode_t mode) {
    if (posix_result(__wasi_path_create_directory(directory, path)))
        return -1;
    if ((mode | ww_process.umask) != 0777)
        fchmodat(directory, path, mode & ~ww_process.umask, 0);
    return 0;
}

int mkdir(const char *path, mode_t mode) { return mkdirat(AT_FDCWD, path, mode); }

int mkfifoat(int directory, const char *path, mode_t mode) {
    return posix_result(host_file_mkfifo(directory, path, strlen(path), mode & 07777));
}

int mkfifo(const char *path, mode_t mode) { return mkfifoat(AT_FDCWD, path, mode); }

int mknod(const char *path, mode_t mode, dev_t device) {
    return S_ISFIFO(mode) ? mkfifo(path, mode) : posix_result(EPERM);
}

int unlinkat(int directory, const char *path, int flags) {
    return posix_result((flags & AT_REMOVEDIR ? __wasi_path_remove_directory : __wasi_path_unlink_file)(directory, path));
}

int rmdir(const char *path) { return unlinkat(AT_FDCWD, path, AT_REMOVEDIR); }

int unlink(const char *path) { return unlinkat(AT_FDCWD, path, 0); }

int remove(const char *path) { return unlink(path) == 0 ? 0 : errno == EISDIR ? rmdir(path) : -1; }

int renameat(int from_directory, const char *from, int to_directory, const char *to) {
    return __wasilibc_nocwd_renameat(from_directory, from, to_directory, to);
}

int rename(const char *from, const char *to) { return renameat(AT_FDCWD, from, AT_FDCWD, to); }

int linkat(int from_directory, const char *from, int to_directory, const char *to, int flags) {
    return __wasilibc_nocwd_linkat(from_directory, from, to_directory, to, flags);
}

int link(const char *from, const char *to) { return linkat(AT_FDCWD, from, AT_FDCWD, to, 0); }

int symlinkat(const char *target, int directory, const char *path) {
    return __wasilibc_nocwd_symlinkat(target, directory, path);
}

int symlink(const char *target, const char *path) { return symlinkat(target, AT_FDCWD, path); }

ssize_t readlinkat(int directory, const char *path, char *buffer, size_t size) {
    return __wasilibc_nocwd_readlinkat(directory, path, buffer, size);
}

ssize_t readlink(const char *path, char *buffer, size_t size) { return readlinkat(AT_FDCWD, path, buffer, size); }

int chdir(const char *path) { return posix_result(*path ? host_cwd_set(AT_FDCWD, path, strlen(path)) : ENOENT); }

int fchdir(int fd) { return posix_result(host_cwd_set(fd, "", 0)); }

char *getcwd(char *buffer, size_t size) {
    char path[PATH_MAX];
    size_t length;
    int error = host_cwd_get(path, sizeof path - 1, &length);
    // After ERANGE, callers would try ever larger buffers.
    if (posix_result(error == ERANGE ? ENAMETOOLONG : error))
        return NULL;
    path[length] = '\0';
    if (!buffer)
        return strdup(path);
    return posix_result(length < size ? 0 : ERANGE) ? NULL : strcpy(buffer, path);
}

// Replaces the XXXXXX at the end of a name. With 62^6 random names, trying a second one is not worthwhile.
static int randomize(char *name) {
    static const char letters[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789";
    unsigned char random[6];
    size_t length = strlen(name);
    if (length < sizeof random || strcmp(name + length - sizeof random, "XXXXXX"))
        return posix_result(EINVAL);
    if (getentropy(random, sizeof random)) // a generator's state would be the same in forked children
        return -1;
    for (size_t i = 0; i < sizeof random; i++)
        name[length - 1 - i] = letters[random[i] % (sizeof letters - 1)];
    return 0;
}

char *mktemp(char *name) {
    if (randomize(name))
        *name = '\0';
    return name;
}

int mkostemp(char *name, int flags) { return randomize(name) ?: open(name, flags | O_RDWR | O_CREAT | O_EXCL, 0600); }

int mkstemp(char *name) { return mkostemp(name, 0); }

FILE *tmpfile(void) {
    char name[] = "/tmp/tmpXXXXXX";
    int fd = mkstemp(name);
    if (fd < 0)
        return NULL;
    unlink(name);
    return fdopen(fd, "w+");
}

char *mkdtemp(char *name) { return randomize(name) || mkdir(name, 0700) ? NULL : name; }
