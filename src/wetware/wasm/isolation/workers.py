"""A node's worker pool. Workers are forked in advance, and each runs one guest at a time.

Invariants:

1. A worker is killed after its guest ends, unless that guest has a `reuse_key`. Only a guest with the same
   key gets the worker then (`idle_workers.py`).
2. From the first isolated spawn on, `SPARE_WORKERS` workers are kept ready, or `standby` if that is more.
3. The fork server starts with the first spawn. If it dies, so do its workers and their guests, and the next
   spawn starts a new server.
4. The memory and CPU time of a guest are sampled every `SAMPLE_INTERVAL_SECONDS`, and less often while its
   worker is idle (`Worker.is_due`).
5. If the system refuses seccomp, pidfds or signals, no guest starts. There is no fallback.
"""

from __future__ import annotations

import asyncio
import contextlib
import errno
import os
import pickle
import platform
import signal
import socket
from collections import deque
from functools import partial
from typing import TYPE_CHECKING, Final

from wetware.base.system.linux import memfd_create, pidfd_open, pidfd_send_signal
from wetware.errors import NO_WORKERS, LocalError
from wetware.process.reasons import FORK_SERVER_LOST, ExitReason, Trapped
from wetware.wasm.isolation.dedicated_workers import DedicatedWorkers
from wetware.wasm.isolation.fork_server_start import start_fork_server
from wetware.wasm.isolation.guest import START_TIMEOUT_SECONDS, IsolatedGuest
from wetware.wasm.isolation.idle_workers import IdleWorkers
from wetware.wasm.isolation.open_file_limit import make_room_for_descriptors
from wetware.wasm.isolation.records import (
    FORK,
    FORK_FOR_COMPONENTS,
    NO_SECCOMP,
    PRELOAD,
    STILL_RUNNING,
    WORKER_STATUS_RECORD,
)
from wetware.wasm.isolation.worker_handle import Worker

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from wetware.process.states import Activity
    from wetware.wasm.isolation.code import WorkerCode
    from wetware.wasm.isolation.recipes import InterpreterRecipe
    from wetware.wasm.memory.node_memory import NodeMemory

__all__ = ["Workers"]

SPARE_WORKERS: Final = 2
_FEW_GUESTS: Final = 16
SAMPLE_INTERVAL_SECONDS: Final = 0.1
SHUTDOWN_TIMEOUT_SECONDS: Final = 5.0
"""How long the fork server may take to kill its workers and exit."""
_REFUSALS: Final = (errno.EPERM, errno.EACCES, errno.ENOSYS, errno.EOPNOTSUPP, errno.EINVAL, errno.ENOENT)
"""The errors of a system that lacks or forbids a call. Any other, such as a shortage, may pass."""
_REFUSAL_BY_STATUS: Final = {
    NO_SECCOMP: "it lacks or forbids seccomp",
    -signal.SIGSYS: "its filter of system calls has killed the fork server, which needs seccomp and Landlock",
    os.EX_UNAVAILABLE: "the fork server cannot import wetware",
}


def _refusal_message(cause: str) -> str:
    return (
        f"this system cannot confine programs, because {cause}; allow what the node's container or service "
        "refuses, or run trusted code without confinement: set WW_ISOLATION=shared for the node, and ask "
        "for no other mode"
    )


