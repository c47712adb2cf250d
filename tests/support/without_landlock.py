"""Imitates a kernel without Landlock, on which a helper process uses a worker's directories for it."""

import ctypes
import errno
import struct
from unittest import mock

import preloaded_helper
from isolated_node import IsolatedNode

from wetware.wasm.system import system_calls as calls
from wetware.wasm.system.helper_process import Helper

__all__ = ["NodeWithoutLandlock", "hide_landlock"]

_LANDLOCK_CREATE_RULESET = 444


def hide_landlock():
    """Make Landlock unknown to this thread, and to the processes that it starts."""
    missing = calls._RETURN, 0, 0, calls._ERROR | errno.ENOSYS
    rules = [calls._LOAD_NUMBER, *calls._if_any([_LANDLOCK_CREATE_RULESET], missing), calls._ALLOW]
    code, prctl = ctypes.create_string_buffer(calls._assemble(rules)), ctypes.CDLL(None).prctl
    assert not prctl(38, 1, 0, 0, 0)
    assert not prctl(22, 2, struct.pack("HP", len(rules), ctypes.addressof(code)), 0, 0)


class NodeWithoutLandlock(IsolatedNode):
    async def __aenter__(self):
        def run(helper, *arguments, original=Helper._run):  # this thread only starts and reaps the server
            hide_landlock()
            original(helper, *arguments)

        await super().__aenter__()
        # A server that is forked from a preloaded one would not inherit the filter.
        with mock.patch.object(Helper, "_run", run), mock.patch.dict(preloaded_helper.MODULES, clear=True):
            self._parts[2].workers.prefork(components=False)
        return self
