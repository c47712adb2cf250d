// SPDX-License-Identifier: MIT
// Runs the tool that the command's name selects.
#include <config.h>

#define TOOL(name) int name##_main(int, char **);
#include "tools.h"
#undef TOOL

// For the files that several tools share.
void usage(int status) {
    fprintf(stderr, "Try '%s --help' for more information.\n", getprogname());
    exit(status);
}

int main(int argc, char **argv) {
#define TOOL(name) \
    if (strcmp(getprogname(), #name) == 0) \
        return name##_main(argc, argv);
#include "tools.h"
    fprintf(stderr, "%s: this program works only under its own name\n", getprogname());
    return 127;
}
