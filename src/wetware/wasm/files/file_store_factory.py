"""Creates the stores through which components use their granted directories (`file_store.py`)."""

from __future__ import annotations

from typing import TYPE_CHECKING

from wetware.wasm.engine import Engine, wat_to_wasm
from wetware.wasm.files.borrowed_files import BorrowingStore
from wetware.wasm.files.delayed_closes import DELAYED_CLOSES
from wetware.wasm.files.file_store_wrappers import build_wasi_wrapper_module
from wetware.wasm.unsafe.store import LinkedModule, Linker, Store

if TYPE_CHECKING:
    from wetware.wasm.caller import Caller
    from wetware.wasm.files.file_store import FileStore
    from wetware.wasm.wasi.setup import WasiSetup

__all__ = ["FileStores"]


class FileStores:
    """Creates the file stores of one engine."""

    def __init__(self, engine: Engine) -> None:
        self._engine = engine
        self._module = LinkedModule(Linker(engine), engine.compile(wat_to_wasm(build_wasi_wrapper_module())))
        engine.before_close.append(DELAYED_CLOSES.close_unlocked)

    def open(self, caller: Caller, setup: WasiSetup) -> FileStore:
        """Create a store with a process's directories. Raises `LocalError` if one cannot be opened."""
        DELAYED_CLOSES.close_unlocked()
        store = Store(self._engine, preempted=False)
        caller.for_host = True  # or the store's memory would count against the guest's limit
        try:
            setup.apply(store)
            instance = self._module.instantiate(store)
            return BorrowingStore(instance, caller.limits.descriptors, setup.directories)
        except BaseException:
            store.close()
            raise
        finally:
            caller.for_host = False
