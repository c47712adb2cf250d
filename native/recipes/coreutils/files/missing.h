// SPDX-License-Identifier: MIT
// What gnulib would add to libc's headers.
#include <assert.h>
#include <dirent.h>
#include <errno.h>
#include <limits.h>
#include <stdalign.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>
#include <wchar.h>

#include <arg-nonnull.h>

#define PACKAGE_NAME "GNU coreutils"
#define ARGMATCH_DIE exit(EXIT_FAILURE)
#undef _GL_INLINE
#define _GL_INLINE static inline // saves compiling a file for each header
#undef BUFSIZ
#define BUFSIZ 32768 // a host call costs more than a system call

#define O_BINARY 0
#define O_TEXT 0
#define O_NOATIME 0
#define S_IXUGO (S_IXUSR | S_IXGRP | S_IXOTH)
#define S_IRWXUGO (S_IRWXU | S_IRWXG | S_IRWXO)
#define SA_NOCLDSTOP 8
#define UCHAR_WIDTH 8
#define UINT_WIDTH 32
#define ULONG_WIDTH 32
#define ULLONG_WIDTH 64
#define SIZE_WIDTH 32
#define UINTMAX_WIDTH 64
#define _GL_ATTRIBUTE_FORMAT_PRINTF_STANDARD(format, first)
#define _GL_ATTRIBUTE_SPEC_PRINTF_STANDARD __printf__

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

#define fork() vfork() // the tools fork only to run another program
#define opendirat gnu_opendirat // WASI has another function of this name
#define mbscasecmp strcasecmp
#define mbschr strchr
#define mbsstr strstr
#define fopen_safer fopen
#define open_safer open
#define mkstemp_safer mkstemp
#define opendir_safer opendir
#define dup_safer dup
#define qset_acl set_acl
#define openat_safer openat
#define fd_safer_flag(fd, flag) (fd)
#define getrandom(buffer, size, flags) (arc4random_buf(buffer, size), (ssize_t)(size))
#define getpagesize() 4096
#define euidaccess access
#define lchmod(path, mode) fchmodat(AT_FDCWD, path, mode, AT_SYMLINK_NOFOLLOW)
#define pthread_sigmask sigprocmask
#define xprintf printf
#define c_strtod strtod
#define cl_strtod strtod
#define c_strtold strtold
#define cl_strtold strtold

typedef struct tm_zone *timezone_t;
timezone_t tzalloc(const char *);
void tzfree(timezone_t);
struct tm *localtime_rz(timezone_t, const time_t *, struct tm *);
time_t mktime_z(timezone_t, struct tm *);
size_t mbslen(const char *);
void *rawmemchr(const void *, int);
char *canonicalize_file_name(const char *);
const char *getprogname(void);
int rpmatch(const char *);
int fchownat(int, const char *, uid_t, gid_t, int);
int mknodat(int, const char *, mode_t, dev_t);
int mkfifoat(int, const char *, mode_t);
ssize_t copy_file_range(int, off_t *, int, off_t *, size_t, unsigned);
