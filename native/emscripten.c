// The libc functions whose ABI differs between Emscripten and WASI, for native modules built with Emscripten.
//
// Each function takes Emscripten's constants and structures, and calls the interpreter's wasi-libc. This file is
// compiled with WASI's headers, so a named constant is WASI's, and a number or an `em_` type is Emscripten's.
// `wasm/linking/emscripten.py` lists these functions, and redirects a module's imports to them.
//
// WebAssembly passes variadic arguments as one pointer to their values, which is also a `va_list`.
#define _GNU_SOURCE
#include <arpa/inet.h>
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <fenv.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/select.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>
#include <wchar.h>

#define EM(name) __attribute__((export_name("emscripten:" #name))) em_##name
#define COUNT(array) (sizeof(array) / sizeof *(array))

struct flag {
  int emscripten, wasi;
};

// Translate a set of flags. Flags that are not in the table are dropped.
static int map_flags(int flags, const struct flag *table, size_t count, int to_wasi) {
  int mapped = 0;
  for (; count--; table++) {
    int from = to_wasi ? table->emscripten : table->wasi;
    if ((flags & from) == from) mapped |= to_wasi ? table->wasi : table->emscripten;
  }
  return mapped;
}
#define TO_WASI(flags, table) map_flags(flags, table, COUNT(table), 1)
#define FROM_WASI(flags, table) map_flags(flags, table, COUNT(table), 0)

// --- errno. Of the errors that WASI has, only ENOTSUP has another number.

enum { EM_ENOTSUP = 138 };
static int em_error(int error) { return error == ENOTSUP ? EM_ENOTSUP : error; }
static int wasi_error(int error) { return error == EM_ENOTSUP ? ENOTSUP : error; }

static int fail(int error) {
  errno = em_error(error);
  return -1;
}

// Any call can set ENOTSUP, so it is translated when a module asks for the address of `errno`. A function that
// reuses the address after a later call reads WASI's number, which means no other error in Emscripten.
int *EM(__errno_location)(void) {
  errno = em_error(errno);
  return &errno;
}

char *EM(strerror)(int error) { return strerror(wasi_error(error)); }
char *EM(strerror_l)(int error, locale_t locale) { return strerror_l(wasi_error(error), locale); }
int EM(strerror_r)(int error, char *to, size_t size) { return strerror_r(wasi_error(error), to, size); }

#define READS_ERRNO(Result, name, parameters, arguments) \
  Result name parameters;                                \
  Result EM(name) parameters {                           \
    errno = wasi_error(errno);                           \
    return name arguments;                               \
  }
READS_ERRNO(void, perror, (const char *text), (text))
READS_ERRNO(void *, PyErr_SetFromErrno, (void *type), (type))
READS_ERRNO(void *, PyErr_SetFromErrnoWithFilename, (void *type, char *name), (type, name))
READS_ERRNO(void *, PyErr_SetFromErrnoWithFilenameObject, (void *type, void *name), (type, name))
READS_ERRNO(void *, PyErr_SetFromErrnoWithFilenameObjects, (void *type, void *a, void *b), (type, a, b))

int pthread_cancel(pthread_t), pthread_attr_setschedparam(pthread_attr_t *, const struct sched_param *);
int EM(posix_fallocate)(int fd, off_t at, off_t size) { return em_error(posix_fallocate(fd, at, size)); }
int EM(pthread_mutexattr_setprotocol)(pthread_mutexattr_t *attributes, int protocol) {
  return em_error(pthread_mutexattr_setprotocol(attributes, protocol));
}
int EM(pthread_cancel)(pthread_t thread) { return em_error(pthread_cancel(thread)); }
int EM(pthread_attr_setschedparam)(pthread_attr_t *attributes, const struct sched_param *parameters) {
  return em_error(pthread_attr_setschedparam(attributes, parameters));
}

// --- clocks. WASI's clock ids are pointers. Both libcs use the monotonic clock for CPU time.

struct em_timeval {
  int64_t seconds;
  int32_t microseconds;
};

static clockid_t wasi_clock(unsigned id) { return id == 0 ? CLOCK_REALTIME : id <= 3 ? CLOCK_MONOTONIC : NULL; }

