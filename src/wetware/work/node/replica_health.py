"""Checks the health of a replica on this node, and stores its problem in a `Health` record."""

from __future__ import annotations

import asyncio
import contextlib
import logging
from typing import TYPE_CHECKING, Final

from wetware.errors import WetwareError
from wetware.serving.core.server_errors import ServerErrors
from wetware.serving.probe import probe
from wetware.spawn.tree_status import TreeStatus
from wetware.work.core.health import CRASH_PROBLEM_PREFIX, CheckHistory, TreeHistory
from wetware.work.core.replicas import Health

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Awaitable, Callable

    from wetware.process.reasons import ExitReason
    from wetware.serving.site import Site
    from wetware.work.core.health import HealthCheck, Readiness
    from wetware.work.node.claimer import Claimer

__all__ = ["ReplicaHealth"]

TREE_INTERVAL_SECONDS: Final = 0.5
FIRST_CHILD_SECONDS: Final = 10.0
"""How long readiness waits for a first child by default. Not longer, since a program may never spawn one."""
CRASH_LOOP_EXITS: Final = 3
CRASH_MEMORY_SECONDS: Final = 90.0
"""The time without a crash of a site's process that ends a crash loop: its longest backoff, and a minute."""
WRITE_INTERVAL_SECONDS: Final = 1.0
"""The minimum time between two writes, since the application decides how often its health changes."""

_log: Final = logging.getLogger("wetware.jobs")


