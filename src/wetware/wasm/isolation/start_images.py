"""The memory images with preloaded modules from which isolated processes start.

Invariants:

1. A confined worker without grants makes an image (`image_transfer.py`), under the limits of the spawner.
2. An image serves only the isolated processes of the account for which it was made. The exception is a
   program that the node has built from its extras (`share`): nothing of any account goes into its image.
   Only such an image is also kept on disk (`stored_images.py`).
3. An image counts towards the node's memory and its account's share for as long as anything refers to it.
   All images take at most a quarter of the node's limit, and an account's four times its `memory` limit.
4. An account's new image displaces its own, idle ones, or those of an account that holds more. An image
   that no spawn has asked for in `EXPIRY_SECONDS` is dropped.
5. No failure here fails a spawn: the process then imports the modules itself, and reports their errors.
6. An owner has one importing process at a time. It outlasts a cancelled spawn, and delays spawns only during
   its first `MAX_WAIT_SECONDS`.
"""

from __future__ import annotations

import asyncio
import logging
import math
import time
from collections import Counter
from collections.abc import Hashable
from typing import TYPE_CHECKING, Final, NamedTuple
from weakref import WeakValueDictionary

from wetware.errors import LimitError, LocalError
from wetware.process.reasons import Exited, Limit
from wetware.wasm.isolation.code import charge_until_freed, code_for_preloader
from wetware.wasm.isolation.image_transfer import ImageTransfer, StartImage
from wetware.wasm.isolation.stored_images import StoredImage
from wetware.wasm.memory.node_memory import NODE_MEMORY_LIMIT_NAME
from wetware.wasm.python.data_package import INTERPRETER_HOMES
from wetware.wasm.python.import_inputs import ImportInputs
from wetware.wasm.python.preloader import UNUSABLE_MEMORY
from wetware.wasm.python.program import PRELOADED_PROCESS_NAME

if TYPE_CHECKING:
    from wetware.wasm.binary.cid import Cid
    from wetware.wasm.compiling.compiled_cache import CompiledCache
    from wetware.wasm.compiling.spawner import Spawner
    from wetware.wasm.isolation.code import WorkerCode
    from wetware.wasm.limits import Limits
    from wetware.wasm.memory.node_memory import NodeMemory
    from wetware.wasm.python.preloading import IsolatedRunner
    from wetware.wasm.python.program import PythonProgram

__all__ = ["StartImages"]

MAX_IMAGE_BYTES: Final = 512 << 20
MAX_TOTAL_BYTES: Final = 16 << 30
"""This also bounds the number of descriptors, because no image is smaller than the interpreter's."""
ACCOUNT_SHARE_FACTOR: Final = 4
IDLE_SECONDS: Final = 60.0
"""How long an image must be unused before any account can displace it, and the wait after a lack of space."""
EXPIRY_SECONDS: Final = 3600.0
MAX_WAIT_SECONDS: Final = 30.0

_MAX_HOME_LENGTH: Final = 1024
_MAX_REMEMBERED_FAILURES: Final = 1024
_NODE: Final = object()
"""The owner of the images that all accounts use."""
_log = logging.getLogger(__name__)


class _Key(NamedTuple):
    owner: Hashable
    program: Cid
    interpreter: Cid
    home: str
    limits: Limits | None = None  # only for an attempt: other limits may succeed


class _Making(NamedTuple):
    attempt: _Key
    task: asyncio.Task[None]
    wait_until: float


class _Failure(NamedTuple):
    retry_at: float = 0.0
    size: int = 0  # of the image, if there was only no room for it


