"""The paths from which the packaged commands read settings without being asked.

Settings can name code, so a job's data file at such a path does not exist for that command
(`process_files.py`). Other commands and Python can read it. For pip, see `guest/runner/package_patches.py`.

Only the spelling that the command itself composes counts, so `git add .gitconfig` works.
"""

from __future__ import annotations

import posixpath
from typing import TYPE_CHECKING, Final

from wetware.wasm.files.file_types import MAX_PATH_BYTES

if TYPE_CHECKING:
    from collections.abc import Sequence

__all__ = ["normalized", "settings_paths"]

_SHELL_SETTINGS: Final = (
    *("/etc/profile", "/etc/bash.bashrc", "/etc/bash.bash_logout"),
    *("~/.profile", "~/.bash_profile", "~/.bash_login", "~/.bash_logout", "~/.bashrc"),
)
_SETTINGS: Final = {
    "bash": _SHELL_SETTINGS,
    "sh": _SHELL_SETTINGS,
    "git": ("/etc/gitconfig", "~/.gitconfig", "~/.config/git/config"),
    "jq": ("~/.jq", "~/jq/main.jq"),
    "sqlite3": ("~/.sqliterc", "~/.config/sqlite3/sqliterc"),
}
_DEFAULT_HOMES: Final = ("/", "/tmp")  # noqa: S108 - for a command that lacks `HOME`, or prefers the user's entry


def settings_paths(program: str, argv: Sequence[bytes], env: Sequence[bytes]) -> frozenset[str]:
    """Return the `normalized` paths of the settings of a command that starts with these arguments."""
    tool = program.removeprefix("/usr/bin/").partition("-")[0]
    names = _SETTINGS.get(tool, ())
    if not names or (names is _SHELL_SETTINGS and not _may_read_profile(argv)):
        return frozenset()
    homes = *_DEFAULT_HOMES, *_values(env, b"HOME=")
    paths = [name.replace("~", home, 1) for name in names for home in homes]
    for folder in _values(env, b"XDG_CONFIG_HOME="):
        paths += (name.replace("~/.config", folder, 1) for name in names if name.startswith("~/.config/"))
    return frozenset(map(normalized, paths))


def normalized(path: str) -> str:
    """Like `normpath`, which keeps the two slashes that `$HOME/.profile` can begin with."""
    return posixpath.normpath(path).replace("//", "/")


def _may_read_profile(argv: Sequence[bytes]) -> bool:
    """Return False only for a shell that is neither a login shell nor interactive."""
    options = (each for each in argv[1:] if each.startswith((b"-", b"+")))
    return argv[0].startswith(b"-") or any(b"l" in each or b"i" in each for each in options)


def _values(env: Sequence[bytes], prefix: bytes) -> set[str]:
    """Return a variable's first value, which libc uses, and its last, which bash uses."""
    found = [each for each in env if each.startswith(prefix)]
    values = {each[len(prefix) :].decode(errors="surrogateescape") for each in (*found[:1], *found[-1:])}
    return {each for each in values if len(each) <= MAX_PATH_BYTES}  # a longer path cannot be opened
