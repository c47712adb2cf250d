// SPDX-License-Identifier: MIT
// Behaviour of GNU's tools that scripts rely on, and that busybox lacks. gnu.patch calls these functions.

// Returns the arguments, with long options replaced by their short forms.
char **with_short_options(const char *tool, char **argv);

// Runs the command as a child, and exits with 124 if its time runs out.
int gnu_timeout(char **argv);
