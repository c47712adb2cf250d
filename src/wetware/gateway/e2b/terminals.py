"""Turns a request for a terminal into a shell on pipes. `wasm/posix/terminal_input.py` reads its keys."""

from __future__ import annotations

import posixpath
import re
from typing import TYPE_CHECKING, Final

from wetware.base.uninterrupted import uninterrupted
from wetware.wasm.posix.sandbox_access import INTERRUPT_KEY, INTERRUPT_KEY_SIGNAL, TERMINAL_COMMAND

if TYPE_CHECKING:
    from wetware.kept.client import KeptSandbox
    from wetware.sandbox.commands import Command

__all__ = ["is_terminal", "requested_command", "terminal_command", "type_keys"]

# An interactive bash warns that it has no job control. So its stderr is discarded until its start-up file.
_QUIET_START: Final = 'exec "$0" --rcfile <(echo "exec 2>&1; $1") -i 2>/dev/null'
_READ_PROFILE: Final = (
    "if [ -r /etc/profile ]; then . /etc/profile; fi; "
    "if [ -r ~/.bash_profile ]; then . ~/.bash_profile; elif [ -r ~/.profile ]; then . ~/.profile; "
    "elif [ -r ~/.bashrc ]; then . ~/.bashrc; fi"
)


def terminal_command(argv: list[str]) -> list[str]:
    """Return the command that runs a program as if it had a terminal."""
    if posixpath.basename(argv[0]) == "bash" and set(argv[1:]) <= {"-i", "-l"}:
        argv = [argv[0], "-c", _QUIET_START, argv[0], _READ_PROFILE]
    return [TERMINAL_COMMAND, *argv]


def requested_command(argv: list[str]) -> list[str]:
    """Undo `terminal_command`, for listings. Other commands stay as they are."""
    if argv[0] != TERMINAL_COMMAND or len(argv) == 1:
        return argv
    return [argv[1], "-i", "-l"] if _QUIET_START in argv else argv[1:]


async def is_terminal(sandbox: KeptSandbox, pid: int) -> bool:
    """Return whether a running command was started as a terminal."""
    return any(each.pid == pid and each.argv[0] == TERMINAL_COMMAND for each in await sandbox.list_commands())


async def type_keys(command: Command, keys: bytes) -> None:
    """Send keys to a terminal. Raises `BrokenError` if its input is closed."""
    # All that precedes the last Ctrl-C would be discarded, or interrupted at a random point.
    _, interrupt, rest = re.sub(rb"\r\n?", b"\n", keys).rpartition(INTERRUPT_KEY)
    if interrupt:
        await uninterrupted(_interrupt(command))  # after a signal without its key, all input would be lost
    await command.write(rest)


async def _interrupt(command: Command) -> None:
    await command.signal(INTERRUPT_KEY_SIGNAL)  # first, because the key waits while the input is full
    await command.write(INTERRUPT_KEY)
