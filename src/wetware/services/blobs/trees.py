"""Blobs as read-only directories for programs.

Invariants:

1. A directory consists of hard links to the store's contents, so it is shared by all programs and takes no
   extra space. Programs can only read it.
2. A node holds a directory's lock while one of its programs is using it, which prevents its removal.
3. No path escapes the directory, because manifests cannot contain such paths (`core/manifest.py`).
"""

from __future__ import annotations

import contextlib
import os
import secrets
import shutil
from typing import TYPE_CHECKING, Self

from wetware.base.system.locks import lock_shared
from wetware.errors import LocalError
from wetware.services.blobs.store import NoBlobError

if TYPE_CHECKING:
    from pathlib import Path

    from wetware.services.blobs.core.blob_cid import BlobCid
    from wetware.services.blobs.core.manifest import Manifest
    from wetware.services.blobs.store import BlobStore

__all__ = ["Tree", "open_tree"]


class Tree:
    """A blob's directory on disk. The blob store does not remove it while this object is open.

    Attributes:
        path: the path of the directory.
    """

    def __init__(self, path: Path) -> None:
        self.path = path
        self._descriptor = os.open(path, os.O_RDONLY | os.O_CLOEXEC)
        lock_shared(self._descriptor)

    def close(self) -> None:
        """Unlock the directory, so that it may be removed."""
        if self._descriptor >= 0:
            os.close(self._descriptor)
            self._descriptor = -1

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_error: object) -> None:
        self.close()

    def __del__(self) -> None:
        self.close()


def open_tree(store: BlobStore, cid: BlobCid) -> Tree:
    """Create a blob's directory if necessary, and lock it.

    Raises:
        NoBlobError: the store does not have the blob.
        LocalError: the blob is a single file.
    """
    manifest = store.manifest(cid)
    if manifest is None:
        raise NoBlobError(f"the blob {cid} is not on this node")
    if not manifest.directory:
        raise LocalError(f"the blob {cid} is a file, but only directories can be mounted")
    trees = store.root / "trees"
    path = trees / cid.hex
    with store.locked():
        if not path.exists():
            for left in trees.glob(".*"):  # left by killed processes
                shutil.rmtree(left, ignore_errors=True)
            draft = trees / f".{secrets.token_hex(8)}"
            try:
                _link_blob_files(store, cid, manifest, draft)
                draft.rename(path)
            except BaseException:
                shutil.rmtree(draft, ignore_errors=True)
                raise
        return Tree(path)


def _link_blob_files(store: BlobStore, cid: BlobCid, manifest: Manifest, root: Path) -> None:
    root.mkdir(mode=0o700)
    made = {""}
    for number, entry in enumerate(manifest.entries):
        path = root / entry.path
        folder = entry.path if entry.directory else entry.path.rpartition("/")[0]
        if folder not in made:
            (root / folder).mkdir(mode=0o700, parents=True, exist_ok=True)
            made.add(folder)
        if entry.directory:
            continue
        if not entry.size:
            path.touch(mode=0o400, exist_ok=False)
            continue
        content = store.content_path(manifest.key(number))
        try:
            os.link(content, path)
        except FileNotFoundError:
            raise NoBlobError(f"a file of the blob {cid} is no longer on this node") from None
        except FileExistsError:
            raise LocalError(
                f"{entry.path!r} collides with another of the blob's paths on this node's file system"
            ) from None
        except OSError:  # too many hard links, or the file system has none
            with contextlib.suppress(FileNotFoundError):
                shutil.copyfile(content, path)
