// SPDX-License-Identifier: MIT
// Error messages in glibc's words, which are the ones that scripts look for.
#include "layer.h"

static char *const messages[] = {
    [EBUSY] = "Device or resource busy",
    [EDQUOT] = "Disk quota exceeded",
    [EILSEQ] = "Invalid or incomplete multibyte or wide character",
    [EIO] = "Input/output error",
    [ELOOP] = "Too many levels of symbolic links",
    [EMFILE] = "Too many open files",
    [ENAMETOOLONG] = "File name too long",
    [ENOMEM] = "Cannot allocate memory",
    [ENOTSUP] = "Operation not supported",
    [ENOTTY] = "Inappropriate ioctl for device",
    [EOVERFLOW] = "Value too large for defined data type",
    [ERANGE] = "Numerical result out of range",
    [ESPIPE] = "Illegal seek",
    [EXDEV] = "Invalid cross-device link",
};

char *libc_strerror(int) __asm__("strerror");

char *strerror(int error) {
    bool differs = (size_t)error < sizeof messages / sizeof *messages && messages[error];
    return differs ? messages[error] : libc_strerror(error);
}
