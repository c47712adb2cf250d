// SPDX-License-Identifier: MIT
// The configuration of find and xargs.
#include <config.h>
#include <selinux/selinux.h>

#undef PACKAGE_NAME
#undef VERSION
#define PACKAGE_NAME "GNU findutils"
#define VERSION "4.9.0"
#define PACKAGE_BUGREPORT_URL "https://savannah.gnu.org/bugs/?group=findutils"
#define HAVE_GETRLIMIT 1
#define GNULIB_AREADLINKAT 1
#define ALREADY_INCLUDED_CONFIG_H 1
#define getfileconat(directory, path, context) (errno = ENOTSUP, -1)
#define lgetfileconat getfileconat
#define mbscasestr strcasestr
#define pipe_safer pipe
