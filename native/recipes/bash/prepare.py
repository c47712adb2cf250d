"""Generates the files that bash's makefiles would."""

import subprocess

SCRIPT = r"""
sed -E 's/^#undef (PROCESS_SUBSTITUTION|EXTENDED_GLOB)/#define \1 1/' buildconf.h.in > buildconf.h
sed 's|@DEBUGGER_START_FILE@|/usr/share/bashdb/bashdb-main.inc|' pathnames.h.in > pathnames.h
sh support/mkversion.sh -b -S . -s release -d 5.3 -o version.h
echo 'extern char *signal_names[]; void initialize_signames (void);' > signames.h
for tool in mksyntax builtins/mkbuiltins; do
    gcc -std=gnu17 -w -DCROSS_COMPILING -I. -Iinclude -Ibuiltins $tool.c -o $tool
done
./mksyntax -o syntax.c
cd builtins
echo '#define PIPESIZE 4096' > pipesize.h
./mkbuiltins -externfile builtext.h -structfile builtins.c -noproduction *.def
./mkbuiltins *.def
"""

subprocess.run(["/bin/sh", "-ec", SCRIPT], check=True)