class Workers:
    """Runs guests in workers. The executor uses it like a `Scheduler`.

    Args:
        on_end: Called with each ended guest and its exit reason, but never from within these methods.
        memory: The node's memory account, to which the growth of guests is charged.
        interpreted: Whether programs are interpreted.
        standby: The number of workers to keep ready from the first Python guest on.
    """

    def __init__(
        self,
        on_end: Callable[[IsolatedGuest, ExitReason], None],
        memory: NodeMemory,
        *,
        interpreted: bool,
        standby: int = 0,
    ) -> None:
        if platform.system() != "Linux":
            raise LocalError(_refusal_message("it is not Linux"))
        self._on_end = on_end
        self._memory = memory
        self._interpreted = interpreted
        self._loop = asyncio.get_running_loop()
        self._server: _ForkServer | None = None
        self._dedicated: DedicatedWorkers | None = DedicatedWorkers(self._create_dedicated)  # None in those
        self.has_forked = False
        self._requested_count = 0
        self._standby, self._spare_count = standby, SPARE_WORKERS
        self._components = False  # whether any guest was a component
        self._idle: deque[Worker] = deque()
        self.used = IdleWorkers(memory)
        """The workers that wait for further runs."""
        self._waiting: deque[IsolatedGuest] = deque()
        self._running: dict[int, IsolatedGuest] = {}
        self._sample_timer: asyncio.TimerHandle | None = None
        self._has_answered = asyncio.Event()  # the first request for a worker has an outcome
        self._refusal = ""

    # --- methods for the executor ---
    async def check_system(self, *, components: bool) -> None:
        """Wait for the first worker. Raises `LocalError` if the system refuses workers.

        After any other failure, the guest's own request for a worker reports the cause.
        """
        self.prefork(components=components)
        if not self._has_answered.is_set():
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(START_TIMEOUT_SECONDS):
                    await self._has_answered.wait()
        if self._refusal:
            raise LocalError(self._refusal).with_code(NO_WORKERS)

    def make_room(self, *, may_reuse: bool) -> None:
        """Ensure that the node has the descriptors for another guest. Raises `LimitError`."""
        guests = self.guests()
        if not may_reuse or len(guests) > _FEW_GUESTS:  # counting would slow each run in a reused worker
            make_room_for_descriptors(sum(guest.unopened_descriptors for guest in guests))

    def start(self, guest: IsolatedGuest) -> None:
        """Run a guest as soon as there is a worker for it."""
        if guest.listed_usage is not None:  # a subprocess, which runs in its root's worker
            guest.start(partial(self._on_end, guest))
            return
        if self._dedicated and (code := guest._code) and self._dedicated.start(guest, code):  # noqa: SLF001 - of this package
            return
        guest.start(partial(self._on_guest_ended, guest))
        while guest.reuse_key is not None and (worker := self.used.take(guest.reuse_key)) is not None:
            if not worker.has_died():
                guest.committed += worker.held_bytes
                self._run(guest, worker)
                return
            self._memory.release(worker.held_bytes)
            worker.close()
        self._components |= guest.program.is_component
        if (code := guest._code) is not None and self._preload_interpreter(code):  # noqa: SLF001 - of this package
            while self._idle:  # forking new ones is cheaper than loading the interpreter in each of these
                self._idle.pop().close()
        self._waiting.append(guest)
        self._loop.call_soon(self._assign_workers)

    def end(self, guest: IsolatedGuest, reason: ExitReason) -> None:
        """End a guest. If this is called more than once, the first exit reason is kept."""
        guest.end(reason)

    def suspend(self, guest: IsolatedGuest) -> None:
        guest.suspend()

    def resume(self, guest: IsolatedGuest) -> None:
        guest.resume()

    @contextlib.contextmanager
    def stopped(self) -> Iterator[None]:
        """Stop every running guest during the block, which must not yield to the event loop."""
        running = [guest.worker for guest in self.guests() if guest.worker and not guest.suspended]
        for worker in running:
            worker.signal(signal.SIGSTOP)
        try:
            yield
        finally:
            for worker in running:
                worker.signal(signal.SIGCONT)

    def activity(self, guest: IsolatedGuest) -> Activity:
        """Return a live guest's activity, for process listings."""
        state = guest.state
        return state if state in ("running", "waiting") else "runnable"

    # --- workers ---
    @property
    def has_guests(self) -> bool:
        """Whether any guest is running, or waiting for a worker."""
        return bool(self._running or self._waiting)

    def guests(self) -> list[IsolatedGuest]:
        """Return the waiting and the running guests, also those of dedicated fork servers."""
        return [
            *self._waiting,
            *self._running.values(),
            *(self._dedicated.guests() if self._dedicated else ()),
        ]

    def _create_dedicated(self, code: WorkerCode) -> Workers:
        pool = Workers(self._on_end, self._memory, interpreted=self._interpreted)
        pool._dedicated = None
        pool.prefork(components=True)
        pool._preload_interpreter(code)
        return pool

    def _preload_interpreter(self, code: WorkerCode) -> bool:
        """Make later workers start with a program's interpreter. Return True if that is a change."""
        recipe = code.interpreter if self._dedicated is None else code.standard_interpreter
        if code.interpreter is not None:  # only now, so that these workers inherit the interpreter
            self._spare_count = max(SPARE_WORKERS, self._standby)
        return bool(self._server and recipe and self._server.preload_interpreter(recipe, code.files))

    def _assign_workers(self) -> None:
        """Assign a worker to each waiting guest, and ask the fork server for new spare workers."""
        if self._refusal:
            self._fail_waiting_guests(self._refusal)
            return
        while self._waiting and self._idle:
            if self._idle[0].has_died():
                self._idle.popleft().close()
                continue
            guest = self._waiting.popleft()
            if guest.ending is None:
                self._run(guest, self._idle.popleft())
                if (code := guest._code) is not None:  # noqa: SLF001 - of this package
                    self._preload_interpreter(code)
        # Guests that were killed before their workers arrived would otherwise leave them idle for good.
        while len(self._idle) > self._spare_count:
            self._idle.pop().close()
        wanted = len(self._waiting) + self._spare_count - len(self._idle) - self._requested_count
        if wanted > 0:
            self._request_new_workers(wanted)

    def _run(self, guest: IsolatedGuest, worker: Worker) -> None:
        self._running[worker.number] = guest
        guest.run_in_worker(worker)
        if self._sample_timer is None:
            self._sample_timer = self._loop.call_later(SAMPLE_INTERVAL_SECONDS, self._sample_usage)

    def prefork(self, *, components: bool) -> None:
        """Fork the first workers before any guest needs one. With `components`, prepare them for those."""
        self._components |= components
        if self._server is None:
            self._assign_workers()

    def _request_new_workers(self, count: int) -> None:
        try:
            if self._server is None:
                os.close(pidfd_open(os.getpid()))  # the server would report its failure as a shortage
                self._server = _ForkServer(
                    self._interpreted, self._on_worker_status, self._on_fork_server_lost
                )
            self._server.request_workers(count, components=self._components)
        except OSError as error:
            if isinstance(error, BlockingIOError) and self._requested_count:
                return  # the socket is full of requests, and each new worker leads here again
            if self._server is None:  # otherwise its exit status tells more
                is_refused = error.errno in _REFUSALS
                self._on_answer(f"it refuses pidfds or a new process ({error.strerror})" * is_refused)
            self._fail_waiting_guests(f"no process could be started for it: {error.strerror or error}")
        else:
            self._requested_count += count

    def _on_answer(self, refusal: str = "") -> None:
        """Record the outcome of a request for a worker. Only one before the first worker can be a refusal."""
        self._has_answered.set()
        if refusal and not self.has_forked:
            self._refusal = _refusal_message(refusal)
            self._fail_waiting_guests(self._refusal)

    def _fail_waiting_guests(self, why: str) -> None:
        while self._waiting:
            self._waiting.popleft().end(Trapped(why))

    def _on_worker_status(self, number: int, pid: int, status: int, files: list[int]) -> None:
        """Handle the fork server's report of a new worker, or of a worker's exit."""
        if status != STILL_RUNNING:
            guest = self._running.get(number)
            if guest is not None:
                guest.on_worker_exited(status)
            else:
                for worker in [worker for worker in self._idle if worker.number == number]:
                    self._idle.remove(worker)
                    worker.close()
                self.used.on_worker_exited(number)
            return
        self._requested_count -= 1
        # With fewer descriptors, the fork has failed, or the node has no room for them.
        if len(files) < 2 or not (self.has_forked or self._can_signal(files[1])):
            for descriptor in files:  # a worker exits at the end of its socket
                os.close(descriptor)
            self._on_worker_refused()
            return
        self._on_answer()
        self.has_forked = True
        self._idle.append(Worker(number, pid, socket.socket(fileno=files[0]), files[1]))
        self._assign_workers()

    def _can_signal(self, pidfd: int) -> bool:
        """Try a signal on a live worker. AppArmor can deny that, and nothing could then stop a guest."""
        try:
            pidfd_send_signal(pidfd, signal.SIGCONT)
        except OSError as error:
            if error.errno in _REFUSALS:
                self._on_answer(f"it refuses signals to the node's own processes ({error.strerror})")
            return False
        return True

    def _on_worker_refused(self) -> None:
        """End the guest that is left without a worker. Asking again at once would be a busy loop."""
        self._waiting = deque(guest for guest in self._waiting if guest.ending is None)
        self._on_answer()
        self._memory.on_shortage()  # ends the idle workers, which hold processes and descriptors too
        while len(self._waiting) > self._requested_count + len(self._idle):
            self._waiting.pop().end(
                Trapped(
                    "no worker could be started for it, because the node is out of processes, memory or "
                    "descriptors; end some processes, or raise `ulimit -u`, `ulimit -n` or cgroup limits"
                )
            )

    def _on_fork_server_lost(self) -> None:
        status = (self._server and self._server._helper.process.returncode) or 0  # noqa: SLF001 - of this module
        self._on_answer(_REFUSAL_BY_STATUS.get(status, ""))
        self._server = None
        self.used.retire_all()
        failed, self._requested_count = self._requested_count, 0
        for worker in self._idle:
            worker.close()
        self._idle.clear()
        for guest in list(self._running.values()):
            guest.on_worker_exited(None)
        if failed:
            self._fail_waiting_guests(FORK_SERVER_LOST.message)

    def _on_guest_ended(self, guest: IsolatedGuest, reason: ExitReason) -> None:
        self._running.pop(guest.number, None)
        self._charge_cpu(guest)  # or guests that end between two samples would compute for free
        # The key refers to the start image, which the handle of an ended process must not keep.
        worker, key, guest.released, guest.reuse_key = guest.released, guest.reuse_key, None, None
        if worker is not None:
            self.used.keep(worker, key, guest.account)
        self._loop.call_soon(self._on_end, guest, reason)

    # --- accounting ---
    def _charge_cpu(self, guest: IsolatedGuest) -> ExitReason | None:
        """Charge a guest's budgets for its new CPU time. Return the limit that is exceeded, if any."""
        more = max(0, guest.cpu_ns - guest.charged)
        guest.charged += more
        return self._memory.charge(guest.budgets, more) if guest.budgets else None

    def _sample_usage(self) -> None:
        self._sample_timer = None
        for guest in [guest for guest in self._running.values() if guest.worker and guest.worker.is_due()]:
            over = self._charge_cpu(guest) or self._memory.charge_memory_growth(guest)
            if over is not None:
                guest.end(over)
        if self._running:
            # Sampling 1,000 guests takes a few milliseconds.
            self._sample_timer = self._loop.call_later(
                max(SAMPLE_INTERVAL_SECONDS, len(self._running) / 2000), self._sample_usage
            )

    async def close(self) -> None:
        """Stop the idle workers and the fork server. Every guest must already have ended."""
        self._on_answer()
        self.used.retire_all()
        if self._sample_timer is not None:
            self._sample_timer.cancel()
        for worker in self._idle:
            worker.close()
        self._idle.clear()
        if self._server is not None:
            server, self._server = self._server, None
            await server.close()
        if self._dedicated is not None:
            await self._dedicated.close()


