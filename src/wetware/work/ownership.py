"""Records which application each queue, schedule, registered function and service belongs to.

    work/ACCOUNT/applications/~owner/KIND/QUEUE/NAME

Nodes do not read these records. Invariants:

1. The record is written before its part, and deleted after it, so an interruption leaves no part unowned.
2. A record describes one lifetime of a part. It is void once the part is removed, even if the name is reused.
3. The transaction that creates a part writes its record again, so the record's version proves who made the
   part. Without that proof, the record of an interrupted creation reserves the name, but permits no removal.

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
from wetware.work.core import old_records
from wetware.work.core.functions import FUNCTIONS_QUEUE, REGISTERED_FUNCTION_PREFIX
from wetware.work.core.records import PROGRAM_KEY, QUEUE_CONFIG_KEY, QueueConfig, Record
from wetware.work.core.replicas import SERVICE_KEY
from wetware.work.core.timetable import SCHEDULE_PREFIX
from wetware.work.joint_write import JointWriteAccess

if TYPE_CHECKING:
    from collections.abc import Mapping

    from wetware.kv.core.transaction import Item
    from wetware.work.access import Access

__all__ = ["KINDS", "OWNERSHIP_PREFIX", "Owner", "Owners", "Part", "owner_key"]

KINDS: Final = ("queue", "function", "schedule", "service")
"""The kinds of parts, each after those that it usually depends on."""
OWNERSHIP_PREFIX: Final = f"applications/{OWNER_PREFIX}"
_REMOVING: Final = "removing"


class Part(NamedTuple):
    """A part of an application. Only a schedule has a `queue`."""

    kind: str
    name: str
    queue: str = ""

    @property
    def full_name(self) -> str:
        """The name, which for a schedule includes its queue."""
        return f"{self.queue}/{self.name}" if self.queue else self.name

    @property
    def keys(self) -> list[str]:
        """The possible keys of the record that defines the part."""
        return {
            "queue": [f"{self.name}/{QUEUE_CONFIG_KEY}", f"{self.name}/{PROGRAM_KEY}"],
            "function": [f"{FUNCTIONS_QUEUE}/{REGISTERED_FUNCTION_PREFIX}{self.name}"],
            "schedule": [f"{self.queue}/{SCHEDULE_PREFIX}{self.name}"],
            "service": [f"{self.name}/{SERVICE_KEY}"],
        }[self.kind]

    async def read(self, access: Access) -> Item | None:
        """Return the record that defines the part, or None if the part does not exist."""

        async def get(store: Store) -> Item | None:
            return next(map(item_from_message, (await store.capability.get(keys=self.keys)).items), None)

        return await access.call_with_record_store(get)


@dataclass(frozen=True, slots=True)
class Owner(Record):
    """The application that a part belongs to.

    Attributes:
        application: its name.
        adopted: True if the part existed before the application declared it.
        created: the revision at which the part's record was created; 0 while the part is being created.
        settings: a digest of a queue's settings. It identifies a queue whose record a pause has moved.
            It is `_REMOVING` while a part is being removed.
    """

    application: str = ""
    adopted: bool = False
    created: int = 0
    settings: str = ""

    @property
    def is_tied(self) -> bool:
        """False after an interrupted creation. A part with that name may then have been made by hand."""
        return bool(self.created) or self.settings == _REMOVING


class Owners:
    """The ownership records of an account. Call `load` first."""

    def __init__(self, access: Access) -> None:
        self._access = access
        self._records: dict[Part, tuple[Owner, int]] = {}

    async def load(self) -> None:
        """Read all records."""

        async def listed(store: Store) -> list[Item]:
            return [item async for item in store.items(OWNERSHIP_PREFIX)]

        for item in await self._access.call_with_record_store(listed):
            match item.key.removeprefix(OWNERSHIP_PREFIX).split("/", 2):
                case [kind, queue, name] if kind in KINDS:
                    self._records[Part(kind, name, queue)] = Owner.read(item.value), item.version

    async def applications(self) -> dict[str, list[Part]]:
        """Return the existing parts of each application."""
        found: dict[str, list[Part]] = {}
        for part in self._records:
            if (owner := await self.owner_of(part)) and await part.read(self._access):
                found.setdefault(owner.application, []).append(part)
        return dict(sorted(found.items()))

    def parts_of(self, application: str) -> list[Part]:
        """Return the parts that are recorded for an application, including those whose record is void."""
        return [part for part, (owner, _) in self._records.items() if owner.application == application]

    async def owner_of(self, part: Part) -> Owner | None:
        """Return a part's owner, unless it has no record or a void one."""
        if part not in self._records:
            return None
        owner, version = self._records[part]
        now = await self._identified(part, owner)
        if now.created == version:
            return now
        is_same = now.created == owner.created or (now.settings and now.settings == owner.settings)
        is_half_removed = owner.settings == _REMOVING and not now.created
        return owner if is_same or is_half_removed or not owner.is_tied else None

    async def begin_change(self, part: Part, owner: Owner, writes: Mapping[str, bytes]) -> Access:
        """Record that a part is about to get these records. Return the access through which to write them."""
        owner = await self._identified(part, owner)
        if planned := writes.get(QUEUE_CONFIG_KEY) or writes.get(PROGRAM_KEY):  # which may move its record
            owner = replace(owner, settings=_digest(planned))
        await self._write(part, owner)
        if owner.created:
            return self._access
        return JointWriteAccess(self._access, part.keys, {owner_key(part): owner.content()})

    async def begin_removal(self, part: Part, owner: Owner) -> None:
        """Record that a part is about to be removed."""
        await self._write(part, replace(await self._identified(part, owner), settings=_REMOVING))

    async def end_change(self, part: Part, owner: Owner) -> None:
        """Tie the record to the part as it is now. Delete the record if the part does not exist."""
        owner = await self._identified(part, owner)
        await (self._write(part, owner) if owner.created else self.forget(part))

    async def forget(self, part: Part) -> None:
        """Delete a part's ownership record."""
        await self._access.call_with_record_store(lambda store: store.delete(owner_key(part)))
        self._records.pop(part, None)

    async def _identified(self, part: Part, owner: Owner) -> Owner:
        item, settings = await part.read(self._access), ""
        if item and part.kind == "queue":
            settings = _digest(item.value)
        return replace(owner, created=item.created if item else 0, settings=settings)

    async def _write(self, part: Part, owner: Owner) -> None:
        before, version = self._records.get(part, (None, 0))
        if before == owner:
            return
        key = owner_key(part)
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


def _digest(queue: bytes) -> str:
    config = replace(QueueConfig.read(queue), paused=False)
    return sha256(old_records.hashed_queue(config.to_plain(), config.spec)).hexdigest()


def owner_key(part: Part) -> str:
    """Return the key of a part's ownership record."""
    return f"{OWNERSHIP_PREFIX}{part.kind}/{part.queue}/{part.name}"
