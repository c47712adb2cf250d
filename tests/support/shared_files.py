"""A sandbox's files without a guest, for tests of `wasm/posix/`."""

import contextlib
import socket
import threading
from types import SimpleNamespace

from wetware.wasm.common import abi
from wetware.wasm.component.handles import Handles
from wetware.wasm.files.file_nodes import DEVICES, StorageSpace
from wetware.wasm.files.file_store import FileStore
from wetware.wasm.files.file_tree import FileTree
from wetware.wasm.files.remote_store import RemoteStore
from wetware.wasm.files.store_server import serve_store
from wetware.wasm.limits import Limits
from wetware.wasm.memory.host_memory import HostMemory
from wetware.wasm.posix.process_files import ProcessFiles
from wetware.wasm.posix.sandbox_files import SandboxFiles
from wetware.wasm.runtime.engine import parse_text_format
from wetware.wasm.runtime.wasi_setup import WasiSetup


def opening_module(path, oflags=0, *, fdflags=0):
    """Return a plain module that opens a path, writes a byte if given `oflags`, and exits with an errno."""
    text = f"""(module
      (import "{abi.MODULE_NAME}" "path_open"
        (func $open (param i32 i32 i32 i32 i32 i64 i64 i32 i32) (result i32)))
      (import "{abi.MODULE_NAME}" "fd_write" (func $write (param i32 i32 i32 i32) (result i32)))
      (import "{abi.MODULE_NAME}" "fd_close" (func $close (param i32) (result i32)))
      (import "{abi.MODULE_NAME}" "proc_exit" (func $exit (param i32)))
      (memory (export "memory") 1) (data (i32.const 8) "\\20\\00\\00\\00\\01") (data (i32.const 32) "{path}")
      (func $check (param i32) (if (local.get 0) (then (call $exit (local.get 0)))))
      (func (export "_start")
        (call $check (call $open (i32.const 3) (i32.const 1) (i32.const 32) (i32.const {len(path)})
          (i32.const {oflags}) (i64.const {abi.RIGHT_FD_WRITE if oflags else abi.RIGHT_FD_READ})
          (i64.const 0) (i32.const {fdflags}) (i32.const 0)))
        (if (i32.const {oflags}) (then
          (call $check (call $write (i32.load (i32.const 0)) (i32.const 8) (i32.const 1) (i32.const 4)))))
        (call $check (call $close (i32.load (i32.const 0))))))"""
    return parse_text_format(text.encode())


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
def _served_store(limit, directories):
    """Yield the store that a worker with a file helper has. Here a thread takes the helper's place."""
    ours, theirs = socket.socketpair()
    thread = threading.Thread(target=serve_store, args=(theirs, limit, directories))
    thread.start()
    try:
        yield RemoteStore(ours, limit, directories)
    finally:
        ours.close()
        thread.join()
        theirs.close()


@contextlib.contextmanager
def sandbox_process(*directories, has_helper=False):
    """Yield the files of a process in a new sandbox with these granted directories."""
    root = FakeProcess()
    root.wasi = WasiSetup(["test"], None, directories)
    stack, given = contextlib.ExitStack(), (root.limits.descriptors, root.wasi.directories)
    if directories:
        store = stack.enter_context(_served_store(*given)) if has_helper else FileStore(*given)
        root.handles = Handles(HostMemory(), store)
    tree = FileTree(StorageSpace(), root.charge_memory)
    tree.mount("dev", DEVICES)
    tree.mount("tmp", tree.new_folder(StorageSpace()))
    root.program = SimpleNamespace(file_tree=lambda _: tree)
    try:
        yield ProcessFiles(SandboxFiles(root))
    finally:
        if root.handles.tree is not None:
            root.handles.close()
        stack.close()
        root.wasi.close()
