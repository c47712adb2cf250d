// SPDX-License-Identifier: MIT
// Stand-ins for the gnulib modules that mostly deal with other systems.
#include <config.h>

#include <errno.h>
#include <langinfo.h>
#include <locale.h>
#include <stdarg.h>

const char *getprogname(void) { return program_invocation_short_name; }

void error(int status, int number, const char *format, ...) {
    va_list rest;
    va_start(rest, format);
    fflush(stdout);
    fprintf(stderr, "%s: ", getprogname());
    vfprintf(stderr, format, rest);
    va_end(rest);
    fprintf(stderr, number ? ": %s\n" : "\n", strerror(number));
    if (status)
        exit(status);
}

void *rawmemchr(const void *start, int byte) { return memchr(start, byte, PTRDIFF_MAX); }

wchar_t *wmempcpy(wchar_t *to, const wchar_t *from, size_t count) { return wmemcpy(to, from, count) + count; }

const char *locale_charset(void) { return nl_langinfo(CODESET); }

// Only the character set can differ from the C locale. For times, `true` selects ISO dates, as on Linux.
bool hard_locale(int category) { return category != LC_COLLATE && MB_CUR_MAX > 1; }

const char *proper_name(const char *name) { return name; }

const char *proper_name_utf8(const char *ascii, const char *utf8) { return ascii; }

int c_stack_action(void (*action)(int)) { return 0; }

void xstdopen(void) {}

void gettime(struct timespec *time) { clock_gettime(CLOCK_REALTIME, time); }

int copy_acl(const char *from, int from_fd, const char *to, int to_fd, mode_t mode) { return fchmod(to_fd, mode); }

// strftime with one `%N`, which is all that diff needs.
size_t nstrftime(char *text, size_t size, const char *format, const struct tm *time, timezone_t zone, int ns) {
    char filled[64];
    const char *at = strstr(format, "%N");
    if (at)
        snprintf(filled, sizeof filled, "%.*s%09d%s", (int)(at - format), format, ns, at + 2);
    return strftime(text, size, at ? filled : format, time);
}
