"""The address of a PostgreSQL database: libpq's URI, with the additional option `quota`.

    postgres://[USER[:PASSWORD]@][HOST[:PORT][,…]][/DATABASE][?OPTION=VALUE&…]

No message repeats any part of an address that it could not parse, because that part may be the password.

Tests: `tests/kv/test_postgres_address.py`.
"""

from __future__ import annotations

import contextlib
import importlib.util
import os
import re
from dataclasses import dataclass, field
from pathlib import Path
from typing import TYPE_CHECKING, Final, NamedTuple, Self
from urllib.parse import unquote, urlencode

from wetware.base.distribution.extras import extra_command
from wetware.base.units import parse_size
from wetware.errors import LocalError

if TYPE_CHECKING:
    from collections.abc import Mapping

__all__ = ["SCHEMES", "Endpoint", "PostgresAddress"]

SCHEMES: Final = ("postgres", "postgresql")
DEFAULT_PORT: Final = 5432
DEFAULT_CONNECT_SECONDS: Final = 3
MIN_QUOTA_BYTES: Final = 1 << 20
_FILE_OPTIONS: Final = ("sslrootcert", "sslcert", "sslkey", "sslcrl")
_DRIVER_OPTIONS: Final = (
    *("user", "password", "passfile", "dbname", "service", "application_name", "options"),
    *("sslmode", "sslpassword", "sslnegotiation", "ssl_min_protocol_version", "ssl_max_protocol_version"),
    *(*_FILE_OPTIONS, "krbsrvname", "gsslib"),
)
_OWN_OPTIONS: Final = ("host", "port", "connect_timeout", "target_session_attrs", "quota")
_VARIABLES: Final = {
    "service": "PGSERVICE",
    "connect_timeout": "PGCONNECT_TIMEOUT",
    "application_name": "PGAPPNAME",
    "options": "PGOPTIONS",
}
"""The variables of libpq that asyncpg ignores."""
_URI: Final = re.compile(
    r"\w+://(?:(?P<login>[^/?]*)@)?(?P<hosts>[^/?@]*)(?:/(?P<dbname>[^?@]*))?(?:\?(?P<query>[^@]*))?"
)
_HOST: Final = re.compile(r"(?:\[(?P<ipv6>[^]]+)\]|(?P<name>[^:]*))(?::(?P<port>[0-9]{1,5}))?")


class Endpoint(NamedTuple):
    """A server: its host or the folder of its socket, and its port. An empty host leaves both to asyncpg."""

    host: str
    port: int

    def __str__(self) -> str:
        if not self.host:
            return "the default host"
        return f"[{self.host}]:{self.port}" if ":" in self.host else f"{self.host}:{self.port}"


@dataclass(frozen=True, slots=True)
class PostgresAddress:
    """The address of a database, with the credentials for it.

    Attributes:
        endpoints: the servers, of which the primary is used.
        options: libpq's other options, including the password.
        connect_seconds: how long each server may take to accept a connection.
        quota: the bytes of keys and values at which the store rejects new data; 0 for no limit.
    """

    endpoints: tuple[Endpoint, ...]
    options: Mapping[str, str] = field(repr=False)
    connect_seconds: int = DEFAULT_CONNECT_SECONDS
    quota: int = 0

    @classmethod
    def parse(cls, text: str) -> Self:
        """Parse an address, and complete it from libpq's variables. Raises `LocalError`."""
        if (uri := _URI.fullmatch(text)) is None:
            raise _invalid("percent-encode '/' and '?' in the password, and any '@' after the host")
        user, _, password = (uri["login"] or "").partition(":")
        pairs = [("user", user), ("password", password), ("dbname", uri["dbname"] or "")]
        pairs += [each.partition("=")[::2] for each in (uri["query"] or "").split("&") if each]
        if any(name not in (*_DRIVER_OPTIONS, *_OWN_OPTIONS) for name, _ in pairs):
            raise _invalid(f"its options can only be {', '.join(sorted((*_DRIVER_OPTIONS, *_OWN_OPTIONS)))}")
        options = {name: os.environ[each] for name, each in _VARIABLES.items() if os.environ.get(each)}
        options |= {name: unquote(value) for name, value in pairs if value}
        if options.pop("target_session_attrs", "primary") not in ("primary", "read-write", "any"):
            raise _invalid("remove target_session_attrs, because the store always uses the primary")
        if not (seconds := options.pop("connect_timeout", "0")).isdecimal():
            raise _invalid("connect_timeout needs a whole number of seconds")
        quota = _parse_quota(options.pop("quota")) if "quota" in options else 0
        hosts, ports = options.pop("host", uri["hosts"]), options.pop("port", "")
        if not hosts and "service" not in options:
            hosts = os.environ.get("PGHOST", "")
        if not hosts and ports:
            options["port"] = ports
        endpoints = _parse_endpoints(hosts, ports or os.environ.get("PGPORT") or str(DEFAULT_PORT))
        return cls(endpoints, options, int(seconds) or DEFAULT_CONNECT_SECONDS, quota)

    @property
    def driver_uri(self) -> str:
        """The options as a URI for asyncpg. It contains the password."""
        return f"postgres://?{urlencode({'application_name': 'wetware', **self.options})}"

    @property
    def server_names(self) -> list[str]:
        """The names by which this node knows the servers."""
        return [str(each) if each.host else self.options.get("service", "") for each in self.endpoints]

    def check_setup(self) -> None:
        """Raise `LocalError` if a TLS file is unreadable or the client library is missing."""
        for name in _FILE_OPTIONS:
            if path := self.options.get(name) or os.environ.get(f"PG{name.upper()}"):
                try:
                    Path(path).read_bytes()
                except OSError as error:
                    raise LocalError(f"cannot read {path}, PostgreSQL's {name}: {error.strerror}") from None
        if importlib.util.find_spec("asyncpg") is None:
            raise LocalError(
                f"a store in PostgreSQL requires the optional 'postgres' extra: {extra_command('postgres')}"
            )


def _invalid(advice: str) -> LocalError:
    return LocalError(f"invalid PostgreSQL address: {advice}")


def _parse_endpoints(hosts: str, ports: str) -> tuple[Endpoint, ...]:
    names, defaults = hosts.split(","), ports.split(",")
    problem = _invalid("use postgres://[USER[:PASSWORD]@]HOST[:PORT][,HOST[:PORT]…]/DATABASE")
    if len(defaults) not in (1, len(names)):
        raise problem
    endpoints = []
    for index, name in enumerate(names):
        if name.count(":") > 1 and not name.startswith("["):  # `host=` and PGHOST have no brackets
            found = _HOST.fullmatch(f"[{name}]")
        else:
            found = _HOST.fullmatch(name)
        if found is None:
            raise problem
        port = found["port"] or defaults[index % len(defaults)]
        if not (port.isdecimal() and 0 < int(port) < 1 << 16):
            raise problem
        host = unquote(found["ipv6"] or found["name"]) or ("localhost" if found["port"] else "")
        endpoints.append(Endpoint(host, int(port)))
    return tuple(dict.fromkeys(endpoints))


def _parse_quota(text: str) -> int:
    with contextlib.suppress(ValueError):
        if (size := parse_size(text)) >= MIN_QUOTA_BYTES:
            return size
    raise _invalid("quota= needs the size at which the store rejects new data, such as 50GiB")
