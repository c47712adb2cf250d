"""Optimises the interpreter with Binaryen's `wasm-opt`, if installed, when a wheel is built.

It takes two minutes of CPU time, and makes Python programs 5 % faster and their native code 8 % smaller. So
it is skipped when users build the interpreter themselves, and are waiting for it.
"""

from __future__ import annotations

import logging
import os
import shutil
import subprocess
from pathlib import Path
from typing import Final

from wetware.base.system.private_paths import scratch_folder
from wetware.errors import BrokenError
from wetware.wasm.binary.index_spaces import CORE_MODULE, IndexSpaces, section

__all__ = ["optimize"]

_log = logging.getLogger(__name__)

_ALLOWED_WASM_FEATURES: Final = (
    "bulk-memory",
    "mutable-globals",
    "nontrapping-float-to-int",
    "reference-types",
    "sign-ext",
    "simd",
)
"""The features that the interpreter is built with: the optimiser may use no others."""


def optimize(component: bytes) -> bytes:
    """Optimise the component's largest core module. Return the component unchanged if that fails.

    With `WETWARE_OPTIMIZED=1`, as in a release, a failure raises `BrokenError` instead.
    """
    tool = shutil.which("wasm-opt")
    if tool is None:
        return component
    modules = [place for place in IndexSpaces(component).modules if place is not None]
    place = max(modules, key=lambda each: each.end - each.start)
    with scratch_folder() as folder:
        before, after = Path(folder, "before.wasm"), Path(folder, "after.wasm")
        before.write_bytes(component[place.start : place.end])
        command = [
            tool,
            "-O3",
            *(f"--enable-{name}" for name in _ALLOWED_WASM_FEATURES),
            str(before),
            "-o",
            str(after),
        ]
        done = subprocess.run(command, capture_output=True, text=True, check=False)  # noqa: S603 - the tool found above, with arguments of this file
        if done.returncode and os.environ.get("WETWARE_OPTIMIZED") == "1":
            raise BrokenError(f"wasm-opt failed: {done.stderr.strip()[:500]}; install a newer Binaryen")
        if done.returncode:
            _log.warning("the interpreter is not optimised: %s", done.stderr.strip()[:500])
            return component
        optimized = section(CORE_MODULE, after.read_bytes())
    return b"".join([component[: place.begin], *optimized, component[place.end :]])
