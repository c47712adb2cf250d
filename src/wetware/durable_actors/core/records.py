"""The records of durable actors in the key-value store, and their keys. No I/O.

    actor/ACCOUNT/CLASS/class               `ClassRecord`: every commit expects it
    actor/ACCOUNT/CLASS/key/KEY␀            `Head`, and the state
    actor/ACCOUNT/CLASS/event/HASH/NUMBER   an event of the key with this hash
    actor/ACCOUNT/CLASS/trimmed/KEY         the key has events before its first, which must be deleted
    actor/ACCOUNT/CLASS/receipt/STAMP-ID    `Receipt`, and the result; its caller deletes it, or it expires
    actor/ACCOUNT/CLASS/held/ID             the same for a call that stored work or a message may repeat
    actor/ACCOUNT/CLASS/held/SERIES/ID      `Receipt`, and the `Change` that such a call has made
    actor/ACCOUNT/CLASS/held/HASH           `Receipt`, and the last run of a turn that has changed a key
    actor/ACCOUNT/CLASS/lock/KEY            a former owner still runs a turn; it ends with that node's lease
    actor-mail/ACCOUNT/ID                   `Message`, and the arguments
    actor-calendar                          when the messages are due, if there are many: `calendar.py`

Invariants:

1. Only nodes write these records. They lie outside `work/`, which every node watches.
2. A record is a header, a line break and a payload. A node never decodes a payload: a guest has made it.
3. No record names a replica or a node, so changing the replicas moves no data.

Tests: `tests/durable_actors/`.
"""

from __future__ import annotations

import re
import struct
from dataclasses import dataclass
from hashlib import blake2b
from typing import Final, NamedTuple, TypeVar

from wetware.base.versions import Version
from wetware.errors import LocalError
from wetware.work.core.records import Record

__all__ = [
    "ACTOR_PREFIX",
    "FAILING_ATTEMPTS",
    "MAIL_PREFIX",
    "Change",
    "ClassKeys",
    "ClassRecord",
    "Head",
    "Message",
    "Receipt",
    "account_prefix",
    "checked_class_name",
    "digest_of",
    "joined",
    "split",
]

_Header = TypeVar("_Header", bound=Record)

ACTOR_PREFIX: Final = "actor/"
MAIL_PREFIX: Final = "actor-mail/"
FAILING_ATTEMPTS: Final = 5
"""After so many, a message is reported. So many with an error that its class lists are final."""
_MAX_CHANGE_ARGUMENT_BYTES: Final = 200
_CHANGE_NUMBERS: Final = struct.Struct(">I???")
_CLASS_NAME: Final = re.compile(r"\w[\w.-]{0,63}")


def checked_class_name(name: object) -> str:
    """Return the name of a class. Raises `LocalError` if it could not be part of a record's key."""
    if type(name) is not str or not _CLASS_NAME.fullmatch(name):
        raise LocalError(f"invalid class name {name!r:.80}: use up to 64 letters, digits, '_', '-' or '.'")
    return name


def account_prefix(account: str) -> str:
    """Return the prefix of the records of an account's classes."""
    return f"{ACTOR_PREFIX}{account}/"


def digest_of(*parts: str | int) -> str:
    """Return 32 hexadecimal digits that stand for these values."""
    return blake2b(ascii(parts).encode(), digest_size=16).hexdigest()


def joined(header: Record, payload: bytes = b"") -> bytes:
    """Encode a record."""
    return b"%b\n%b" % (header.content(), payload)


def split(kind: type[_Header], content: bytes) -> tuple[_Header, bytes]:
    """Decode a record. Raises `LocalError` if it is damaged or too new."""
    header, _, payload = content.partition(b"\n")
    return kind.read(header), payload


@dataclass(frozen=True, slots=True)
class ClassRecord(Record):
    """What all commits of a class depend on.

    Attributes:
        swept: receipts with a stamp up to this one may have been deleted, so such requests are refused.
        is_purging: whether the class's data is being deleted.
    """

    swept: int = 0
    is_purging: bool = False


@dataclass(frozen=True, slots=True)
class Head(Record):
    """The header of a key's state. After a deletion it stays without a state, if the key has had events.

    Attributes:
        born: the revision that the key's first turn has read. Earlier messages to itself are void.
        first, last: the numbers of its oldest and its latest event. No number is used twice.
    """

    born: int = 0
    first: int = 1
    last: int = 0


@dataclass(frozen=True, slots=True)
class Receipt(Record):
    """The outcome of a call, for its repetitions.

    Attributes:
        raised, message: see `Reply`.
        epoch, attempt: the attempt that has failed, which only later ones may repeat; or a compared one that
            has changed nothing.
        claim, run: for a held receipt, the work that may repeat the call; see `WorkClaim`.
    """

    raised: str = ""
    message: str = ""
    epoch: int = 0
    attempt: int = 0
    claim: str = ""
    run: str = ""


