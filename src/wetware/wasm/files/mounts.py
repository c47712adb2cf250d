"""Resolves an absolute path over all mounts of a sandbox: the in-memory tree and the granted directories.

Invariants:

1. This only selects a store and a path in it. The store confines that path, as it does a guest's.
2. The deepest grant wins. What a granted directory lacks is looked up at the same path in the tree.
3. A symbolic link in the tree can lead into a granted directory. One that leaves such a directory counts as
   dangling, and its target is never looked up.
4. Until the sandbox creates a `/bin` of its own, lookups find a link to `/usr/bin` there.
5. The folders above a grant are in the tree. If it is read-only or full, or has a file of such a name, an
   empty stand-in takes the folder's place.
"""

from __future__ import annotations

import contextlib
import posixpath
import re
import stat
from typing import TYPE_CHECKING, Final, NamedTuple, cast

from wetware.wasm.common import abi
from wetware.wasm.files.file_nodes import (
    DEVICES,
    PROGRAM_MTIME_NS,
    STANDARD_DEVICES,
    SYSTEM_FILES_SPACE,
    Node,
    OpenFile,
)
from wetware.wasm.files.file_types import EILSEQ, MAX_PATH_BYTES, FileError, OutsideLinkError
from wetware.wasm.files.tree_paths import MAX_LINK_BYTES, MAX_LINKS, is_command

if TYPE_CHECKING:
    from collections.abc import Sequence

    from wetware.wasm.files.file_store import FileStore
    from wetware.wasm.files.file_tree import FileTree
    from wetware.wasm.files.file_types import Stat
    from wetware.wasm.runtime.wasi_setup import OpenDirectory

__all__ = ["MAX_PLAIN_CHARACTERS", "Mounts", "Place", "check_path", "check_permission", "mount_path"]

_DESCRIPTOR_FOLDER: Final[Node] = DEVICES.content["fd"]
_FIRST_PARENT_INODE: Final = 1 << 39
_BIN_LINK: Final = Node(
    SYSTEM_FILES_SPACE, _FIRST_PARENT_INODE - 1, abi.FILETYPE_SYMBOLIC_LINK, "usr/bin", PROGRAM_MTIME_NS
)
_LISTED_SYSTEM_PATHS: Final = ("/bin", "/dev", "/tmp")  # noqa: S108 - in memory
"""Commands start in `/`, so with `/usr` among these, `find .` would print every time zone."""
_MAX_DISK_LOOKUPS: Final = 512
"""The most components that one path may look up on disk. The sandbox's lock is held meanwhile."""
_STEPS_PER_DISK_LOOKUP: Final = 64
MAX_PLAIN_CHARACTERS: Final = MAX_PATH_BYTES // 4
_UNUSUAL_NAME: Final = re.compile(r"/\.{0,2}(?:/|\Z)")
_PLAIN_TYPES: Final = (abi.FILETYPE_REGULAR, abi.FILETYPE_DIRECTORY)


class Place(NamedTuple):
    """Where a path leads. Its last component need not exist.

    Attributes:
        files: The store.
        directory: An open folder of the store.
        path: The path relative to that folder.
        absolute: The path in the sandbox, without "." and "..".
        node, folder: The nodes of the entry and of its folder, if they are in memory.
        descriptor: For `/dev/fd/N` and the standard devices, the descriptor that they stand for.
    """

    files: FileTree | FileStore
    directory: int
    path: str
    absolute: str
    node: Node | None = None
    folder: Node | None = None
    descriptor: int | None = None


class _Step(NamedTuple):
    """A resolved prefix of a path ("" for the root), its node in the tree, and the grant that covers it."""

    path: str
    node: Node | None
    grant: str | None


def mount_path(guest: str) -> str:
    """Return the absolute path of a granted directory, or "" for the root."""
    return posixpath.normpath(f"/{guest.lstrip('/')}").rstrip("/")


def check_path(path: str) -> None:
    """Raise `FileError` for a path or a link's target that the tree cannot hold."""
    _check_form(path)
    _check_utf_8(path)


def _check_form(path: str) -> None:
    if not path or "\0" in path:
        raise FileError(abi.EINVAL if path else abi.ENOENT)
    if len(path.encode(errors="replace")) > MAX_PATH_BYTES:
        raise FileError(abi.ENAMETOOLONG)


