// SPDX-License-Identifier: MIT
// The configuration of tar.
#include <config.h>

#undef PACKAGE
#undef PACKAGE_NAME
#undef PACKAGE_BUGREPORT
#undef VERSION
#define PACKAGE "tar"
#define PACKAGE_NAME "GNU tar"
#define PACKAGE_BUGREPORT "bug-tar@gnu.org"
#define VERSION "1.34"

#define DEFAULT_ARCHIVE "-"
#define DEFAULT_ARCHIVE_FORMAT GNU_FORMAT
#define DEFAULT_BLOCKING 20
#define DEFAULT_QUOTING_STYLE escape_quoting_style
#define DEFAULT_RMT_COMMAND "rmt"
#define BZIP2_PROGRAM "bzip2"
#define COMPRESS_PROGRAM "compress"
#define GZIP_PROGRAM "gzip"
#define LZIP_PROGRAM "lzip"
#define LZMA_PROGRAM "lzma"
#define LZOP_PROGRAM "lzop"
#define XZ_PROGRAM "xz"
#define ZSTD_PROGRAM "zstd"

#define STDC_HEADERS 1
#define HAVE_FCNTL_H 1
#define HAVE_FSYNC 1
#define HAVE_GRP_H 1
#define HAVE_ICONV 1
#define HAVE_ICONV_H 1
#define HAVE_LSTAT 1
#define HAVE_MKFIFO 1
#define HAVE_PWD_H 1
#define HAVE_ST_BLKSIZE 1
#define HAVE_ST_BLOCKS 1
#define HAVE_SYMLINK 1
#define HAVE_SYS_WAIT_H 1
#define HAVE_PROGRAM_INVOCATION_SHORT_NAME 1
#define HAVE_DECL_PROGRAM_INVOCATION_SHORT_NAME 1
#define ICONV_CONST
#define __getopt_argv_const const
#define flockfile(stream)
#define funlockfile(stream)
#define sigwait(signals, number) error(2, ENOSYS, "cannot wait for a signal")
#undef O_NONBLOCK
#define O_NONBLOCK 4 // in a form that #if can evaluate
typedef unsigned major_t, minor_t;
