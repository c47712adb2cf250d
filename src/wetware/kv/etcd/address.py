"""The address of an etcd cluster: `etcd://[NAME:PASSWORD@]HOST[:PORT][,…][?OPTION=VALUE&…]`."""

from __future__ import annotations

import contextlib
from typing import Final, NamedTuple, Self
from urllib.parse import parse_qs, unquote

from wetware.base.units import parse_duration, parse_size
from wetware.cluster.net.addresses import parse_address
from wetware.errors import LocalError

__all__ = ["EtcdAddress"]

DEFAULT_PORT: Final = 2379
MIN_RETENTION_SECONDS: Final = 60.0
MIN_QUOTA_BYTES: Final = 1 << 20
_TLS_FILE_OPTIONS: Final = ("ca", "cert", "key")


class EtcdAddress(NamedTuple):
    """The address of an etcd cluster, with the credentials for it.

    Attributes:
        endpoints: the addresses of the members, `HOST:PORT` each.
        user: the name and password; None without a login.
        tls: the files of the certificate authority, the client certificate and its key; None without TLS.
        retention: the seconds of history that compaction retains; None if nodes do not compact.
        quota: etcd's `--quota-backend-bytes`; 0 if it is unknown.
    """

    endpoints: tuple[str, ...]
    user: tuple[str, str] | None = None
    tls: tuple[str, str, str] | None = None
    retention: float | None = None
    quota: int = 0

    @classmethod
    def parse(cls, text: str) -> Self:
        """Parse an address. Raises `LocalError`, whose message never contains the password."""
        scheme, _, rest = text.partition("://")
        location, _, query = rest.partition("?")
        user, at, hosts = location.rpartition("@")
        options = parse_qs(query, keep_blank_values=True)
        try:
            addresses = [
                parse_address(host, default_port=DEFAULT_PORT)
                for host in hosts.removesuffix("/").split(",")
                if host
            ]
        except LocalError:
            addresses = []
        if (
            scheme.lower() != "etcd"
            or not addresses
            or options.keys() - {*_TLS_FILE_OPTIONS, "compact", "quota"}
        ):
            shown = f"…@{text.rpartition('@')[2]}" if "@" in text else text
            raise LocalError(
                f"invalid etcd address {shown!r}: use etcd://[NAME:PASSWORD@]HOST:2379[,HOST:2379…]"
                "[?ca=FILE&cert=FILE&key=FILE&compact=1h&quota=2GiB], "
                "and percent-encode '?' and '%' in the password"
            )
        ca, certificate, key = (options.get(name, [""])[0] for name in _TLS_FILE_OPTIONS)
        if bool(certificate) != bool(key):
            raise LocalError("invalid etcd address: a client certificate needs both cert=FILE and key=FILE")
        name, _, password = user.partition(":")
        return cls(
            tuple(dict.fromkeys(map(str, addresses))),
            (unquote(name), unquote(password)) if at else None,
            (ca, certificate, key) if options.keys() & {*_TLS_FILE_OPTIONS} else None,
            _parse_retention(options["compact"][0]) if "compact" in options else None,
            _parse_quota(options["quota"][0]) if "quota" in options else 0,
        )


def _parse_quota(text: str) -> int:
    with contextlib.suppress(ValueError):
        if (size := parse_size(text)) >= MIN_QUOTA_BYTES:
            return size
    raise LocalError("invalid etcd address: quota= needs etcd's --quota-backend-bytes, such as 2GiB")


def _parse_retention(text: str) -> float:
    with contextlib.suppress(ValueError):
        if (seconds := parse_duration(text)) >= MIN_RETENTION_SECONDS:
            return seconds
    raise LocalError("invalid etcd address: compact= needs a duration of at least a minute, such as 1h")