def _check_utf_8(path: str) -> None:
    try:
        path.encode()
    except UnicodeError:  # results and saved sessions could not name such a file
        raise FileError(EILSEQ) from None


def check_permission(node: Node | None, bits: int) -> None:
    """Raise `FileError` unless an in-memory file has these permission bits. On disk, the kernel checks."""
    if node is not None and bits & ~node.mode:
        raise FileError(abi.EACCES)


class Mounts:
    """The mounts of one sandbox. Callers hold its lock.

    Attributes:
        tree: The files in memory.
        grants: The store's descriptor for each granted path, which is "" for the root.
        steps_taken: The cost of all lookups so far, in components of a path in memory.
    """

    __slots__ = (
        *("_bin_folder", "_parents", "_points", "_prefixes", "_separate_grants", "_store"),
        *("grants", "steps_taken", "tree"),
    )

    def __init__(self, tree: FileTree, store: FileStore | None, directories: Sequence[OpenDirectory]) -> None:
        self.tree, self._store = tree, store
        self.steps_taken = self._bin_folder = 0
        paths = (mount_path(each.guest) for each in directories)
        self.grants = {} if store is None else dict(zip(paths, store.roots, strict=True))
        tree.add_folders_above(self.grants)
        # The folders above grants, each with the descriptor of its empty stand-in once that is needed.
        self._parents = {path[:at]: 0 for path in self.grants for at, char in enumerate(path) if char == "/"}
        self._prefixes = tuple(f"{path}/" for path in self.grants)
        self._separate_grants = [
            each
            for each in self._prefixes
            if each[:-1] not in self._parents and sum(map(each.startswith, self._prefixes)) == 1
        ]
        self._points: dict[str, list[str]] = {}
        for path in sorted({*_LISTED_SYSTEM_PATHS, *self.grants, *self._parents} - {""}):
            self._points.setdefault(posixpath.dirname(path), []).append(path)

    def locate(self, path: str, *, follow: bool, physical: bool = False, checks_modes: bool = True) -> Place:
        """Resolve a path. Raises `FileError`.

        Args:
            path: An absolute path.
            follow: Whether to follow a link in the last component.
            physical: Whether `Place.absolute` must be free of links also in granted directories.
            checks_modes: Whether the folders in memory must be searchable.
        """
        top = self.tree.get_open_file(self.tree.roots[0]).node
        if (place := self._locate_plain(top, path, physical=physical)) is not None:
            return place
        _check_form(path)
        steps = [_Step("", top, "" if "" in self.grants else None)]
        pending = [name for name in reversed(path.split("/")) if name]
        # Otherwise, a store follows the links in its directories itself, which takes one call for all.
        physical = physical or ".." in pending
        name, slash, links, link_bytes, lookups = "", "/" * path.endswith("/"), 0, 0, 0
        while pending:
            self.steps_taken += 1
            if (name := pending.pop()) in (".", ".."):
                del steps[max(1, len(steps) - (name == "..")) :]
                continue
            if checks_modes and steps[-1].grant is None:
                check_permission(steps[-1].node, stat.S_IXUSR)
            step, kind = self._enter(steps[-1], name, physical=physical)
            if (
                kind is None
                and step.path == "/bin"
                and pending
                and (pending[-1] in (".", "..") or is_command(top, pending[-1]))
            ):
                pending += ("bin", "usr")
                continue
            lookups += steps[-1].grant is not None and kind != abi.FILETYPE_UNKNOWN
            if lookups > _MAX_DISK_LOOKUPS or len(step.path) > MAX_PATH_BYTES:
                raise FileError(abi.ENAMETOOLONG)
            if kind == abi.FILETYPE_SYMBOLIC_LINK and (pending or follow):
                target = self._target_of(step)
                links, link_bytes = links + 1, link_bytes + len(target)
                if links > MAX_LINKS or link_bytes > MAX_LINK_BYTES:
                    raise FileError(abi.ELOOP)
                if target.startswith("/"):
                    del steps[1:]
                slash = "/" if target.endswith("/") and not pending else slash
                pending += filter(None, reversed(target.split("/")))
                physical = physical or ".." in target
            elif pending and kind not in (abi.FILETYPE_DIRECTORY, abi.FILETYPE_UNKNOWN):
                raise FileError(abi.ENOENT if kind is None else abi.ENOTDIR)
            else:
                steps.append(step)
        place = self._place(steps[-1], "/." if name in (".", "..") else slash)
        if steps[-1].grant is not None:
            return place
        return Place(*place[:4], steps[-1].node, steps[-2:][0].node, _descriptor_named(steps))

    def _locate_plain(self, top: Node, path: str, *, physical: bool) -> Place | None:
        """Resolve the usual kind of path in one pass, with the result of `locate`. Return None for any other.

        It is short and normalized, and leads through searchable folders to an ordinary file in memory, or
        into a grant that nothing overlaps.
        """
        if len(path) > MAX_PLAIN_CHARACTERS or path[:1] != "/" or "\0" in path or _UNUSUAL_NAME.search(path):
            return None
        grant = None
        if path.startswith(self._prefixes):
            grant = next((each for each in self._separate_grants if path.startswith(each)), None)
            if grant is None or physical:
                return None
        elif not path.isascii() or path in self.grants or path in self._parents:
            return None
        names = (path if grant is None else grant[:-1]).split("/")[1:]
        self.steps_taken += path.count("/")
        folder, node = top, cast("Node | None", top)
        for name in names:
            if node is None:
                if grant is None:
                    return None
                break
            if node.kind != abi.FILETYPE_DIRECTORY or not node.mode & stat.S_IXUSR:
                return None
            folder, node = node, node.content.get(name)
        if grant is not None:
            if node is not None or self._store is None:  # the tree shows through
                return None
            self.steps_taken += _STEPS_PER_DISK_LOOKUP
            return Place(self._store, self.grants[grant[:-1]], path[len(grant) :], path)
        if folder is _DESCRIPTOR_FOLDER or (node is not None and node.kind not in _PLAIN_TYPES):
            return None
        return Place(self.tree, self.tree.roots[0], path[1:], path, node, folder)

    def is_plain_folder(self, path: str) -> bool:
        """Return whether no mount affects the paths below a folder, so that its store can resolve them."""
        top = self.tree.get_open_file(self.tree.roots[0]).node
        return path not in self._points and self._locate_plain(top, f"{path}/x", physical=False) is not None

    def is_only_on_disk(self, grant: str, path: str) -> bool:
        """Return whether a normalized path below its deepest grant has no counterpart in the tree."""
        entry = f"{grant}/{path.partition('/')[0]}"
        if entry in self._parents or _UNUSUAL_NAME.search(f"/{path}"):
            return False
        node = self.tree.get_open_file(self.tree.roots[0]).node
        for name in entry[1:].split("/"):
            if node.kind != abi.FILETYPE_DIRECTORY or (node := node.content.get(name)) is None:
                return True
        return False

    def existing(self, place: Place, *, follow: bool) -> Place:
        """Return the place to use for a call that creates nothing. See invariant 4."""
        if place.absolute != "/bin" or place.folder is None or place.node or "/bin" in self._parents:
            return place
        if follow:
            return self.locate("/usr/bin", follow=True)
        self._bin_folder = self._bin_folder or self._stand_in(_BIN_LINK.inode - 1, {"bin": _BIN_LINK})
        return Place(self.tree, self._bin_folder, "bin", place.absolute)

    def grant_above(self, path: str) -> str | None:
        """Return the path of the deepest grant at or above a normalized, absolute path, if there is one."""
        return max((each for each in self.grants if f"{path}/".startswith(f"{each}/")), key=len, default=None)

    def disk_space(self, grant: str) -> tuple[int, int]:
        """Return the total and the free bytes of a grant's disk. Raises `FileError`."""
        assert self._store is not None
        with self._store.lock:
            return self._store.disk_space(self.grants[grant])

    def place_on_disk(self, place: Place) -> Place | None:
        """Return the place in a writable grant that has the path of a place in memory, if there is one."""
        if self._store is None or place.folder is None or (grant := self.grant_above(place.absolute)) is None:
            return None
        space = (place.node or place.folder).space
        if not space.writable or (not grant and space is not self.tree.storage_space_containing(".")):
            return None  # it is in another mount, such as `/tmp`
        if not self._store.is_writable(self.grants[grant]):
            return None
        self._store.user = self.tree.user
        return Place(self._store, self.grants[grant], place.absolute[len(grant) + 1 :], place.absolute)

    def place_in_grant(self, path: str) -> Place | None:
        """Return the place on disk for a normalized path, if a grant covers it. Raises `FileError`."""
        if self._store is None or (grant := self.grant_above(path)) is None:
            return None
        if not grant:  # a mount such as `/tmp` shows through
            top = self.locate("/".join(path.split("/")[:2]) or "/", follow=False, checks_modes=False).node
            if top is not None and top.space is not self.tree.storage_space_containing("."):
                return None
        return Place(self._store, self.grants[grant], path[len(grant) + 1 :] or ".", path)

    def points_in(self, folder: str) -> dict[bytes, Stat]:
        """Return an in-memory folder's mount points, and its folders that lead to a grant, by name."""
        found = {}
        for path in self._points.get(folder, ()):
            with contextlib.suppress(FileError):
                place = self.existing(self.locate(path, follow=False), follow=False)
                name = posixpath.basename(path).encode(errors="replace")
                found[name] = place.files.stat_at(place.directory, 0, place.path)
        return found

    def path_if_above_mount(self, node: Node) -> str:
        """Return the path of a folder that has entries in `points_in`, or "" for any other node."""
        for path in self._points:
            with contextlib.suppress(FileError):
                place = self.locate(path, follow=False)
                if place.files is self.tree and node is (
                    place.node or self.tree.get_open_file(place.directory).node
                ):
                    return path
        return ""

    def _stand_in(self, inode: int, content: dict[str, Node]) -> int:
        folder = Node(SYSTEM_FILES_SPACE, inode, abi.FILETYPE_DIRECTORY, content, PROGRAM_MTIME_NS)
        return self.tree.add_open_file(OpenFile(folder, []))

    def _enter(self, folder: _Step, name: str, *, physical: bool) -> tuple[_Step, int | None]:
        """Return a folder's entry and its type: None if it is missing, unknown if it was not looked up."""
        path = f"{folder.path}/{name}"
        node = folder.node.content.get(name) if folder.node is not None and folder.node.is_folder else None
        if path in self.grants:
            return _Step(path, node, path), abi.FILETYPE_DIRECTORY
        is_parent = path in self._parents
        if is_parent and node is not None and node.kind == abi.FILETYPE_REGULAR:
            node = None
        if folder.grant is not None:
            step, has_other = _Step(path, node, folder.grant), node is not None or is_parent
            if not (physical or has_other):
                return step, abi.FILETYPE_UNKNOWN
            # An input was placed by the spelling of its path, so the links on that path stay unresolved.
            kind = self._type_on_disk(step, follow=node is not None and not physical)
            if kind is not None or not has_other:
                return step, kind
        _check_utf_8(name)
        return _Step(path, node, None), node.kind if node else abi.FILETYPE_DIRECTORY if is_parent else None

    def _type_on_disk(self, step: _Step, *, follow: bool) -> int | None:
        place = self._place(step)
        try:
            return int(place.files.stat_at(place.directory, follow, place.path).filetype)
        except FileError as error:
            if error.number != abi.ENOENT:
                raise
        return None

    def _target_of(self, step: _Step) -> str:
        place = self._place(step)
        target = place.files.read_link(place.directory, place.path)
        if step.grant is not None:
            if target.startswith("/"):
                raise OutsideLinkError
            try:
                place.files.stat_at(place.directory, 1, place.path)
            except FileError as error:
                if isinstance(error, OutsideLinkError) or error.number != abi.ENOENT:
                    raise
        return target

    def _place(self, step: _Step, suffix: str = "") -> Place:
        tree, path = self.tree, step.path
        if step.grant is not None and self._store is not None:
            self.steps_taken += _STEPS_PER_DISK_LOOKUP
            inside = path[len(step.grant) + 1 :] or "."
            return Place(self._store, self.grants[step.grant], inside + suffix, path or "/")
        if step.node is None and path in self._parents:
            if not self._parents[path]:
                inode = _FIRST_PARENT_INODE + list(self._parents).index(path)
                self._parents[path] = self._stand_in(inode, {})
            return Place(tree, self._parents[path], ".", path)
        return Place(tree, tree.roots[0], (path[1:] or ".") + suffix, path or "/")


def _descriptor_named(steps: list[_Step]) -> int | None:
    path, node, _ = steps[-1]
    if node is not None:
        return STANDARD_DEVICES.get(node)
    name = path.rpartition("/")[2]
    return int(name) if steps[-2].node is _DESCRIPTOR_FOLDER and name.isascii() and name.isdigit() else None
