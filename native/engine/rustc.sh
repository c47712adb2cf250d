#!/bin/sh
# Runs the rustc of Debian unstable on an older Debian, with that distribution's own C library.
# SID is a folder into which these packages were unpacked:
#   rustc libstd-rust-dev libstd-rust-1.97 libllvm22 libc6 libgcc-s1 libstdc++6 libffi8 libedit2 libxml2-16
#   libz3-4 libzstd1 zlib1g libtinfo6 libbsd0 libmd0
libraries=$SID/usr/lib/x86_64-linux-gnu
exec "$libraries/ld-linux-x86-64.so.2" --library-path "$libraries:$SID/usr/lib" \
    "$SID/usr/bin/rustc" --sysroot "$SID/usr" "$@"
