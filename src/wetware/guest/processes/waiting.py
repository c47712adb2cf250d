"""Waits for children: `os.waitpid`, the functions that decode its status, and asyncio's child watcher."""

from __future__ import annotations

import asyncio
import gc
import os
import subprocess
from typing import TYPE_CHECKING, Final

from wetware.base.guest_protocol.process_calls import Operation
from wetware.guest import host
from wetware.guest.processes import signals
from wetware.guest.runner.file_control import open_descriptor_by_command

if TYPE_CHECKING:
    from collections.abc import Callable

__all__ = ["OS_NAMES", "ChildWatcher", "collect_exit_codes", "waitpid", "waitstatus_to_exitcode"]

_SIGNAL_MASK: Final = 0x7F
_STOPPED, _CONTINUED = 0x7F, 0xFFFF
_UNKNOWN_EXIT_CODE: Final = 255


def waitpid(pid: int, options: int, /) -> tuple[int, int]:
    """Wait for a child, and return its pid and its status."""
    while True:
        try:
            return divmod(host.control_process(Operation.WAIT, pid, options), 1 << 16)
        except InterruptedError:  # the signal's handler runs before the next attempt
            continue


def waitstatus_to_exitcode(status: int) -> int:
    """Return the exit code in a wait status, or the negated signal that ended the process."""
    if status & _SIGNAL_MASK == _STOPPED:
        raise ValueError(f"process stopped by delivery of signal {status >> 8}")
    return -(status & _SIGNAL_MASK) or status >> 8 & 0xFF


def collect_exit_codes() -> bool:
    """Store the exit codes of ended children in their `Popen` objects: a resumed session has no children.

    Return whether any child is still running.
    """
    is_running = False
    for each in gc.get_objects() if signals.CONNECTED else ():
        if issubclass(type(each), _POPEN) and getattr(each, "_child_created", False):
            is_running |= each.poll() is None
    return is_running


class ChildWatcher:
    """Tells an event loop when a child has ended. asyncio's own watcher would need a thread for each."""

    def add_child_handler(self, pid: int, callback: Callable[..., object], *given: object) -> None:
        """Call a function with the child's pid, its exit code and the other arguments."""
        loop = asyncio.get_running_loop()
        ended = open_descriptor_by_command(f"exit {pid:x}", os.O_RDONLY | os.O_APPEND)

        def reap() -> None:
            loop.remove_reader(ended)
            os.close(ended)
            try:
                code = waitstatus_to_exitcode(waitpid(pid, 0)[1])
            except ChildProcessError:  # `Popen.poll` was first, for example in `kill`
                known = given[0].get_extra_info("subprocess").returncode  # type: ignore[attr-defined]  # a transport
                code = _UNKNOWN_EXIT_CODE if known is None else known
            callback(pid, code, *given)

        loop.add_reader(ended, reap)


_POPEN: Final = subprocess.Popen
OS_NAMES: Final[dict[str, object]] = {
    "WNOHANG": 1,
    "WUNTRACED": 2,
    "WCONTINUED": 8,
    "WCOREDUMP": lambda status: bool(status & 0x80),
    "WEXITSTATUS": lambda status: status >> 8 & 0xFF,
    "WIFCONTINUED": lambda status: status == _CONTINUED,
    "WIFEXITED": lambda status: not status & _SIGNAL_MASK,
    "WIFSIGNALED": lambda status: 0 < status & _SIGNAL_MASK < _STOPPED,
    "WIFSTOPPED": lambda status: status & 0xFF == _STOPPED,
    "WSTOPSIG": lambda status: status >> 8 & 0xFF,
    "WTERMSIG": lambda status: status & _SIGNAL_MASK,
    "wait": lambda: waitpid(-1, 0),
    "waitpid": waitpid,
    "waitstatus_to_exitcode": waitstatus_to_exitcode,
}
"""The names that this module adds to `os`."""
