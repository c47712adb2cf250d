// SPDX-License-Identifier: MIT
// Runs the script that the command's name selects, because each built-in command is a program.
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static const struct {
    char *command, *text;
} scripts[] = {
#include "scripts.h"
};

static char remote_helper[] = {
#embed "remote_http.py"
    , '\0'};

int main(int argc, char **argv) {
    // Without -I, the files of a repository could replace the modules that the helper imports.
    char *start[] = {"/usr/bin/python3", "-Ic", remote_helper}, **rest = argv + 1;
    for (size_t i = 0; i < sizeof scripts / sizeof *scripts; i++)
        if (!strcmp(program_invocation_short_name, scripts[i].command))
            start[0] = "/usr/bin/sh", start[1] = "-c", start[2] = scripts[i].text, rest = argv;
    char **all = malloc(sizeof start + (argc + 1) * sizeof *argv);
    if (all) {
        memcpy(mempcpy(all, start, sizeof start), rest, (argv + argc + 1 - rest) * sizeof *argv);
        execv(start[0], all);
    }
    perror(program_invocation_short_name);
    return 128;
}
