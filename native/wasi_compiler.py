"""A `cc` and `c++` wrapper around `ziglang`, for building native Python modules for the sandbox.

    python wasi_compiler.py cc|c++ ARGUMENTS

Compilation is passed through, with the flags that every module and the support library must share. zig cannot
link a shared library for WASI, so this wrapper does. It leaves undefined symbols for the interpreter.
"""

from __future__ import annotations

import os
import shlex
import sys
from importlib.util import find_spec
from pathlib import Path

TARGET = ["-target", "wasm32-wasi", "-fPIC", "-msimd128", "-g0"]
TARGET += ["-D_WASI_EMULATED_SIGNAL", "-D_WASI_EMULATED_GETPID", "-D_WASI_EMULATED_PROCESS_CLOCKS"]
# C++ exceptions and setjmp, in the standard encoding. C needs these too: <setjmp.h> is an error without them.
TARGET += ["-fwasm-exceptions", "-mexception-handling", "-mreference-types"]
TARGET += ["-mllvm", "-wasm-use-legacy-eh=false", "-mllvm", "-wasm-enable-sjlj"]
# libc++ is configured as in Emscripten, because the index's wheels use the same support library.
# With another ABI version, the names would still match, but `std::string` would have another layout.
CXX = ["-Wno-macro-redefined", "-U_LIBCPP_ABI_NAMESPACE", "-D_LIBCPP_ABI_NAMESPACE=__2"]
CXX += ["-U_LIBCPP_ABI_VERSION", "-D_LIBCPP_ABI_VERSION=2"]
# `std::mutex` and `std::ifstream`. The interpreter provides the pthread functions.
CXX += ["-U_LIBCPP_HAS_THREADS", "-D_LIBCPP_HAS_THREADS=1", "-D_LIBCPP_HAS_THREAD_API_PTHREAD=1"]
CXX += ["-U_LIBCPP_HAS_FILESYSTEM", "-D_LIBCPP_HAS_FILESYSTEM=1"]
LINK = ["wasm-ld", "-shared", "--experimental-pic", "--unresolved-symbols=import-dynamic", "--strip-all"]
LINK += ["-Bsymbolic"]
WITH_VALUE = frozenset({"-o", "-soname", "-h", "-rpath", "-L", "-z"})


def zig_binary() -> Path:
    """Return the path of the zig executable. Running it directly saves a Python start-up for each file."""
    found = find_spec("ziglang")
    if found is None or found.origin is None:
        sys.exit("ziglang is not installed: pip install ziglang")
    return Path(found.origin).with_name("zig")


def link(arguments: list[str]) -> list[str]:
    """Return the linker's arguments: only the files, because the given options are for other systems."""
    files, output = [], "a.out"
    folders = [Path(word[2:]) for word in arguments if word.startswith("-L")]
    words = iter([part for word in arguments for part in word.removeprefix("-Wl,").split(",")])
    for word in words:
        if word == "-o":
            output = next(words)
        elif word in WITH_VALUE:
            next(words)
        elif word.endswith((".o", ".a", "-whole-archive")):
            files.append(word)
        elif word.startswith("-l"):  # a library that is in no folder, like libm, is part of the interpreter
            files += [str(path) for folder in folders if (path := folder / f"lib{word[2:]}.a").exists()][:1]
    return [*files, "-o", output]


def main() -> None:
    """Replace this process with the compiler or the linker."""
    language, *arguments = sys.argv[1:]
    if len(arguments) == 1 and arguments[0].startswith("@"):  # meson puts a long command into a file
        arguments = shlex.split(Path(arguments[0][1:]).read_text(encoding="utf-8"))
    if "-shared" in arguments and "-c" not in arguments:
        command = [*LINK, *link(arguments)]
    else:
        # `-g0` comes again at the end, because build systems add `-g`, which doubles the compile time.
        command = [language, *TARGET, *(CXX if language == "c++" else []), *arguments, "-g0"]
    zig = zig_binary()
    os.execv(zig, [str(zig), *command])  # noqa: S606 - no shell is wanted


if __name__ == "__main__":
    main()
