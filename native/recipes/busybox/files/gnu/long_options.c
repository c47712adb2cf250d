// SPDX-License-Identifier: MIT
#include "libbb.h"

#include "gnu.h"

// Each entry is " NAME:LETTER".
static const struct {
    const char *tool, *options;
} tools[] = {
    {"cmp", " silent:s quiet:s verbose:l bytes:n"},
    {"id", " user:u group:g groups:G name:n"},
};

static char *short_form(const char *options, char *argument) {
    char *name = is_prefixed_with(argument, "--");
    if (!name)
        return argument;
    char *equals = strchrnul(name, '='), *key = xasprintf(" %.*s:", (int)(equals - name), name);
    const char *entry = strstr(options, key);
    // With an empty value, the short form would take the next argument instead.
    if (!entry || strcmp(equals, "=") == 0)
        return argument;
    return xasprintf("-%c%s", entry[strlen(key)], *equals ? equals + 1 : "");
}

char **with_short_options(const char *tool, char **argv) {
    for (size_t i = 0; i < ARRAY_SIZE(tools); i++)
        if (strcmp(tools[i].tool, tool) == 0)
            for (char **each = argv + 1; *each && strcmp(*each, "--"); each++)
                *each = short_form(tools[i].options, *each);
    return argv;
}
