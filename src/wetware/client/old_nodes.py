"""Rejects spawn arguments that an older node would silently ignore."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from wetware.capnp.client import Client
from wetware.capnp.rpc.exceptions import UnimplementedError
from wetware.capnp.runtime import Server
from wetware.errors import LocalError
from wetware.spawn.spec import capability_of
from wetware.spawn.wire import REMOTE_CHILDREN_REVISION
from wetware.wasm.limits import Limits

if TYPE_CHECKING:
    from wetware.client.remote import RemoteNode, RemoteSpawnSpec

__all__ = ["COMMANDS_REVISION", "check_protocol_revision", "check_total_limits_supported"]

COMMANDS_REVISION: Final = 2


def check_protocol_revision(node: RemoteNode, spec: RemoteSpawnSpec) -> None:
    """Raise `LocalError` if the request needs a protocol revision that the node does not support."""
    if spec.get("executor") == "cluster" and node.session.local.revision < REMOTE_CHILDREN_REVISION:
        raise LocalError(f'{node.name} is too old for executor="cluster": upgrade it')
    if Limits.of(spec.get("limits")).files is not None and node.session.local.revision < COMMANDS_REVISION:
        raise LocalError(f"{node.name} is too old to enforce files: upgrade it, or omit the limit")
    needs_revision = spec.get("usage") is not None or spec.get("capabilities")
    if not needs_revision or node.session.local.revision:
        return
    if spec.get("usage") is not None:
        raise LocalError(f"{node.name} is too old to report usage: upgrade it, or omit `usage`")
    for name, given in (spec.get("capabilities") or {}).items():
        if not isinstance(capability_of(given), Client | Server):
            raise LocalError(
                f"{node.name} is too old to pass {name!r} to a program: upgrade the node, or call {name!r} "
                "from a snippet instead"
            )


async def check_total_limits_supported(node: RemoteNode, limits: object) -> None:
    """Raise `LocalError` for `total_*` limits if the node is too old to enforce them."""
    if not isinstance(limits, Limits) or limits.budget is None:
        return
    try:
        await node.ask(node.executor.ended())  # this method is newer than those limits
    except UnimplementedError:
        named = ", ".join(name for name in limits.as_dict() if name.startswith("total_"))
        raise LocalError(
            f"{node.name} is too old to enforce {named}: upgrade it, or omit the limit"
        ) from None
