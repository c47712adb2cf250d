// SPDX-License-Identifier: MIT
#include "libbb.h"

#include "gnu.h"

enum { TIMED_OUT = 124, FAILED = 125 };
enum { PRESERVE_STATUS = 1 << 2, FOREGROUND = 1 << 3 };

static pid_t target; // negative for a process group
static int next_signal;
static double kill_after;
static bool timed_out;

static void pass_on(int number) {
    if (number == SIGALRM) {
        timed_out = true;
        number = next_signal;
    }
    kill(target, number);
    if (kill_after) {
        next_signal = SIGKILL;
        ww_alarm(kill_after);
    }
}

int gnu_timeout(char **argv) {
    char *signal_name = (char *)"TERM", *grace = NULL;
    xfunc_error_retval = FAILED;
    unsigned options = getopt32long(argv, "^+s:k:pfv\0-2",
                                    "signal\0" Required_argument "s"
                                    "kill-after\0" Required_argument "k"
                                    "preserve-status\0" No_argument "p"
                                    "foreground\0" No_argument "f"
                                    "verbose\0" No_argument "v",
                                    &signal_name, &grace);
    next_signal = get_signum(signal_name);
    if (next_signal < 0)
        bb_error_msg_and_die("unknown signal '%s'", signal_name);
    kill_after = grace ? parse_duration_str(grace) : 0;
    double seconds = parse_duration_str(argv[optind]);

    pid_t child = xvfork();
    if (child == 0) {
        if (!(options & FOREGROUND))
            setpgid(0, 0);
        BB_EXECVP_or_die(argv + optind + 1);
    }
    target = options & FOREGROUND ? child : -child;
    bb_signals(1 << SIGALRM | 1 << SIGHUP | 1 << SIGINT | 1 << SIGQUIT | 1 << SIGTERM, pass_on);
    ww_alarm(seconds);

    int status;
    if (safe_waitpid(child, &status, 0) < 0)
        return FAILED;
    int code = WIFSIGNALED(status) ? 128 + WTERMSIG(status) : WEXITSTATUS(status);
    return timed_out && !(options & PRESERVE_STATUS) && code != 128 + SIGKILL ? TIMED_OUT : code;
}