class StartImages:
    """The images of one node. `run` runs the importing process, and `cache` keeps shared images."""

    def __init__(self, run: IsolatedRunner, memory: NodeMemory, cache: CompiledCache | None = None) -> None:
        self._run, self._memory = run, memory
        self._cache = cache
        self._shared: set[Cid] = set()
        self._alive: WeakValueDictionary[_Key, StartImage] = WeakValueDictionary()
        self._kept: dict[_Key, tuple[StartImage, float]] = {}  # with the time of the last use, oldest first
        self._making: dict[Hashable, _Making] = {}  # by owner
        self._failures: dict[_Key, _Failure] = {}
        self._expiry: asyncio.TimerHandle | None = None

    def share(self, program: Cid) -> None:
        """Let all accounts use one image of a trusted program, unless they choose another `HOME`."""
        self._shared.add(program)

    def forget(self, account: Hashable) -> None:
        """Drop an account's images, and end its importing process."""
        if (making := self._making.get(account)) is not None:
            making.task.cancel()
        self._kept = {key: kept for key, kept in self._kept.items() if key.owner != account}

    def close(self) -> None:
        """Drop all images, and end the importing processes."""
        for making in self._making.values():
            making.task.cancel()
        self._kept.clear()
        if self._expiry is not None:
            self._expiry.cancel()

    def _keep(self, key: _Key, image: StartImage) -> None:
        """Keep an image as the most recently used one."""
        self._kept.pop(key, None)
        self._kept[key] = image, time.monotonic()
        self._expiry = self._expiry or asyncio.get_running_loop().call_later(EXPIRY_SECONDS, self._expire)

    def _expire(self) -> None:
        self._expiry, due = None, time.monotonic() - EXPIRY_SECONDS
        self._kept = {key: kept for key, kept in self._kept.items() if kept[1] > due}
        if self._kept:
            oldest = min(used for _, used in self._kept.values())
            self._expiry = asyncio.get_running_loop().call_later(oldest - due, self._expire)

    async def get(
        self, program: PythonProgram, code: WorkerCode, spawner: Spawner | None, home: str
    ) -> StartImage | None:
        """Return the image for a spawner's processes with this `HOME`, or None if there can be none now."""
        if len(home) > _MAX_HOME_LENGTH:
            return None
        owner = None if spawner is None else spawner.account
        if program.cid in self._shared and home in INTERPRETER_HOMES:
            owner, spawner = _NODE, None
        key = _Key(owner, program.cid, program.runner.parts.code, home)
        attempt = key._replace(limits=None if spawner is None else spawner.limits)
        while key not in self._alive and self._failures.get(attempt, _Failure()).retry_at <= time.monotonic():
            if (making := self._making.get(owner)) is None:
                task = asyncio.create_task(self._make(attempt, program, code, spawner), name="preload")
                task.add_done_callback(lambda _task: self._making.pop(owner))
                making = self._making[owner] = _Making(attempt, task, time.monotonic() + MAX_WAIT_SECONDS)
            await asyncio.wait([making.task], timeout=max(0, making.wait_until - time.monotonic()))
            if making.attempt == attempt or not making.task.done() or making.task.cancelled():
                break
        if (image := self._alive.get(key)) is not None:
            self._keep(key, image)
        return image

    async def _make(
        self, attempt: _Key, program: PythonProgram, code: WorkerCode, spawner: Spawner | None
    ) -> None:
        """Make and keep an image, or record the failure."""
        key, least = attempt._replace(limits=None), program.runner.parts.image.size
        allowed = MAX_TOTAL_BYTES if spawner is None else spawner.limits.memory
        share, wait = ACCOUNT_SHARE_FACTOR * allowed, IDLE_SECONDS
        size = self._failures.pop(attempt, _Failure()).size
        stored = StoredImage(self._cache, program, key.home) if self._cache and key.owner is _NODE else None
        try:
            self._make_room(key.owner, size or least, share)  # or the modules might be imported in vain
            if stored is not None and (image := await asyncio.to_thread(stored.load)) is not None:
                size = image.size
                self._add(key, image, share)
                return
            transfer = ImageTransfer(least, min(allowed + program.memory_allowance, MAX_IMAGE_BYTES))
            importing = code_for_preloader(code, program.imports, key.home, transfer.file)
            try:
                reason, said = await self._run(program, PRELOADED_PROCESS_NAME, spawner, importing)
            except LimitError as error:
                if error.limit == "memory":
                    raise
                _log.info("cannot preload modules now, so the next spawn tries again: %s", error)
                return
            # Other failures can pass: a lack of workers, of the node's memory, or of a guest's budget.
            is_own_limit = isinstance(reason, Limit) and reason.which != NODE_MEMORY_LIMIT_NAME
            if isinstance(reason, Exited) or (is_own_limit and not (spawner and spawner.budgets)):
                wait = math.inf
            if reason != Exited(0):
                detail = ascii(said.strip()[-300:]) if said else UNUSABLE_MEMORY
                raise LocalError(detail if reason == Exited(1) else f"the preloading process {reason}")
            size, names = transfer.read_report()
            wait, inputs = IDLE_SECONDS, ImportInputs(names, key.home, program.native_variables)
            image = await asyncio.to_thread(transfer.copy_image, size, inputs)
            self._add(key, image, share)
            if stored is not None:
                await asyncio.to_thread(stored.store, image)
        except (LocalError, LimitError, OSError) as error:
            _log.warning("cannot preload modules, so each isolated run imports them itself: %s", str(error))
            self._failures[attempt] = _Failure(time.monotonic() + wait, size)
            if len(self._failures) > _MAX_REMEMBERED_FAILURES:
                del self._failures[next(iter(self._failures))]

    def _add(self, key: _Key, image: StartImage, share: int) -> None:
        """Charge and keep a new image. Raises `LocalError` if it does not fit."""
        self._make_room(key.owner, image.size, share)
        charge_until_freed(self._memory, image, image.size)
        self._alive[key] = image
        self._keep(key, image)

    def _make_room(self, owner: Hashable, size: int, share: int) -> None:
        """Drop images until a new one fits. Raises `LocalError` if it does not."""
        memory, held = self._memory, Counter[Hashable]()
        for key in list(self._alive):
            held[key.owner] += getattr(self._alive.get(key), "size", 0)
        # If images took all the free memory, the next process to grow would be ended.
        room = min(
            MAX_TOTAL_BYTES, memory.allowed // 4, (memory.allowed - memory.committed + held.total()) // 2
        )
        idle_before = time.monotonic() - IDLE_SECONDS
        for key in list(self._kept) if size <= min(room, share) else ():
            freed, is_idle = self._kept[key][0].size, self._kept[key][1] < idle_before
            is_full, is_over = held.total() + size > room, held[owner] + size > share
            has_more = key.owner is not _NODE and (
                owner is _NODE or held[key.owner] - freed >= held[owner] + size
            )
            if (is_full or is_over) if key.owner == owner else (is_full and (is_idle or has_more)):
                del self._kept[key]
                held[key.owner] -= 0 if key in self._alive else freed  # a process may still use it
        if held.total() + size > room or held[owner] + size > share:
            raise LocalError(
                "there is no room for their memory image; raise the node's or the account's memory limit"
            )
