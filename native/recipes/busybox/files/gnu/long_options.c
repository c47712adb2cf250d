// SPDX-License-Identifier: MIT
#include "libbb.h"

#include "gnu.h"

// Each entry is " NAME:LETTER".
static const struct {
    const char *tool, *options;
} tools[] = {
    {"base64", " decode:d wrap:w ignore-garbage:i"},
    {"basename", " multiple:a suffix:s"},
    {"cat", " number:n number-nonblank:b show-all:A show-nonprinting:v"},
    {"chmod", " recursive:R verbose:v changes:c quiet:f"},
    {"cmp", " silent:s quiet:s verbose:l bytes:n"},
    {"cut", " delimiter:d fields:f characters:c bytes:b only-delimited:s output-delimiter:O"},
    {"date", " iso-8601:I rfc-email:R"},
    {"du", " max-depth:d summarize:s human-readable:h all:a total:c bytes:b"},
    {"fold", " width:w spaces:s bytes:b"},
    {"gzip", " keep:k"},
    {"head", " lines:n bytes:c quiet:q verbose:v"},
    {"id", " user:u group:g groups:G name:n"},
    {"ln", " symbolic:s force:f no-dereference:n verbose:v"},
    {"ls", " all:a almost-all:A human-readable:h recursive:R reverse:r directory:d classify:F inode:i size:s"},
    {"md5sum", " check:c status:s"},
    {"paste", " delimiters:d serial:s"},
    {"patch", " silent:s quiet:s batch:t"},
    {"readlink", " canonicalize:f no-newline:n"},
    {"rm", " recursive:r force:f verbose:v"},
    {"seq", " separator:s equal-width:w"},
    {"sha1sum", " check:c status:s"},
    {"sha256sum", " check:c status:s"},
    {"sha512sum", " check:c status:s"},
    {"shuf", " head-count:n input-range:i echo:e output:o"},
    {"sort", " numeric-sort:n general-numeric-sort:g human-numeric-sort:h version-sort:V month-sort:M reverse:r"
             " unique:u key:k field-separator:t ignore-case:f stable:s output:o check:c zero-terminated:z"},
    {"split", " lines:l bytes:b suffix-length:a numeric-suffixes:d"},
    {"stat", " format:c dereference:L terse:t"},
    {"tail", " lines:n bytes:c quiet:q verbose:v follow:f"},
    {"tee", " append:a"},
    {"tr", " delete:d squeeze-repeats:s complement:c"},
    {"truncate", " size:s no-create:c"},
    {"uniq", " count:c repeated:d unique:u ignore-case:i skip-fields:f skip-chars:s check-chars:w"},
    {"wc", " lines:l words:w bytes:c chars:m max-line-length:L"},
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

char *take_option(char **argv, const char *option) {
    for (argv++; *argv && strcmp(*argv, "--"); argv++) {
        char *value = is_prefixed_with(*argv, option);
        if (value) {
            memmove(argv, argv + 1, string_array_len(argv) * sizeof *argv);
            return value;
        }
    }
    return NULL;
}
