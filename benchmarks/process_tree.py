"""The CPU time and the background work of a process and its descendants."""

import contextlib
import os
import time
from pathlib import Path

from report import cpu_time
from sizes import TINY


def children(pid):
    found, listings = [], []
    with contextlib.suppress(OSError):  # the process has just ended
        listings = list(Path(f"/proc/{pid}/task").glob("*/children"))
    for listing in listings:
        with contextlib.suppress(OSError):  # the thread has just ended
            found += map(int, listing.read_text().split())
    return found


def tree_cpu_seconds(pid):
    """Return the CPU time of a process and its descendants, including those that have ended."""
    try:
        ended = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[13:15]
        own = cpu_time([pid])
    except OSError:
        return 0.0
    return own + sum(map(int, ended)) / os.sysconf("SC_CLK_TCK") + sum(map(tree_cpu_seconds, children(pid)))


def is_compiling(pid):
    """Return whether a node compiles in the background, as it does once on each machine."""
    with contextlib.suppress(OSError):  # a child has just ended
        return any(b"compile_child" in Path(f"/proc/{each}/cmdline").read_bytes() for each in children(pid))
    return True


def wait_for_compilation(pid):
    while not TINY:
        time.sleep(1)
        if not is_compiling(pid):
            return
