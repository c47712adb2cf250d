"""A web application that a pool keeps running at a fixed local address, with failover between nodes.

Invariants:

1. The address stays valid until the site is closed. Requests wait while no replica is ready
   (test_site_keeps_its_address_when_the_serving_node_dies).
2. A failure of the first start is raised to the caller. Later failures are retried indefinitely with backoff
   (test_startup_failure_is_raised_with_its_output).
3. All replicas end when the site is closed or the calling program exits.

The named tests are in `tests/pool/test_pool_site.py`.
"""

from __future__ import annotations

import asyncio
import codecs
import contextlib
import inspect
import logging
from collections import Counter
from typing import TYPE_CHECKING, Any, Final, Self

from wetware.errors import BrokenError, ClosedError, LocalError, NodeLostError, RemoteError
from wetware.pool.relay import Relay, SocketStream
from wetware.pool.supervisor import Backoff, Child, Supervisor
from wetware.process.reasons import NodeLost, Shutdown
from wetware.sandbox.running import READ_CHUNK_BYTES

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from wetware.cluster.net.addresses import Address
    from wetware.pool.relay import Stream

__all__ = ["PoolSite"]

log: Final = logging.getLogger("wetware.client")

MAX_INITIAL_RETRIES: Final = 5
"""The number of lost nodes to tolerate while starting the first replica."""
MAX_OUTPUT_CHARACTERS: Final = 4000
"""The maximum amount of the program's output that a startup error includes."""
LAST_OUTPUT_SECONDS: Final = 5.0
"""How long `close` waits for `on_output` to receive the remaining output."""
UNLIMITED_RESTARTS: Final = 1 << 60
"""A restart limit that is never reached, so that the supervisor never gives up."""


