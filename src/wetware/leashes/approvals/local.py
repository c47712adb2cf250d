"""The view of this program for its user: its questions, and what it has handed over on leashes.

    answer = await questions_here().ask("ada", "refund?", by="shop.py")

Rules that hold here:

1. The door to it (`doors.py`) is there for as long as something is to be seen.
2. Through it, the user answers what was asked of them: by no name, by their login name, or by the peer id of
   their clients (test_the_user_of_a_program_answers).

The named test is in `tests/leashes/test_questions.py`.
"""

from __future__ import annotations

import asyncio
import contextlib
import getpass
import logging
import os
import sys
import weakref
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

from wetware.capnp.rpc.vat import Vat
from wetware.cluster.keys.identity import PeerId
from wetware.cluster.keys.key_paths import account_key
from wetware.errors import LocalError, WetwareError
from wetware.leashes.approvals.doors import new_door
from wetware.leashes.approvals.open_questions import OpenQuestions
from wetware.leashes.approvals.server import QuestionsServer
from wetware.leashes.approvals.sources import AskedOf
from wetware.leashes.shown import LeashesServer
from wetware.schema.program_capnp import Program_Server

if TYPE_CHECKING:
    from wetware.leashes.approvals.question import Question
    from wetware.leashes.shown import Shown

__all__ = ["program_name", "questions_here", "show"]

log: Final = logging.getLogger("wetware.services")


class _Here(Program_Server):
    """The questions and leashes of one event loop, and their door."""

    def __init__(self) -> None:
        self.open_questions = OpenQuestions(opened=self._opened)
        self.shown: list[Shown] = []
        self._door: asyncio.Task[None] | None = None

    async def questions(self, *, context: Any) -> Any:
        """The questions that ask the user."""
        return {"questions": QuestionsServer(AskedOf(self.open_questions, _is_own))}

    async def leashes(self, *, context: Any) -> Any:
        """The leashes that the user can take back."""
        return {"leashes": LeashesServer(lambda: self.shown)}

    def _opened(self, question: Question) -> None:
        who = f"{question.to} is asked" if question.to else "you are asked"
        log.warning("%s: %s (ww approve %s yes)", who, question, question.id)
        self.open()

    def open(self) -> None:
        """Open the door, if it is closed."""
        if self._door is None or self._door.done():
            self._door = asyncio.create_task(self._serve(), name="what the user sees")

    async def _is_seen(self) -> bool:
        return bool(self.shown or await self.open_questions.list())

    async def _serve(self) -> None:
        """Keep the door open while there is something to be seen."""
        try:
            while await self._is_seen():  # again, since a question may have come while the door was closed
                async with Vat(self) as vat:
                    with new_door() as path:
                        await vat.listen_unix(path)
                        while await self._is_seen():
                            await self.open_questions.changed()
        except WetwareError as error:
            log.warning("`ww approve` and `ww ui` cannot reach this program: %s", error)


_of_loops: Final[weakref.WeakKeyDictionary[asyncio.AbstractEventLoop, _Here]] = weakref.WeakKeyDictionary()


def _here() -> _Here:
    loop = asyncio.get_running_loop()
    if loop not in _of_loops:
        _of_loops[loop] = _Here()
    return _of_loops[loop]


def questions_here() -> OpenQuestions:
    """The questions of this program, for the running event loop."""
    return _here().open_questions


def show(leash: Shown) -> None:
    """Show the user of this program a leash, until the program ends."""
    here = _here()
    here.shown.append(leash)
    here.open()


def program_name() -> str:
    """The name of this program, for people."""
    path, *words = sys.argv or [""]
    name = Path(path).name
    if name in {"ww", "__main__.py"}:
        name = " ".join(["ww", *words[:1]])
    return f"{'python' if name in {'', '-c'} else name}, process {os.getpid()}"


def _is_own(name: str) -> bool:
    """Whether a question to this name asks the user of this program."""
    if not name:
        return True
    with contextlib.suppress(OSError, KeyError):  # a user without a name, as in a container
        if name == getpass.getuser():
            return True
    with contextlib.suppress(LocalError):  # neither a name nor a peer id; or no key can be kept here
        return PeerId.parse(name) == account_key().peer
    return False
