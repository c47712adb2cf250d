// SPDX-License-Identifier: MIT
// What happens before main.
#include <sysexits.h>

#include "layer.h"

char *program_invocation_short_name;

int __main_argc_argv(int, char **); // the compiler's name for main

int __main_void(void) {
    host_proc_start(&ww_signal_flag, &ww_process);
    ww_start_signals();
    ww_start_streams();

    size_t count, size;
    if (__wasi_args_sizes_get(&count, &size) || count == 0)
        return EX_OSERR;
    char **argv = calloc(count + 1, sizeof *argv), *strings = malloc(size);
    if (!argv || !strings || __wasi_args_get((uint8_t **)argv, (uint8_t *)strings))
        return EX_OSERR;
    char *slash = strrchr(argv[0], '/');
    program_invocation_short_name = slash ? slash + 1 : argv[0];
    exit(__main_argc_argv(count, argv));
}
