"""The runner of one kind of task on a node: the part that all kinds have in common."""

from __future__ import annotations

import asyncio
import logging
from abc import ABC, abstractmethod
from dataclasses import replace
from typing import TYPE_CHECKING, ClassVar, Final, Generic, TypeVar, cast

from wetware.errors import LocalError
from wetware.work.core.records import Task
from wetware.work.core.schedule import Schedule

if TYPE_CHECKING:
    from wetware.work.core.records import Place
    from wetware.work.core.schedule import Choice
    from wetware.work.node.worker import Worker

__all__ = ["TaskRunner"]

T = TypeVar("T", bound=Task)

_log: Final = logging.getLogger("wetware.jobs")


class TaskRunner(ABC, Generic[T]):
    """Runs the tasks of one kind on a node.

    Args:
        worker: the node's part in the work, which claims tasks for this.
        room: the most tasks at a time.

    Attributes:
        kind: what their keys begin with.
        follows: the other kinds of records that `told` is called with.
        record: the class of their records.
        schedule: chooses among them.
        claiming: those that are being claimed.
        running: those that run, by place and by the number of the run.
        news: set when there may be something to begin.
    """

    kind: ClassVar[str]
    follows: ClassVar[tuple[str, ...]] = ()
    record: ClassVar[type[Task]]

    def __init__(self, worker: Worker, room: int) -> None:
        self.worker = worker
        self.schedule = Schedule()
        self.claiming: set[Place] = set()
        self.running: dict[tuple[Place, int], asyncio.Task[None]] = {}
        self.news = asyncio.Event()
        self._room = room

    @property
    def room_left(self) -> int:
        """The number of tasks that can be begun now."""
        return self._room - len(self.running) - len(self.claiming)

    # --- what the store tells
    def forget(self) -> None:
        """Forget all that the store has told: it is told anew. What runs goes on."""
        self.schedule = Schedule()
        self.claiming.clear()

    def told_all(self) -> None:
        """All that the store has was told since `forget`, or at the start."""

    def take(self, place: Place, value: bytes | None, version: int) -> None:
        """A record has changed; None: it was removed."""
        try:
            if place.kind != self.kind:
                self.told(place, value, version)
            else:
                self.told_of_task(place, None if value is None else self._read(value), version)
        except LocalError as error:  # it is left to the nodes that know it
            _log.warning("%s: %s", place, error)
            self.claiming.discard(place)
            self.schedule.remove(place)

    def _read(self, content: bytes) -> T:
        return cast("T", self.record.read(content))

    def told(self, place: Place, value: bytes | None, version: int) -> None:
        """A record of a kind in `follows` has changed; None: it was removed. Raises `LocalError`."""

    def told_of_task(self, place: Place, task: T | None, version: int) -> None:
        """A task has changed; None: it has ended, or was removed."""
        self.claiming.discard(place)
        if task is None:
            self.schedule.remove(place)
            return
        self.schedule.put(place, task, version)
        # The answer to the claim may have been lost: what the store says is what counts.
        run = task.fence or version
        if task.holder and task.holder == self.worker.mine and (place, run) not in self.running:
            self._begin(place, task, version, run)

    # --- what is done
    def claim(self, place: Place, task: T) -> tuple[dict[str, bytes], list[str]]:
        """The records that are written when this node claims a task, and the keys that are deleted."""
        return {str(place): self.claimed(task).content()}, []

    def claimed(self, task: T) -> T:
        """The record of a task that this node has claimed."""
        return replace(task, begun=task.begun + 1, holder=self.worker.mine, fence=0, due=0.0)

    def _begin(self, place: Place, task: T, version: int, run: int) -> None:
        doing = asyncio.create_task(self.do(place, task, version), name=f"{place.kind}{place.key}")
        self.running[place, run] = doing

        def ended(_: object) -> None:
            del self.running[place, run]
            self.news.set()
            if not doing.cancelled() and (error := doing.exception()) is not None:
                _log.error("%s was given up here: %r", place, error)

        doing.add_done_callback(ended)

    @abstractmethod
    async def do(self, place: Place, task: T, version: int) -> None:
        """Do a task that this node has claimed, and write what has become of it.

        Args:
            place: the task.
            task: its record, as this node has written it.
            version: the version of the record.
        """

    @abstractmethod
    async def give_up(self, choice: Choice, task: T) -> None:
        """Write that a task was begun as often as it may be, and its last node was lost."""

    async def stop(self) -> None:
        """End all that runs: others may have it."""
        running = list(self.running.values())
        for doing in running:
            doing.cancel()
        if running:
            await asyncio.wait(running)
