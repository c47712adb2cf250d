"""What a session has lost, as values. `str` gives the sentence for a user.

Invariants:

1. A session's losses get increasing numbers, so acknowledging one never removes a later one.
2. Whatever a guest does, a session has at most `MAX_LOSSES`, each of a bounded size.
3. An error carries whole sentences of at most `MAX_NOTICE_LENGTH` characters, and the others follow after
   its client has acknowledged those.
"""

from __future__ import annotations

import json
import zlib
from dataclasses import asdict, dataclass, replace
from datetime import UTC, datetime
from enum import StrEnum
from itertools import islice
from typing import TYPE_CHECKING, Final, NamedTuple, Self

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

__all__ = ["MAX_LOSSES", "MAX_NOTICE_LENGTH", "Kept", "Loss", "LossKind", "Losses", "Receipt", "notice_of"]

MAX_LOSSES: Final = 8
MAX_NOTICE_LENGTH: Final = 900
_MAX_DETAIL_LENGTH: Final = 300
_FIRST_TEXT_NUMBER: Final = 1 << 31
_MAX_UNIX_TIME: Final = 1e11


class LossKind(StrEnum):
    """What has happened to a session. The values are stored."""

    RESTART = "restart"
    """Its interpreter has ended, and was replaced."""
    REQUESTED_RESTART = "requested-restart"
    """Its code has asked for a new interpreter."""
    CRASH = "crash"
    """The previous interpreter with its name has ended without being saved."""
    BACKUP = "backup"
    """The cluster was restored from a backup."""
    ENDED_WORK = "ended-work"
    """A save has ended threads or subprocesses."""
    FAILING_SAVES = "failing-saves"
    """It cannot be saved."""
    ENVIRONMENT = "environment"
    """It lacks environment variables that were asked for, or may have another node's volume."""
    TEXT = "text"
    """It is described only in words."""


class Kept(StrEnum):
    """What is left of a session after a loss, from least to most. The values are stored."""

    NOTHING = "nothing"
    LAST_SAVE = "last-save"
    LAST_SAVE_OF_FILES = "last-save-of-files"
    """That save has renewed only the files."""
    FILES = "files"
    FILES_AND_SAVED_VARIABLES = "files-and-saved-variables"
    BACKUP = "backup"
    """The state in a backup, which may well be the latest."""
    ALL = "all"


@dataclass(frozen=True, slots=True)
class Loss:
    """A loss of a session's state, or a warning about it.

    Attributes:
        kind: What has happened.
        kept: What is left.
        detail: The cause, or the names of what is affected. The sandbox's code can choose parts of it.
        saved: The Unix time of the last save, or 0.
        number: Identifies it within its session.
    """

    kind: LossKind
    kept: Kept = Kept.ALL
    detail: str = ""
    saved: float = 0.0
    number: int = 0

    @classmethod
    def of_text(cls, text: str, kept: Kept = Kept.LAST_SAVE) -> Self:
        """Return a loss that has only a text. Its number follows from that text."""
        number = _FIRST_TEXT_NUMBER | zlib.crc32(f"{kept}{text}".encode(errors="replace"))
        return cls(LossKind.TEXT, kept, text[:MAX_NOTICE_LENGTH], number=number)

    def with_only_files_saved(self) -> Self:
        """Return this loss, given that the last save has renewed only the files."""
        return replace(self, kept=Kept.LAST_SAVE_OF_FILES) if self.kept is Kept.LAST_SAVE else self

    @property
    def is_warning(self) -> bool:
        """Whether the variables and files can be taken to be whole, so that no request needs to fail."""
        return self.kept in (Kept.ALL, Kept.BACKUP)

    @property
    def state(self) -> str:
        """The words that follow "was restarted"."""
        if self.kept is Kept.NOTHING:
            return "without its variables, imports and files"
        if self.kept is Kept.FILES:
            return "with its files, but without its variables and imports"
        if self.kept is Kept.FILES_AND_SAVED_VARIABLES:
            return "with its files, and the variables of its last saved state"
        when = f", of {datetime.fromtimestamp(self.saved, UTC):%Y-%m-%d %H:%M:%S} UTC" if self.saved else ""
        older = " (its variables are older, or missing)" if self.kept is Kept.LAST_SAVE_OF_FILES else ""
        return f"from its last saved state{when}{older}"

    def __str__(self) -> str:
        detail = self.detail[:_MAX_DETAIL_LENGTH].removesuffix(".")
        match self.kind:
            case LossKind.RESTART:
                return f"The sandbox was restarted {self.state}: {detail}."
            case LossKind.REQUESTED_RESTART:
                return f"The interpreter was restarted {self.state}."
            case LossKind.CRASH:
                return (
                    "The session's previous interpreter has ended unexpectedly, so it was restarted "
                    f"{self.state}."
                )
            case LossKind.BACKUP:
                return "The sandbox was restored from a backup: any later changes are lost."
            case LossKind.ENDED_WORK:
                return f"Saving the session ended {detail}."
            case LossKind.FAILING_SAVES:
                return f"The sandbox cannot be saved, so a crash would lose its changes: {detail}."
        return self.detail


