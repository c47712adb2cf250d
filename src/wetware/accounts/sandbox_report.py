"""Lists kept sandboxes and named sessions for `ww sandbox` and `ww ui`, without waking them."""

from __future__ import annotations

import math
from typing import TYPE_CHECKING, Final

from wetware.kept.node.ledger import KEY_PREFIXES, RECORD_PREFIX, Address, Entry
from wetware.work.monitor.ordering import first_in_order, has_words
from wetware.work.monitor.reports import PAGE_SIZE

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping

    from wetware.kept.records import SandboxInfo
    from wetware.kv.core.transaction import Item
    from wetware.kv.internal_records import InternalRecords
    from wetware.work.monitor.reports import Query

__all__ = ["sandbox_page", "sandboxes_after"]

_BATCH_ROWS: Final = 100
_SHOWN_FIELDS: Final = (
    *("id", "name", "template", "metadata", "on_timeout", "created", "expires", "saved", "paused", "awake"),
    *("memory", "notice", "unsaved_since", "save_error", "internet", "key"),
)
"""The fields of `SandboxInfo` that operators see: no part of `env`, and nothing that only a ledger knows."""


def _address_of(key: str) -> Address:
    return Address(*key.split("/")[-2:])


def _info_of(stored: tuple[str, bytes]) -> SandboxInfo:
    return Entry.decode(_address_of(stored[0]), stored[1]).info()


_SORT_COLUMNS: Final[Mapping[str, Callable[[tuple[str, bytes]], str | float]]] = {
    "id": lambda stored: _address_of(stored[0]).id,
    "name": lambda stored: (info := _info_of(stored)).key or info.name,
    "template": lambda stored: _info_of(stored).template,
    "expires": lambda stored: _info_of(stored).expires or math.inf,
}


def _matches(item: Item, search: str) -> bool:
    if search in item.key:
        return True
    info = Entry.decode(_address_of(item.key), item.value).info()  # its `env` must not be searchable
    return has_words(
        " ".join((item.key, info.name, info.key, info.template, *info.metadata.values())), search
    )


async def _rows(store: InternalRecords, records: list[tuple[str, bytes]]) -> list[dict[str, object]]:
    entries = [Entry.decode(_address_of(key), value) for key, value in records]
    held = {item.key: item.value for item in await store.get_all([each.address.holder for each in entries])}
    rows: list[dict[str, object]] = []
    for entry in entries:
        node = held.get(entry.address.holder, b"").decode(errors="replace")
        info = entry._replace(holder=node).info()
        state = "failing" if info.save_error else "awake" if node else "paused" if info.paused else "asleep"
        shown = {name: vars(info)[name] for name in _SHOWN_FIELDS}
        rows.append({**shown, "account": entry.address.account, "node": node, "state": state})
    return rows


async def sandbox_page(store: InternalRecords, query: Query) -> dict[str, object]:
    """Return a page, awake sandboxes first. `name` is an id; `search` matches ids, keys and labels."""
    scope = f"{query.account}/" if query.account else ""
    _, holder_prefix, _ = KEY_PREFIXES
    awake = {_address_of(item.key).record async for item in store.items(holder_prefix + scope)}
    found = [
        (item.key, item.value)
        async for item in store.items(RECORD_PREFIX + scope)
        if query.name in ("", _address_of(item.key).id) and _matches(item, query.search)
    ]
    if query.state == "failing":
        held = (each for each in found if each[0] in awake)
        found = [each for each in held if Entry.decode(_address_of(each[0]), each[1]).record.save_error]
    found.sort(key=lambda each: each[0] not in awake)
    shown = first_in_order(found, query.offset + PAGE_SIZE, query.sort, _SORT_COLUMNS)[query.offset :]
    return {"rows": await _rows(store, list(shown)), "total": len(found)}


async def sandboxes_after(store: InternalRecords, query: Query) -> dict[str, object]:
    """Return the rows that follow `name`, which is ACCOUNT/ID. Unlike offsets, this never skips a row."""
    prefix = RECORD_PREFIX + (f"{query.account}/" if query.account else "")
    after = max(prefix, RECORD_PREFIX + query.name)
    page = await store.capability.list(prefix=prefix, after=after, limit=_BATCH_ROWS)
    return {"rows": await _rows(store, [(item.key, bytes(item.value)) for item in page.items])}
