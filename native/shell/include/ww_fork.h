// SPDX-License-Identifier: MIT
// fork() for an engine that cannot copy its call stack.
//
// A function that forks is compiled without optimisation, so that all its variables are in linear memory.
// The host copies that memory into a new instance. There the function is called again: it overwrites its
// frame with the parent's, and jumps to the fork, which now returns 0.
//
//     WW_FORKING(run, 0, 0)
//     static int WW_FORKS run(char *command, int flags) {
//         WW_FORK_ENTRY;
//         ...
//         WW_FORK_POINT(run);
//         pid = fork();
//
// The child cannot return to the function's callers, and pointers to the function's variables
// that were taken before the fork point to stale copies.
#pragma once

#define WW_FORKS __attribute__((optnone, noinline))

// Defines how to call a declared function again. The arguments only have to match its signature.
#define WW_FORKING(function, ...) \
    static int function##_again(void) { return (int)function(__VA_ARGS__); }

#define WW_FORK_ENTRY \
    if (ww_fork.resuming) { \
        ww_restore_frame(__builtin_frame_address(0)); \
        goto ww_fork_point; \
    }

#define WW_FORK_POINT(function) \
    ww_fork.again = function##_again; \
    ww_fork.frame = __builtin_frame_address(0); \
    ww_fork_point:

extern struct ww_fork {
    int resuming; // true in a child, until it has reached fork()
    int (*again)(void);
    char *frame;
    char *inherited_stack; // in a child, the frames from here up are those of the parent's calls
    jmp_buf lost_jump;     // siglongjmp goes here instead of to such a frame
    void *lost_target;     // the buffer that it was given
} ww_fork;

void ww_restore_frame(char *frame);

// Continues at the fork point, and returns the result of the function that forked.
int ww_resume(void);

// A program that forks defines this. It sets `lost_jump`, calls ww_resume(), and returns the child's exit code.
int ww_child_main(void);
