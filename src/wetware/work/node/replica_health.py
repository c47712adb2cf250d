"""Checks the health of a replica on this node, and stores its problem in a `Health` record."""

from __future__ import annotations

import asyncio
import contextlib
import logging
from typing import TYPE_CHECKING, Final

from wetware.errors import WetwareError
from wetware.serving.core.server_errors import ServerErrors
from wetware.serving.probe import probe
from wetware.work.core.health import CheckHistory
from wetware.work.core.replicas import Health

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Awaitable, Callable

    from wetware.serving.site import Site
    from wetware.work.core.health import HealthCheck
    from wetware.work.node.worker import Worker

__all__ = ["ReplicaHealth"]

WRITE_INTERVAL_SECONDS: Final = 1.0
"""The minimum time between two writes, since the application decides how often its health changes."""

_log: Final = logging.getLogger("wetware.jobs")


class ReplicaHealth:
    """The health of one run of a replica.

    Args:
        worker: writes the record under this node's lease.
        key: the key of the record.
        site: the replica's site; None if it serves no HTTP, or has already exited.
        check: the health check of its version.
        replicas: returns the number of replicas of the service.

    Attributes:
        failed: resolves to the reason why the replica must be restarted.
    """

    def __init__(
        self,
        worker: Worker,
        key: str,
        site: Site | None,
        check: HealthCheck | None,
        replicas: Callable[[], int],
    ) -> None:
        self._worker = worker
        self._key = key
        self._site = site
        self._check = check
        self._started, self._passed = asyncio.Event(), asyncio.Event()
        self._changed, self._ended = asyncio.Event(), asyncio.Event()
        self._check_problem = ""
        self._errors = ServerErrors(replicas, self._changed.set)
        self.failed: asyncio.Future[str] = asyncio.get_running_loop().create_future()

    @contextlib.asynccontextmanager
    async def watching(self) -> AsyncIterator[None]:
        """Watch the replica, and delete the record afterwards. A cancellation leaves that to the lease."""
        writing = asyncio.create_task(self._write_changes(), name=self._key)
        tasks = [writing]
        if self._site is not None:
            self._site.errors = self._errors
            if self._check is not None:
                tasks.append(asyncio.create_task(self._run_checks(self._site, self._check), name=self._key))
        try:
            yield
            self._ended.set()
            self._changed.set()
            await writing  # a cancelled write could take effect after the deletion
        finally:
            for task in tasks:
                task.cancel()

    async def wait_until_ready(self, started: Callable[[], Awaitable[str]]) -> str:
        """Wait for `started`, and then until the replica passes its check. Return the result of `started`."""
        address = await started()
        self._started.set()
        if self._check is not None:
            await self._passed.wait()
        return address

    async def _run_checks(self, site: Site, check: HealthCheck) -> None:
        await self._started.wait()
        clock = asyncio.get_running_loop().time
        history, started_at = CheckHistory(check), clock()
        while True:
            failure = await probe(site, check.health_path, check.health_timeout)
            if site.draining:
                return
            delay = history.add(passed=not failure, age=clock() - started_at)
            self._check_problem = failure and f"its health check failed: {failure}"
            self._changed.set()
            if history.has_failed:
                self.failed.set_result(self._check_problem)
                return
            if history.has_passed:
                self._passed.set()
            await asyncio.sleep(delay)

    async def _write_changes(self) -> None:
        stored, has_warned = "", False
        while not self._ended.is_set():
            self._changed.clear()
            if (problem := self._check_problem or self._errors.problem) == stored:
                await self._changed.wait()
                continue
            try:
                await self._write(problem)
                stored = problem
            except WetwareError as error:  # such as a full store
                if not has_warned:
                    _log.warning("cannot store %s (%s): %s", self._key, problem, error)
                has_warned = True
            with contextlib.suppress(TimeoutError):
                await asyncio.wait_for(self._ended.wait(), WRITE_INTERVAL_SECONDS)
        if stored:
            with contextlib.suppress(WetwareError):  # the record still expires with the lease
                await self._write("")

    async def _write(self, problem: str) -> None:
        if problem:
            await self._worker.write_records({}, {self._key: Health(problem).content()}, leased=True)
        else:
            await self._worker.write_records({}, {}, [self._key])
