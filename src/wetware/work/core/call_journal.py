"""The records of a durable function's journal: the outcome of each call in its current turn. No I/O.

    work/ACCOUNT/functions/reply/KEY/ID/CALL    a `JournalEntry`, a newline, and the `Reply` if it is small

`CALL` is the name of a `CountedCall` (`call_keys.py`). Names with dots are those of HTTP responses and of the
tape's chunks (`node/journaled_http.py`, `node/function_tape.py`). Invariants:

1. An entry belongs to one execution, and to the turn that wrote it or a later one that continues its keys.
   It is void once a saved state has passed its call, although it is deleted only afterwards.
2. An entry that is older than the function's record is void. `retry` creates that record again, so a retried
   function calls again, even if the failure could not delete the journal. Only its tape is still read.
3. The account can write these records, so a damaged one counts as missing.

Tests: `tests/work/test_call_journal.py`, `tests/work/test_functions_simulation.py`.
"""

from __future__ import annotations

import contextlib
import struct
from dataclasses import dataclass
from itertools import accumulate, pairwise
from typing import TYPE_CHECKING, Final, NamedTuple

from wetware.errors import LocalError
from wetware.work.core.functions import REPLY_PREFIX
from wetware.work.core.records import DamagedRecordError, Record

if TYPE_CHECKING:
    from wetware.kv.core.transaction import Item
    from wetware.work.core.functions import Function

__all__ = ["HTTP_MARK", "MAX_LABEL_LENGTH", "CompletedCall", "JournalEntry", "Reply", "journal_prefix"]

MAX_LABEL_LENGTH: Final = 100
HTTP_MARK: Final = "http"
_MAX_HEADER_BYTES: Final = 4096
_LATEST_TIME: Final = 1e11
_REPLY_HEAD: Final = struct.Struct(">bIII")


def journal_prefix(name: str, task: Function) -> str:
    """Return the start of the keys of an execution's entries, within the account's functions."""
    return f"{REPLY_PREFIX}{name}/{task.instance_id}/"


class CompletedCall(NamedTuple):
    """A call of a durable function whose reply is stored, so that a repeated turn will not send it again.

    Attributes:
        time: when the reply was stored, in seconds since the epoch.
        call: the capability's variable and the method, such as `shop.pay`.
        raised: the class of its exception; empty if it has returned.
    """

    time: float
    call: str
    raised: str = ""


class Reply(NamedTuple):
    """The outcome of a call without handles.

    Attributes:
        result, raised, message: as in `host_object.capnp`.
        failure: if there was no reply, the kind of the RPC exception, whose reason is `message`; else -1.
        details: the details of that exception.
    """

    result: bytes = b""
    raised: str = ""
    message: str = ""
    failure: int = -1
    details: str = ""

    def content(self) -> bytes:
        """Encode the reply. Not as JSON, which would have to escape the result, and be parsed in steps."""
        texts = [each.encode(errors="replace") for each in (self.raised, self.message, self.details)]
        return b"".join([_REPLY_HEAD.pack(self.failure, *map(len, texts)), *texts, self.result])

    @classmethod
    def read(cls, content: bytes) -> Reply:
        """Decode a reply. Raises `LocalError`."""
        with contextlib.suppress(struct.error, UnicodeError):
            failure, *lengths = _REPLY_HEAD.unpack_from(content)
            ends = list(accumulate(lengths, initial=_REPLY_HEAD.size))
            raised, message, details = (content[start:end].decode() for start, end in pairwise(ends))
            if ends[-1] <= len(content):
                return cls(content[ends[-1] :], raised, message, failure, details)
        raise DamagedRecordError("its stored reply is damaged")


@dataclass(frozen=True, slots=True)
class JournalEntry(Record):
    """What the journal says about a call, apart from the values in its reply.

    Attributes:
        call: the `label`, and after a tab any `mark`. A node of 0.5.0 would delete an entry with a new field.
        raised, at: see `CompletedCall`.
        turn: the number of the turn that made the call.
        blob: the CID of the blob that has the `Reply`, if that is large.
        abandoned_after: if the function stopped waiting for the reply, as after a timeout, the seconds for
            which its turn had then run; else 0.
        is_cleanup: whether the function had received its cancellation.
    """

    call: str = ""
    raised: str = ""
    at: float = 0.0
    turn: int = 0
    blob: str = ""
    abandoned_after: float = 0.0
    is_cleanup: bool = False

    @classmethod
    def of(cls, item: Item, *, created: int, turns: range) -> JournalEntry | None:
        """Decode a record's entry. Return None if it is damaged or void, or is not of one of these turns.

        `created` is the revision at which the function's record was created.
        """
        with contextlib.suppress(LocalError):
            entry = cls.read(item.value[:_MAX_HEADER_BYTES].partition(b"\n")[0])
            has_valid_times = 0 <= entry.at < _LATEST_TIME and 0 <= entry.abandoned_after < _LATEST_TIME
            if has_valid_times and item.version > created and entry.turn in turns:
                return entry
        return None

    @property
    def label(self) -> str:
        """The call's name in the history."""
        return self.call.partition("\t")[0]

    @property
    def mark(self) -> str:
        """The guest's name for a call that the tape orders, or `HTTP_MARK`; empty if the node orders it."""
        return self.call.partition("\t")[2]

    @property
    def is_completed_call(self) -> bool:
        """False for a call without a reply, and for a mark that is not a call."""
        return bool(self.label) and not self.abandoned_after
