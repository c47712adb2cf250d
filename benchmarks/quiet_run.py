"""Run a benchmark, and measure how much CPU time unrelated processes used while it ran.

The load average cannot tell whether a machine is quiet: it includes the benchmark, and the one before it.
"""

import contextlib
import ctypes
import os
import signal
import subprocess
import time
from pathlib import Path
from typing import NamedTuple

PR_SET_CHILD_SUBREAPER = 36
KERNEL_THREAD_FLAG = 0x00200000


class Outcome(NamedTuple):
    """A command's exit code (None after a timeout), and the average number of CPUs used by other work."""

    code: int | None
    other_cpus: float


class ProcessEntry(NamedTuple):
    """A process's parent, and the CPU time in clock ticks of the process and the children it has reaped."""

    parent: int
    ticks: int


def process_table():
    """Return all processes by pid. Kernel threads are omitted, because they do the benchmark's disk I/O."""
    table = {}
    for stat in Path("/proc").glob("[0-9]*/stat"):
        with contextlib.suppress(OSError):  # it has exited
            fields = stat.read_text(errors="replace").rpartition(")")[2].split()
            if not int(fields[6]) & KERNEL_THREAD_FLAG:
                table[int(stat.parent.name)] = ProcessEntry(int(fields[1]), sum(map(int, fields[11:15])))
    return table


def other_cpu_seconds():
    """Return the CPU time of all processes but this one, which must have no children."""
    ticks = sum(entry.ticks for pid, entry in process_table().items() if pid != os.getpid())
    return ticks / os.sysconf("SC_CLK_TCK")


def kill_children():
    """Kill and reap this process's children, and then the orphans that it inherits from them."""
    while children := [pid for pid, entry in process_table().items() if entry.parent == os.getpid()]:
        for pid in children:
            os.kill(pid, signal.SIGKILL)
            os.waitpid(pid, 0)


def run(command, timeout=None):
    """Run a command without its standard output, and kill any processes that it leaves behind."""
    # Otherwise init would adopt the benchmark's orphans, and their CPU time would count as other work.
    if ctypes.CDLL(None, use_errno=True).prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0):
        raise OSError(ctypes.get_errno(), "cannot adopt the benchmark's processes")
    used, began = other_cpu_seconds(), time.monotonic()
    try:
        code = subprocess.run(command, check=False, stdout=subprocess.DEVNULL, timeout=timeout).returncode
    except subprocess.TimeoutExpired:
        code = None
    finally:
        kill_children()
    return Outcome(code, max(other_cpu_seconds() - used, 0) / (time.monotonic() - began))
