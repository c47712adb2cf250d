"""The process from which `forking.py` forks one kind of a node's helpers. `helper_main.py` starts it."""

import ctypes
import importlib
import os
import sys

import fork_requests

from wetware.base.system.linux import die_with_parent

FORK_SERVER = "wetware.wasm.isolation.fork_server:main"
MODULES = {
    FORK_SERVER: ("wetware.wasm.isolation.worker", "wetware.wasm.isolation.recipes"),
    "wetware.wasm.compiling.compile_child:main": (
        "wetware.wasm.compiling.compiler_confinement",
        "wetware.wasm.runtime.engine",
    ),
    # Only pip's libraries: its own modules read the environment, and copy names that we patch.
    "wetware.packages.guest_pip:run": (
        "pip._vendor.cachecontrol",
        "pip._vendor.requests",
        "pip._vendor.rich.logging",
        "pip._vendor.rich.progress",
    ),
}
"""The helpers that can be forked, and what each would import by itself."""

_PR_SET_PDEATHSIG = 1


def main():
    # This process outlives the thread that has started it.
    assert ctypes.CDLL(None).prctl(_PR_SET_PDEATHSIG, 0, 0, 0, 0) == 0
    node = os.getppid()
    helper, descriptor = sys.argv[1:]
    module, _, name = helper.partition(":")
    function = getattr(importlib.import_module(module), name)
    for each in MODULES[helper]:
        importlib.import_module(each)
    sys.argv[1:] = fork_requests.serve(int(descriptor))["words"]
    die_with_parent(node)
    function()
