// SPDX-License-Identifier: MIT
// Runs gzip's script, because each built-in command is a program.
#include <stdlib.h>
#include <string.h>

static char script[] = {
#embed "zgrep.sh"
    , '\0'};

int main(int argc, char **argv) {
    char *shell[] = {"sh", "-c", script}, **all = malloc(sizeof shell + (argc + 1) * sizeof *argv);
    if (all) {
        memcpy(mempcpy(all, shell, sizeof shell), argv, (argc + 1) * sizeof *argv);
        execv("/bin/sh", all);
    }
    perror("zgrep");
    return 2;
}
