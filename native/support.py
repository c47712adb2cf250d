"""Builds the support library: the parts of a C and C++ runtime that native modules need from the interpreter.

    python native/support.py         # writes src/wetware/wasm/linking/support.library

Modules for Emscripten are linked against its libraries. The interpreter has libc, but lacks 128-bit
arithmetic and C++. These are built from the LLVM sources in `ziglang`, and from the C files next to this one.
"""

from __future__ import annotations

import os
import subprocess
import sys
import tempfile
from importlib.util import find_spec
from pathlib import Path

HERE = Path(__file__).parent
OUTPUT = HERE.parent / "src" / "wetware" / "wasm" / "linking" / "support.library"
ZIG = [sys.executable, "-m", "ziglang"]
TARGET = ["-target", "wasm32-wasi", "-Oz", "-fPIC", "-fvisibility=default", "-w"]
CXX = ["-std=c++23", "-fno-exceptions", "-D_LIBCPP_BUILDING_LIBRARY", "-DLIBCXX_BUILDING_LIBCXXABI"]
# Emscripten's libc++ uses this inline namespace, which is part of every mangled name.
CXX += ["-D_LIBCXXABI_BUILDING_LIBRARY", "-U_LIBCPP_ABI_NAMESPACE", "-D_LIBCPP_ABI_NAMESPACE=__2"]
LIBRARY = (
    "string",
    "memory",
    "hash",
    "functional",
    "stdexcept",
    "new_handler",
    "new_helpers",
    "verbose_abort",
)
ABI = (
    *("private_typeinfo", "stdlib_exception", "stdlib_new_delete", "stdlib_stdexcept", "stdlib_typeinfo"),
    *("cxa_virtual", "cxa_aux_runtime", "cxa_handlers", "cxa_default_handlers", "abort_message"),
)
ARITHMETIC = (
    *(f"__{name}tf3" for name in ("add", "sub", "mul", "div")),
    *(f"__{name}tf2" for name in ("neg", "eq", "ne", "lt", "le", "gt", "ge", "cmp", "unord", "powi")),
    *("__extendsftf2", "__extenddftf2", "__trunctfsf2", "__trunctfdf2"),
    *(f"__fix{sign}tf{size}i" for sign in ("", "uns") for size in "sdt"),
    *(f"__float{sign}{size}itf" for sign in ("", "un") for size in "sdt"),
    *(f"__{name}ti3" for name in ("ashl", "ashr", "lshr", "mul", "div", "mod", "udiv", "umod")),
    *(f"__fix{sign}{kind}fti" for sign in ("", "uns") for kind in "sd"),
    *(f"__float{sign}ti{kind}f" for sign in ("", "un") for kind in "sd"),
    *(f"__{name}{kind}c3" for name in ("mul", "div") for kind in "sdt"),
    *("__muloti4", "__mulodi4", "__clzti2", "__ctzti2", "__popcountti2", "__popcountdi2", "__popcountsi2"),
)
"""The compiler runtime functions, by their LLVM names."""


def run(*words: str | Path, **more: str) -> None:
    """Run the compiler."""
    subprocess.run([*ZIG, *map(str, words)], check=True, env=os.environ | more)


def main() -> None:
    """Build the library."""
    found = find_spec("ziglang")
    if found is None or found.origin is None:
        sys.exit("ziglang is not installed: pip install ziglang")
    sources = Path(found.origin).parent / "lib"
    include = [f"-I{sources / folder}" for folder in ("libcxx/src", "libcxxabi/include", "libcxxabi/src")]
    with tempfile.TemporaryDirectory() as scratch:
        objects: list[Path] = []
        for folder, names in (("libcxx", LIBRARY), ("libcxxabi", ABI)):
            for name in names:
                objects.append(Path(scratch, f"{folder}-{name}.o"))
                source = sources / folder / "src" / f"{name}.cpp"
                run("c++", *TARGET, *CXX, *include, "-c", source, "-o", objects[-1])
        for source in sorted(HERE.glob("*.c")):
            objects.append(Path(scratch, f"{source.stem}.o"))
            run("cc", *TARGET, "-c", source, "-o", objects[-1])
        # Linking an empty program makes the compiler build its runtime archive.
        empty = Path(scratch, "empty.c")
        empty.write_text("int main(void) { return 0; }\n")
        cache = Path(scratch, "cache")
        run(
            "cc",
            "-target",
            "wasm32-wasi",
            "-fPIC",
            empty,
            "-o",
            Path(scratch, "empty.wasm"),
            ZIG_GLOBAL_CACHE_DIR=str(cache),
        )
        archive = next(cache.rglob("libcompiler_rt.a"))
        options = ["-shared", "--experimental-pic", "--unresolved-symbols=import-dynamic", "--strip-all"]
        options.append("-Bsymbolic")
        exports = [f"--export={name}" for name in ARITHMETIC]
        run("wasm-ld", *options, "--export-dynamic", *exports, *objects, archive, "-o", OUTPUT)
    print(f"{OUTPUT}: {OUTPUT.stat().st_size} bytes")


if __name__ == "__main__":
    main()
