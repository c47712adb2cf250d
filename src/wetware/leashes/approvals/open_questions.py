"""The open questions of this program: asked by those who wait for an answer, and gone with it.

    answer = await questions_here().ask("ada", "refund?", by="shop.py")        # see `local.py`

Rules that hold here:

1. A question stays open when its asker has given up, and its answer is kept for `KEPT` seconds: the next same
   question of the same asker finds it, once (test_an_answer_waits_for_the_next_same_question).
2. An answer is given to one asker: two that ask the same at one time are two questions.
3. At most `EACH` questions of one asker are open, and `ALL` to one account; further ones are refused. What
   was given up makes room first.

The named test is in `tests/leashes/test_questions.py`.
"""

from __future__ import annotations

import asyncio
import secrets
import time
from typing import TYPE_CHECKING, Final

from wetware.errors import LimitError
from wetware.leashes.approvals.question import Question

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping, Sequence

__all__ = ["ALL", "EACH", "KEPT", "OpenQuestions"]

EACH: Final = 16
ALL: Final = 256
KEPT: Final = 3600.0


class _Open:
    """A question, and who waits for its answer."""

    __slots__ = ("answer", "asker", "given_up", "question", "same", "waiter")

    def __init__(self, question: Question, asker: object, same: str) -> None:
        self.question = question
        self.asker = asker
        self.same = same
        self.answer: tuple[object] | None = None
        self.waiter: asyncio.Future[object] | None = None
        self.given_up = 0.0


class OpenQuestions:
    """The questions of the objects of one event loop; a `Source`.

    Args:
        clock: tells the time in seconds.
        opened: called with each question when it is asked.
    """

    def __init__(
        self, clock: Callable[[], float] = time.monotonic, opened: Callable[[Question], object] | None = None
    ) -> None:
        self.silent: Sequence[str] = ()
        self._clock = clock
        self._opened = opened
        self._open: dict[str, _Open] = {}
        self._watchers: list[asyncio.Future[None]] = []

    # --- asking ---
    async def ask(
        self,
        to: str,
        what: str,
        arguments: tuple[object, ...] = (),
        named: Mapping[str, object] | None = None,
        *,
        by: str,
        asker: object = None,
        same: str = "",
    ) -> object:
        """Ask, and wait for the answer.

        Args:
            to: who is asked, as of `Question`.
            what: a text, or the name of a method.
            arguments: the arguments by their place.
            named: the arguments by their names.
            by: who asks, in words.
            asker: who asks, for the bounds; by default `by`.
            same: what tells this question from others of the asker, where its arguments were cut.

        Raises:
            LimitError: too many questions are open.
        """
        asker = by if asker is None else asker
        same = same or repr((what, arguments, named))
        self._tidy()
        found = next(
            (
                each
                for each in self._open.values()
                if each.waiter is None and (each.asker, each.question.to, each.same) == (asker, to, same)
            ),
            None,
        )
        if found is None:
            self._make_room(asker, to)
            question = Question(secrets.token_hex(4), to, by, what, arguments, dict(named or {}), time.time())
            found = self._open[question.id] = _Open(question, asker, same)
            self._changed()
            if self._opened is not None:
                self._opened(question)
        if found.answer is None:
            found.waiter = asyncio.get_running_loop().create_future()
            try:
                await found.waiter
            except asyncio.CancelledError:
                found.waiter, found.given_up = None, self._clock()
                raise
        del self._open[found.question.id]
        assert found.answer is not None
        return found.answer[0]

    def _tidy(self) -> None:
        """Forget what was given up long ago."""
        long_ago = self._clock() - KEPT
        for name, each in list(self._open.items()):
            if each.waiter is None and each.given_up < long_ago:
                del self._open[name]

    def _make_room(self, asker: object, to: str) -> None:
        for most, whose in (
            (EACH, [each for each in self._open.values() if each.asker == asker]),
            (ALL, [each for each in self._open.values() if each.question.to == to]),
        ):
            if len(whose) < most:
                continue
            given_up = next((each for each in whose if each.waiter is None), None)
            if given_up is None:
                raise LimitError(
                    f"{most} questions wait for an answer already", limit="questions", used=most, allowed=most
                )
            self._open.pop(given_up.question.id, None)

    def drop(self, asker: object) -> None:
        """Forget the questions of an asker whom no answer can help any more."""
        self._open = {name: each for name, each in self._open.items() if each.asker != asker}
        self._changed()

    # --- answering ---
    async def list(self) -> Sequence[Question]:
        """The questions without an answer, oldest first."""
        self._tidy()
        return [each.question for each in self._open.values() if each.answer is None]

    async def answer(self, question: str, answer: object) -> bool:
        """Answer a question; False where it is not open any more."""
        found = self._open.get(question)
        if found is None or found.answer is not None:
            return False
        found.answer = (answer,)
        if found.waiter is not None and not found.waiter.done():
            found.waiter.set_result(None)
        self._changed()
        return True

    async def changed(self) -> None:
        """Wait until a question is asked or answered."""
        watcher = asyncio.get_running_loop().create_future()
        self._watchers.append(watcher)
        try:
            await watcher
        finally:
            if watcher in self._watchers:
                self._watchers.remove(watcher)

    def _changed(self) -> None:
        watchers, self._watchers = self._watchers, []
        for watcher in watchers:
            if not watcher.done():
                watcher.set_result(None)
