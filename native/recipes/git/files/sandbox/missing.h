// SPDX-License-Identifier: MIT
// Included before every file of git: what WASI's headers lack, and what sandbox.patch uses.
#pragma once
#include <ww_posix.h>

#include <netinet/in.h>
#include <sys/socket.h>

#define ITIMER_REAL 0
#define SO_KEEPALIVE 9

int socket(int, int, int);
int connect(int, const struct sockaddr *, socklen_t);
int setsockopt(int, int, int, const void *, socklen_t);
char *inet_ntoa(struct in_addr);
char *getpass(const char *);
void flockfile(FILE *);
void funlockfile(FILE *);

extern const char sandbox_settings[];
void create_default_template(const char *git_folder);
