"""Builds the support libraries: the parts of a C and C++ runtime that the interpreter lacks.

    python native/support.py [BUILD_DIRECTORY]    # writes src/wetware/wasm/linking/*.library

`support.library` is linked with every native module. It has 128-bit arithmetic, exceptions, `longjmp` and the
core of libc++. `libcxx.library` has the rest of libc++, such as streams and locales. It is several times as
large, so it is linked only if a module needs it. So is `emscripten.library`, which translates the libc calls
of Emscripten wheels. All are built from the LLVM sources in `ziglang`, and from the C and C++ files next to
this one. Objects in BUILD_DIRECTORY are reused unless their source is newer.
"""

from __future__ import annotations

import os
import subprocess
import sys
import tempfile
from pathlib import Path

from wasi_compiler import CXX, LINK, TARGET, zig_binary

HERE = Path(__file__).resolve().parent
OUTPUT = HERE.parent / "src" / "wetware" / "wasm" / "linking"
FLAGS = [*TARGET, "-Os", "-DNDEBUG", "-fvisibility=default", "-w"]
CXX_FLAGS = [*CXX, "-std=c++23", "-D_LIBCPP_BUILDING_LIBRARY", "-DLIBCXX_BUILDING_LIBCXXABI"]
CXX_FLAGS += ["-D_LIBCXXABI_BUILDING_LIBRARY", "-DLIBC_NAMESPACE=__llvm_libc_common_utils"]
# The demangler is in `libcxx.library`, which `support.library` must not depend on.
CXX_FLAGS += ["-DLIBCXXABI_NON_DEMANGLING_TERMINATE"]
# `last_exception.cpp` wraps these two functions.
C_FLAGS = ["-D_Unwind_RaiseException=ww_raise_exception", "-D__wasm_longjmp=ww_longjmp"]
C_FLAGS += ["-D_LIBUNWIND_HIDE_SYMBOLS"]
INCLUDE = ("libcxx/src", "libcxx/libc", "libcxxabi/include", "libcxxabi/src", "libunwind/include")


def sources_in(folder: str, names: str) -> list[str]:
    """Return the paths of C++ files, relative to zig's `lib` folder."""
    return [f"{folder}/src/{name}.cpp" for name in names.split()]


SUPPORT = [
    *sources_in("libcxx", "string memory hash functional stdexcept new_handler new_helpers verbose_abort"),
    *sources_in("libcxx", "exception typeinfo optional variant vector any call_once"),
    *sources_in("libcxxabi", "private_typeinfo stdlib_exception stdlib_new_delete stdlib_stdexcept"),
    *sources_in("libcxxabi", "stdlib_typeinfo cxa_virtual cxa_aux_runtime cxa_handlers cxa_default_handlers"),
    *sources_in("libcxxabi", "abort_message cxa_exception cxa_exception_storage cxa_personality cxa_guard"),
    *sources_in("libcxxabi", "fallback_malloc"),
    "libunwind/src/Unwind-wasm.c",
    "libc/wasi/libc-top-half/musl/src/setjmp/wasm32/rt.c",
    HERE / "support.c",
    HERE / "last_exception.cpp",
]
LIBCXX = [
    *sources_in("libcxx", "locale ios ios.instantiations iostream ostream fstream regex"),
    *sources_in("libcxx", "algorithm bind chrono random valarray system_error error_category"),
    *sources_in("libcxx", "charconv ryu/d2fixed ryu/d2s ryu/f2s"),
    *sources_in("libcxx", "atomic thread future mutex mutex_destructor shared_mutex"),
    *sources_in("libcxx", "condition_variable condition_variable_destructor"),
    *sources_in("libcxxabi", "cxa_demangle"),
]
EMSCRIPTEN = [HERE / "emscripten.c"]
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


def zig(*arguments: str | Path, **environment: str) -> None:
    """Run the compiler or the linker."""
    subprocess.run([zig_binary(), *arguments], check=True, env=os.environ | environment)


def compiled(name: str | Path, build: Path) -> Path:
    """Compile a source file unless its object is up to date, and return the object's path."""
    library = zig_binary().parent / "lib"
    source = library / name
    target = build / f"{source.parent.parent.name}-{source.stem}.o"
    if not target.exists() or target.stat().st_mtime < source.stat().st_mtime:
        language = ["cc", *C_FLAGS] if source.suffix == ".c" else ["c++", *CXX_FLAGS]
        zig(*language, *FLAGS, *(f"-I{library / each}" for each in INCLUDE), "-c", source, "-o", target)
    return target


def compiler_runtime(build: Path) -> Path:
    """Return the compiler's runtime archive, which it builds when it links an empty program."""
    cache, empty = build / "cache", build / "empty.c"
    empty.write_text("int main(void) { return 0; }\n")
    output = build / "empty.wasm"
    zig("cc", "-target", "wasm32-wasi", "-fPIC", empty, "-o", output, ZIG_GLOBAL_CACHE_DIR=str(cache))
    return next(cache.rglob("libcompiler_rt.a"))


def main() -> None:
    """Build all libraries."""
    with tempfile.TemporaryDirectory() as scratch:
        build = Path(sys.argv[1] if sys.argv[1:] else scratch)
        build.mkdir(parents=True, exist_ok=True)
        arithmetic = [*(f"--export={name}" for name in ARITHMETIC), compiler_runtime(build)]
        for name, sources, more in (
            ("support", SUPPORT, arithmetic),
            ("libcxx", LIBCXX, []),
            ("emscripten", EMSCRIPTEN, []),
        ):
            output = OUTPUT / f"{name}.library"
            zig(*LINK, "--export-dynamic", *(compiled(each, build) for each in sources), *more, "-o", output)
            print(f"{output}: {output.stat().st_size} bytes")


if __name__ == "__main__":
    main()
