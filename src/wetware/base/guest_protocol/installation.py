"""What the host and a sandbox's pip agree on: names, folders, and the scripts for packages' commands."""

from __future__ import annotations

import re
import sys
from pathlib import Path
from typing import Final, NotRequired, TypedDict

__all__ = [
    "ANY_PACKAGE",
    "ANY_VERSION",
    "INSTALLER_NAME",
    "REFUSED_PACKAGES",
    "SHIPPED_WHEELS",
    "SNIPPET_VARIABLE",
    "SOURCE_SUFFIXES",
    "WASI_PLATFORM_TAGS",
    "Delivery",
    "FindingRecord",
    "command_scripts",
    "has_version_bound",
    "is_emscripten_wheel",
    "mentions_pip",
    "real_pip_folder",
]

INSTALLER_NAME: Final = "_installer"
"""The capability that fetches packages, and the only one that a subprocess has. Saved sessions know it."""
ANY_PACKAGE: Final = "*"
"""The entry of `installable` that allows every package of the index."""
ANY_VERSION: Final = ">=0.dev0"
"""A bound that admits pre-releases. At the end of every requested package, it stands for `--pre`."""
SHIPPED_WHEELS: Final = "/usr/share/python-wheels"
"""The folder with the wheels of pip and the build back ends. Each is also unpacked, without its suffix."""
REFUSED_PACKAGES: Final = "/tmp/.local/refused-packages"  # noqa: S108 - the sandbox's own
"""The file that lists the packages which pip could not install, so that hints do not recommend it again."""
SNIPPET_VARIABLE: Final = "WW_PIP_FOR_SNIPPET"
"""The environment variable that tells pip that a snippet is going to import what it installs."""
SOURCE_SUFFIXES: Final = (".tar.gz", ".tgz", ".zip")
"""The suffixes of the source archives that a sandbox can unpack."""
WASI_PLATFORM_TAGS: Final = ("wasi_0_0_0_wasm32", "wasm32_wasi", "pyemscripten_2026_0_wasm32")
"""The platform tags of wheels for the sandbox: two spellings of WASI, and the tag from PEP 783."""

_PIP_WORD: Final = re.compile(r"\bpip\d?\b")
_ENTRY_POINT: Final = re.compile(
    r"(\w[\w.+-]{0,99})\s*=\s*([\w.]{1,200})\s*:\s*(\w{1,100})([\w.]{0,100})\s*(?:\[.*)?", re.ASCII
)


class FindingRecord(TypedDict):
    """A finding (`packages/findings.py`), with a `message` that states it and any advice."""

    kind: str
    package: str
    required_by: list[str]
    extra: str
    alternative: str
    usable: str
    message: str


class Delivery(TypedDict):
    """The installer's answer. If `size` is 0, `findings` say why; otherwise, what differs from Linux.

    With `is_pending`, the host is still resolving, and `findings` say why that takes long.
    """

    size: int
    findings: list[FindingRecord]
    is_pending: NotRequired[bool]


def mentions_pip(source: str) -> bool:
    """Return whether a snippet or a line may run pip."""
    return "pip" in source and _PIP_WORD.search(source) is not None


def real_pip_folder() -> Path | None:
    """Return the folder of the shell package's pip, in a sandbox that has it."""
    wheels = Path(SHIPPED_WHEELS).glob("pip-*.whl") if sys.platform == "wasi" else ()
    return next((each.with_suffix("") for each in wheels), None)


def is_emscripten_wheel(file: str) -> bool:
    """Return whether a wheel's file name says that its modules must be renamed for the sandbox."""
    return file.endswith(f"{WASI_PLATFORM_TAGS[-1]}.whl")


def has_version_bound(requirement: str) -> bool:
    """Return whether a requirement restricts the version."""
    return any(sign in requirement for sign in "<=>")


def command_scripts(entry_points: str, python: str) -> dict[str, str]:
    """Return the script for each command that the text of an `entry_points.txt` declares."""
    scripts, section = {}, ""
    for line in map(str.strip, entry_points.splitlines()):
        if line.startswith("["):
            section = line
        elif section in {"[console_scripts]", "[gui_scripts]"} and (found := _ENTRY_POINT.fullmatch(line)):
            command, module, name, attributes = found.groups()
            scripts[command] = (
                f"#!{python}\nimport sys\nfrom {module} import {name}\n"
                f'if __name__ == "__main__":\n    sys.exit({name}{attributes}())\n'
            )
    return scripts
