// SPDX-License-Identifier: MIT
// Sleeping, and waiting for descriptors, in a way that signals can interrupt.
#include <poll.h>
#include <time.h>

#include "layer.h"

#define FOREVER (1000000000 * NS_PER_SECOND)

static uint64_t now(void) {
    __wasi_timestamp_t time = 0;
    (void)__wasi_clock_time_get(__WASI_CLOCKID_MONOTONIC, 1, &time);
    return time;
}

static uint64_t duration(time_t seconds, uint64_t ns) {
    return (uint64_t)seconds < FOREVER / NS_PER_SECOND ? seconds * NS_PER_SECOND + ns : FOREVER;
}

static __wasi_subscription_t subscription(size_t index, int fd, __wasi_eventtype_t type) {
    return (__wasi_subscription_t){.userdata = index, .u = {.tag = type, .u.fd_read.file_descriptor = fd}};
}

// Like poll. If a signal interrupts it, `ns` is the time that was left.
static int wait_for(struct pollfd *fds, size_t count, uint64_t *ns) {
    __wasi_subscription_t wanted[2 * count + 1];
    __wasi_event_t events[2 * count + 1];
    size_t total = 1, happened;
    for (size_t i = 0; i < count; i++) {
        fds[i].revents = 0;
        if (fds[i].fd >= 0 && fds[i].events & POLLIN)
            wanted[total++] = subscription(i, fds[i].fd, __WASI_EVENTTYPE_FD_READ);
        if (fds[i].fd >= 0 && fds[i].events & POLLOUT)
            wanted[total++] = subscription(i, fds[i].fd, __WASI_EVENTTYPE_FD_WRITE);
    }
    uint64_t deadline = now() + *ns;
    int error;
    do {
        ww_publish_actions();
        wanted[0] = (__wasi_subscription_t){
            .u = {.tag = __WASI_EVENTTYPE_CLOCK, .u.clock = {.id = __WASI_CLOCKID_MONOTONIC, .timeout = *ns}},
        };
        error = __wasi_poll_oneoff(wanted, events, total, &happened);
        if (error == EINTR) {
            uint64_t time = now();
            *ns = time < deadline ? deadline - time : 0;
        }
    } while (ww_should_restart(error));
    if (error)
        return posix_result(error);
    int ready = 0;
    for (__wasi_event_t *event = events; event < events + happened; event++) {
        if (event->type == __WASI_EVENTTYPE_CLOCK)
            continue;
        struct pollfd *fd = &fds[event->userdata];
        ready += !fd->revents;
        if (event->error)
            fd->revents |= event->error == EBADF ? POLLNVAL : POLLERR;
        else
            fd->revents |= event->type == __WASI_EVENTTYPE_FD_READ ? POLLIN : POLLOUT;
    }
    return ready;
}

int poll(struct pollfd *fds, nfds_t count, int ms) {
    uint64_t ns = ms < 0 ? FOREVER : ms * 1000000ULL;
    return wait_for(fds, count, &ns);
}

int select(int limit, fd_set *readable, fd_set *writable, fd_set *failed, struct timeval *timeout) {
    if (limit < 0 || limit > MAX_DESCRIPTORS)
        return posix_result(EINVAL);
    struct pollfd fds[limit + 1];
    for (int fd = 0; fd < limit; fd++) {
        fds[fd].fd = fd;
        fds[fd].events = (readable && FD_ISSET(fd, readable) ? POLLIN : 0) |
                         (writable && FD_ISSET(fd, writable) ? POLLOUT : 0);
    }
    uint64_t ns = timeout ? duration(timeout->tv_sec, timeout->tv_usec * 1000ULL) : FOREVER;
    int ready = wait_for(fds, limit, &ns);
    for (int fd = 0; ready >= 0 && fd < limit; fd++) {
        if (fds[fd].revents & POLLNVAL)
            return posix_result(EBADF);
        if (readable && !(fds[fd].revents & (POLLIN | POLLERR)))
            FD_CLR(fd, readable);
        if (writable && !(fds[fd].revents & (POLLOUT | POLLERR)))
            FD_CLR(fd, writable);
    }
    if (failed)
        FD_ZERO(failed);
    return ready;
}

int nanosleep(const struct timespec *time, struct timespec *left) {
    uint64_t ns = duration(time->tv_sec, time->tv_nsec);
    int result = wait_for(NULL, 0, &ns);
    if (result && left)
        *left = (struct timespec){ns / NS_PER_SECOND, ns % NS_PER_SECOND};
    return result;
}

unsigned sleep(unsigned seconds) {
    struct timespec time = {seconds, 0};
    return nanosleep(&time, &time) ? time.tv_sec + (time.tv_nsec > 0) : 0;
}

int usleep(useconds_t us) { return wait_for(NULL, 0, &(uint64_t){us * 1000ULL}); }

int pause(void) { return poll(NULL, 0, -1); }
