// SPDX-License-Identifier: MIT
// Signals. The host takes default actions and queues caught signals; masks and handlers are here.
#include "layer.h"

#define BIT(number) (1ULL << ((number) - 1))

struct signal_state ww_signals;
volatile int ww_signal_flag;
int ww_actions_changed;

static bool is_signal(int number) { return number > 0 && number < NSIG; }

void ww_start_signals(void) {
    ww_signals.ignored = ww_process.ignored_signals;
    for (int number = 1; number < NSIG; number++)
        if (ww_signals.ignored & BIT(number))
            ww_signals.actions[number].sa_handler = SIG_IGN;
}

// A shell changes dozens of actions for each command, so the host learns only their net effect.
void ww_publish_actions(void) {
    if (!ww_actions_changed)
        return;
    ww_actions_changed = false;
    sigset_t ignored = 0, caught = 0;
    for (int number = 1; number < NSIG; number++) {
        sighandler_t handler = ww_signals.actions[number].sa_handler;
        if (handler == SIG_IGN)
            ignored |= BIT(number);
        else if (handler != SIG_DFL)
            caught |= BIT(number);
    }
    if (ignored != ww_signals.ignored || caught != ww_signals.caught) {
        ww_signals.ignored = ignored;
        ww_signals.caught = caught;
        host_sig_actions(ignored, caught);
    }
}

// Acts on one signal, and returns whether that interrupts a blocked call.
static bool deliver(int number) {
    struct sigaction action = ww_signals.actions[number];
    if (action.sa_handler == SIG_IGN)
        return false;
    if (action.sa_handler == SIG_DFL) { // its handler was removed while it was blocked
        ww_publish_actions();
        host_proc_kill(ww_process.pid, number);
        return false;
    }
    if (action.sa_flags & SA_RESETHAND)
        signal(number, SIG_DFL);
    sigset_t blocked = ww_signals.blocked;
    ww_signals.blocked |= action.sa_mask | (action.sa_flags & SA_NODEFER ? 0 : BIT(number));
    action.sa_handler(number);
    ww_signals.blocked = blocked;
    return !(action.sa_flags & SA_RESTART);
}

// Runs the handlers that are due, and returns whether one of them interrupts a blocked call.
int ww_handle_signals(void) {
    int saved_errno = errno;
    bool interrupts = false;
    ww_publish_actions();
    if (ww_signal_flag) {
        uint64_t taken = 0;
        ww_signal_flag = 0; // first, or a signal that arrives during the call would be missed
        host_sig_take(&taken);
        ww_signals.pending |= taken;
    }
    for (sigset_t due; (due = ww_signals.pending & ~ww_signals.blocked);) {
        int number = __builtin_ctzll(due) + 1;
        ww_signals.pending &= ~BIT(number);
        interrupts |= deliver(number);
    }
    errno = saved_errno;
    return interrupts;
}

bool ww_should_restart(int error) {
    if (error == EINTR || error == EPIPE)
        ww_signal_flag = 1;
    bool interrupted = ww_signal_flag && ww_handle_signals();
    return error == EINTR && !interrupted;
}

int sigaction(int number, const struct sigaction *action, struct sigaction *previous) {
    if (!is_signal(number) || (action && (number == SIGKILL || number == SIGSTOP)))
        return posix_result(EINVAL);
    struct sigaction old = ww_signals.actions[number];
    if (action) {
        ww_signals.actions[number] = *action;
        ww_actions_changed |= action->sa_handler != old.sa_handler;
    }
    if (previous)
        *previous = old;
    return 0;
}

sighandler_t signal(int number, sighandler_t handler) {
    struct sigaction action = {.sa_handler = handler, .sa_flags = SA_RESTART};
    return sigaction(number, &action, &action) ? SIG_ERR : action.sa_handler;
}

int sigprocmask(int how, const sigset_t *set, sigset_t *previous) {
    sigset_t old = ww_signals.blocked;
    if (set)
        ww_signals.blocked = how == SIG_BLOCK ? old | *set : how == SIG_UNBLOCK ? old & ~*set : *set;
    if (previous)
        *previous = old;
    if (ww_signals.pending & ~ww_signals.blocked)
        ww_handle_signals();
    return 0;
}

int kill(pid_t pid, int number) { return INTERRUPTIBLE(host_proc_kill(pid, number)); }

int killpg(pid_t group, int number) { return group < 0 ? posix_result(EINVAL) : kill(-group, number); }

int raise(int number) { return kill(ww_process.pid, number); }

void abort(void) {
    signal(SIGABRT, SIG_DFL);
    raise(SIGABRT);
    __builtin_trap();
}

// Like alarm, with fractions of a second.
double ww_alarm(double seconds) {
    uint64_t left = 0;
    ww_publish_actions();
    host_sig_alarm((seconds < INT_MAX ? seconds : INT_MAX) * NS_PER_SECOND, &left);
    return (double)left / NS_PER_SECOND;
}

unsigned alarm(unsigned seconds) { return __builtin_ceil(ww_alarm(seconds)); }

int sigemptyset(sigset_t *set) {
    *set = 0;
    return 0;
}

int sigfillset(sigset_t *set) {
    *set = ~0ULL;
    return 0;
}

int sigaddset(sigset_t *set, int number) {
    if (!is_signal(number))
        return posix_result(EINVAL);
    *set |= BIT(number);
    return 0;
}

int sigdelset(sigset_t *set, int number) {
    if (!is_signal(number))
        return posix_result(EINVAL);
    *set &= ~BIT(number);
    return 0;
}

int sigismember(const sigset_t *set, int number) { return is_signal(number) && *set & BIT(number); }
