"""Compiles guest wheels in advance: their native modules to machine code, and their Python to bytecode."""

from __future__ import annotations

import tempfile
import time
from pathlib import Path
from typing import TYPE_CHECKING

import wetware
from builder.system import PROGRESS_INTERVAL_SECONDS, BuildError, fingerprint, say, write_if_changed
from wetware.wasm.binary.cid import Cid
from wetware.wasm.binary.module import read_module
from wetware.wasm.compiling.compiler import Compiler, open_cache
from wetware.wasm.compiling.rewrites.preparation import REWRITE_VERSION, UNROLLING_VERSION
from wetware.wasm.component.linkage import ComponentLinkage
from wetware.wasm.linking.linked_component import prepared_files
from wetware.wasm.python import runner
from wetware.wasm.python.interpreter_files import prepare_linking, read_interpreter_files
from wetware.wasm.python.linked_interpreter import find_native_modules
from wetware.wasm.python.module_code import encode_packaged_bytecode
from wetware.wasm.python.packaged import compile_into
from wetware.wasm.python.wheels import PYTHON_VERSION, read_wheel
from wetware.wasm.runtime.engine import CODE_SUFFIX, PROCESSOR_FEATURES, Engine, configuration
from wetware.wasm.runtime.image_memory import ImageMemories
from wetware.wasm.system.engine_library import current_library

if TYPE_CHECKING:
    from collections.abc import Sequence

    from builder.workspace import Workspace

COMPILE_SOURCES = """
import pathlib, warnings
from wetware.guest.runner.module_compiler import compile_and_marshal
warnings.simplefilter("error")
for path in sorted(pathlib.Path("/work").glob("*.py")):
    path.with_suffix(".pyc").write_bytes(compile_and_marshal(path.read_bytes()))
"""
"""A snippet, since only the guest's Python version can produce the guest's bytecode."""


def bytecode_of(wheel: Path, workspace: Workspace) -> bytes:
    """Return the bytecode of a wheel's modules, in the format of `module_code.py`."""
    sources = sorted({content for name, content in read_wheel(wheel).files.items() if name.endswith(".py")})
    cached = (
        workspace.root
        / ".bytecode"
        / fingerprint(sources, PYTHON_VERSION, encode_packaged_bytecode({b"": b"1"}))
    )
    if sources and not cached.exists():
        say(f"compiling {len(sources)} Python modules of {wheel.name}")
        with tempfile.TemporaryDirectory(prefix="ww-bytecode-") as scratch:
            for number, source in enumerate(sources):
                Path(scratch, f"{number}.py").write_bytes(source)
            work = wetware.Dir(scratch, "/work", writable=True)
            result = wetware.run(COMPILE_SOURCES, dirs=[work], limits={"memory": "1GiB", "deadline": "1h"})
            if not result.ok:
                raise BuildError(f"compiling the modules of {wheel.name} {result.reason}:\n{result.stderr}")
            code = {source: Path(scratch, f"{n}.pyc").read_bytes() for n, source in enumerate(sources)}
        write_if_changed(cached, encode_packaged_bytecode(code))
    return cached.read_bytes() if sources else encode_packaged_bytecode({})


def prepared_libraries_of(wheels: Sequence[Path]) -> dict[str, bytes]:
    """Return the wheels' native modules as the linker rewrites them, by file name."""
    files = (each for path in wheels for each in find_native_modules(read_wheel(path).files).items())
    return prepared_files(dict(files))


async def native_code_of(
    wheels: Sequence[Path], others: Sequence[Path], workspace: Workspace, *, portable: bool
) -> dict[str, bytes]:
    """Return the machine code of native modules and of the support libraries, by file name.

    Args:
        wheels: The wheels that contain the modules.
        others: Wheels that are linked with them, in case they provide symbols.
        workspace: Caches portable code.
        portable: Whether to compile for nearly any CPU of this architecture. Otherwise the code is for this
            machine, and is shared with runs through wetware's own cache.
    """
    libraries = {
        f"/{name}": content
        for path in (*wheels, *others)
        for name, content in find_native_modules(read_wheel(path).files).items()
    }
    engine = Engine()
    with_images = engine.create_companion_engine(ImageMemories())
    compiler = Compiler(engine, open_cache(None)).create_interpreter_compiler(with_images)
    try:
        base = await runner.component_path(compiler, ComponentLinkage(with_images))
        with tempfile.TemporaryDirectory(prefix="ww-linked-") as scratch:
            say(f"linking {len(libraries)} native modules")
            units = prepare_linking(Path(scratch, "all.wasm"), base, dict(sorted(libraries.items())))()
        parts = read_interpreter_files(base)
        assert parts is not None  # `prepare_linking` has read them
        # The interpreter's own modules come with wetware.
        modules = {Cid.of(module): module for module in units.modules.values()}
        modules = {cid: module for cid, module in modules.items() if cid not in parts.modules.values()}
        code, shown = {}, time.monotonic()
        for number, (cid, module) in enumerate(modules.items(), 1):
            if portable:
                code[f"{cid}{CODE_SUFFIX}"] = portable_code(cid, module, workspace)
            else:
                compiled = await compiler.compile(cid, module, read_module(module))
                code[f"{cid}{CODE_SUFFIX}"] = compiled.serialize()
                compiled.close()
            if time.monotonic() - shown > PROGRESS_INTERVAL_SECONDS:
                shown = time.monotonic()
                print(f"    compiling to machine code: {number}/{len(modules)}", flush=True)
    finally:
        await compiler.close()
    return code


def portable_code(cid: Cid, module: bytes, workspace: Workspace) -> bytes:
    """Return a module's machine code for nearly any CPU of this architecture."""
    engine = current_library().identity
    settings = engine, configuration(), REWRITE_VERSION, UNROLLING_VERSION, PROCESSOR_FEATURES
    cached = workspace.root / ".code" / fingerprint(str(cid), *settings)
    if not cached.exists():
        with tempfile.TemporaryDirectory(prefix="ww-code-") as scratch:
            write_if_changed(cached, compile_into(Path(scratch), [], [module])[0].read_bytes())
    return cached.read_bytes()
