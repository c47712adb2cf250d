"""The interface through which an application keeps the connection of a silent peer open."""

from typing import Protocol

__all__ = ["PausablePeer"]


class PausablePeer(Protocol):
    """Decides how long the peer of one `StreamLink` may be silent."""

    def check(self, tick: float, *, is_write_stalled: bool) -> str:
        """Return why the connection must end, or "" to keep it. Called every `tick` seconds."""
        ...

    def on_responsive(self) -> None:
        """Note that the peer has sent something. Called before that input is handled."""
        ...
