"""The web applications of a node, and the processes that run them.

Invariants:

1. A spawn returns the *leader*, an idle placeholder process. The processes that run the application are its
   children, so ending the leader ends them and closes the address, and its subtree limits apply to all.
   Pausing it pauses them.
2. The leader exits with the application's exit code if that failed to start, and with 0 after a drain.
3. The children write to the leader's output streams. The leader's argument is the URL, which `ww ps` shows.
"""

from __future__ import annotations

import asyncio
import contextlib
import ssl
import tempfile
from dataclasses import replace
from typing import TYPE_CHECKING, Any, Final, cast

from wetware.cluster.net.binding import bind_address, listening_hosts
from wetware.errors import BrokenError, LimitError, LocalError
from wetware.host.process import granted_by
from wetware.process.states import PAUSED
from wetware.serving.core.scaling import Scaling
from wetware.serving.settings import MAX_PROCESSES
from wetware.serving.site import Site, url_of
from wetware.spawn.options import changed
from wetware.wasm.limits import Limits
from wetware.wasm.memory.node_memory import NODE_MEMORY_LIMIT_NAME
from wetware.wasm.runtime.wasi_setup import normalize_granted_directories
from wetware.wasm.streams.outputs import BorrowedOutput

if TYPE_CHECKING:
    import socket

    from wetware.host.executor import Executor
    from wetware.host.process import Process
    from wetware.host.spawn_plan import SpawnPlan
    from wetware.serving.routed_addresses import RoutedAddresses
    from wetware.serving.settings import Serve
    from wetware.wasm.loading.loader import Loader
    from wetware.wasm.runtime.program import Program
    from wetware.wasm.streams.channel import Channel

__all__ = ["ReservedAddress", "Sites", "reserve_address"]

_MAIN_PROCESS_PROGRAM: Final = b"""(module
  (import "wasi_snapshot_preview1" "fd_read" (func $read (param i32 i32 i32 i32) (result i32)))
  (import "wasi_snapshot_preview1" "proc_exit" (func $exit (param i32)))
  (memory (export "memory") 1 1)
  (func (export "_start")
    (i32.store (i32.const 0) (i32.const 16))
    (i32.store (i32.const 4) (i32.const 4))
    (drop (call $read (i32.const 0) (i32.const 0) (i32.const 1) (i32.const 8)))
    (call $exit (i32.load (i32.const 16)))))"""
"""The leader's program: it reads an exit code from stdin, and exits with it."""


class ReservedAddress:
    """A local address that is reserved for one application.

    Args:
        settings: The application's settings.
        sockets: The listening sockets.
        tls: The TLS context for `https`; None for `http`.
        leader: The program of the leader, the process that represents the whole application.
    """

    def __init__(
        self, settings: Serve, sockets: list[socket.socket], tls: ssl.SSLContext | None, leader: Program
    ) -> None:
        self.settings = settings
        self.sockets = sockets
        self.tls = tls
        self.leader = leader

    def close(self) -> None:
        """Release the address."""
        for sock in self.sockets:
            sock.close()


async def reserve_address(settings: Serve, loader: Loader) -> ReservedAddress:
    """Reserve an address by listening on it.

    Raises:
        LocalError: The address is not local or is in use, or the certificate is invalid.
    """
    leader = await loader.load(_MAIN_PROCESS_PROGRAM)
    tls = _tls_context(settings) if settings.certificate else None
    sockets = bind_address(settings.place, await listening_hosts(settings.place))
    return ReservedAddress(settings, sockets, tls, leader)


