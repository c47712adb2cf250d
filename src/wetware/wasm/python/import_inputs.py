"""What preloaded modules may have read while they were imported, and which runs would have differed in that.

A run that sets such a variable, has a directory or a file in such a place, or has arguments that they would
have read, must import the modules itself.
"""

from __future__ import annotations

import posixpath
import re
from typing import TYPE_CHECKING, Final, NamedTuple

from wetware.base.guest_protocol.job_protocol import JOB_INFO_VARIABLE
from wetware.base.guest_protocol.snippet_request import (
    FILES_VARIABLE,
    JOB_VARIABLE,
    PLAIN_VARIABLE,
    top_entry,
)
from wetware.base.hash_seed import WORK_SEED_VARIABLE

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping

    from wetware.wasm.runtime.wasi_setup import WasiSetup

__all__ = [
    "ALL_FOLDERS",
    "MAX_NAME_BYTES",
    "MISSED",
    "UNKNOWN_INPUTS",
    "ImportInputs",
    "join_names",
    "native_variables",
]

MAX_NAME_BYTES: Final = 128 << 10
_MAX_COMPARED_VARIABLES: Final = 100
"""Each takes a search through the names. A run with more does not use the image."""
_ALL_VARIABLES: Final = b"="
ALL_FOLDERS: Final = b"//"
MISSED: Final = b"?"
"""Precedes a missing entry of `/` or `/tmp`, or the file or folder of a missing module."""
_ARGUMENTS: Final = b"=argv"
"""Stands for `sys.argv` (`guest/runner/preload.py`)."""
_VARIABLE_PATTERN: Final = re.compile(rb"(?<![A-Z0-9_])[A-Z0-9_]{3,}+(?=\0)")


def join_names(names: Iterable[bytes]) -> bytes:
    """Encode names, with a zero byte on both sides of each. Too many names stand for all."""
    joined = b"\0" + b"".join(name + b"\0" for name in sorted(set(names)))
    return joined if len(joined) <= MAX_NAME_BYTES else UNKNOWN_INPUTS.names


def native_variables(libraries: Iterable[bytes]) -> bytes:
    """Return the `names` of the variables that native modules may read, which the interpreter cannot see."""
    return join_names(
        name for each in libraries if b"getenv" in each for name in _VARIABLE_PATTERN.findall(each)
    )


class ImportInputs(NamedTuple):
    """The inputs of the process that has imported the modules.

    Attributes:
        names: The variables that it has looked up, and the entries of `/` with a leading slash; see also
            `MISSED`. They may come from a compromised worker, so they are only searched.
        home: Its variable `HOME`, the only one that it was given; "" if it had none.
        native: See `native_variables`.
    """

    names: bytes
    home: str = ""
    native: bytes = b""

    def match_setup(self, wasi: WasiSetup) -> bool:
        """Like `match`, for a sandbox's first process."""
        directories = [each.guest for each in wasi.directories]
        variables = dict(wasi.environment)
        variables.pop(WORK_SEED_VARIABLE, None)  # the guest keeps all these out of `os.environ`
        if variables.get(PLAIN_VARIABLE) == "1":
            del variables[PLAIN_VARIABLE]
        if variables.get(JOB_VARIABLE) == "1":
            del variables[JOB_VARIABLE]
            variables.pop(JOB_INFO_VARIABLE, None)
        if (files := variables.pop(FILES_VARIABLE, None)) and self.would_find(files.split("\n")):
            return False
        # A folder of this name can be a module.
        if directories and self.would_find(map(top_entry, directories)):
            return False
        return self.match(variables, directories, has_arguments=len(wasi.arguments) > 1)

    def would_find(self, entries: Iterable[str]) -> bool:
        """Return whether the imports have missed a file or folder with one of these names."""
        names = set(self.names.split(b"\0"))
        return ALL_FOLDERS in names or any(
            MISSED + each.encode(errors="replace") in names for each in entries
        )

    def match(
        self, environment: Mapping[str, str], directories: Iterable[str], *, has_arguments: bool = True
    ) -> bool:
        """Return whether the imports would do the same with these variables and granted directories."""
        differing = environment.keys() - {"HOME"}
        if environment.get("HOME", "/") != (self.home or "/"):  # a guest's default, which its children get
            differing.add("HOME")
        if len(differing) > _MAX_COMPARED_VARIABLES or "TZ" in differing:  # libc reads that one
            return False
        wanted = [name.encode(errors="replace") for name in differing] + [_ALL_VARIABLES] * bool(differing)
        # The end of a name counts too, because a linker stores "HOME" as the end of "XDG_HOME".
        if any(name + b"\0" in self.native for name in wanted if name != b"_"):  # shells set that one
            return False
        wanted += [_ARGUMENTS] * has_arguments
        for path in directories:
            if not (top := posixpath.normpath(f"/{path}").lstrip("/").partition("/")[0]):
                return False
            wanted += f"/{top}".encode(errors="replace"), ALL_FOLDERS
        return not any(b"\0%b\0" % name in self.names for name in wanted)


UNKNOWN_INPUTS: Final = ImportInputs(b"\0%b\0%b\0" % (_ALL_VARIABLES, ALL_FOLDERS))
