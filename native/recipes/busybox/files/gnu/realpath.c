// SPDX-License-Identifier: MIT
#include "libbb.h"

#include "gnu.h"

enum { MUST_EXIST = 1, MAY_BE_MISSING = 2, KEEP_LINKS = 4, QUIET = 8 };

static char *resolve(const char *path) {
    if (option_mask32 & KEEP_LINKS)
        return bb_simplify_path(path);
    char *copy = xstrdup(path);
    char *found = option_mask32 & MUST_EXIST ? xmalloc_realpath(path) : xmalloc_realpath_coreutils(copy);
    if (found || !(option_mask32 & MAY_BE_MISSING) || strcmp(path, ".") == 0)
        return found;
    char *parent = resolve(dirname(xstrdup(path)));
    return parent ? bb_simplify_path(concat_path_file(parent, bb_get_last_path_component_strip(copy))) : NULL;
}

static char *relative_to(const char *base, const char *path) {
    char *from = concat_path_file(base, ""), *to = concat_path_file(path, "");
    size_t common = 0;
    for (size_t i = 0; from[i] && from[i] == to[i]; i++)
        if (from[i] == '/')
            common = i + 1;
    to += common;
    for (from += common; *from; from++)
        if (*from == '/')
            to = xasprintf("../%s", to);
    return *to ? xstrndup(to, strlen(to) - 1) : xstrdup(".");
}

int gnu_realpath(char **argv) {
    char *given = NULL, *base = NULL;
    int code = EXIT_SUCCESS;
    getopt32long(argv, "^emsqP\xff:\0-1", "relative-to\0" Required_argument "\xff", &given);
    if (given && !(base = resolve(given)))
        bb_simple_perror_msg_and_die(given);
    for (argv += optind; *argv; argv++) {
        char *path = resolve(*argv);
        if (path) {
            puts(base ? relative_to(base, path) : path);
            continue;
        }
        code = EXIT_FAILURE;
        if (!(option_mask32 & QUIET))
            bb_simple_perror_msg(*argv);
    }
    fflush_stdout_and_exit(code);
}