class ReplicaHealth:
    """The health of one run of a replica.

    Args:
        claimer: writes the record under this node's lease.
        key: the key of the record.
        site: the replica's site; None if it serves no HTTP, or has already exited.
        check: the health check of its version.
        replicas: returns the number of replicas of the service.
        warning_key: the key of the record that holds a warning instead.
        readiness: the settings of its version.
        tree: returns the status of its supervised children, or None until it has a child or a supervisor.
            It is None for a replica that cannot spawn.
        can_roll_back: returns whether the update to its version is still under way.

    Attributes:
        failed: resolves to the reason why the replica must be restarted.
        start_timeout: how long the replica may take to start, in seconds.
    """

    def __init__(
        self,
        claimer: Claimer,
        key: str,
        site: Site | None,
        check: HealthCheck | None,
        replicas: Callable[[], int],
        *,
        warning_key: str,
        readiness: Readiness,
        tree: Callable[[], TreeStatus | None] | None,
        can_roll_back: Callable[[], bool],
    ) -> None:
        self._readiness = readiness
        self._tree = tree
        self._can_roll_back = can_roll_back
        self.start_timeout = readiness.seconds_to_start(check)
        self._spawned_at = asyncio.get_running_loop().time()
        self._tasks: list[asyncio.Task[None]] = []
        self._claimer = claimer
        self._key, self._warning_key = key, warning_key
        self._site = site
        self._check = check
        self._started, self._passed = asyncio.Event(), asyncio.Event()
        self._changed, self._ended = asyncio.Event(), asyncio.Event()
        self._check_problem = self._tree_problem = self._crash_problem = self._tree_warning = ""
        self._crashes, self._must_survive = 0, bool(readiness.ready_after)
        self._crash_timer: asyncio.TimerHandle | None = None
        self._errors = ServerErrors(replicas, self._changed.set)
        self.failed: asyncio.Future[str] = asyncio.get_running_loop().create_future()

    @contextlib.asynccontextmanager
    async def watching(self) -> AsyncIterator[None]:
        """Watch the replica, and delete the record afterwards. A cancellation leaves that to the lease."""
        writing = asyncio.create_task(self._write_changes(), name=self._key)
        tasks = self._tasks
        tasks.append(writing)
        if self._site is not None:
            self._site.errors, self._site.on_crash = self._errors, self._on_crash
            self._site.start_timeout = max(self._site.start_timeout, self.start_timeout)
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
            self._forget_crashes()

    async def wait_until_ready(self, started: Callable[[], Awaitable[str]], default_uptime: float) -> str:
        """Wait for `started`, the health check, `ready_after` and the children. Return the address.

        Raises `TimeoutError` if a web application does not start in time.
        """
        ready_after, judged = self._readiness.ready_after, asyncio.Event()
        history = TreeHistory(ready_after or default_uptime, self.start_timeout)
        if self._tree is not None:
            self._tasks.append(asyncio.create_task(self._watch_tree(self._tree, history, judged)))
        address = ""
        if self._site is not None or not ready_after:  # without a site, `started` waits for `default_uptime`
            async with asyncio.timeout(None if self._site is None else self.start_timeout):
                address = await started()
        self._started.set()
        if self._check is not None:
            await self._passed.wait()
        await asyncio.sleep(ready_after)
        self._must_survive = False
        if self._tree is not None:
            history.has_passed = False  # it passed before the program had created its supervisor
            judged.clear()
            await judged.wait()
        return address

    async def _watch_tree(
        self, tree: Callable[[], TreeStatus | None], history: TreeHistory, judged: asyncio.Event
    ) -> None:
        # A web application says itself when it has started. Any other root may still be initialising.
        patience = 0.0 if self._site else self._readiness.start_timeout or FIRST_CHILD_SECONDS
        while True:
            age = asyncio.get_running_loop().time() - self._spawned_at
            history.add(tree() or (TreeStatus(uptime=0.0) if age < patience else TreeStatus()), age)
            self._tree_problem, self._tree_warning = history.problem, history.warning
            self._changed.set()
            if history.has_failed and self._can_roll_back():
                self._fail(history.problem)
                return
            # With no version to return to, the healthy part of the tree must keep running and get requests.
            if history.has_passed or history.has_failed:
                judged.set()
            await asyncio.sleep(TREE_INTERVAL_SECONDS)

    def _on_crash(self, reason: ExitReason) -> None:
        """Count the crash of a site's process. The site replaces it, so the replica itself never exits."""
        if self._must_survive:
            self._fail(f"{CRASH_PROBLEM_PREFIX}: {reason}")
        count = self._crashes + 1
        self._forget_crashes()
        self._crashes = count
        self._crash_timer = asyncio.get_running_loop().call_later(CRASH_MEMORY_SECONDS, self._forget_crashes)
        if count >= CRASH_LOOP_EXITS:
            self._crash_problem = f"{CRASH_PROBLEM_PREFIX} {count} times: {reason}"

    def _forget_crashes(self) -> None:
        if self._crash_timer is not None:
            self._crash_timer.cancel()
        self._crashes, self._crash_problem = 0, ""
        self._changed.set()

    def _fail(self, problem: str) -> None:
        if not self.failed.done():
            self.failed.set_result(problem)

    async def _run_checks(self, site: Site, check: HealthCheck) -> None:
        await self._started.wait()
        clock = asyncio.get_running_loop().time
        remaining = self._spawned_at + self.start_timeout - clock() if self._readiness.start_timeout else None
        history, started_at = CheckHistory(check, remaining), clock()
        while True:
            failure = await probe(site, check.health_path, check.health_timeout, self._readiness.health_host)
            if site.draining:
                return
            if site.is_paused():  # replacing it would undo its operator's pause
                self._check_problem = "it is paused"
                self._changed.set()
                await asyncio.sleep(check.health_timeout)
                continue
            delay = history.add(passed=not failure, age=clock() - started_at)
            self._check_problem = failure and f"its health check failed: {failure}"
            self._changed.set()
            if history.has_failed:
                self._fail(self._check_problem)
                return
            if history.has_passed:
                self._passed.set()
            await asyncio.sleep(delay)

    async def _write_changes(self) -> None:
        stored, has_warned = ("", ""), False
        while not self._ended.is_set():
            self._changed.clear()
            problem = self._tree_problem or self._crash_problem or self._check_problem or self._errors.problem
            wanted = problem, "" if problem else self._tree_warning
            if wanted == stored:
                await self._changed.wait()
                continue
            try:
                await self._write(*wanted)
                stored = wanted
            except WetwareError as error:  # such as a full store
                if not has_warned:
                    _log.warning("cannot store %s (%s): %s", self._key, "".join(wanted), error)
                has_warned = True
            with contextlib.suppress(TimeoutError):
                await asyncio.wait_for(self._ended.wait(), WRITE_INTERVAL_SECONDS)
        if any(stored):
            with contextlib.suppress(WetwareError):  # the record still expires with the lease
                await self._write("", "")

    async def _write(self, problem: str, warning: str) -> None:
        texts = {self._key: problem, self._warning_key: warning}
        put = {key: Health(text).content() for key, text in texts.items() if text}
        await self._claimer.write_records({}, put, [key for key in texts if key not in put], leased=bool(put))
