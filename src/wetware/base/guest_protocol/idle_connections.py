"""The lookup by which a guest learns that a socket is an idle connection of the HTTP grant, and its origin.

A lookup is the only synchronous request that reaches the node from every kind of process.

1. The guest looks up `LOCAL_PORT.idle.invalid`.
2. The engine adds what it knows of that socket, and passes `BYTES.PORT.ADDRESS.idle.invalid` to the node.
3. If the connection is idle, the node replies with addresses that spell its origin. Otherwise the lookup
   fails or spells nothing.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, NamedTuple

if TYPE_CHECKING:
    from collections.abc import Iterable

__all__ = ["IDLE_SUFFIX", "HttpOrigin", "idle_query"]

IDLE_SUFFIX: Final = ".idle.invalid"


def idle_query(address: str, port: int, transferred_bytes: int) -> str:
    """Return the name of step 2 for a connection to this address and port."""
    return f"{transferred_bytes}.{port}.{address}{IDLE_SUFFIX}"


class HttpOrigin(NamedTuple):
    """The scheme and the host name of a connection's requests."""

    scheme: str
    host: str

    def as_addresses(self) -> list[str]:
        """Spell the origin as IPv4 addresses. Each has its position, because a resolver may sort them."""
        text = f"{self.scheme} {self.host}  ".encode()
        chunks = zip(text[::3], text[1::3], text[2::3], strict=False)
        return [".".join(map(str, (position, *chunk))) for position, chunk in enumerate(chunks, 1)]

    @classmethod
    def of_addresses(cls, addresses: Iterable[str]) -> HttpOrigin | None:
        """Read the result of `as_addresses`. Return None for other addresses."""
        chunks = sorted({bytes(map(int, address.split("."))) for address in addresses})
        match b"".join(chunk[1:] for chunk in chunks).decode(errors="replace").split():
            case ["http" | "https" as scheme, host]:
                return cls(scheme, host)
        return None
