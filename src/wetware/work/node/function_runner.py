"""Runs functions that wait on a node, a turn at a time.

Rules that hold here:

1. A function whose turn has ended costs its saved session and some records: no process, and no memory but the
   node's knowledge of the records.
2. A function that waits in another way than for time or answers keeps its process. It takes nobody's room,
   and its record says what holds it.
3. A function runs with what its account may do on this node at that moment.
4. When a turn happens, and what counts of it, is decided by the records (`work/core/functions.py`).
"""

from __future__ import annotations

import os
import time
from collections import Counter, defaultdict
from dataclasses import replace
from typing import TYPE_CHECKING, ClassVar, Final

from wetware.errors import BrokenError, ClosedError, LimitError, NodeLostError, WetwareError
from wetware.kv.core.transaction import MAX_KEYS
from wetware.process.reasons import Limit, Trapped
from wetware.services.blobs.store import NoBlobError
from wetware.work.core.functions import ANSWER, ENDED, FUNCTION, KEPT, MOST, Ended, Function
from wetware.work.core.records import Place
from wetware.work.core.schedule import Bounds
from wetware.work.node.function_turn import Turn
from wetware.work.node.task_runner import TaskRunner

if TYPE_CHECKING:
    from collections.abc import Callable

    from wetware.sandbox.snapshots.session_store import SessionStore
    from wetware.work.core.schedule import Choice
    from wetware.work.node.names import AccountSession
    from wetware.work.node.worker import Worker

__all__ = ["FunctionRunner"]

TRIES: Final = 10
"""How often a turn is begun: a function that ends its node each time would end all."""
AGAIN: Final = 1.0
"""Seconds before a turn is begun again for which there was no room."""
LATER: Final = 5.0
"""Seconds before a function is begun again whose state no node has that is there."""


class FunctionRunner(TaskRunner[Function]):
    """Runs functions that wait on one node.

    Args:
        worker: see `TaskRunner`.
        session: the session of an account on this node.
        sessions: the saved sessions of the node.
        room: the most turns at a time; by default two for each processor.

    Attributes:
        session, sessions: these.
        answered: the numbers of the waits for whose answers there are records, by function.
        staying: the functions that keep their processes, though they wait.
        ending: the functions whose results this node is writing.
    """

    kind: ClassVar[str] = FUNCTION
    follows: ClassVar[tuple[str, ...]] = (ENDED, ANSWER)
    record: ClassVar[type[Function]] = Function

    def __init__(
        self,
        worker: Worker,
        session: Callable[[str], AccountSession],
        sessions: SessionStore,
        room: int | None = None,
    ) -> None:
        super().__init__(worker, room or 2 * (os.cpu_count() or 1))
        self.session = session
        self.sessions = sessions
        self._known: dict[Place, tuple[Function, int]] = {}
        self.answered: defaultdict[Place, set[str]] = defaultdict(set)
        self.staying: set[Place] = set()
        self.ending: set[Place] = set()
        self._ended: dict[Place, float] = {}
        self._counts = Counter[str]()  # of the functions of each account, by queue

    @property
    def room_left(self) -> int:
        return super().room_left + len(self.staying)

    # --- what the store tells
    def forget(self) -> None:
        super().forget()
        self._known.clear()
        self._ended.clear()
        self._counts.clear()
        self.answered.clear()

    def told(self, place: Place, value: bytes | None, version: int) -> None:
        if place.kind == ENDED:
            self._ended.pop(place, None)
            if value is not None:
                self._ended[place] = Ended.read(value).at
            return
        name, _, number = place.key.rpartition("/")
        function = place._replace(kind=FUNCTION, key=name)
        if value is None:
            self.answered.get(function, set()).discard(number)
        else:
            self.answered[function].add(number)
            if function in self._known:
                self._schedule(function)

    def told_of_task(self, place: Place, task: Function | None, version: int) -> None:
        self._counts[place.queue] += (task is not None) - (place in self._known)
        if task is None:
            self._known.pop(place, None)
            self.answered.pop(place, None)
            for (each, _), doing in self.running.items():
                if each == place and place not in self.ending:  # somebody has removed it
                    doing.cancel()
        else:
            self._known[place] = task, version
            self.schedule.use(place.queue, Bounds(TRIES))
        super().told_of_task(place, task, version)
        if task is not None:
            self._schedule(place)

    def _schedule(self, place: Place) -> None:
        """Have a function begun that waits for an answer which is there."""
        task, version = self._known[place]
        if task.due and not task.holder and self.answered.get(place):
            self.schedule.put(place, replace(task, due=0.0), version)

    # --- what is done
    async def do(self, place: Place, task: Function, version: int) -> None:
        turn = Turn(self, place, task, version)
        await self._forget_old()
        if not task.turn and (count := self._counts[place.queue]) > MOST:
            await turn.end(Limit("functions", count, MOST))
            return
        try:
            await turn.run()
        except NodeLostError:  # this node is stopping: the function is another's
            return
        except (LimitError, BrokenError, ClosedError):  # there is no room for it here now
            await turn.give_back(AGAIN)
        except NoBlobError:  # the nodes that have its state are away
            await turn.give_back(LATER)
        except WetwareError as error:
            await turn.end(Trapped(str(error)))
        finally:
            self.staying.discard(place)
            self.ending.discard(place)

    async def _forget_old(self) -> None:
        """Remove results that nobody has removed for long."""
        long_ago = time.time() - KEPT
        old = [place for place, at in self._ended.items() if at < long_ago][:MAX_KEYS]
        if old:
            await self.worker.write({}, {}, [str(place) for place in old])

    async def give_up(self, choice: Choice, task: Function) -> None:
        turn = Turn(self, choice.place, task, choice.version)
        await turn.give_up(choice.holder)
        self.ending.discard(choice.place)
