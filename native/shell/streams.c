// SPDX-License-Identifier: MIT
// stdio with buffers that are worth a host call, and streams to and from commands.
#include <sys/wait.h>

#include "layer.h"

#define BUFFERED_DESCRIPTORS 16

// A program that forks defines this as 0, and keeps libc's small buffers: each child would copy large ones.
__attribute__((weak)) size_t ww_stream_buffer_bytes = 65536;

static pid_t commands[MAX_DESCRIPTORS]; // by the descriptor that popen returned

FILE *__fdopen(int, const char *);
int __fmodeflags(const char *);

// fclose does not free such a buffer, so the next stream with the same descriptor reuses it.
static FILE *with_large_buffer(FILE *stream) {
    static char *buffers[BUFFERED_DESCRIPTORS];
    const size_t reserved_for_ungetc = 8, size = ww_stream_buffer_bytes + reserved_for_ungetc;
    if (stream && ww_stream_buffer_bytes && fileno(stream) < BUFFERED_DESCRIPTORS) {
        char **buffer = &buffers[fileno(stream)];
        *buffer = *buffer ?: malloc(size);
        setvbuf(stream, *buffer, _IOFBF, size);
    }
    return stream;
}

void ww_start_streams(void) {
    with_large_buffer(stdin);
    with_large_buffer(stdout);
}

FILE *fdopen(int fd, const char *mode) {
    FILE *stream = __fdopen(fd, mode);
    return fd > STDERR_FILENO ? with_large_buffer(stream) : stream;
}

FILE *fopen(const char *path, const char *mode) {
    int fd = open(path, __fmodeflags(mode), 0666);
    if (fd < 0)
        return NULL;
    FILE *stream = fdopen(fd, mode);
    if (!stream)
        close(fd);
    return stream;
}

// Starts a command that has `fd`, unless it is negative, as its descriptor `target`.
static pid_t start_command(const char *command, int fd, int target) {
    pid_t pid = vfork();
    if (pid)
        return pid;
    if (fd == target)
        fcntl(fd, F_SETFD, 0);
    else if (fd >= 0)
        dup2(fd, target);
    execl("/bin/sh", "sh", "-c", command, NULL);
    _exit(127);
}

static int status_of(pid_t pid) {
    int status;
    while (waitpid(pid, &status, 0) < 0)
        if (errno != EINTR)
            return -1;
    return status;
}

int system(const char *command) {
    if (!command)
        return 1;
    pid_t pid = start_command(command, -1, 0);
    return pid < 0 ? -1 : status_of(pid);
}

FILE *popen(const char *command, const char *mode) {
    int ends[2];
    if (pipe2(ends, O_CLOEXEC))
        return NULL;
    bool writes = *mode == 'w';
    int ours = ends[writes], theirs = ends[!writes];
    pid_t pid = posix_result(ours < MAX_DESCRIPTORS ? 0 : EMFILE)
                    ?: start_command(command, theirs, writes ? STDIN_FILENO : STDOUT_FILENO);
    close(theirs);
    if (pid < 0) {
        close(ours);
        return NULL;
    }
    commands[ours] = pid;
    return fdopen(ours, mode);
}

int pclose(FILE *stream) {
    pid_t pid = commands[fileno(stream)];
    fclose(stream);
    return status_of(pid);
}
