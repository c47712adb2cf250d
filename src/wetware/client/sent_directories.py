"""Local directories for programs on other nodes, which are sent once as blobs.

    data = await SentDirectory.from_path("data")
    process = await node.spawn("prog.wasm", dirs={"/data": await data.at(node)})

`RemoteNode.spawn` does this for every `Dir` among its `dirs`.

Invariants:

1. Programs get read-only access. Only data that their node lacks is sent.
2. The first node downloads the directory from this client, and further nodes download it from each other
   (`blob_distributor.py`; test_each_byte_is_uploaded_once_for_three_nodes).
3. A node stores the directory while programs use it, and afterwards until it needs the space.

The named tests are in `tests/client/test_sent_directories.py`.
"""

from __future__ import annotations

from collections.abc import Mapping
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any, Self

from wetware.client.blob_distributor import BlobDistributor
from wetware.errors import LocalError, RemoteError
from wetware.services.blobs.client import ProgressReceiver, blobs_of
from wetware.services.blobs.local_files import scan_in_thread
from wetware.services.blobs.local_source import LocalSource
from wetware.wasm.runtime.wasi_setup import Directory

if TYPE_CHECKING:
    import os

    from wetware.client.blob_distributor import ProgressCallback
    from wetware.client.remote import RemoteNode
    from wetware.schema.core_capnp import Volume
    from wetware.services.blobs.local_files import LocalBlob

__all__ = ["SentDirectory", "hashed_directories", "missing_data_fraction_on_node", "with_sent_directories"]


class SentDirectory:
    """A directory of this machine that is sent to nodes.

    Attributes:
        blob: the content of the directory.
    """

    def __init__(self, blob: LocalBlob) -> None:
        self.blob = blob
        self._distribution = BlobDistributor()

    @classmethod
    async def from_path(cls, path: str | os.PathLike[str]) -> Self:
        """Hash a directory. Raises the errors of `scan`, and `LocalError` for a file or a private path."""
        blob = await scan_in_thread(path)
        if not blob.manifest.directory:
            raise LocalError(f"{path} is not a directory: only directories can be given to programs")
        return cls(blob)

    async def send_to(self, node: RemoteNode, on_progress: ProgressCallback | None = None) -> Volume:
        """Upload the directory to a node if necessary, and return a volume for the uploaded copy.

        Args:
            node: the node whose programs will use the directory.
            on_progress: called with the bytes transferred and the total.

        Raises:
            LocalError: the node grants no blobs to this account.
            RemoteError: this account may not send blobs there, or a file has changed meanwhile.
            LimitError: the node has no space for the directory.
        """
        return await self._distribution.send_to(partial(self._request_volume, node), on_progress)

    async def missing_data_fraction(self, node: RemoteNode) -> float:
        """Return the fraction of the directory that a node lacks, from 0 to 1."""
        size = self.blob.manifest.size
        try:
            blobs = blobs_of(node.session).capability
            answer = await node.ask(blobs.missing(manifest=self.blob.manifest.encode()))
        except LocalError, RemoteError:
            return 1.0
        return answer.size / size if size else 0.0

    async def _request_volume(
        self, node: RemoteNode, from_here: bool, on_progress: ProgressCallback
    ) -> Volume:
        answer = await blobs_of(node.session).capability.directory(
            cid=self.blob.cid.binary,
            source=LocalSource(self.blob) if from_here else None,
            progress=ProgressReceiver(on_progress),
        )
        return answer.volume


async def hashed_directories(dirs: Any) -> dict[str, Any]:
    """Return a spawn's `dirs` by guest path, with each local directory replaced by a `SentDirectory`.

    Raises:
        LocalError: a directory is writable, or cannot be sent.
    """
    found = dict(dirs) if isinstance(dirs, Mapping) else {given.guest: given for given in dirs or ()}
    for path, given in found.items():
        if isinstance(given, Directory) and given.writable:
            raise LocalError(
                f"{given.host} cannot be writable, because the remote node only gets a copy of it: to write, "
                'use a volume of that node, as in dirs={"/data": "the volume\'s name"}'
            )
        if isinstance(given, Directory | Path):
            found[path] = await SentDirectory.from_path(given.host if isinstance(given, Directory) else given)
        if isinstance(given, Directory) and found[path].blob.root != given.host:
            raise LocalError(
                f"{given.host} or one of its parents was replaced by a symbolic link after the grant; "
                "restore the directory, or grant another one"
            )
    return found


async def with_sent_directories(dirs: Any, node: RemoteNode) -> dict[str, Any]:
    """Send a spawn's local directories to a node, and return `dirs` with volumes in their place.

    Raises the same errors as `SentDirectory`.
    """
    found = await hashed_directories(dirs)
    return {
        path: await given.send_to(node) if isinstance(given, SentDirectory) else given
        for path, given in found.items()
    }


async def missing_data_fraction_on_node(dirs: Mapping[str, Any], node: RemoteNode) -> float | None:
    """Return the fraction (0 to 1) of the files in a spawn's `dirs` that a node does not have yet.

    Args:
        dirs: as `hashed_directories` returns them.
        node: the node.

    Returns:
        None if the node does not grant a volume listed in `dirs`, so the program cannot run there.
    """
    sent = [given for given in dirs.values() if isinstance(given, SentDirectory)]
    try:
        for given in dirs.values():
            if isinstance(given, str):
                node.volume(given)
    except LocalError:
        return None
    size = sum(each.blob.manifest.size for each in sent)
    parts = [await each.missing_data_fraction(node) * each.blob.manifest.size for each in sent]
    return sum(parts) / size if size else 0.0