class PoolSite:
    """A web application that runs on a pool's nodes and is reachable at a local address.

    Leave its `async with` block, or call `close`, to end it.

    Args:
        start: starts a replica on the best matching node.
        copies: the number of replicas.
        scheme: `http` or `https`.
        on_output: called with the replicas' output, as text.

    Attributes:
        address: the URL, which stays the same.
    """

    def __init__(
        self,
        start: Callable[[], Awaitable[Any]],
        copies: int,
        scheme: str,
        on_output: Callable[[str], object] | None,
    ) -> None:
        self.address = ""
        self._start = start
        self._scheme = scheme
        self._on_output = on_output
        self._first_replica: Any = None
        self._replicas_changed = asyncio.Event()
        self._connections: Counter[Any] = Counter()
        self._output_tasks: set[asyncio.Task[Any]] = set()
        self._relay = Relay(self._connect, http=scheme == "http")
        self._supervisor = Supervisor(
            [Child(f"copy {number} of a site", self._start_replica) for number in range(copies)],
            intensity=UNLIMITED_RESTARTS,
            backoff=Backoff(0.1, 5.0),
            on_event=self._on_supervisor_event,
        )

    async def open(self, address: Address) -> Self:
        """Start the application and listen. Raises the same errors as `Pool.serve`."""
        port = await self._relay.listen(address)
        host = f"[{address.host}]" if ":" in address.host else address.host
        self.address = f"{self._scheme}://{host}:{port}"
        try:
            self._first_replica = await self._start_first_replica()
            await self._supervisor.__aenter__()
        except BaseException:
            await self._relay.close()
            if self._first_replica is not None:
                await _kill_replica(self._first_replica)
            raise
        return self

    async def close(self) -> None:
        """Stop all replicas and release the address."""
        self._output_tasks -= {asyncio.current_task()}  # `on_output` may close the site
        await self._relay.close()
        await self._supervisor.__aexit__(None, None, None)
        unsupervised, self._first_replica = self._first_replica, None
        if unsupervised is not None:
            await _kill_replica(unsupervised)
        if reading := set(self._output_tasks):
            try:
                if (await asyncio.wait(reading, timeout=LAST_OUTPUT_SECONDS))[1] and self._on_output:
                    log.warning("%s: closed before `on_output` had received all output", self.address)
            finally:
                for task in reading:
                    task.cancel()
            await asyncio.gather(*reading, return_exceptions=True)

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_error: object) -> None:
        await self.close()

    # --- copies
    async def _start_first_replica(self) -> Any:
        """Start the first replica, retrying if its node is lost."""
        for _ in range(MAX_INITIAL_RETRIES):
            with contextlib.suppress(NodeLostError):
                return await self._start_replica()
        return await self._start_replica()

    async def _start_replica(self) -> Any:
        """Start a replica and wait until it is ready.

        Raises:
            RemoteError: the program cannot start; the message has its output.
            NodeLostError: its node was lost meanwhile.
        """
        if self._first_replica is not None:
            process, self._first_replica = self._first_replica, None
            return process
        printed: list[str] = []

        async def report(text: str) -> None:
            if sum(map(len, printed)) < MAX_OUTPUT_CHARACTERS:
                printed.append(text)
            try:
                if self._on_output is not None and inspect.isawaitable(passing := self._on_output(text)):
                    await passing
            except Exception:  # without a reader, the replica would block on its output
                log.exception("%s: `on_output` has failed", self.address)

        process = await self._start()
        reading = [self._forward_output(stream, report) for stream in (process.stdout, process.stderr)]
        try:
            if await process.site.ready() is False:
                raise BrokenError("the program has ended")
        except BrokenError as error:
            reason = await process.monitor()
            if isinstance(reason, NodeLost | Shutdown):
                raise NodeLostError(f"the node was lost: {error}", node=process.node.name) from None
            await asyncio.wait(reading)
            said = "".join(printed)[:MAX_OUTPUT_CHARACTERS].rstrip()
            raise RemoteError(
                f"the program cannot serve requests: {reason}" + (f"\n{said}" if said else "")
            ) from None
        except BaseException:
            await _kill_replica(process)
            raise
        return process

    def _forward_output(self, stream: Any, tell: Callable[[str], Awaitable[None]]) -> asyncio.Task[Any]:
        decoder = codecs.getincrementaldecoder("utf-8")("replace")

        async def forward() -> None:
            with contextlib.suppress(BrokenError):  # the supervisor handles a lost node
                while chunk := await stream.read(READ_CHUNK_BYTES):
                    await tell(decoder.decode(chunk))

        task = asyncio.create_task(forward())
        self._output_tasks.add(task)
        task.add_done_callback(self._output_tasks.discard)
        return task

    def _on_supervisor_event(self, text: str) -> None:
        log.info("%s: %s", self.address, text)
        self._replicas_changed.set()

    # --- connections
    async def _connect(self) -> Stream:
        """Connect to the replica with the fewest connections, waiting until one is available."""
        while True:
            self._replicas_changed.clear()
            for process in sorted(self._supervisor.running.values(), key=self._connections.__getitem__):
                with contextlib.suppress(BrokenError, RemoteError, ClosedError):  # it is ending
                    return _CountedStream(await _connect_to_replica(process), self._connections, process)
            await self._replicas_changed.wait()


class _CountedStream:
    """A connection that is included in its replica's connection count until the connection is closed."""

    def __init__(self, stream: Stream, counts: Counter[Any], process: Any) -> None:
        self._stream, self._counts, self._process = stream, counts, process
        self.read, self.write, self.write_eof = stream.read, stream.write, stream.write_eof
        counts[process] += 1

    def close(self) -> None:
        self._counts[self._process] -= 1
        if not self._counts[self._process]:
            del self._counts[self._process]
        self._stream.close()


async def _connect_to_replica(process: Any) -> Stream:
    site = process.site
    if hasattr(site, "connect"):  # a `RemoteSite`, whose address may be unreachable from here
        stream: Stream = await site.connect()
        return stream
    if site is None:
        raise LocalError("the program is not serving a web application")
    return await SocketStream.open(*site.host_and_port)


async def _kill_replica(process: Any) -> None:
    with contextlib.suppress(BrokenError):
        ended = process.kill()
        if inspect.isawaitable(ended):
            await ended