int EM(clock_gettime)(int id, struct timespec *to) {
  return wasi_clock(id) ? clock_gettime(wasi_clock(id), to) : fail(EINVAL);
}
int EM(clock_getres)(int id, struct timespec *to) {
  return wasi_clock(id) ? clock_getres(wasi_clock(id), to) : fail(EINVAL);
}
int EM(clock_nanosleep)(int id, int flags, const struct timespec *time, struct timespec *left) {
  return wasi_clock(id) ? em_error(clock_nanosleep(wasi_clock(id), flags, time, left)) : EINVAL;
}
int EM(pthread_condattr_setclock)(pthread_condattr_t *attributes, unsigned id) {
  return id <= 1 ? pthread_condattr_setclock(attributes, wasi_clock(id)) : EINVAL;
}
int EM(pthread_condattr_getclock)(const pthread_condattr_t *attributes, int *id) {
  *id = attributes->__attr & INT32_MAX;  // the attribute holds the number, not the pointer
  return 0;
}

static int64_t process_microseconds(void) {
  struct timespec now;
  clock_gettime(CLOCK_MONOTONIC, &now);
  return now.tv_sec * 1000000 + now.tv_nsec / 1000;
}

int32_t EM(clock)(void) {
  int64_t used = process_microseconds();
  return used > INT32_MAX ? -1 : used;
}

int32_t EM(times)(int32_t to[4]) {
  int32_t ticks = process_microseconds() / 10000;
  if (to) memcpy(to, (int32_t[4]){ticks}, sizeof(int32_t[4]));
  return ticks;
}

struct em_rusage {
  struct em_timeval user, system;
  int32_t counters[30];
};

int EM(getrusage)(int who, struct em_rusage *to) {
  if (who < -1 || who > 1) return fail(EINVAL);  // children, process, thread
  int64_t used = who < 0 ? 0 : process_microseconds();
  *to = (struct em_rusage){{used / 1000000, used % 1000000}};
  return 0;
}

// WASI's `struct tm` has one more field at its end, and these two functions assign the whole structure.
static time_t normalize_tm(time_t (*function)(struct tm *), void *given) {
  enum { EM_TM_BYTES = 44 };
  struct tm copy = {0};
  time_t result = function(memcpy(&copy, given, EM_TM_BYTES));
  memcpy(given, &copy, EM_TM_BYTES);
  return result;
}
time_t EM(mktime)(void *tm) { return normalize_tm(mktime, tm); }
time_t EM(timegm)(void *tm) { return normalize_tm(timegm, tm); }

// --- files

enum { EM_AT_FDCWD = -100, EM_AT_EMPTY_PATH = 0x1000, EM_O_PATH = 0x200000, EM_O_TMPFILE = 0x400000 };
static const struct flag OPEN_FLAGS[] = {
    {0x40, O_CREAT},   {0x80, O_EXCL},     {0x200, O_TRUNC},       {0x400, O_APPEND},     {0x800, O_NONBLOCK},
    {0x1000, O_DSYNC}, {0x101000, O_SYNC}, {0x10000, O_DIRECTORY}, {0x20000, O_NOFOLLOW},
};
static const struct flag AT_FLAGS[] = {{0x100, AT_SYMLINK_NOFOLLOW}, {0x400, AT_SYMLINK_FOLLOW}};

static int wasi_directory(int fd) { return fd == EM_AT_FDCWD ? AT_FDCWD : fd; }

// wasi-libc ignores the mode, which is the variadic argument.
int EM(openat)(int directory, const char *path, int flags, ...) {
  if (flags & EM_O_TMPFILE) return fail(ENOTSUP);
  int access = flags & EM_O_PATH ? O_SEARCH : (int[]){O_RDONLY, O_WRONLY, O_RDWR, O_RDWR}[flags & 3];
  return openat(wasi_directory(directory), path, access | TO_WASI(flags, OPEN_FLAGS), 0666);
}
int EM(open)(const char *path, int flags, ...) { return em_openat(EM_AT_FDCWD, path, flags); }

// The commands have the same numbers, and `struct flock` has the same layout.
int EM(fcntl)(int fd, int command, const int *variadic) {
  if (command == F_SETFL) return fcntl(fd, command, TO_WASI(*variadic, OPEN_FLAGS));
  if (command != F_GETFL) return fcntl(fd, command, variadic ? *variadic : 0);
  int flags = fcntl(fd, command);
  if (flags < 0) return flags;
  return (flags & O_WRONLY ? (flags & O_RDONLY ? 2 : 1) : 0) | FROM_WASI(flags, OPEN_FLAGS);
}

int EM(ioctl)(int fd, int request, int **variadic) {
  if (request != 0x541B && request != 0x5421) return fail(ENOTTY);
  return ioctl(fd, request == 0x541B ? FIONREAD : FIONBIO, *variadic) < 0 ? fail(errno) : 0;
}

