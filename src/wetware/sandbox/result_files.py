"""The files of a session's result, which stay in the node's chunks until a program reads them.

A result refers only to the chunks of its own files. They are immutable, so it outlives its session.
"""

from __future__ import annotations

import stat
from typing import TYPE_CHECKING

from wetware.sandbox.result_values import UnreadContent, UnreadFiles
from wetware.wasm.files.saved_files import ROOT

if TYPE_CHECKING:
    from collections.abc import Mapping

    from wetware.base.steps import Steps
    from wetware.wasm.files.saved_files import SavedFiles

__all__ = ["finding_files"]


def finding_files(listed: Mapping[str, bytes], saved: SavedFiles) -> Steps[UnreadFiles]:
    """Give the names in an untrusted reply the contents that they have in `saved`."""
    files: dict[str, bytes | UnreadContent] = {}
    contents: dict[int, UnreadContent] = {}  # all names of a file share one copy
    for path, sent in listed.items():
        inode = ROOT
        for name in path.split("/"):
            inode = saved.names_in(inode).get(name, -1)
            yield 1
        node = saved.nodes.get(inode)
        if sent or node is None or not stat.S_ISREG(node.mode):  # an early interpreter sends the content
            files[path] = sent
        else:
            files[path] = contents.setdefault(inode, UnreadContent(node.chunks, node.size))
    return UnreadFiles(files)
