// SPDX-License-Identifier: MIT
// The user database. Every process runs as `user`; `root` is there for scripts and archives that name it.
#include <grp.h>
#include <pwd.h>

#include "layer.h"

static char *no_members[] = {NULL};
static struct group groups[] = {{"root", "x", 0, no_members}, {"user", "x", USER_ID, no_members}};
static struct passwd users[] = {
    {"root", "x", 0, 0, "", "/root", "/bin/bash"},
    {"user", "x", USER_ID, USER_ID, "", "/tmp", "/bin/bash"},
};
static size_t next_user, next_group;

uid_t getuid(void) { return USER_ID; }
uid_t geteuid(void) { return USER_ID; }
gid_t getgid(void) { return USER_ID; }
gid_t getegid(void) { return USER_ID; }

int setuid(uid_t id) { return posix_result(id == USER_ID ? 0 : EPERM); }
int seteuid(uid_t id) { return setuid(id); }
int setgid(gid_t id) { return setuid(id); }
int setegid(gid_t id) { return setuid(id); }

int getgroups(int size, gid_t *list) {
    if (size > 0)
        *list = USER_ID;
    return 1;
}

int getgrouplist(const char *user, gid_t group, gid_t *list, int *size) {
    bool fits = *size > 0;
    if (fits)
        *list = group;
    *size = 1;
    return fits ? 1 : -1;
}

static uid_t id_of(const char *name) { return !strcmp(name, "root") ? 0 : !strcmp(name, "user") ? USER_ID : -1; }

char *getlogin(void) { return users[1].pw_name; }
struct passwd *getpwuid(uid_t id) { return id == 0 ? &users[0] : id == USER_ID ? &users[1] : NULL; }
struct passwd *getpwnam(const char *name) { return getpwuid(id_of(name)); }
struct passwd *getpwent(void) { return next_user < 2 ? &users[next_user++] : NULL; }
void setpwent(void) { next_user = 0; }
void endpwent(void) { next_user = 0; }

struct group *getgrgid(gid_t id) { return id == 0 ? &groups[0] : id == USER_ID ? &groups[1] : NULL; }
struct group *getgrnam(const char *name) { return getgrgid(id_of(name)); }
struct group *getgrent(void) { return next_group < 2 ? &groups[next_group++] : NULL; }
void setgrent(void) { next_group = 0; }
void endgrent(void) { next_group = 0; }
