// SPDX-License-Identifier: MIT
// The entry points of bash and of its forked children.
#include "config.h"

#include <stdlib.h>
#include <unistd.h>
#include <ww_fork.h>

#include "shell.h"

#include "execute_cmd.h"
#include "trap.h"

int shell_main(int, char **, char **);

size_t ww_stream_buffer_bytes = 0;
_Bool ww_survives_write_errors = 1;

int main(int argc, char **argv) { return shell_main(argc, argv, environ); }

// The callers of the function that forked do not exist in a child, so jumps to them arrive here.
int ww_child_main(void) {
    if (setjmp(ww_fork.lost_jump) == 0)
        return ww_resume();
    if (ww_fork.lost_target == subshell_top_level) // to run a script that has no `#!` line
        return shell_main(subshell_argc, subshell_argv, subshell_envp);
    return ww_fork.lost_target == return_catch ? return_catch_value : run_exit_trap();
}