class _ForkServer:
    """The process that workers are forked from (`fork_server.py`)."""

    def __init__(
        self,
        interpreted: bool,
        received: Callable[[int, int, int, list[int]], None],
        lost: Callable[[], None],
    ) -> None:
        self._on_worker_status = received
        self._lost = lost
        self._preloaded_rank: tuple[bool, ...] = ()
        self._loop = asyncio.get_running_loop()
        self._socket, self._helper = start_fork_server(interpreted=interpreted)
        self._socket.setblocking(False)
        self._loop.add_reader(self._socket, self._on_readable)

    def request_workers(self, count: int, *, components: bool) -> None:
        """Ask the fork server for `count` new workers. Raises `OSError`.

        If `components` is true, the workers are prepared to run WebAssembly components.
        """
        self._socket.send(bytes([FORK_FOR_COMPONENTS if components else FORK]) * count)

    def preload_interpreter(self, recipe: InterpreterRecipe, files: list[int]) -> bool:
        """Make later workers start with an interpreter loaded. Return True if that is a change."""
        # Only faster code replaces the preloaded code. Otherwise two programs could alternate forever.
        if (rank := (recipe.worker, recipe.command)) <= self._preloaded_rank:
            return False
        # After a failure, workers load the interpreter themselves, and the next guest tries again.
        with contextlib.suppress(OSError), os.fdopen(memfd_create("ww-recipe"), "w+b") as file:
            pickle.dump(recipe, file)
            file.seek(0)
            socket.send_fds(self._socket, [bytes([PRELOAD])], [file.fileno(), *files])
            self._preloaded_rank = rank
        return self._preloaded_rank == rank

    def _on_readable(self) -> None:
        while True:
            try:
                record, files, _, _ = socket.recv_fds(self._socket, WORKER_STATUS_RECORD.size, 2)
            except BlockingIOError:
                return
            except OSError:
                record = b""
            if len(record) < WORKER_STATUS_RECORD.size:
                self._disconnect()
                self._helper.kill()
                self._helper.join()
                self._lost()
                return
            number, pid, status = WORKER_STATUS_RECORD.unpack(record)
            self._on_worker_status(number, pid, status, files)

    def _disconnect(self) -> None:
        self._loop.remove_reader(self._socket)
        with self._socket, contextlib.suppress(OSError):
            self._socket.shutdown(socket.SHUT_RDWR)  # a forked child of this program may have it open too

    async def close(self) -> None:
        """Stop the fork server, and wait for it to exit."""
        self._disconnect()
        try:
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(SHUTDOWN_TIMEOUT_SECONDS):
                    await self._helper.wait()
        finally:
            self._helper.kill()
            self._helper.join()
