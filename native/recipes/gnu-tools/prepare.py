"""Generates the headers that the makefiles would. `files/missing.h` stands in for most of them."""

import subprocess

SCRIPT = r"""
echo '#include "missing.h"' >> config.h
echo '#define Version VERSION' > version.h
mkdir malloc selinux
touch configmake.h error.h paths.h selinux/context.h selinux/selinux.h
cp grep/lib/stdckdint.in.h stdckdint.h
sed '/libc_hidden_proto/d' grep/lib/malloc/dynarray.h > malloc/dynarray.gl.h
sed -e 's|<malloc/dynarray\.h>|<malloc/dynarray.gl.h>|' \
    -e 's/__attribute_maybe_unused__\|__attribute_warn_unused_result__//g' \
    -e 's/__attribute_nonnull__/_GL_ATTRIBUTE_NONNULL/g' -e 's/__glibc_\(un\)\?likely//g' \
    grep/lib/malloc/dynarray-skeleton.c > malloc/dynarray-skeleton.gl.h
cd pcre2/src
cp config.h.generic config.h
cp pcre2.h.generic pcre2.h
cp pcre2_chartables.c.dist pcre2_chartables.c
"""

subprocess.run(["/bin/sh", "-ec", SCRIPT], check=True)
