// SPDX-License-Identifier: MIT
// The configuration of patch, and what it expects of a newer gnulib.
#include <config.h>

#undef PACKAGE_NAME
#undef PACKAGE_VERSION
#define PACKAGE_NAME "GNU patch"
#define PACKAGE_VERSION "2.8"
#define EDITOR_PROGRAM "ed"
#define ENABLE_MERGE 1
#define nullptr ((void *)0)
#define unreachable() __builtin_unreachable()