def notice_of(losses: Iterable[Loss]) -> str:
    """Return the sentences for some losses: those that cost state, and then the warnings."""
    return " ".join(map(str, sorted(losses, key=lambda each: each.is_warning)))


class Receipt(NamedTuple):
    """Names losses that a client has received. Their text counts only if it knows no numbers."""

    text: str = ""
    numbers: Sequence[int] = ()

    @classmethod
    def of(cls, losses: Sequence[Loss]) -> Self:
        """Return the receipt for these losses."""
        return cls(notice_of(losses), [each.number for each in losses if each.number])

    @classmethod
    def bounded(cls, text: str, numbers: Iterable[int]) -> Self:
        """Return the receipt in a client's request."""
        return cls(text[: 2 * MAX_NOTICE_LENGTH + 1], [*islice(numbers, 2 * MAX_LOSSES)])


@dataclass(frozen=True, slots=True)
class Losses:
    """The losses that a session's user has not acknowledged, and the `last` number that was given."""

    pending: tuple[Loss, ...] = ()
    last: int = 0

    def add(self, *losses: Loss) -> Losses:
        """Return them with further ones. Only a restart is repeated: its client may know the first."""
        pending, last = [*self.pending], self.last
        for loss in losses:
            detail = loss.detail[:MAX_NOTICE_LENGTH].encode(errors="replace").decode().replace("\0", "?")
            new = replace(loss, detail=detail)
            if new.kind is LossKind.RESTART or all(
                replace(new, number=each.number) != each for each in pending
            ):
                last = last % (_FIRST_TEXT_NUMBER - 1) + 1
                pending.append(replace(new, number=last))
            if len(pending) > MAX_LOSSES:
                # The rest must still say that state was lost, and how much at worst.
                del pending[max(range(1, MAX_LOSSES), key=lambda at: [*Kept].index(pending[at].kept))]
        return Losses(tuple(pending), last)

    def without(self, receipt: Receipt) -> Losses:
        """Return those that a client has not received."""
        if receipt.numbers:
            return replace(
                self, pending=tuple(each for each in self.pending if each.number not in receipt.numbers)
            )
        text, rest = receipt.text, []
        for loss in self.pending:
            if (sentence := str(loss)) in text:
                text = text.replace(sentence, "", 1)  # or it would also cover a later loss of the same kind
            else:
                rest.append(loss)
        return replace(self, pending=tuple(rest))

    def for_one_notice(self, *, warnings: bool) -> list[Loss]:
        """Return the first losses of state, or the first warnings, that fit into one notice."""
        found: list[Loss] = []
        for loss in self.pending:
            if loss.is_warning == warnings:
                if len(notice_of([*found, loss])) > MAX_NOTICE_LENGTH:
                    break
                found.append(loss)
        return found

    def to_json(self) -> dict[str, object]:
        """Return the form in which they are stored."""
        return {"pending": [*map(asdict, self.pending)], "last": self.last}

    def encode(self) -> bytes:
        """Return them for a reply."""
        return json.dumps(self.to_json()).encode() if self.pending else b""

    @classmethod
    def decode(cls, content: bytes) -> Losses:
        """Parse `encode`, like `from_json`."""
        try:
            return cls.from_json(json.loads(content)) if content else cls()
        except ValueError, RecursionError:
            return cls()

    @classmethod
    def from_json(cls, found: object) -> Losses:
        """Parse `to_json`. Return no losses for anything else."""
        match found:
            case {"pending": list(pending), "last": int(last)} if 0 <= last < _FIRST_TEXT_NUMBER:
                losses = [_loss_from_json(each) for each in pending[: MAX_LOSSES + 2]]
                return cls(tuple(filter(None, losses)) if all(losses) else (), last)
        return cls()


def _loss_from_json(found: object) -> Loss | None:
    match found:
        case {
            "kind": str(kind),
            "kept": str(kept),
            "detail": str(detail),
            "saved": float(saved),
            "number": int(n),
        }:
            if kind in [*LossKind] and kept in [*Kept] and 0 <= saved <= _MAX_UNIX_TIME and 0 < n < 1 << 32:
                return Loss(LossKind(kind), Kept(kept), detail[:MAX_NOTICE_LENGTH], saved, n)
    return None
