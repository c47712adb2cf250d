"""Replaces a store that a client grants to a program by the same store of the program's own node.

The original belongs to the node that the client is connected to, and its calls would travel through both.

Invariants:

1. Only a session's own store, and what `Store.narrowed` derives from it, is replaced. A leash or any other
   proxy has another hook, which is not known here.
2. The replacement is narrowed from the store of the session that spawns. So a false origin gains nothing.
3. The program's node decides whether the two are the same (`StoreHandle.remake`). If not, the grant stays.
4. A revocation ends the replacement on each node that the original's calls would have passed. Those nodes
   report their revocations to all others (`revocation_reports.py`).

Tests: `tests/kv/test_granted_stores.py`.
"""

from __future__ import annotations

import contextlib
import weakref
from typing import TYPE_CHECKING, Final, NamedTuple, cast

from wetware.capnp.client import Client, hook_of
from wetware.errors import WetwareError
from wetware.schema.store_capnp import Store as StoreClient

if TYPE_CHECKING:
    from collections.abc import Mapping

    from wetware.capnp.hooks import Hook
    from wetware.capnp.runtime import Server
    from wetware.schema.core_capnp import Session

__all__ = ["record_narrowing", "record_origin", "remade_stores"]


class _Derivation(NamedTuple):
    """How a store was derived from that of a session, whose `storeOrigin` is `origin`."""

    origin: str
    prefix: str = ""
    read_only: bool = False


# By hook, because runs and sandboxes take the capability out of a `Store` long before they spawn.
_derivations: Final[weakref.WeakKeyDictionary[Hook, _Derivation]] = weakref.WeakKeyDictionary()


def record_origin(store: Client, session: Session) -> None:
    """Record that a capability is the store of a session."""
    if (origin := session.local.store_origin) and (hook := hook_of(store)) is not None:
        _derivations[hook] = _Derivation(origin)


def record_narrowing(store: Client, narrowed: Client, prefix: str, *, read_only: bool) -> None:
    """Record that `narrowed` is a part of `store`."""
    if (outer := _derivation_of(store)) is not None and (hook := hook_of(narrowed)) is not None:
        _derivations[hook] = _Derivation(outer.origin, outer.prefix + prefix, outer.read_only or read_only)


def _derivation_of(held: Client | Server) -> _Derivation | None:
    hook = hook_of(held) if isinstance(held, Client) else None
    return _derivations.get(hook) if hook is not None and hook in _derivations else None


def _joined_origin(granted: str, spawning: str) -> str:
    """Return the origin of a granted store, with all nodes that lie between it and the program."""
    reach, node, *_dialling = granted.split(" ")
    if granted == spawning:  # a node recognises its own store, so no other node lies between
        return f"{reach} {node}"
    return f"{granted} {spawning.partition(' ')[2]}"


async def remade_stores(capabilities: Mapping[str, Client | Server], session: Session) -> dict[str, Client]:
    """Return a replacement for each store among `capabilities` that the node of `session` can remake."""
    remade: dict[str, Client] = {}
    for name, held in capabilities.items():
        # The node has no origin if its policy has leashed the store or grants none.
        if (derivation := _derivation_of(held)) is not None and session.local.store_origin:
            own = StoreClient(hook_of(next(each.client for each in session.extra if each.name == "store")))
            origin, prefix, read_only = derivation
            route = _joined_origin(origin, session.local.store_origin)
            if store := (await own.remake(origin=route, prefix=prefix, read_only=read_only)).store:
                with contextlib.suppress(WetwareError):
                    # Afterwards, so that each revocation either fails this call, or finds the replacement.
                    await StoreClient(hook_of(cast("Client", held))).narrow()
                    remade[name] = store
    return remade
