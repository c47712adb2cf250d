// SPDX-License-Identifier: MIT
// What gnulib would add to libc's headers.
#include <dirent.h>
#include <limits.h>
#include <stdalign.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>
#include <wchar.h>

#include <arg-nonnull.h>

#define O_BINARY 0
#define O_TEXT 0
#define O_NOATIME 0
#define S_IXUGO (S_IXUSR | S_IXGRP | S_IXOTH)
#define S_IRWXUGO (S_IRWXU | S_IRWXG | S_IRWXO)
#define UCHAR_WIDTH 8
#define UINT_WIDTH 32
#define ULONG_WIDTH 32
#define SIZE_WIDTH 32
#define nullptr ((void *)0)
#define _GL_ATTRIBUTE_FORMAT_PRINTF_STANDARD(format, first)
#define unreachable() __builtin_unreachable()

// Kinds of files that exist only on other systems.
#define S_ISCTG(mode) 0
#define S_ISDOOR(mode) 0
#define S_ISMPB(mode) 0
#define S_ISMPC(mode) 0
#define S_ISMPX(mode) 0
#define S_ISNAM(mode) 0
#define S_ISNWK(mode) 0
#define S_ISOFD(mode) 0
#define S_ISOFL(mode) 0
#define S_ISPORT(mode) 0
#define S_ISWHT(mode) 0
#define S_TYPEISMQ(status) 0
#define S_TYPEISSEM(status) 0
#define S_TYPEISSHM(status) 0
#define S_TYPEISTMO(status) 0

#define is_selinux_enabled() 0
#define getfilecon(path, context) (-1)
#define lgetfilecon(path, context) (-1)
#define getfscreatecon(context) (-1)
#define setfscreatecon(context) (-1)
#define freecon(context) ((void)0)

#define opendirat gnu_opendirat // WASI has another function of this name
#define open_safer open
#define openat_safer openat
#define tzalloc(name) NULL
#define mbscasecmp strcasecmp
#define mbslen(text) mbstowcs(NULL, text, 0)

typedef struct time_zone *timezone_t;

void *rawmemchr(const void *, int);
wchar_t *wmempcpy(wchar_t *, const wchar_t *, size_t);
const char *getprogname(void);
void error(int status, int number, const char *format, ...);
