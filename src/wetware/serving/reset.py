"""Ends a connection with a TCP reset. The gateway uses this module too."""

from __future__ import annotations

import contextlib
import socket
import struct
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    import asyncio

__all__ = ["reset_connection"]

_RESET_ON_CLOSE_OPTION: Final = struct.pack("ii", 1, 0)


def reset_connection(transport: asyncio.Transport) -> None:
    """Abort a connection, so that a response which ends with the connection does not look complete."""
    with contextlib.suppress(OSError, AttributeError):  # the socket is already closed or gone
        transport.get_extra_info("socket").setsockopt(
            socket.SOL_SOCKET, socket.SO_LINGER, _RESET_ON_CLOSE_OPTION
        )
    transport.abort()