int EM(posix_fadvise)(int fd, off_t at, off_t size, int advice) {
  advice = advice == 1 ? POSIX_FADV_RANDOM : advice == 2 ? POSIX_FADV_SEQUENTIAL : advice;
  return em_error(posix_fadvise(fd, at, size, advice));
}

struct em_stat {
  uint32_t device, mode, links, user, group, special_device;
  int64_t size;
  int32_t block_size, blocks;
  struct timespec accessed, modified, changed;
  uint64_t inode;
};

static int store_stat(int result, const struct stat *from, struct em_stat *to) {
  if (result == 0)
    *to = (struct em_stat){from->st_dev,  from->st_mode, from->st_nlink,   from->st_uid,    from->st_gid,
                           from->st_rdev, from->st_size, from->st_blksize, from->st_blocks, from->st_atim,
                           from->st_mtim, from->st_ctim, from->st_ino};
  return result;
}

int EM(fstat)(int fd, struct em_stat *to) {
  struct stat found;
  return store_stat(fstat(fd, &found), &found, to);
}
int EM(fstatat)(int directory, const char *path, struct em_stat *to, int flags) {
  if (flags & EM_AT_EMPTY_PATH && !*path) {
    if (directory != EM_AT_FDCWD) return em_fstat(directory, to);
    path = ".";
  }
  struct stat found;
  return store_stat(fstatat(wasi_directory(directory), path, &found, TO_WASI(flags, AT_FLAGS)), &found, to);
}
int EM(stat)(const char *path, struct em_stat *to) { return em_fstatat(EM_AT_FDCWD, path, to, 0); }
int EM(lstat)(const char *path, struct em_stat *to) { return em_fstatat(EM_AT_FDCWD, path, to, 0x100); }

int EM(faccessat)(int directory, const char *path, int mode, int flags) {
  return faccessat(wasi_directory(directory), path, mode, TO_WASI(flags, AT_FLAGS));
}
int EM(fchmodat)(int directory, const char *path, mode_t mode, int flags) {
  return fchmodat(wasi_directory(directory), path, mode, TO_WASI(flags, AT_FLAGS));
}
int EM(linkat)(int from, const char *old, int to, const char *new, int flags) {
  return linkat(wasi_directory(from), old, wasi_directory(to), new, TO_WASI(flags, AT_FLAGS));
}
int EM(mkdirat)(int directory, const char *path, mode_t mode) {
  return mkdirat(wasi_directory(directory), path, mode);
}
ssize_t EM(readlinkat)(int directory, const char *path, char *to, size_t size) {
  return readlinkat(wasi_directory(directory), path, to, size);
}
int EM(renameat)(int from, const char *old, int to, const char *new) {
  return renameat(wasi_directory(from), old, wasi_directory(to), new);
}
int EM(symlinkat)(const char *target, int directory, const char *path) {
  return symlinkat(target, wasi_directory(directory), path);
}
int EM(unlinkat)(int directory, const char *path, int flags) {
  return unlinkat(wasi_directory(directory), path, flags & 0x200 ? AT_REMOVEDIR : 0);
}

static const struct timespec *wasi_times(const struct timespec from[2], struct timespec to[2]) {
  for (int i = 0; from && i < 2; i++) {
    long part = from[i].tv_nsec;
    part = part == 0x3FFFFFFF ? UTIME_NOW : part == 0x3FFFFFFE ? UTIME_OMIT : part;
    to[i] = (struct timespec){from[i].tv_sec, part};
  }
  return from ? to : NULL;
}
int EM(futimens)(int fd, const struct timespec times[2]) {
  return futimens(fd, wasi_times(times, (struct timespec[2]){0}));
}
int EM(utimensat)(int directory, const char *path, const struct timespec times[2], int flags) {
  struct timespec copy[2];
  return utimensat(wasi_directory(directory), path, wasi_times(times, copy), TO_WASI(flags, AT_FLAGS));
}
int EM(utimes)(const char *path, const struct em_timeval times[2]) {
  struct timespec copy[2];
  for (int i = 0; times && i < 2; i++) {
    if (times[i].microseconds < 0 || times[i].microseconds >= 1000000) return fail(EINVAL);
    copy[i] = (struct timespec){times[i].seconds, times[i].microseconds * 1000};
  }
  return utimensat(AT_FDCWD, path, times ? copy : NULL, 0);
}

