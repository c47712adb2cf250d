"""The folder `/usr/bin`: the interpreter's commands, and those of the shell package if it is installed.

Its files are scripts that name themselves as their interpreter, so a copy of one still runs the command.
"""

from __future__ import annotations

import json
from functools import cache
from typing import TYPE_CHECKING, Final

from wetware.wasm.wasi import abi
from wetware.wasm.wasi2.file_nodes import PROGRAM_MTIME_NS, SYSTEM_FILES_SPACE, LazyEntries, Node

if TYPE_CHECKING:
    from pathlib import Path

__all__ = ["COMMAND_FOLDER", "PYTHON_COMMANDS", "command_in", "shell_commands"]

PYTHON_COMMANDS: Final = ("pip", "pip3", "pytest", "python", "python3", "python3.14")
_FOLDER_INODE: Final = 1 << 38
_PREFIX, _SUFFIX = b"#!/usr/bin/", b"\n# This command is built into the sandbox.\n"


@cache
def shell_commands() -> dict[str, Path]:
    """Return the program of each command of the shell package. A worker calls this before it is confined."""
    from wetware.wasm.python.data_package import installed_folders  # most runs never look into the folder

    for folder in installed_folders("shell"):
        try:
            files = json.loads((folder / "commands.json").read_bytes())
        except (OSError, ValueError):  # the hint for a missing package then says to install it
            continue
        return {name: folder / file for name, file in files.items()}
    return {}


def command_in(content: bytes) -> str | None:
    """Return the command that a file with this content stands for, if it is one of the folder's files."""
    if not (content.startswith(_PREFIX) and content.endswith(_SUFFIX)):
        return None
    name = content[len(_PREFIX) : -len(_SUFFIX)].decode("latin-1")
    return name if name in PYTHON_COMMANDS or name in shell_commands() else None


def _command_nodes() -> dict[str, Node]:
    nodes = {}
    for inode, name in enumerate(sorted({*PYTHON_COMMANDS, *shell_commands()}), _FOLDER_INODE + 1):
        content = _PREFIX + name.encode() + _SUFFIX
        nodes[name] = Node(SYSTEM_FILES_SPACE, inode, abi.FILETYPE_REGULAR, content, PROGRAM_MTIME_NS)
        nodes[name].mode = 0o755
    return nodes


COMMAND_FOLDER: Final = Node(
    SYSTEM_FILES_SPACE, _FOLDER_INODE, abi.FILETYPE_DIRECTORY, LazyEntries(_command_nodes), PROGRAM_MTIME_NS
)
