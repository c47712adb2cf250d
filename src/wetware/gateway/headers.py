"""Reads from a request's headers where it is addressed, where it comes from, and its credential."""

from __future__ import annotations

import base64
import contextlib
import re
from dataclasses import replace
from typing import TYPE_CHECKING, Final

from wetware.gateway.errors import HttpError
from wetware.tokens.credentials import Credential
from wetware.tokens.errors import InvalidTokenError

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping

    from wetware.gateway.settings import Settings

__all__ = ["OWN_PORTS", "HostNames", "credential_of", "read_headers", "visitor_credential_of"]

OWN_PORTS: Final = (0, 49983, 49999)
"""The ports of a sandbox that the gateway answers itself: none given, files and commands, and code."""
_MAX_PORT: Final = 65535
_GUARDED_HEADERS: Final = frozenset(
    {b"host", b"origin", b"content-length", b"authorization", b"x-api-key", b"x-access-token"}
    | {b"e2b-sandbox-id", b"e2b-sandbox-port", b"e2b-traffic-access-token"}
)
_PORT: Final = re.compile(r":[0-9]{1,5}\Z")
_SANDBOX_LABEL: Final = re.compile(r"([0-9]{1,5})-([A-Za-z0-9_-]{1,64})")


def read_headers(pairs: Iterable[tuple[bytes, bytes]]) -> dict[bytes, str]:
    """Return the headers on which the guard decides."""
    headers: dict[bytes, str] = {}
    for name, value in pairs:
        # A proxy might act on one value, and the gateway on the other.
        if name in _GUARDED_HEADERS and headers.setdefault(name, text := value.decode("latin-1")) != text:
            raise HttpError(400, f"the header {name.decode()} has two values: send one")
    return headers


def credential_of(headers: Mapping[bytes, str], query: bytes = b"") -> Credential:
    """Return a request's credential. Raises `InvalidTokenError`."""
    # These come first, because E2B's clients use `Authorization` for the name of a user in the sandbox.
    text = (
        headers.get(b"x-access-token")
        or headers.get(b"e2b-traffic-access-token")
        or headers.get(b"x-api-key")
    )
    if not text:
        scheme, _, value = headers.get(b"authorization", "").partition(" ")
        if scheme.lower() == "bearer":
            text = value.strip()
        elif scheme.lower() == "basic":  # SandboxFusion's clients take only a URL
            with contextlib.suppress(ValueError):
                text = base64.b64decode(value).decode().partition(":")[2]
    if not text and b"&signature=" in b"&" + query:
        raise InvalidTokenError("signed URLs are not supported: send the header `X-Access-Token` instead")
    if not text:
        raise InvalidTokenError("the request has no token: send `Authorization: Bearer TOKEN`")
    credential = Credential.parse(text)
    if credential.is_for_ports:
        raise InvalidTokenError("a traffic token opens only an application's ports: send the access token")
    return credential


def visitor_credential_of(headers: Mapping[bytes, str], sandbox: str) -> Credential:
    """Like `credential_of`, for an application's port. The other headers belong to the application."""
    if not (text := headers.get(b"e2b-traffic-access-token")):
        return Credential.of_stranger(sandbox)
    credential = Credential.parse(text)
    if credential.sandbox != sandbox:
        raise InvalidTokenError("this is not the traffic token of this sandbox: connect to it first")
    return replace(credential, is_for_ports=True)


class HostNames:
    """The names under which a gateway answers."""

    def __init__(self, settings: Settings) -> None:
        self._domains = {_without_port(each) for each in ("localhost", settings.domain) if each}
        self._hosts = {"127.0.0.1", "::1", *map(_without_port, (settings.listen, *settings.allow_host))}
        self._hosts |= {label + domain for label in ("", "api.", "sandbox.") for domain in self._domains}
        self._origins = settings.allow_origin

    def sandbox_of(self, headers: Mapping[bytes, str]) -> tuple[str, int]:
        """Return the sandbox and the port to which a request is addressed, or "" and 0."""
        found = self._sandbox_label(_without_port(headers.get(b"host", "")))
        if found is None and (sandbox := headers.get(b"e2b-sandbox-id")):
            found = _SANDBOX_LABEL.fullmatch(f"{headers.get(b'e2b-sandbox-port', 0)}-{sandbox}")
            if found is None:
                raise HttpError(400, "invalid E2b-Sandbox-Id or E2b-Sandbox-Port: send an id and a number")
        return ("", 0) if found is None else (found[2], int(found[1]))

    def page_of(self, host: str) -> tuple[str, int] | None:
        """Return the sandbox and the application's port that a `Host` names, if any.

        No other header selects one, so each port of each sandbox has an origin of its own.
        """
        found = self._sandbox_label(_without_port(host))
        if found is None or (port := int(found[1])) in OWN_PORTS or port > _MAX_PORT:
            return None
        return found[2], port

    def _sandbox_label(self, name: str) -> re.Match[str] | None:
        label, _, domain = name.partition(".")
        return _SANDBOX_LABEL.fullmatch(label) if domain in self._domains else None

    def check(self, headers: Mapping[bytes, str], local_address: str) -> None:
        """Refuse a request from a foreign web page, also if the page's name resolves to this gateway."""
        host, origin = headers.get(b"host", ""), headers.get(b"origin")
        name = _without_port(host)
        if name not in self._hosts and name != local_address and self._sandbox_label(name) is None:
            raise HttpError(403, f"the host {name!r:.100} is not allowed: see --allow-host and --domain")
        if origin is not None and origin not in (f"http://{host}", f"https://{host}", *self._origins):
            raise HttpError(403, f"the origin {origin!r:.100} is not allowed: see --allow-origin")


def _without_port(host: str) -> str:
    return _PORT.sub("", host).lower().removeprefix("[").removesuffix("]")
