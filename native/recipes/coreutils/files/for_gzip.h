// SPDX-License-Identifier: MIT
// The configuration of gzip.
#include <config.h>

#undef VERSION
#define VERSION "1.13"
#define GNU_STANDARD 0 // the names gunzip and zcat select a mode
#define HAVE_FDOPENDIR 1
#define program_name gzip_name
#undef O_NONBLOCK
#define O_NONBLOCK 4 // in a form that #if can evaluate
