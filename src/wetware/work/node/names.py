"""The names that work holds, since it outlives its caller, and what they stand for on a node.

network=True                            the requests and connections that the node grants to the account
dirs={"/data": "kept"}                  a volume of the node
dirs={"/data": {"blob": CID}}           a blob
capabilities={"shop": "cluster/shop"}   an object in the capability store, waited for `patience` seconds
grants={"jobs": {"kind": "queue", …}}   a durable capability (`grants.py`)
secrets={"TOKEN": "mail"}               an environment variable with the value of a secret
secret_headers={HOST: {HEADER: "mail"}} a header with that value, which the program never sees
"""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Any, Protocol

from wetware.client.remote import RemoteNode
from wetware.services.blobs.client import blobs_of
from wetware.services.blobs.core.blob_cid import BlobCid
from wetware.services.outbound.grants import HTTP
from wetware.work.node.named_objects import PATIENCE, NamedObject

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Mapping

    from wetware.cluster.core.policy import Grant
    from wetware.schema.core_capnp import Session_Builder
    from wetware.services.blobs.client import Blobs
    from wetware.work.core.quota import WorkQuota

__all__ = ["AccountSession", "Accounts", "content_of", "resolved"]


class Accounts(Protocol):
    """The rights of accounts on a node: see `work/node/accounts.py`."""

    quota: WorkQuota
    drain: Callable[[float], Awaitable[None]] | None

    @property
    def policy_revision(self) -> int:
        """A number that changes when the policy is reloaded."""

    def grant(self, account: str) -> Grant:
        """Return what the policy grants to an account."""

    def session(self, account: str) -> Session_Builder:
        """The session that an account would be given now."""

    async def secret(self, account: str, name: str) -> str:
        """The value of an account's secret."""

    def http(self, account: str, headers: Mapping[str, Mapping[str, str]]) -> Any:
        """The HTTP of an account, with secret headers by host."""


class AccountSession(RemoteNode):
    """The session of an account on the node that does its work, with what no client is given: its secrets."""

    max_output: int | None = None
    """The policy's limit on the output of a process, which `run` stays within."""

    def __init__(self, accounts: Accounts, account: str) -> None:
        super().__init__(accounts.session(account))
        self.secret = partial(accounts.secret, account)
        self.http_with = partial(accounts.http, account)


async def resolved(
    node: AccountSession,
    spec: Mapping[str, Any],
    number: Callable[[str, str, bytes, int], str] = lambda *_: "",
) -> dict[str, Any]:
    """The arguments of a start on a node. Raises `WetwareError` where the account has been granted less.

    `number` gives the number of a call of an object: from its name, and as for `NamedObject`.
    """
    found = {**spec}
    patience = found.pop("patience", PATIENCE)
    held: dict[str, Any] = {
        variable: NamedObject(node.cap_store, name, partial(number, name), patience)
        for variable, name in (found.pop("capabilities", None) or {}).items()
    }
    if grants := found.pop("grants", None):
        from wetware.work.node.grants import capability_for  # it imports this module

        held |= {variable: capability_for(node, grant) for variable, grant in grants.items()}
    if found.pop("network", False):
        held |= node.network
    if hosts := found.pop("secret_headers", None):
        held[HTTP] = node.http_with({host: await _values(node, names) for host, names in hosts.items()})
    if held:
        found["capabilities"] = held
    if variables := found.pop("secrets", None):
        found["env"] = {**(found.get("env") or {}), **await _values(node, variables)}
    if dirs := found.get("dirs"):
        found["dirs"] = {path: await _volume(node, given) for path, given in dirs.items()}
    return found


async def _values(node: AccountSession, names: Mapping[str, str]) -> dict[str, str]:
    return {key: await node.secret(name) for key, name in names.items()}


async def _volume(node: RemoteNode, given: Any) -> Any:
    if not isinstance(given, dict):
        return node.volume(str(given))
    return await blobs_of(node.session).directory(BlobCid.parse(given["blob"]))


async def content_of(blob: str, blobs: Blobs) -> bytes:
    """The content of a blob that is a file, which a node gets from its cluster."""
    await blobs.fetch(blob)
    return await blobs.read(blob)