// The result of `readdir` stays valid until the next call for the same directory, so each has its own entry.
static struct listing {
  struct em_dirent {
    uint64_t inode;
    int64_t offset;
    uint16_t size;
    uint8_t type;
    char name[256];
  } entry;
  DIR *directory;
  struct listing *next;
} *listings;

static struct listing **find_listing(DIR *directory) {
  struct listing **link = &listings;
  while (*link && (*link)->directory != directory) link = &(*link)->next;
  return link;
}

struct em_dirent *EM(readdir)(DIR *directory) {
  static const uint8_t TYPES[] = {
      [DT_FIFO] = 1, [DT_CHR] = 2, [DT_DIR] = 4, [DT_BLK] = 6, [DT_REG] = 8, [DT_LNK] = 10, [DT_SOCK] = 12};
  struct dirent *found = readdir(directory);
  if (!found) return NULL;
  struct listing **link = find_listing(directory);
  if (!*link && !(*link = calloc(1, sizeof **link))) return NULL;
  (*link)->directory = directory;
  struct em_dirent *entry = &(*link)->entry;
  uint8_t type = found->d_type < COUNT(TYPES) ? TYPES[found->d_type] : 0;
  *entry = (struct em_dirent){found->d_ino, telldir(directory), sizeof *entry, type};
  if (strlcpy(entry->name, found->d_name, sizeof entry->name) < sizeof entry->name) return entry;
  errno = EOVERFLOW;
  return NULL;
}

int EM(closedir)(DIR *directory) {
  struct listing **link = find_listing(directory), *listing = *link;
  if (listing) *link = listing->next;
  free(listing);
  return closedir(directory);
}

// --- waiting for descriptors, and network addresses

int EM(poll)(struct pollfd *fds, nfds_t count, int timeout) {
  static const struct flag EVENTS[] = {{0x1, POLLIN},   {0x4, POLLOUT},     {0x8, POLLERR},     {0x10, POLLHUP},
                                       {0x20, POLLNVAL}, {0x40, POLLRDNORM}, {0x100, POLLWRNORM}};
  enum { EM_ALWAYS_REPORTED = 0x8 | 0x10 | 0x20 };
  struct pollfd *copy = calloc(count + 1, sizeof *copy);
  if (!copy) return -1;
  for (nfds_t i = 0; i < count; i++) copy[i] = (struct pollfd){fds[i].fd, TO_WASI(fds[i].events, EVENTS)};
  int ready = poll(copy, count, timeout);
  for (nfds_t i = 0; ready >= 0 && i < count; i++)
    fds[i].revents = FROM_WASI(copy[i].revents, EVENTS) & (fds[i].events | EM_ALWAYS_REPORTED);
  free(copy);
  return ready;
}

// Emscripten's `fd_set` is a bitmap, and WASI's is a list.
int EM(select)(int count, uint8_t *read, uint8_t *write, uint8_t *error, const struct em_timeval *timeout) {
  if (count < 0 || count > FD_SETSIZE) return fail(EINVAL);
  uint8_t *bitmaps[] = {read, write, error};
  fd_set sets[3];
  for (int i = 0; i < 3; i++) {
    FD_ZERO(&sets[i]);
    for (int fd = 0; bitmaps[i] && fd < count; fd++)
      if (bitmaps[i][fd / 8] >> fd % 8 & 1) FD_SET(fd, &sets[i]);
  }
  struct timeval *copy = timeout ? &(struct timeval){timeout->seconds, timeout->microseconds} : NULL;
  int ready = select(count, &sets[0], &sets[1], &sets[2], copy);
  for (int i = 0; ready >= 0 && i < 3; i++)
    for (int fd = 0; bitmaps[i] && fd < count; fd++)
      if (!FD_ISSET(fd, &sets[i])) bitmaps[i][fd / 8] &= ~(1 << fd % 8);
  return ready;
}

static int wasi_family(int family) { return family == 2 ? AF_INET : family == 10 ? AF_INET6 : AF_UNSPEC; }
int EM(inet_pton)(int family, const char *text, void *to) { return inet_pton(wasi_family(family), text, to); }
const char *EM(inet_ntop)(int family, const void *address, char *to, socklen_t size) {
  return inet_ntop(wasi_family(family), address, to, size);
}

// --- signals. Emscripten's SIG_ERR and SIG_IGN are -1 and -2, and WASI's are functions.

typedef void (*Handler)(int);
Handler PyOS_getsig(int number), PyOS_setsig(int number, Handler handler);