class Sites:
    """The web applications that one node serves.

    Args:
        executor: runs the processes.
        routed: the addresses that are published to load balancers.
    """

    def __init__(self, executor: Executor, routed: RoutedAddresses) -> None:
        self._executor = executor
        self._sites: dict[Site, asyncio.Task[None]] = {}
        self.responses = [0] * 6  # of all sites, by the first digit of the status
        self.routed = routed

    def __len__(self) -> int:
        """The number of open sites."""
        return len(self._sites)

    def open(self, address: ReservedAddress, plan: SpawnPlan) -> Process:
        """Start a web application, and return the process that represents it (its leader).

        Args:
            address: The reserved address. It is released when the site closes, or if this call fails.
            plan: The spawn plan for each of the application's processes.

        Raises:
            LocalError: The program cannot be served.
            LimitError: See `Executor.start`.
        """
        try:
            if not (program := plan.program).serves:
                raise LocalError(
                    "this program cannot serve HTTP: serve a Python application, or a component that exports "
                    "wasi:http/incoming-handler@0.2"
                )
            if program.serves_once and (app := address.settings.app) != "app":
                raise LocalError(
                    f"a component has one handler, so it has no application {app!r}: omit that name"
                )
            if program.functions is not None:  # now, or the spawn would succeed and each instance would fail
                program.functions.required_capabilities(plan.capabilities or ())
            if plan.stdin not in (None, "closed"):
                raise LocalError(
                    "a web application cannot have stdin, because it may run as several processes"
                )
            own = changed(plan, program=address.leader, stdin="pipe", channel="none", numbered=False)
            own = changed(own, args=[url_of(address.settings, address.sockets)], dirs=(), capabilities=None)
            # The leader runs our own program, not the user's.
            leader = self._executor.start(changed(own, isolated=None))
            leader.granted = granted_by(plan)  # it stands for the application, whose workers have these
        except BaseException:
            address.close()
            raise
        outputs, entry = leader.fiber.outputs, leader.entry
        each = changed(
            plan,
            application=address.settings.app,
            by=leader.entry,
            link=None,
            parent=leader,
            limits=replace(Limits.of(plan.limits).own, deadline=None),  # the leader's applies
            stdout=BorrowedOutput(outputs[1]),
            stderr=BorrowedOutput(outputs[2]),
        )

        def launch(channel: Channel) -> Process:
            if len(site.workers) >= address.settings.processes:
                self._check_headroom(leader, cast("list[Process]", site.processes))
            return self._executor.start(changed(each, requests=channel))

        scaling = None
        if program.serves_once:
            is_alone = any(directory.writable for directory in normalize_granted_directories(plan.dirs))
            scaling = Scaling(address.settings.processes, 1 if is_alone else MAX_PROCESSES)
        leader.site = site = Site(
            address.settings, address.sockets, address.tls, launch, self._executor.memory, scaling
        )
        site.responses, site.routed = self.responses, self.routed
        site.is_paused = lambda: entry.state == PAUSED
        site.is_ending = lambda: not entry.may_spawn
        self._sites[site] = asyncio.get_running_loop().create_task(self._supervise(site, leader))
        return leader

    def _check_headroom(self, leader: Process, instances: list[Process]) -> None:
        """Refuse a further instance unless it leaves as much memory free as the instances hold.

        A spawn reserves only the initial memory, and growth that does not fit ends a process.
        """
        memory, held = self._executor.memory, sum([each.fiber.committed for each in instances])
        shared = [each.memory - each.held for each in leader.fiber.budgets if each.memory is not None]
        free = min([memory.allowed - memory.committed + memory.idle, *shared])
        if (needed := held + 2 * held // len(instances)) > free:
            raise LimitError(
                "too little free memory", limit=NODE_MEMORY_LIMIT_NAME, used=needed, allowed=free
            )

    async def _supervise(self, site: Site, leader: Process) -> None:
        """Close the site when the process that represents it ends, and end that process if the site stops.

        The leader is the process that represents the whole application.
        """
        ending = asyncio.ensure_future(leader.monitor())
        try:
            await site.open()
            either: list[asyncio.Future[Any]] = [ending, site.finished]
            await asyncio.wait(either, return_when=asyncio.FIRST_COMPLETED)
            if site.finished.done() and leader.stdin is not None:
                with contextlib.suppress(BrokenError):  # the leader has already ended
                    await leader.stdin.write(site.finished.result().to_bytes(4, "little"))
                await ending
        finally:
            ending.cancel()
            await site.close()
            self._sites.pop(site, None)

    async def drain(self, seconds: float) -> None:
        """Drain all sites, giving the requests in progress `seconds` to finish."""
        if self._sites:
            await asyncio.gather(*(site.drain(seconds) for site in list(self._sites)))

    async def close(self) -> None:
        """Close all sites immediately."""
        tasks = list(self._sites.values())
        for task in tasks:
            task.cancel()
        if tasks:
            await asyncio.wait(tasks)


def _tls_context(settings: Serve) -> ssl.SSLContext:
    """Create a TLS context with the user's certificate."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.minimum_version = ssl.TLSVersion.TLSv1_2
    context.set_alpn_protocols(["http/1.1"])
    with tempfile.NamedTemporaryFile(
        prefix="ww-tls-"
    ) as file:  # OpenSSL reads only from files; this one is private
        file.write(settings.certificate + b"\n" + settings.key)
        file.flush()
        try:
            context.load_cert_chain(file.name, password=lambda: b"")
        except (OSError, ValueError) as error:
            reason = getattr(error, "reason", None) or error
            if reason == "KEY_VALUES_MISMATCH":
                reason = "the key does not match; the server's own certificate must come first in the file"
            raise LocalError(f"the certificate or its key cannot be used: {reason}") from None
    return context
