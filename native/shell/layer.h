// SPDX-License-Identifier: MIT
// What the files of the POSIX layer share. Their functions take the place of libc's at link time.
#pragma once
#include <errno.h>
#include <limits.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include <wasi/api.h>

#include "host.h"

#define USER_ID 1000
#define MAX_DESCRIPTORS 1024
#define NS_PER_SECOND 1000000000ULL
#define TRANSFER_UNIT 65536 // the host's limits on one read or write are multiples of this

struct signal_state {
    struct sigaction actions[NSIG];
    sigset_t blocked, pending;
    sigset_t ignored, caught; // as the host knows them
};

extern struct process_info ww_process;
extern struct signal_state ww_signals;
extern bool ww_in_vfork;
extern uint64_t ww_children_cpu_ns;

void ww_start_signals(void);
void ww_start_streams(void);
void ww_publish_actions(void);
bool ww_should_restart(int error);
int ww_checked_exit_code(int code);
char *ww_heap_end(void);

// Converts a host call's errno to the convention of POSIX.
static inline int posix_result(int error) {
    if (error == 0)
        return 0;
    errno = error;
    return -1;
}

// Makes a host call that can block or raise a signal, and runs the handlers. Evaluates to 0 or -1.
#define INTERRUPTIBLE(call) \
    ({ \
        int error_; \
        do { \
            WW_CHECK_SIGNALS(); \
            error_ = (call); \
        } while (ww_should_restart(error_)); \
        posix_result(error_); \
    })
