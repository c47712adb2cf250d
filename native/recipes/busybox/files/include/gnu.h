// SPDX-License-Identifier: MIT
// Behaviour of GNU's tools that scripts rely on, and that busybox lacks. gnu.patch calls these functions.

// Returns the arguments, with long options replaced by their short forms.
char **with_short_options(const char *tool, char **argv);

// Removes the first argument that starts with `option`, and returns the rest of it, or NULL.
char *take_option(char **argv, const char *option);

// Parses dates like "2024-01-31T10:00:00Z", "Jan 5, 2024", "yesterday" and "2024-01-31 +2 weeks".
bool parse_gnu_date(const char *text, struct tm *result);

// Implements `find -printf` for a file that is `depth` levels below its starting point.
void find_printf(const char *format, const char *path, const struct stat *status, int depth);

// Runs the command as a child, and exits with 124 if its time runs out.
int gnu_timeout(char **argv);

// realpath with the options -e, -m, -s, -q and --relative-to.
int gnu_realpath(char **argv);
