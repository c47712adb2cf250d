"""Serves `kept.capnp:Sandboxes`. Every login creates one, so the rest is imported on first use."""

from __future__ import annotations

import time
from dataclasses import replace
from typing import TYPE_CHECKING, Final

from wetware.schema import kept_capnp as wire

if TYPE_CHECKING:
    from collections.abc import Sequence

    from wetware.kept.node.access import Access

__all__ = ["SandboxesServer"]

_PAGE_ITEMS: Final = 101
"""The gateway's largest page, and the entry that shows whether another one follows."""


class SandboxesServer(wire.Sandboxes_Server):
    """The kept sandboxes of an account. Their keys contain the account, so it reaches no others."""

    def __init__(self, access: Access) -> None:
        self._access = access

    async def create(
        self, *, options: memoryview, key: str, context: object
    ) -> wire.Sandboxes_CreateResults_Fields:
        from wetware.kept.node.ledger import Address, Record
        from wetware.kept.records import SandboxOptions, new_id

        keeper, account = self._access.keeper(manage=True), self._access.account
        record = Record(**vars(SandboxOptions.from_client(options)), created=time.time(), key=key, volumes={})
        record = replace(record, public=await keeper.launcher.may_publish(account, record, key))
        entry = await keeper.create(Address(account, new_id(account, "create", key)), record)
        unapplied = sorted(name for name, _ in record.overrides.items() - entry.record.env.items())
        return {"info": replace(entry.info(), unapplied_env=unapplied).encode()}

    async def list(
        self, *, after: str, limit: int, by_age: bool = False, newest_first: bool = False, context: object
    ) -> wire.Sandboxes_ListResults_Fields:
        from wetware.kept.records import ID_LENGTH, check_key

        check_key("id", after)
        access, limit = self._access, min(limit or _PAGE_ITEMS, _PAGE_ITEMS)
        keeper = access.keeper(manage=True)
        if by_age:
            found = await keeper.index.by_age(access.account, after, limit, newest_first=newest_first)
            infos = await keeper.ledger.describe(access.account, [each[-ID_LENGTH:] for each in found])
            following = found[-1] if len(found) == limit else ""
        else:
            infos, following = await keeper.ledger.page(access.account, after, limit)
            # The ids of named sessions come last.
            following = following if access.reaches(following) else ""
        listed = [each.encode() for each in infos if access.reaches(each.id)]
        return {"infos": listed, "next": following, "by_age": by_age}

    async def open(
        self,
        *,
        id: str,  # noqa: A002 - the schema's name
        confirms: bool,
        known: str,
        reported: str,
        known_losses: Sequence[int] = (),
        reported_losses: Sequence[int] = (),
        context: object,
    ) -> wire.Sandboxes_OpenResults_Fields:
        from wetware.kept.node.sandbox_server import KeptSandboxServer
        from wetware.sandbox.core.losses import Receipt

        sandbox = KeptSandboxServer(self._access, id, known=Receipt.bounded(known, known_losses))
        await sandbox.mark_reported(Receipt.bounded(reported, reported_losses))
        return {"sandbox": sandbox}

    async def offer(self, *, template: str, id: str, context: object) -> wire.Sandboxes_OfferResults_Fields:  # noqa: A002 - the schema's name
        from wetware.kept.node.ledger import Address
        from wetware.kept.records import NoSandboxError
        from wetware.work.core.waiting import RefusedError
        from wetware.work.node.volume_bindings import VolumeElsewhereError

        keeper, account = self._access.keeper(manage=not id), self._access.account
        if not id:
            return await keeper.launcher.offer(account, template, internet=True)
        if not self._access.reaches(id):
            raise NoSandboxError.of(id)
        record = (entry := await keeper.ledger.get(Address(account, id))).record
        offer = await keeper.launcher.offer(account, record.template_name, internet=record.internet)
        try:
            await keeper.launcher.bind(account, record)
        except VolumeElsewhereError as error:
            return {**offer, "holder": entry.holder or error.peer, "refusal": str(error)}
        except RefusedError as error:
            return {**offer, "holder": entry.holder or keeper.ledger.me, "refusal": str(error)}
        is_bound_here = record.volumes and not offer["refusal"]
        return {**offer, "holder": entry.holder or (keeper.ledger.me if is_bound_here else "")}

    async def hold(self, *, name: str, context: object) -> wire.Sandboxes_HoldResults_Fields:
        from wetware.kept.node.held_session import hold_session

        return await hold_session(self._access, name)
