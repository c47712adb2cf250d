"""Builds the C module of the package `msgpack`, which the interpreter has under a private name.

Run `python native/message_pack.py`, and commit src/wetware/wasm/python/message_pack.library.
"""

from __future__ import annotations

import shutil
import tarfile
import tempfile
from pathlib import Path

from builder.download import download
from builder.recipe import Source
from wasi_compiler import LINK, TARGET

from support import HERE, zig
from wetware.wasm.python.runner import MESSAGE_PACK_LIBRARY, MESSAGE_PACK_MODULE

SOURCE = Source(
    pypi="msgpack-1.2.4.tar.gz", sha256="475c44e12f2a5de766a8448783f149c9b33f3f49b88953c6cd739a77d93c732c"
)
PRIVATE_NAMES = {
    '"msgpack._cmsgpack': f'"{MESSAGE_PACK_MODULE}',
    '"_cython_"': f'"{MESSAGE_PACK_MODULE}_cython_"',
    '"cython_runtime"': f'"{MESSAGE_PACK_MODULE}_cython_runtime"',
    "PyInit__cmsgpack": f"PyInit_{MESSAGE_PACK_MODULE.rpartition('.')[2]}",
}
"""Cython's code adds these modules to `sys.modules`, where a program's own packages would find them."""


def with_private_names(code: str) -> str:
    """Return the module's C code with the replacements of `PRIVATE_NAMES`."""
    for public, private in PRIVATE_NAMES.items():
        if public not in code:
            raise SystemExit(f"{SOURCE.pypi} does not contain {public}: update PRIVATE_NAMES")
        code = code.replace(public, private)
    return code


def main() -> None:
    """Build the library."""
    archive = download(SOURCE, HERE.parent / "build/native/downloads")
    with tempfile.TemporaryDirectory() as scratch:
        headers, package = Path(scratch, "python"), Path(scratch, SOURCE.pypi.removesuffix(".tar.gz"))
        for path, folder in (archive, scratch), (HERE / "python-headers.tar.xz", headers):
            with tarfile.open(path) as files:
                files.extractall(folder, filter="data")
        shutil.copy(HERE / "pyconfig.h", headers)
        source, compiled = package / "msgpack/_cmsgpack.c", package / "module.o"
        source.write_text(with_private_names(source.read_text(encoding="utf-8")), encoding="utf-8")
        flags = [*TARGET, "-O2", "-DNDEBUG", "-fvisibility=hidden", f"-ffile-prefix-map={package}/="]
        zig("cc", *flags, f"-I{headers}", f"-I{package}", "-c", source, "-o", compiled)
        zig(*LINK, compiled, "-o", MESSAGE_PACK_LIBRARY)
    MESSAGE_PACK_LIBRARY.chmod(0o644)


if __name__ == "__main__":
    main()
