"""A `cc` and `c++` wrapper around `ziglang`, for building native Python modules for the sandbox.

    python wasi_compiler.py cc|c++ ARGUMENTS

Compilation is passed through. zig cannot link a shared library for WASI, so this wrapper does, leaving
undefined symbols for the interpreter to resolve.
"""

from __future__ import annotations

import subprocess
import sys

ZIG = [sys.executable, "-m", "ziglang"]
TARGET = ["-target", "wasm32-wasi", "-fPIC", "-D_WASI_EMULATED_SIGNAL", "-D_WASI_EMULATED_GETPID"]
TARGET += ["-D_WASI_EMULATED_PROCESS_CLOCKS"]
# The inline namespace of libc++ in the interpreter's support library (`support.py`).
CXX = ["-Wno-macro-redefined", "-U_LIBCPP_ABI_NAMESPACE", "-D_LIBCPP_ABI_NAMESPACE=__2"]
LINK = ["wasm-ld", "-shared", "--experimental-pic", "--unresolved-symbols=import-dynamic", "--strip-all"]
LINK += ["-Bsymbolic"]
WITH_VALUE = frozenset({"-o", "-soname", "-h", "-rpath", "-L", "-z"})


def link(arguments: list[str]) -> list[str]:
    """Return the linker's arguments: only the files, because the given options are for other systems."""
    files, output = [], "a.out"
    words = iter([part for word in arguments for part in word.removeprefix("-Wl,").split(",")])
    for word in words:
        if word == "-o":
            output = next(words)
        elif word in WITH_VALUE:
            next(words)
        elif word.endswith((".o", ".a")):
            files.append(word)
    return [*files, "-o", output]


def main() -> int:
    """Compile or link, and return the exit code."""
    language, *arguments = sys.argv[1:]
    if "-shared" in arguments and "-c" not in arguments:
        command = [*ZIG, *LINK, *link(arguments)]
    else:
        command = [*ZIG, language, *TARGET, *(CXX if language == "c++" else []), *arguments]
    return subprocess.run(command, check=False).returncode


if __name__ == "__main__":
    sys.exit(main())
