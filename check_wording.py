"""Reject non-standard wording in the repository: `python check_wording.py [PATH ...]`.

Without arguments, this checks the whole repository, except for the files in `EXEMPT`.
Only forms that are wrong in any context are rejected; everything else is left to review.
"""

from __future__ import annotations

import os
import re
import sys
from collections.abc import Iterator, Sequence
from fnmatch import fnmatchcase
from pathlib import Path

ROOT = Path(__file__).resolve().parent

SUFFIXES = frozenset(
    {".py", ".md", ".txt", ".toml", ".yml", ".yaml", ".sh", ".service", ".capnp", ".wit", ".wat"}
    | {".c", ".h", ".cpp", ".go", ".rs", ".zig", ".erl", ".js", ".mjs", ".css", ".html", ""}
)
"""The kinds of file that contain prose. Scripts, `NOTICE` and `Containerfile` have no suffix."""

SKIPPED_FOLDERS = frozenset({"build", "dist", "node_modules", "target", "venv", "__pycache__"})
"""Folders of generated files. Hidden folders such as `.venv` are skipped too, except `HIDDEN_SOURCES`."""

HIDDEN_SOURCES = frozenset({".ci", ".github"})

EXEMPT = (
    # These contain the rejected forms as patterns and examples.
    "check_wording.py",
    "tests/test_wording.py",
    # Earlier versions wrote these files, and compatibility tests need them unchanged.
    "tests/compat/data_v*",
    "tests/compat/session_v*",
    "tests/capnp/version1*",
    # The licences of other projects.
    "licenses/*",
    # Copied from Cap'n Proto.
    "src/wetware/capnp/standard/include/*",
)
"""Patterns for the paths that are not checked, relative to `ROOT`. A `*` also matches slashes."""

_GAP = r"(?:\s+(?:#:?\s+)?)"
"""The space between two words, which may be a line break inside a comment."""

RULES = (
    (re.compile(r"(?i)(?<![a-z])whoever(?![a-z])"), "name the subject: the caller, the client, the holder"),
    (re.compile(r"(?i)(?<![a-z])anew(?![a-z])"), 'write "again", or use a verb such as "restart"'),
    (re.compile(rf"\b(?:None|False|True){_GAP}where\b"), 'use "if" for a condition'),
    (
        # "There is no file" and "is no longer" are standard English.
        re.compile(
            rf"\b(?![Tt]here\b)\w+[`'\")}}]*{_GAP}(?:is|are){_GAP}no{_GAP}(?!longer|more|\w+er than)\w+"
        ),
        'write "is not a ..."',
    ),
    (
        re.compile(r"\b_?(?:MOST|LOOK|PATIENCE)\b"),
        "give the constant a noun and a unit, such as MAX_PENDING_CALLS or POLL_INTERVAL_SECONDS",
    ),
)


def find_problems(text: str) -> list[tuple[int, str]]:
    """Return the line number and a description of each rejected form in `text`, in line order."""
    return sorted(
        (text.count("\n", 0, match.start()) + 1, f"{' '.join(match[0].split())!r}: {advice}")
        for pattern, advice in RULES
        for match in pattern.finditer(text)
    )


def is_skipped(folder: Path) -> bool:
    """Return whether a folder holds generated or installed files rather than sources."""
    hidden = folder.name.startswith(".") and folder.name not in HIDDEN_SOURCES
    return hidden or folder.name in SKIPPED_FOLDERS or (folder / "pyvenv.cfg").exists()


def find_files(folder: Path) -> Iterator[Path]:
    """Yield the files with prose below a folder. This does not use git, so it works in a source archive."""
    for parent, folders, names in os.walk(folder):
        folders[:] = sorted(name for name in folders if not is_skipped(Path(parent, name)))
        for name in sorted(names):
            file = Path(parent, name)
            relative = Path(os.path.relpath(file, ROOT)).as_posix()
            exempt = any(fnmatchcase(relative, pattern) for pattern in EXEMPT)
            # Sockets and broken links have no suffix either, and cannot be read.
            if file.suffix in SUFFIXES and not exempt and file.is_file():
                yield file


def check_path(path: Path) -> Iterator[str]:
    """Yield a message for each problem in a file, or in the text files of a folder."""
    if not path.exists():
        yield f"{path}: no such file or folder"
        return
    for file in find_files(path) if path.is_dir() else [path]:
        content = file.read_bytes()
        if b"\0" in content:  # a binary file without a suffix, such as `.coverage`
            continue
        for line, problem in find_problems(content.decode(errors="replace")):
            yield f"{file}:{line}: {problem}"


def main(arguments: Sequence[str]) -> int:
    """Print the problems in the given paths, or in the repository, and return the exit code."""
    paths = [Path(name) for name in arguments] or [ROOT]
    messages = [message for path in paths for message in check_path(path)]
    sys.stdout.writelines(f"{message}\n" for message in messages)
    return 1 if messages else 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
