"""Checks that the untrusted paths of a program's or a saved session's files form a tree."""

from __future__ import annotations

from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Iterable

    from wetware.base.steps import Steps

__all__ = ["check_paths_form_tree", "checking_paths"]


def check_paths_form_tree(entries: Iterable[tuple[str, bool]], max_parents: int) -> None:
    """Raise `ValueError` if a path is duplicated, or is both a file and the parent of another path.

    Time and memory are linear in the total length of the paths.

    Args:
        entries: Each path, and whether it is a folder. A folder's entry must precede its content.
        max_parents: The maximum number of parent folders that have no entry. A path can imply a folder with
            every second character, and each folder takes hundreds of bytes.
    """
    for _ in checking_paths(entries, max_parents):  # `steps.finish` would make `ww inspect` import asyncio
        pass


def checking_paths(entries: Iterable[tuple[str, bool]], max_parents: int) -> Steps[None]:
    """Like `check_paths_form_tree`, in steps."""
    folders: dict[tuple[int, str], int | None] = {}  # by parent and name: a folder's number, None for a file
    parents = 0
    for path, is_folder in entries:
        *names, last = path.split("/")
        above = 0
        for name in names:
            parents += (above, name) not in folders
            found = folders.setdefault((above, name), len(folders) + 1)
            if found is None:
                raise ValueError(f"a parent of {path[:80]!r} is a file")
            above = found
        if parents > max_parents:
            raise ValueError(f"there are more than {max_parents} folders")
        if (above, last) in folders:
            raise ValueError(f"the path {path[:80]!r} is used twice")
        folders[above, last] = len(folders) + 1 if is_folder else None
        yield 1 + len(names)
