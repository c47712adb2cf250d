"""A second clock for the expiry of saved sessions: it cannot be set, and it continues after a reboot."""

from __future__ import annotations

import contextlib
import time
from pathlib import Path
from typing import Final

from wetware.base.system.secret_files import write_private
from wetware.errors import LocalError

__all__ = ["uptime"]

_RECORD_INTERVAL_SECONDS: Final = 60.0


def _boot() -> tuple[str, float]:
    """Return the machine's boot id, and the seconds since that boot."""
    boot = "unknown"
    with contextlib.suppress(OSError):
        boot = Path("/proc/sys/kernel/random/boot_id").read_text(encoding="ascii").strip()
    return boot, time.clock_gettime(time.CLOCK_BOOTTIME)


def uptime(path: Path) -> float:
    """Return how long the machine is known to have been on since the first call with this file."""
    (boot, now), total = _boot(), 0.0
    with contextlib.suppress(OSError, ValueError):
        last_boot, then, counted = path.read_text(encoding="ascii").split()
        elapsed = now - float(then) if last_boot == boot and now >= float(then) else now
        total = float(counted) + elapsed
        if elapsed < _RECORD_INTERVAL_SECONDS:
            return total
    with contextlib.suppress(OSError, LocalError):  # sessions must also expire on a full disk
        write_private(path, f"{boot} {now} {total}".encode(), replace=True)
    return total
