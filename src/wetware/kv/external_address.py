"""The option `--store`: chooses an external engine by the scheme of its address."""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, NamedTuple

from wetware.errors import LocalError
from wetware.kv.core.group import ETCD_STORE_ID, POSTGRES_STORE_ID
from wetware.kv.etcd import EtcdAddress, EtcdEngine
from wetware.kv.etcd.member import check_setup
from wetware.kv.postgres.address import SCHEMES, PostgresAddress

if TYPE_CHECKING:
    from collections.abc import Callable

    from wetware.kv.external import ExternalEngine

__all__ = ["ExternalAddress", "parse_external_address"]


class ExternalAddress(NamedTuple):
    """A parsed address.

    Attributes:
        store_id: what the node's heartbeat says about its store.
        check_setup: raises `LocalError` if a file or a library is missing.
        connect: returns the engine for a namespace.
        how_to_recover: the system's own way to recover from lost servers.
        how_to_remove: its way to remove a server.
    """

    store_id: str
    check_setup: Callable[[], None]
    connect: Callable[[str], ExternalEngine]
    how_to_recover: str
    how_to_remove: str


def parse_external_address(text: str) -> ExternalAddress:
    """Parse an address. Raises `LocalError`, whose message never contains a password."""
    scheme = text.partition("://")[0].lower()
    if scheme in SCHEMES:
        postgres = PostgresAddress.parse(text)
        return ExternalAddress(
            POSTGRES_STORE_ID,
            postgres.check_setup,
            partial(_connect_to_postgres, postgres),
            "promote a standby, or restore a backup",
            "change synchronous_standby_names, and stop the standby",
        )
    if scheme == "etcd":
        etcd = EtcdAddress.parse(text)
        return ExternalAddress(
            ETCD_STORE_ID,
            partial(check_setup, etcd),
            partial(EtcdEngine, etcd),
            "see `etcdctl snapshot restore --help`",
            "see `etcdctl member remove --help`",
        )
    raise LocalError("invalid address of the store: use postgres://USER@HOST/DATABASE or etcd://HOST:2379")


def _connect_to_postgres(address: PostgresAddress, ns: str) -> ExternalEngine:
    address.check_setup()
    from wetware.kv.postgres.engine import PostgresEngine  # it imports asyncpg

    return PostgresEngine(address, ns)
