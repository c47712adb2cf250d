// SPDX-License-Identifier: MIT
// Replaces WASI's <signal.h>, which has neither sigaction nor signal sets.
#pragma once
#include <bits/signal.h>
#include <sys/select.h>
#include <sys/types.h>

// WASI's own sigset_t is a placeholder of one byte.
#define sigset_t ww_sigset_t
typedef unsigned long long sigset_t;
typedef int sig_atomic_t;
typedef void (*sighandler_t)(int);

typedef struct {
    int si_signo, si_code, si_pid, si_status;
} siginfo_t;

struct sigaction {
    sighandler_t sa_handler;
    sigset_t sa_mask;
    int sa_flags;
};

#define NSIG _NSIG
#define SIGRTMIN 34
#define SIGRTMAX 64
#define SIG_DFL ((sighandler_t)0)
#define SIG_ERR ((sighandler_t)-1)
#define SIG_IGN ((sighandler_t)-2) // 1 is a valid function pointer in WebAssembly
#define SIG_BLOCK 0
#define SIG_UNBLOCK 1
#define SIG_SETMASK 2
#define SA_RESTART 1
#define SA_NODEFER 2
#define SA_RESETHAND 4

sighandler_t signal(int, sighandler_t);
int sigaction(int, const struct sigaction *, struct sigaction *);
int sigprocmask(int, const sigset_t *, sigset_t *);
int raise(int);
int kill(pid_t, int);
int killpg(pid_t, int);
int sigemptyset(sigset_t *);
int sigfillset(sigset_t *);
int sigaddset(sigset_t *, int);
int sigdelset(sigset_t *, int);
int sigismember(const sigset_t *, int);

// Handlers run inside calls that can block. A loop that makes no such call must use WW_CHECK_SIGNALS().
extern volatile int ww_signal_flag;
extern int ww_actions_changed;
int ww_handle_signals(void);
#define WW_CHECK_SIGNALS() ((void)((ww_signal_flag | ww_actions_changed) && ww_handle_signals()))
