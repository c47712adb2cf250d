"""Generates the headers that the makefiles would, and a file for each tool and each module of gnulib."""

import os
import subprocess
import tomllib
from pathlib import Path

HEADERS = r"""
echo '#include "missing.h"' >> config.h
echo '#define Version VERSION' > version.h
mkdir gnulib malloc selinux tools
echo '#include "mini-gmp.h"' > gmp.h
touch rmt-command.h configmake.h selinux-at.h relocatable.h noreturn.h
for name in context label selinux; do cp lib/se-$name.in.h selinux/$name.h; done
sed -i '/^#\?@/d; s/@//g' selinux/*.h
cp patch/lib/diffseq.h patch/lib/xstdopen.h findutils/gl/lib/gcc-function-attributes.h .
sed 's/@GREP@/grep/; s/@VERSION@/1.13/' gzip/zgrep.in > zgrep.sh
for name in dynarray dynarray-skeleton scratch_buffer; do
    sed -e '/libc_hidden_proto/d' -e 's|<malloc/dynarray\.h>|<malloc/dynarray.gl.h>|' \
        -e 's/__attribute_maybe_unused__\|__attribute_warn_unused_result__\|__glibc_\(un\)\?likely//g' \
        -e 's/__attribute_nonnull__/_GL_ATTRIBUTE_NONNULL/g' -e 's/__always_inline/inline/g' \
        lib/malloc/$name.[ch] > malloc/$name.gl.h
done
"""
GNULIB = """
alignalloc areadlink-with-size areadlinkat-with-size argmatch argv-iter backup-find backup-rename backupfile
base64 basename basename-lgpl buffer-lcm c-strcasecmp c-strncasecmp canonicalize chdir-long close-stream
closein closeout cycle-check di-set dirchownmod dirname dirname-lgpl dtoastr dtotimespec exclude exitfail
fadvise fd-reopen fdutimensat file-set file-type filemode filenamecat filenamecat-lgpl filevercmp fprintftime
freadseek ftoastr fts full-read full-write getndelim2 gettime gettime-res hash hash-pjw hash-triple
hash-triple-simple heap human i-ring idcache imaxtostr ino-map inttostr isapipe ldtoastr linebuffer
long-options malloca mbchar mbsalign mbslen mbswidth md5 md5-stream memcasecmp memchr2 memcmp2 memcoll
mini-gmp-gnulib mkancesdirs mkdir-p modechange mpsort nstrftime obstack offtostr openat-die opendirat
parse-datetime posixtm posixver progname quotearg rand-isaac randint randperm randread read-file readtokens0
regex renameatu root-dev-ino safe-read safe-write same save-cwd savedir savewd sha1 sha1-stream sha256
sha256-stream sha512 sha512-stream sig2str strintcmp stripslash strnlen1 strnumcmp targetdir tempname time_rz
uinttostr umaxtostr utimecmp utimens version-etc version-etc-fsf xalignalloc xalloc-die xdectoimax xdectoumax
xfts xgetcwd xgethostname xmalloc xmemcoll xnanosleep xstrtod xstrtoimax xstrtol xstrtol-error xstrtold
xstrtoul xstrtoumax yesno
"""
# The tools that are variants of another source file.
VARIANTS = {"base64": ("basenc", "#define BASE_TYPE 64")} | {
    f"{name}sum": ("digest", f"#define HASH_ALGO_{name.upper()} 1")
    for name in ("md5", "sha1", "sha256", "sha512")
}

subprocess.run(["/bin/sh", "-ec", HEADERS], check=True)
for name in GNULIB.split():
    Path(f"gnulib/{name}.c").write_text(f'#include "../lib/{name}.c"\n', "ascii")
recipe = tomllib.loads(Path(os.environ["WW_RECIPE"], "recipe.toml").read_text(encoding="utf-8"))
commands = recipe["program"][0]["commands"]
for name in commands:
    source, setting = VARIANTS.get(name, (name, ""))
    renames = f"#define main {name}_main\n#define usage {name}_usage"
    Path(f"tools/{name}.c").write_text(f'{renames}\n{setting}\n#include "../src/{source}.c"\n', "ascii")
Path("tools.h").write_text("".join(f"TOOL({name})\n" for name in commands), "ascii")
