"""The SDK that runs inside a guest: `from wetware.guest import connect, granted`."""

from __future__ import annotations

from wetware.guest.host import OutsideSandboxError
from wetware.guest.process import Ended, Output, Process
from wetware.guest.session import Host, NotGrantedError, connect, granted

__all__ = [
    "Ended",
    "Host",
    "NotGrantedError",
    "Output",
    "OutsideSandboxError",
    "Process",
    "connect",
    "granted",
]
