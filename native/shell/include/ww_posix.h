// SPDX-License-Identifier: MIT
// Included before every file of a program: the parts of POSIX that WASI's headers leave out.
#pragma once
#define _GNU_SOURCE 1
#include <fcntl.h>
#include <setjmp.h>
#include <signal.h>
#include <stdio.h>
#include <sys/resource.h>
#include <sys/stat.h>

// Processes
pid_t fork(void); // see ww_fork.h
pid_t getppid(void);
pid_t getpgrp(void);
pid_t getpgid(pid_t);
pid_t setsid(void);
int setpgid(pid_t, pid_t);
int execve(const char *, char *const[], char *const[]);
int execv(const char *, char *const[]);
int execvp(const char *, char *const[]);
int execl(const char *, const char *, ...);
int execlp(const char *, const char *, ...);
FILE *popen(const char *, const char *);
int pclose(FILE *);
unsigned alarm(unsigned);
double ww_alarm(double seconds);
int pause(void);

// The caller acts as the child until it calls exec or exit, which jump back here.
#define vfork() (setjmp(ww_vfork_return) ? ww_vfork_child : ww_vfork())
extern jmp_buf ww_vfork_return;
extern pid_t ww_vfork_child;
pid_t ww_vfork(void);

// The compiler implements only a call that is spelled `setjmp`.
#define sigsetjmp(buffer, save) setjmp(ww_save_signal_mask(buffer, save))
struct __jmp_buf_tag *ww_save_signal_mask(sigjmp_buf, int);

// Descriptors
#undef O_CLOEXEC
#define O_CLOEXEC 0x00800000
#define F_DUPFD 0
#define F_DUPFD_CLOEXEC 1030
#define PIPE_BUF 4096
int pipe(int[2]);
int pipe2(int[2], int);
int dup(int);
int dup2(int, int);
int getdtablesize(void);

// Files
#undef S_IFMT
#define S_IFMT 0170000 // programs use it in #if
mode_t umask(mode_t);
int fchdir(int);
int chown(const char *, uid_t, gid_t);
int lchown(const char *, uid_t, gid_t);
int fchown(int, uid_t, gid_t);
int mknod(const char *, mode_t, dev_t);
int mkfifo(const char *, mode_t);
char *mktemp(char *);
char *mkdtemp(char *);
int mkstemp(char *);
int mkostemp(char *, int);
void sync(void);

// Users
uid_t getuid(void);
uid_t geteuid(void);
gid_t getgid(void);
gid_t getegid(void);
int setuid(uid_t);
int seteuid(uid_t);
int setgid(gid_t);
int setegid(gid_t);
int getgroups(int, gid_t *);

// Terminals
#define TIOCSCTTY 0x540E
#define TIOCGWINSZ 0x5413
#define TIOCSWINSZ 0x5414
pid_t tcgetpgrp(int);
int tcsetpgrp(int, pid_t);
char *ttyname(int);
int ttyname_r(int, char *, size_t);

// Resources
typedef unsigned long long rlim_t;
struct rlimit {
    rlim_t rlim_cur, rlim_max;
};
#define RLIM_INFINITY (~0ULL)
#define RLIMIT_CPU 0
#define RLIMIT_FSIZE 1
#define RLIMIT_DATA 2
#define RLIMIT_STACK 3
#define RLIMIT_CORE 4
#define RLIMIT_RSS 5
#define RLIMIT_NPROC 6
#define RLIMIT_NOFILE 7
#define RLIMIT_MEMLOCK 8
#define RLIMIT_AS 9
#define PRIO_PROCESS 0
int getrlimit(int, struct rlimit *);
int setrlimit(int, const struct rlimit *);
int getpriority(int, id_t);
int setpriority(int, id_t, int);

// Time and messages
void tzset(void);
char *strerror(int) __asm__("ww_strerror");
