// SPDX-License-Identifier: MIT
// Stand-ins for the files and the functions that git expects of a system.
#include "git-compat-util.h"

#include "path.h"

bool ww_survives_write_errors = true; // git checks its writes, and `fetch-pack` prints to a closed stdout

const char sandbox_settings[] = {
#embed "gitconfig"
    , '\0'};

void create_default_template(const char *git_folder) {
    safe_create_dir(mkpath("%s/hooks", git_folder), 1);
    safe_create_dir(mkpath("%s/info", git_folder), 1);
    close(xopen(mkpath("%s/info/exclude", git_folder), O_WRONLY | O_CREAT, 0666));
}

static int fail(int number) {
    errno = number;
    return -1;
}

char *getpass(const char *prompt) { return fail(ENXIO), NULL; }
int statvfs(const char *path, struct statvfs *result) { return fail(ENOSYS); }
void flockfile(FILE *stream) {}
void funlockfile(FILE *stream) {}

// Only Python has the sandbox's network, so a git:// URL fails at the lookup of its host.
#undef h_errno
int h_errno;
int *__h_errno_location(void) { return &h_errno; }
struct hostent *gethostbyname(const char *name) { return NULL; }
const char *hstrerror(int number) { return "this sandbox supports only http:// and https:// URLs"; }
struct servent *getservbyname(const char *name, const char *protocol) { return NULL; }
char *inet_ntoa(struct in_addr address) { return ""; }
int socket(int family, int kind, int protocol) { return fail(ENOSYS); }
int connect(int fd, const struct sockaddr *address, socklen_t size) { return fail(ENOSYS); }
int setsockopt(int fd, int level, int name, const void *value, socklen_t size) { return fail(ENOSYS); }
