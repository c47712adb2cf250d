"""Builds the library whose functions replace slow ones in the interpreter: zlib, and parts of libc.

It is also the module `_optimized`, with the hash of strings (`string_hash.c`).

Run `python native/optimized.py`, and commit src/wetware/wasm/python/optimized.library.
"""

from __future__ import annotations

import shutil
import subprocess
import tarfile
import tempfile
from pathlib import Path

from builder.download import download
from builder.recipe import RECIPES, read_recipe
from wasi_compiler import LINK, TARGET

from support import HERE, zig
from wetware.wasm.python.patches.optimized_functions import EXPORT_PREFIX
from wetware.wasm.python.runner import OPTIMIZED_LIBRARY

LIBC_FUNCTIONS = ("memcmp", "memchr", "memrchr", "wmemchr")
ZLIB_SOURCES = ("adler32", "crc32", "deflate", "inffast", "inflate", "inftrees", "trees", "zutil")
ZLIB_FUNCTIONS = (
    *("adler32", "crc32", "zlibVersion"),
    *(
        way + name
        for way in ("deflate", "inflate")
        for name in ("", "Init2_", "SetDictionary", "Copy", "End")
    ),
)
"""All functions that CPython calls, so that no stream passes between the two copies of zlib."""


def main() -> None:
    """Build the library."""
    archive = download(read_recipe(RECIPES / "zlib").source[0], HERE.parent / "build/native/downloads")
    flags = [
        *TARGET,
        "-O2",
        "-fvisibility=hidden",
        *(f"-D{each}={EXPORT_PREFIX}{each}" for each in ZLIB_FUNCTIONS),
    ]
    exports = [f"--export={EXPORT_PREFIX}{name}" for name in (*ZLIB_FUNCTIONS, *LIBC_FUNCTIONS)]
    exports.append("--export=__wasm_call_ctors")
    with tempfile.TemporaryDirectory() as scratch, tarfile.open(archive) as files:
        files.extractall(scratch, filter="data")
        (zlib,) = Path(scratch).iterdir()
        shutil.unpack_archive(HERE / "python-headers.tar.xz", headers := Path(scratch, "python"))
        shutil.copy(HERE / "pyconfig.h", headers)
        python = "-std=c23", "-DNDEBUG", f"-I{headers}"
        zig("cc", *flags, *python, "-c", HERE / "string_hash.c", "-o", zlib / "string_hash.o")
        subprocess.run(["patch", "-p1", "--input", HERE / "zlib-vectors.patch"], cwd=zlib, check=True)  # noqa: S607 - from PATH
        for source in (HERE / "vector_memory.c", *(zlib / f"{name}.c" for name in ZLIB_SOURCES)):
            zig("cc", *flags, "-c", source, "-o", zlib / f"{source.stem}.o")
        zig(*LINK, *exports, *sorted(zlib.glob("*.o")), "-o", OPTIMIZED_LIBRARY)
    OPTIMIZED_LIBRARY.chmod(0o644)


if __name__ == "__main__":
    main()
