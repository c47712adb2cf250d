"""Records which application each queue, schedule, registered function and service belongs to.

    work/ACCOUNT/applications/~owner/KIND/QUEUE/NAME

Nodes do not read these records. Invariants:

1. The record is written before its part, and deleted after it, so an interruption leaves no part unowned.
2. A record describes one lifetime of a part. It is void once the part is removed, even if the name is reused.

Tests: `tests/cli/test_cli_apply.py`.
"""

from __future__ import annotations

from dataclasses import dataclass, replace
from functools import partial
from hashlib import sha256
from typing import TYPE_CHECKING, Final, NamedTuple

from wetware.errors import LocalError
from wetware.kv.client import Store, item_from_message
from wetware.work.access import OWNER_PREFIX
from wetware.work.core.functions import FUNCTIONS_QUEUE, REGISTERED_FUNCTION_PREFIX
from wetware.work.core.records import PROGRAM_KEY, QUEUE_CONFIG_KEY, QueueConfig, Record
from wetware.work.core.replicas import SERVICE_KEY
from wetware.work.core.timetable import SCHEDULE_PREFIX

if TYPE_CHECKING:
    from wetware.kv.core.transaction import Item
    from wetware.work.access import Access

__all__ = ["KINDS", "Owner", "Owners", "Part"]

KINDS: Final = ("queue", "function", "schedule", "service")
"""The kinds of parts, each after those that it usually depends on."""
_PREFIX: Final = f"applications/{OWNER_PREFIX}"


class Part(NamedTuple):
    """A part of an application. Only a schedule has a `queue`."""

    kind: str
    name: str
    queue: str = ""

    @property
    def full_name(self) -> str:
        """The name, which for a schedule includes its queue."""
        return f"{self.queue}/{self.name}" if self.queue else self.name

    async def read(self, access: Access) -> Item | None:
        """Return the record that defines the part, or None if the part does not exist."""
        keys = {
            "queue": [f"{self.name}/{QUEUE_CONFIG_KEY}", f"{self.name}/{PROGRAM_KEY}"],
            "function": [f"{FUNCTIONS_QUEUE}/{REGISTERED_FUNCTION_PREFIX}{self.name}"],
            "schedule": [f"{self.queue}/{SCHEDULE_PREFIX}{self.name}"],
            "service": [f"{self.name}/{SERVICE_KEY}"],
        }[self.kind]

        async def get(store: Store) -> Item | None:
            return next(map(item_from_message, (await store.capability.get(keys=keys)).items), None)

        return await access.call_with_record_store(get)


@dataclass(frozen=True, slots=True)
class Owner(Record):
    """The application that a part belongs to.

    Attributes:
        application: its name.
        adopted: True if the part existed before the application declared it.
        created: the revision at which the part's record was created; 0 while the part is being changed.
        settings: a digest of a queue's settings. It identifies a queue whose record a pause has moved.
    """

    application: str = ""
    adopted: bool = False
    created: int = 0
    settings: str = ""


class Owners:
    """The ownership records of an account. Call `load` first."""

    def __init__(self, access: Access) -> None:
        self._access = access
        self._records: dict[Part, tuple[Owner, int]] = {}

    async def load(self) -> None:
        """Read all records."""

        async def listed(store: Store) -> list[Item]:
            return [item async for item in store.items(_PREFIX)]

        for item in await self._access.call_with_record_store(listed):
            match item.key.removeprefix(_PREFIX).split("/", 2):
                case [kind, queue, name] if kind in KINDS:
                    self._records[Part(kind, name, queue)] = Owner.read(item.value), item.version

    def parts_of(self, application: str) -> list[Part]:
        """Return the parts that are recorded for an application, including those whose record is void."""
        return [part for part, (owner, _) in self._records.items() if owner.application == application]

    async def owner_of(self, part: Part) -> Owner | None:
        """Return a part's owner, unless it has no record or a void one."""
        if part not in self._records:
            return None
        owner, _ = self._records[part]
        now = await self._identified(part, owner)
        is_same = now.created == owner.created or (now.settings and now.settings == owner.settings)
        return owner if is_same or not owner.created else None

    async def begin_change(self, part: Part, owner: Owner) -> None:
        """Record that a part is about to be written or removed."""
        await self._write(part, replace(owner, created=0, settings=""))

    async def end_change(self, part: Part, owner: Owner) -> None:
        """Tie the record to the part as it is now. Delete the record if the part does not exist."""
        owner = await self._identified(part, owner)
        await (self._write(part, owner) if owner.created else self.forget(part))

    async def forget(self, part: Part) -> None:
        """Delete a part's ownership record."""
        await self._access.call_with_record_store(lambda store: store.delete(_key(part)))
        self._records.pop(part, None)

    async def _identified(self, part: Part, owner: Owner) -> Owner:
        item, settings = await part.read(self._access), ""
        if item and part.kind == "queue":
            settings = sha256(replace(QueueConfig.read(item.value), paused=False).content()).hexdigest()
        return replace(owner, created=item.created if item else 0, settings=settings)

    async def _write(self, part: Part, owner: Owner) -> None:
        before, version = self._records.get(part, (None, 0))
        if before == owner:
            return
        key = _key(part)
        while not (
            outcome := await self._access.call_with_record_store(
                partial(Store.commit, expect={key: version}, put={key: owner.content()})
            )
        ):
            version = 0
            for item in outcome.found:
                version, other = item.version, Owner.read(item.value).application
                if other != owner.application:
                    raise LocalError(f"the application {other!r} has just taken this name: choose another")
        self._records[part] = owner, outcome.revision


def _key(part: Part) -> str:
    return f"{_PREFIX}{part.kind}/{part.queue}/{part.name}"
