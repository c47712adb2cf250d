"""A sandbox's files without a guest, for tests of `wasm/posix/`."""

import contextlib
from types import SimpleNamespace

from wetware.wasm.component.handles import Handles
from wetware.wasm.files.file_nodes import DEVICES, StorageSpace
from wetware.wasm.files.file_store import FileStore
from wetware.wasm.files.file_tree import FileTree
from wetware.wasm.limits import Limits
from wetware.wasm.memory.host_memory import HostMemory
from wetware.wasm.posix.process_files import ProcessFiles
from wetware.wasm.posix.sandbox_files import SandboxFiles
from wetware.wasm.runtime.wasi_setup import WasiSetup


class FakeProcess:
    """The parts of a fiber that files use. It counts its wake-ups and its charges."""

    def __init__(self):
        self.woken = self.charged = self.output_used = 0
        self.limits, self.wasi = Limits(output=10), None
        self.handles = Handles(HostMemory())

    def wake(self):
        self.woken += 1

    def charge_memory(self, more):
        self.charged += more
        return True


@contextlib.contextmanager
def sandbox_process(*directories):
    """Yield the files of a process in a new sandbox with these granted directories."""
    root = FakeProcess()
    root.wasi = WasiSetup(["test"], None, directories)
    if directories:
        root.handles = Handles(HostMemory(), FileStore(root.limits.descriptors, root.wasi.directories))
    tree = FileTree(StorageSpace(), root.charge_memory)
    tree.mount("dev", DEVICES)
    tree.mount("tmp", tree.new_folder(StorageSpace()))
    root.program = SimpleNamespace(file_tree=lambda _: tree)
    try:
        yield ProcessFiles(SandboxFiles(root))
    finally:
        if root.handles.tree is not None:
            root.handles.close()
        root.wasi.close()
