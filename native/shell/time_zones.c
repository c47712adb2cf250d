// SPDX-License-Identifier: MIT
// The variable TZ. WASI's libc leaves out musl's code for it, which the recipe's prepare.py provides.
#include <time.h>

#include "layer.h"

#define LAST_SEARCHED_FOLDER "/etc/zoneinfo/"

static const unsigned char *read_zone(const char *path, size_t *size) {
    struct stat found;
    int saved_errno = errno, fd = strcmp(path, "/etc/localtime") ? open(path, O_RDONLY) : -1;
    unsigned char *content = fd >= 0 && fstat(fd, &found) == 0 ? malloc(*size = found.st_size) : NULL;
    if (content && read(fd, content, *size) != found.st_size) {
        free(content);
        content = NULL;
    }
    close(fd);
    if (!content && !strncmp(path, LAST_SEARCHED_FOLDER, strlen(LAST_SEARCHED_FOLDER)))
        fprintf(stderr, "%s: warning: this sandbox has no time zone '%s'; using UTC\n", program_invocation_short_name,
                path + strlen(LAST_SEARCHED_FOLDER));
    errno = saved_errno;
    return content;
}

// What that code expects of musl's internal headers.
long long __year_to_secs(long long year, int *is_leap);
int __month_to_secs(int month, int is_leap);
static const struct {
    bool secure;
} libc;
#define __map_file read_zone
#define __munmap(content, size) free(content)
#define LOCK(lock)
#define UNLOCK(lock)
#define weak_alias(name, other) extern __typeof(name) other __attribute__((weak, alias(#name)))
#define index zone_index // <strings.h> has a function of this name

#include "musl_time_zones.h"
