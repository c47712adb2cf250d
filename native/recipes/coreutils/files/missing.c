// SPDX-License-Identifier: MIT
// Stand-ins for the gnulib modules that mostly deal with other systems.
#include <config.h>

#include <langinfo.h>
#include <locale.h>
#include <stdarg.h>
#include <sys/statvfs.h>

#include <xalloc.h>

#define MEMORY_BYTES (32 << 20) // sort uses temporary files for what does not fit into three quarters of this

unsigned error_message_count;

const char *getprogname(void) { return program_invocation_short_name; }

void verror(int status, int number, const char *format, va_list rest) {
    char *text;
    fflush(stdout);
    if (vasprintf(&text, format, rest) < 0)
        text = NULL;
    fprintf(stderr, number ? "%s: %s: %s\n" : "%s: %s\n", getprogname(), text ?: strerror(errno), strerror(number));
    free(text);
    error_message_count++;
    if (status)
        exit(status);
}

void error(int status, int number, const char *format, ...) {
    va_list rest;
    va_start(rest, format);
    verror(status, number, format, rest);
    va_end(rest);
}

char *xasprintf(const char *format, ...) {
    char *text;
    va_list rest;
    va_start(rest, format);
    if (vasprintf(&text, format, rest) < 0)
        xalloc_die();
    va_end(rest);
    return text;
}

void *rawmemchr(const void *start, int byte) { return memchr(start, byte, PTRDIFF_MAX); }

// Locales: only the character set can differ from the C locale.
const char *locale_charset(void) { return nl_langinfo(CODESET); }
bool hard_locale(int category) { return category == LC_CTYPE && MB_CUR_MAX > 1; }
const char *proper_name_utf8(const char *ascii, const char *utf8) { return ascii; }
int rpmatch(const char *reply) { return *reply == 'y' || *reply == 'Y'; }

static int fail(int number) {
    errno = number;
    return -1;
}

// The machine
int settime(const struct timespec *time) { return fail(EPERM); }
double physmem_total(void) { return MEMORY_BYTES; }
double physmem_available(void) { return MEMORY_BYTES; }
unsigned long num_processors(int query) { return 1; }
void *read_file_system_list(bool with_types) { return NULL; }
void free_mount_entry(void *entry) {}
int statvfs(const char *path, struct statvfs *result) { return fail(ENOSYS); }
void xstdopen(void) {}

// Files: they have one owner, and no access control lists.
bool can_write_any_file(void) { return false; }
int file_has_acl(const char *path, const struct stat *status) { return 0; }
int set_acl(const char *path, int fd, mode_t mode) { return fd < 0 ? chmod(path, mode) : fchmod(fd, mode); }
int copy_acl(const char *from, int from_fd, const char *to, int fd, mode_t mode) { return set_acl(to, fd, mode); }
int fchownat(int directory, const char *path, uid_t user, gid_t group, int flags) { return fchown(directory, user, group); }
int mknodat(int directory, const char *path, mode_t mode, dev_t device) { return fail(EPERM); }
ssize_t copy_file_range(int from, off_t *a, int to, off_t *b, size_t size, unsigned flags) { return fail(ENOSYS); }
