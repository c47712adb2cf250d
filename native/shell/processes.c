// SPDX-License-Identifier: MIT
// A process's identity and end; vfork, exec and wait.
#include <sys/wait.h>

#include "layer.h"

#define MAX_LISTED_ARGUMENTS 32

struct process_info ww_process;
uint64_t ww_children_cpu_ns;
jmp_buf ww_vfork_return;
pid_t ww_vfork_child;
bool ww_in_vfork;

// What a kernel would keep apart from a child that shares its parent's memory.
static struct {
    struct process_info process;
    struct signal_state signals;
} vfork_parent;

pid_t getpid(void) { return ww_process.pid; }

pid_t getppid(void) { return ww_process.parent; }

pid_t getpgrp(void) { return ww_process.group; }

pid_t getpgid(pid_t pid) {
    int group;
    return posix_result(host_proc_group(pid, QUERY, &group)) ?: group;
}

int setpgid(pid_t pid, pid_t group) {
    int unused;
    if (posix_result(group < 0 ? EINVAL : host_proc_group(pid, group, &unused)))
        return -1;
    if (pid == 0 || pid == getpid())
        ww_process.group = group ?: getpid();
    return 0;
}

pid_t setsid(void) { return setpgid(0, 0) ?: getpid(); }

pid_t ww_vfork(void) {
    ww_publish_actions();
    if (posix_result(host_proc_vfork(&ww_vfork_child)))
        return -1;
    vfork_parent.process = ww_process;
    vfork_parent.signals = ww_signals;
    ww_process.parent = ww_process.pid;
    ww_process.pid = ww_vfork_child;
    ww_signals.pending = 0;
    ww_in_vfork = true;
    return 0;
}

static _Noreturn void return_from_vfork(void) {
    ww_process = vfork_parent.process;
    ww_signals = vfork_parent.signals;
    ww_in_vfork = false;
    longjmp(ww_vfork_return, 1);
}

void _Exit(int code) {
    if (!ww_in_vfork)
        __wasi_proc_exit(ww_checked_exit_code(code & 255));
    host_proc_vfork_exit(code & 255);
    return_from_vfork();
}

void _exit(int code) { _Exit(code); }

// Returns the strings in one allocated block.
static char *join(char *const strings[], size_t *size) {
    *size = 0;
    for (char *const *each = strings; each && *each; each++)
        *size += strlen(*each) + 1;
    char *block = malloc(*size), *end = block;
    for (char *const *each = strings; block && each && *each; each++)
        end = stpcpy(end, *each) + 1;
    return block;
}

int execve(const char *path, char *const argv[], char *const envp[]) {
    size_t arguments_size, environment_size;
    ww_handle_signals();
    char *arguments = join(argv, &arguments_size), *environment = join(envp, &environment_size);
    int error = ENOMEM;
    if (arguments && environment)
        error = host_proc_exec(path, strlen(path), arguments, arguments_size, environment, environment_size);
    free(environment);
    free(arguments);
    if (error == 0)
        return_from_vfork();
    return posix_result(error);
}

int execv(const char *path, char *const argv[]) { return execve(path, argv, environ); }

// Like execv, but a file without a `#!` line is a shell script.
static int exec_program_or_script(const char *path, char *const argv[]) {
    execv(path, argv);
    if (errno != ENOEXEC)
        return -1;
    size_t count = 0;
    while (argv[count])
        count++;
    char *longer[count + 3];
    longer[0] = "sh";
    longer[1] = (char *)path;
    longer[2] = NULL;
    memcpy(longer + 2, argv + 1, count * sizeof *argv);
    return execv("/bin/sh", longer);
}

int execvp(const char *name, char *const argv[]) {
    if (!*name || strchr(name, '/'))
        return exec_program_or_script(name, argv);
    int error = ENOENT;
    for (const char *folder = getenv("PATH") ?: "/usr/bin:/bin";; folder++) {
        char path[PATH_MAX];
        int length = strcspn(folder, ":");
        if (snprintf(path, sizeof path, "%.*s%s%s", length, folder, length ? "/" : "", name) < PATH_MAX) {
            exec_program_or_script(path, argv);
            if (errno == EACCES)
                error = EACCES;
            else if (errno != ENOENT && errno != ENOTDIR)
                return -1;
        }
        folder += length;
        if (!*folder)
            return posix_result(error);
    }
}

static int exec_list(int (*exec)(const char *, char *const[]), const char *name, const char *first, va_list rest) {
    char *argv[MAX_LISTED_ARGUMENTS] = {(char *)first};
    for (int i = 1; i < MAX_LISTED_ARGUMENTS; i++)
        if (!(argv[i] = va_arg(rest, char *)))
            return exec(name, argv);
    return posix_result(E2BIG);
}

int execl(const char *path, const char *first, ...) {
    va_list rest;
    va_start(rest, first);
    exec_list(execv, path, first, rest);
    va_end(rest);
    return -1;
}

int execlp(const char *name, const char *first, ...) {
    va_list rest;
    va_start(rest, first);
    exec_list(execvp, name, first, rest);
    va_end(rest);
    return -1;
}

pid_t waitpid(pid_t pid, int *status, int flags) {
    struct wait_result result;
    if (INTERRUPTIBLE(host_proc_wait(pid, (flags & WNOHANG) != 0, &result)))
        return -1;
    if (result.pid) {
        ww_children_cpu_ns += result.cpu_ns;
        if (status)
            *status = result.status;
    }
    return result.pid;
}

pid_t wait(int *status) { return waitpid(-1, status, 0); }
