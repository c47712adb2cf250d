"""Notifications to a service manager such as systemd, using the sd_notify(3) protocol."""

from __future__ import annotations

import contextlib
import os
import socket

__all__ = ["notify_service_manager"]


def notify_service_manager(*lines: str) -> None:
    """Send lines such as `READY=1` to the service manager. Does nothing if there is none."""
    address = os.environ.get("NOTIFY_SOCKET", "")
    if not address.startswith(("/", "@")):
        return
    if address.startswith("@"):
        address = f"\0{address[1:]}"
    # The manager may have exited, and a node must keep running without it.
    with contextlib.suppress(OSError), socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as sender:
        sender.setblocking(False)
        sender.sendto("\n".join(lines).encode(), address)