static Handler wasi_handler(Handler handler) { return handler == (Handler)-2 ? SIG_IGN : handler; }
static Handler em_handler(Handler handler) {
  return handler == SIG_ERR ? (Handler)-1 : handler == SIG_IGN ? (Handler)-2 : handler;
}
Handler EM(signal)(int number, Handler handler) { return em_handler(signal(number, wasi_handler(handler))); }
Handler EM(PyOS_getsig)(int number) { return em_handler(PyOS_getsig(number)); }
Handler EM(PyOS_setsig)(int number, Handler handler) {
  return em_handler(PyOS_setsig(number, wasi_handler(handler)));
}

// --- floating point

int EM(fegetexceptflag)(uint16_t *to, int mask) {
  *to = fetestexcept(mask);
  return 0;
}

// Emscripten aligns a variadic `long double` to 8 bytes, and WASI to 16.

static int character(const void *format, size_t width, size_t at) {
  return width == 1 ? ((const unsigned char *)format)[at] : ((const wchar_t *)format)[at];
}

// Return the argument that "N$" at a position selects, counted from 1, or 0 if there is no such text.
static size_t argument_number(const void *format, size_t width, size_t at) {
  unsigned digit = character(format, width, at) - '0';
  return digit <= 9 && character(format, width, at + 1) == '$' ? digit : 0;
}

// Return a copy of a format's arguments with WASI's alignment, which the caller frees. Null if memory runs out.
static void *realign_arguments(const void *format, size_t width, size_t length, const char *from) {
  size_t capacity = length + 10, next = 0;  // a format has no more arguments than characters, or "%9$d"
  char *copy = calloc(capacity, 16 + 16 + 1);
  if (!copy) return NULL;
  char *sizes = copy + capacity * (16 + 16);
  for (size_t at = 0; at < length; at++) {
    if (character(format, width, at) != '%') continue;
    size_t number = argument_number(format, width, ++at);
    int c, longs = 0, is_long_double = 0;
    for (; (c = character(format, width, at)) && c < 128 && strchr("#-+ '.*$0123456789hlLjzt", c); at++) {
      if (c == '*') sizes[argument_number(format, width, at + 1) ?: ++next] = 4;
      longs += c == 'j' ? 2 : c == 'l';
      is_long_double |= c == 'L';
    }
    if (!c || c >= 128 || c == '%' || c == 'm') continue;
    sizes[number ?: ++next] = strchr("aAeEfFgG", c) ? 8 << is_long_double : longs > 1 && c != 'n' ? 8 : 4;
  }
  for (char *to = copy, *size = sizes + 1; *size; from += *size, to += *size++) {
    from = __builtin_align_up(from, *size == 4 ? 4 : 8);
    to = memcpy(__builtin_align_up(to, *size), from, *size);
  }
  return copy;
}

#define UNPACK(...) __VA_ARGS__
#define PRINTF(name, with_list, find, length, arguments, ...)                           \
  int EM(with_list)(__VA_ARGS__, va_list list) {                                        \
    if (!find(format, 'L')) return with_list(UNPACK arguments, list);                   \
    void *copy = realign_arguments(format, sizeof *format, length(format), list);       \
    int written = copy ? with_list(UNPACK arguments, copy) : -1;                        \
    free(copy);                                                                         \
    return written;                                                                     \
  }                                                                                     \
  int EM(name)(__VA_ARGS__, va_list list) { return em_##with_list(UNPACK arguments, list); }
#define NARROW(name, with_list, ...) PRINTF(name, with_list, strchr, strlen, __VA_ARGS__)
#define WIDE(name, with_list, ...) PRINTF(name, with_list, wcschr, wcslen, __VA_ARGS__)

int PyOS_vsnprintf(char *to, size_t size, const char *format, va_list list);
NARROW(printf, vprintf, (format), const char *format)
NARROW(fprintf, vfprintf, (file, format), FILE *file, const char *format)
NARROW(dprintf, vdprintf, (fd, format), int fd, const char *format)
NARROW(sprintf, vsprintf, (to, format), char *to, const char *format)
NARROW(asprintf, vasprintf, (to, format), char **to, const char *format)
NARROW(snprintf, vsnprintf, (to, size, format), char *to, size_t size, const char *format)
NARROW(PyOS_snprintf, PyOS_vsnprintf, (to, size, format), char *to, size_t size, const char *format)
WIDE(wprintf, vwprintf, (format), const wchar_t *format)
WIDE(fwprintf, vfwprintf, (file, format), FILE *file, const wchar_t *format)
WIDE(swprintf, vswprintf, (to, size, format), wchar_t *to, size_t size, const wchar_t *format)
