// SPDX-License-Identifier: MIT
#include "libbb.h"

#include "gnu.h"

static char *format_time(struct timespec time, char kind) {
    char text[64], format[] = {'%', kind == '@' ? 's' : kind, '\0'};
    size_t length = strftime(text, sizeof text, kind == '+' ? "%F+%T" : format, gmtime(&time.tv_sec));
    return xasprintf(strchr("@+ST", kind) ? "%.*s.%09ld0" : "%.*s", (int)length, text, time.tv_nsec);
}

static const char *last_components(const char *path, int count) {
    const char *start = path + strlen(path);
    while (count > 0 && --start > path)
        count -= start[-1] == '/';
    return start;
}

// Returns the allocated value of the directive at `*format`, and skips the directive.
static char *value_of(const char **format, const char *path, const struct stat *status, int depth) {
    const char *slash = strrchr(path, '/');
    char directive = *(*format)++;
    switch (directive) {
    case '%': return xstrdup("%");
    case 'p': return xstrdup(path);
    case 'P': return xstrdup(last_components(path, depth));
    case 'f': return xstrdup(last_components(path, 1));
    case 'h': return slash ? xstrndup(path, slash - path) : xstrdup(".");
    case 'l': return xmalloc_readlink(path) ?: xstrdup("");
    case 'd': return xasprintf("%d", depth);
    case 's': return xasprintf("%lld", status->st_size);
    case 'k': return xasprintf("%lld", status->st_blocks / 2);
    case 'i': return xasprintf("%llu", status->st_ino);
    case 'n': return xasprintf("%llu", status->st_nlink);
    case 'm': return xasprintf("%o", status->st_mode & 07777);
    case 'M': return bb_mode_string(xzalloc(12), status->st_mode);
    case 'y': return xasprintf("%c", "?pc?d?b?f?l?s???"[status->st_mode >> 12 & 15]);
    case 'u': return xstrdup(uid2uname_utoa(status->st_uid));
    case 'g': return xstrdup(gid2group_utoa(status->st_gid));
    case 't': return format_time(status->st_mtim, 'c');
    case 'A':
    case 'C':
    case 'T':
        if (**format) {
            struct timespec time = directive == 'A' ? status->st_atim : directive == 'C' ? status->st_ctim : status->st_mtim;
            return format_time(time, *(*format)++);
        }
    }
    bb_error_msg_and_die("-printf does not support %%%c", directive);
}

void find_printf(const char *format, const char *path, const struct stat *status, int depth) {
    while (*format) {
        char next = *format++;
        if (next != '%') {
            putchar(next == '\\' ? bb_process_escape_sequence(&format) : next);
            continue;
        }
        int width = strtol(format, (char **)&format, 10);
        int precision = *format == '.' ? strtol(format + 1, (char **)&format, 10) : -1;
        char *value = value_of(&format, path, status, depth);
        printf("%*.*s", width, precision, value);
        free(value);
    }
}
