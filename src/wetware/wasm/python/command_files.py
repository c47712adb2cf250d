"""The folder `/usr/bin`: the commands of the interpreter, the shell package and the program's packages.

The built-in ones are scripts that name themselves as their interpreter, so a copy still runs the command.
"""

from __future__ import annotations

import json
from functools import cache, partial
from itertools import islice
from typing import TYPE_CHECKING, Final

from wetware.base.guest_protocol.installation import command_scripts
from wetware.wasm.common import abi
from wetware.wasm.files.file_nodes import PROGRAM_MTIME_NS, SYSTEM_FILES_SPACE, LazyEntries, Node

if TYPE_CHECKING:
    from pathlib import Path

__all__ = ["COMMAND_FOLDER", "PYTHON_COMMANDS", "command_folder", "command_in", "shell_commands"]

PYTHON_COMMANDS: Final = ("pip", "pip3", "pytest", "python", "python3", "python3.14")
MAX_PACKAGE_COMMANDS: Final = 1000
MAX_ENTRY_POINTS_BYTES: Final = 256 << 10
"""The most that is read of all `entry_points.txt` files of a program."""
_ACTIVE_PYTHON: Final = "/usr/bin/env python3"
"""A virtual environment has the granted packages too, so their commands run in the active one."""
_CURL_SCRIPT: Final = b"""#!/usr/bin/python3 -IS
import sys
try:
    from wetware.guest.curl.command import main
except ImportError:
    sys.exit("curl: this sandbox was saved by a version without curl: start a new one, or use urllib")
sys.exit(int(main(sys.argv[1:])))
"""
_FOLDER_INODE: Final = 1 << 38
_FIRST_PACKAGE_INODE: Final = _FOLDER_INODE + (1 << 20)
_PREFIX, _SUFFIX = b"#!/usr/bin/", b"\n# This command is built into the sandbox.\n"


@cache
def shell_commands() -> dict[str, Path]:
    """Return the program of each command of the shell package. A worker calls this before it is confined."""
    # Late, because most runs never look into the folder.
    from wetware.wasm.python.data_package import installed_file, installed_folders

    for folder in installed_folders("shell"):
        try:
            files = json.loads((folder / "commands.json").read_bytes())
        except OSError, ValueError:  # the hint for a missing package then says to install it
            continue
        paths = {file: installed_file(folder / file) for file in set(files.values())}
        return {name: paths[file] for name, file in files.items()}
    return {}


def command_in(content: bytes) -> str | None:
    """Return the command that a file with this content stands for, if it is one of the folder's files."""
    if not (content.startswith(_PREFIX) and content.endswith(_SUFFIX)):
        return None
    name = content[len(_PREFIX) : -len(_SUFFIX)].decode("latin-1")
    return name if name in PYTHON_COMMANDS or name in shell_commands() else None


def _script_node(inode: int, content: bytes) -> Node:
    node = Node(SYSTEM_FILES_SPACE, inode, abi.FILETYPE_REGULAR, content, PROGRAM_MTIME_NS)
    node.mode = 0o755
    return node


def _command_nodes() -> dict[str, Node]:
    scripts = {name: _PREFIX + name.encode() + _SUFFIX for name in (*PYTHON_COMMANDS, *shell_commands())}
    scripts["curl"] = _CURL_SCRIPT
    if shell_commands():
        from wetware.wasm.python.sudo_script import SUDO_SCRIPT  # only the process that runs guests needs it

        scripts["sudo"] = SUDO_SCRIPT
    names = enumerate(sorted(scripts), _FOLDER_INODE + 1)
    return {name: _script_node(inode, scripts[name]) for inode, name in names}


COMMAND_FOLDER: Final = Node(
    SYSTEM_FILES_SPACE, _FOLDER_INODE, abi.FILETYPE_DIRECTORY, LazyEntries(_command_nodes), PROGRAM_MTIME_NS
)


def command_folder(program_files: Node) -> Node:
    """Return `COMMAND_FOLDER` with the commands of the packages among a program's files."""
    entries = LazyEntries(partial(_with_package_commands, program_files))
    return Node(SYSTEM_FILES_SPACE, _FOLDER_INODE, abi.FILETYPE_DIRECTORY, entries, PROGRAM_MTIME_NS)


def _with_package_commands(program_files: Node) -> dict[str, Node]:
    scripts: dict[str, str] = {}
    left = MAX_ENTRY_POINTS_BYTES
    for name, folder in program_files.content.items():
        file = folder.content.get("entry_points.txt") if folder.is_folder else None
        if name.endswith(".dist-info") and file is not None and 0 < file.size <= left:
            left -= file.size
            scripts |= command_scripts(file.decoded_content().decode("latin-1"), _ACTIVE_PYTHON)
    nodes = {}
    for inode, name in enumerate(islice(scripts, MAX_PACKAGE_COMMANDS), _FIRST_PACKAGE_INODE):
        nodes[name] = _script_node(inode, scripts[name].encode())
    return nodes | dict(COMMAND_FOLDER.content.items())