class Change(NamedTuple):
    """A call with which a job or a turn has changed something, for its retries (`retry.py`).

    Attributes:
        name, key, method, arguments: the call. Only as much of the arguments is stored as an error shows.
        checksum: its `call_checksum`.
        follows_error: whether its caller had seen an earlier call with the same arguments fail.
        is_undone: whether a later call may have undone it.
        is_indirect: whether it has changed another key, through a call that it has awaited.
    """

    name: str
    key: str
    method: str
    arguments: bytes
    checksum: int
    follows_error: bool = False
    is_undone: bool = False
    is_indirect: bool = False

    def content(self) -> bytes:
        """Encode it. Its flags do not affect the size."""
        names = f"{self.name}\n{self.key}\n{self.method}\n".encode()
        numbers = _CHANGE_NUMBERS.pack(self.checksum, self.follows_error, self.is_undone, self.is_indirect)
        return numbers + names + self.arguments[:_MAX_CHANGE_ARGUMENT_BYTES]

    @classmethod
    def read(cls, content: bytes) -> Change:
        """Decode it. Raises `LocalError`."""
        try:
            name, key, method, arguments = content[_CHANGE_NUMBERS.size :].split(b"\n", 3)
            numbers = _CHANGE_NUMBERS.unpack_from(content)
            return cls(name.decode(), key.decode(), method.decode(), arguments, *numbers)
        except ValueError:
            raise LocalError(f"the stored change {content!r:.80} is damaged: retry with --fresh") from None


@dataclass(frozen=True, slots=True)
class Message(Record):
    """A call that a turn has sent, and that no turn of its receiver has committed yet.

    Attributes:
        name, key, method: the receiver's class, key and method.
        sender: the sender's class and key, as `CLASS/KEY`.
        label: the name that the sender has given to it, if any.
        revision, position: what the sending turn has read, and the place among its messages.
        first_version: once its record has been rewritten, the version that it had at first; see `sent_at`.
        is_delayed: whether it is an alarm, which no other message waits for.
        due: its earliest start, in seconds since the epoch.
        attempts, error: how often its method has failed, and the latest error.
        has_failed: whether it is parked: it is not retried, and holds no successor.
        restarts: how often an operator has given its calls new ids.
        listed_errors: how many of its attempts have raised an error that the class lists; 0 if parked.
    """

    name: str = ""
    key: str = ""
    method: str = ""
    sender: str = ""
    label: str = ""
    revision: int = 0
    position: int = 0
    first_version: int = 0
    is_delayed: bool = False
    due: float = 0.0
    attempts: int = 0
    error: str = ""
    has_failed: bool = False
    restarts: int = 0
    listed_errors: int = 0

    @property
    def needs(self) -> Version | None:
        """See `Record`."""
        return Version(0, 6) if self.restarts or self.listed_errors else None

    @property
    def needs_attention(self) -> bool:
        """Whether it has failed, or keeps failing."""
        return self.has_failed or self.attempts >= FAILING_ATTEMPTS

    @property
    def run(self) -> str:
        """Distinguishes it from the messages that its name has had before, or will have."""
        return f"{self.revision}/{self.position}" + (f"/{self.restarts}" if self.restarts else "")

    def sent_at(self, version: int) -> int:
        """Return the revision of the commit that has sent it, given the version of its record.

        `revision` cannot order messages: a turn that has found no key also commits if other turns have
        created and deleted that key meanwhile.
        """
        return self.first_version or version


class ClassKeys(NamedTuple):
    """Makes the keys of one class's records."""

    account: str
    name: str

    @property
    def prefix(self) -> str:
        """The prefix of all its records, except for messages."""
        return f"{account_prefix(self.account)}{self.name}/"

    @property
    def record(self) -> str:
        """The key of the `ClassRecord`."""
        return f"{self.prefix}class"

    @property
    def heads(self) -> str:
        """The prefix of the heads."""
        return f"{self.prefix}key/"

    @property
    def trimmed(self) -> str:
        """The prefix of the marks for trimmed logs."""
        return f"{self.prefix}trimmed/"

    @property
    def receipts(self) -> str:
        """The prefix of the receipts that expire."""
        return f"{self.prefix}receipt/"

    @property
    def held(self) -> str:
        """The prefix of the receipts that last for as long as their caller."""
        return f"{self.prefix}held/"

    @property
    def mail(self) -> str:
        """The prefix of the account's messages, to any class."""
        return f"{MAIL_PREFIX}{self.account}/"

    def head(self, key: str) -> str:
        """Return the key of a head. Its last character keeps a watch of "a" from reporting "ab"."""
        return f"{self.heads}{key}\0"

    def changes(self, series: str) -> str:
        """Return the prefix of the changes of a job or a turn. They are swept like its receipts."""
        return f"{self.held}{series}/"

    def lock(self, key: str) -> str:
        """Return the key of a lock."""
        return f"{self.prefix}lock/{key}"

    def events(self, key: str) -> str:
        """Return the prefix of a key's events."""
        return f"{self.prefix}event/{digest_of(key)}/"

    def event(self, key: str, number: int) -> str:
        """Return the key of an event."""
        return f"{self.events(key)}{number:020}"

    def named_message(self, key: str, label: str) -> str:
        """Return the key of the message that a sender has given a name."""
        return self.mail + digest_of(self.name, key, label)
