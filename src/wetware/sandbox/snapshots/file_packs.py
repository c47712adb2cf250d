"""Stores a session's files in a few immutable *packs*, which successive saves share.

A pack is an index of (inode, part, size), followed by these parts. Part 0 of a node has its mode, its time
and its number of chunks. The others are the chunks of its content, or of a folder's `NAME/INODE/` pairs.
The session's description says which parts of each pack are live, so packs have no order.

Invariants:

1. A save writes at most one pack: the changed parts, and the live parts of the packs that it replaces.
2. At most a third of the packs' bytes are dead (`wasteful_files`). In a small session, none are, so
   its save has nothing of a deleted file.
3. Each size class has at most `_PACKS_PER_CLASS` packs. So there are few, and growth rewrites a byte rarely.
4. Packs are untrusted. Reading them allocates in proportion to `PackList.memory_bytes`.
"""

from __future__ import annotations

import os
import stat
import struct
import zlib
from dataclasses import dataclass, field
from itertools import compress, zip_longest
from operator import is_not
from typing import TYPE_CHECKING, Final

from wetware.base.system.linux import memfd_create
from wetware.wasm.files.saved_files import CHUNK_BYTES, SavedFiles, SavedNode
from wetware.wasm.memory.dirty_pages import OwnedFile
from wetware.wasm.memory.memory_image import wasteful_files
from wetware.wasm.python.session_format import MAX_MODE, InvalidSessionError, PackList

if TYPE_CHECKING:
    from collections.abc import Sequence

__all__ = ["PackedFiles", "pack_files", "unpack_files"]

_INDEX_ROW: Final = struct.Struct("<QII")
_HEADER: Final = struct.Struct("<IQI")
_PACKS_PER_CLASS: Final = 3
_SMALL_SESSION_BYTES: Final = 320 << 10
"""Covers 256 KiB of content, and the names and headers of a hundred files."""
_MAX_NAME_BYTES: Final = 3 * 255  # a byte that is not valid UTF-8 takes three

_Key = tuple[int, int]
"""An inode number, and the number of a part."""


@dataclass(frozen=True, slots=True, eq=False)
class _Pack:
    file: OwnedFile
    size: int
    rows: dict[_Key, int]  # the position of each part in the index


@dataclass(frozen=True, slots=True)
class PackedFiles:
    """The stored form of a session's files.

    Attributes:
        nodes: See `SavedFiles`.
        names: The number of entries in all folders.
        live: For each pack, a byte for each part, which is 0 if the part is dead.
        live_bytes: For each pack, the size of its live parts and their index rows.
    """

    nodes: dict[int, SavedNode] = field(default_factory=dict)
    names: int = 0
    live: dict[_Pack, bytearray] = field(default_factory=dict)
    live_bytes: dict[_Pack, int] = field(default_factory=dict)

    @property
    def files(self) -> list[OwnedFile]:
        """The packs, in the order of `describe`."""
        return [pack.file for pack in self.live]

    def describe(self) -> PackList:
        """Return what `unpack_files` needs besides the packs."""
        packs = [(len(flags), zlib.compress(flags, 1)) for flags in self.live.values()]
        return PackList(packs, self.names, sum(self.live_bytes.values()))


def pack_files(files: SavedFiles) -> PackedFiles:
    """Pack the files, reusing the packs of their last save. Raises `OSError`."""
    base = stored if isinstance(stored := files.last_stored, PackedFiles) else PackedFiles()
    old, new, names = base.nodes, files.nodes, base.names
    live, live_bytes = {pack: flags.copy() for pack, flags in base.live.items()}, base.live_bytes.copy()
    written: dict[_Key, bytes] = {}
    for inode in (*compress(new, map(is_not, new.values(), map(old.get, new))), *(old.keys() - new.keys())):
        before, after = old.get(inode), new.get(inode)
        names += (len(after.names) if after else 0) - (len(before.names) if before else 0)
        for number, (was, now) in enumerate(zip_longest(_parts_of(before), _parts_of(after))):
            if was == now:
                continue
            key = inode, number
            if now is not None:
                written[key] = now
            if was is not None:
                pack = next(each for each in live if key in each.rows and live[each][each.rows[key]])
                live[pack][pack.rows[key]] = 0
                live_bytes[pack] -= _INDEX_ROW.size + len(was)
    moved: list[_Key] = []
    for pack in _packs_to_replace(live_bytes, _packed_size(written)):
        moved += compress(pack.rows, live.pop(pack))
        del live_bytes[pack]
    parts = {inode: _parts_of(new[inode]) for inode in {inode for inode, _ in moved}}
    written.update(((inode, number), parts[inode][number]) for inode, number in moved)
    if written:
        pack = _write_pack(written)
        live[pack], live_bytes[pack] = bytearray(b"\1") * len(written), pack.size
    return PackedFiles(new, names, live, live_bytes)


def _parts_of(node: SavedNode | None) -> Sequence[bytes]:
    if node is None:
        return ()
    chunks = node.chunks
    if stat.S_ISDIR(node.mode):
        pairs = "".join(map("{}/{}/".format, node.names, node.names.values())).encode(errors="surrogatepass")
        chunks = tuple(pairs[at : at + CHUNK_BYTES] for at in range(0, len(pairs), CHUNK_BYTES))
    return _HEADER.pack(node.mode, node.modified, len(chunks)), *chunks


def _packed_size(parts: dict[_Key, bytes]) -> int:
    return len(parts) * _INDEX_ROW.size + sum(map(len, parts.values()))


def _packs_to_replace(live_bytes: dict[_Pack, int], size: int) -> set[_Pack]:
    """Return the packs whose live parts must join `size` bytes of new ones (invariants 2 and 3)."""
    replaced = wasteful_files({pack: pack.size for pack in live_bytes}, live_bytes)
    is_small = size + sum(live_bytes.values()) <= _SMALL_SESSION_BYTES
    replaced.update(
        pack for pack, count in live_bytes.items() if not count or (is_small and count < pack.size)
    )
    while total := size + sum(live_bytes[pack] for pack in replaced):
        peers = {
            pack for pack in live_bytes.keys() - replaced if _size_class(pack.size) == _size_class(total)
        }
        if len(peers) < _PACKS_PER_CLASS:
            break
        replaced |= peers
    return replaced


def _size_class(size: int) -> int:
    return (size // CHUNK_BYTES).bit_length() // 2  # each is four times as large as the last


def _write_pack(parts: dict[_Key, bytes]) -> _Pack:
    file, keys = OwnedFile(memfd_create("ww-session")), sorted(parts)
    with open(file.descriptor, "wb", CHUNK_BYTES, closefd=False) as opened:
        opened.writelines(_INDEX_ROW.pack(*key, len(parts[key])) for key in keys)
        opened.writelines(parts[key] for key in keys)
    return _Pack(file, _packed_size(parts), {key: row for row, key in enumerate(keys)})


def unpack_files(listed: PackList, files: Sequence[OwnedFile]) -> SavedFiles:
    """Read the files from the packs. Raises `InvalidSessionError`."""
    packed, parts = PackedFiles(names=listed.names), dict[_Key, bytes]()
    try:
        for file, (count, compressed) in zip(files, listed.packs, strict=True):
            flags = bytearray(zlib.decompressobj().decompress(compressed, count + 1))
            if len(flags) != count:
                raise ValueError("a pack has the wrong number of parts")
            pack, size = _read_pack(file, flags, parts, listed.live_bytes - sum(packed.live_bytes.values()))
            packed.live[pack], packed.live_bytes[pack] = flags, size
        names = listed.names
        for inode in [inode for inode, number in parts if not number]:
            packed.nodes[inode] = node = _take_node(inode, parts, names)
            names -= len(node.names)
        if parts:
            raise ValueError("a chunk belongs to no file")
    except (ValueError, KeyError, struct.error, zlib.error) as error:
        raise InvalidSessionError(f"the files of the saved session are corrupt ({error!s:.80})") from None
    found = SavedFiles(packed.nodes)
    found.mark_stored(packed)
    return found


def _read_pack(
    file: OwnedFile, flags: bytearray, parts: dict[_Key, bytes], max_bytes: int
) -> tuple[_Pack, int]:
    """Add a pack's live parts to `parts`. Return the pack, and its number of live bytes."""
    rows: dict[_Key, int] = {}
    live_bytes = 0
    with open(file.descriptor, "rb", CHUNK_BYTES, closefd=False) as opened:
        opened.seek(0)
        index = _INDEX_ROW.iter_unpack(opened.read(len(flags) * _INDEX_ROW.size))
        for (inode, number, size), is_live in zip(index, flags, strict=True):
            if (key := (inode, number)) in rows or not 0 < size <= CHUNK_BYTES:
                raise ValueError("the index of a pack is invalid")
            rows[key] = len(rows)
            if not is_live:
                opened.seek(size, os.SEEK_CUR)
                continue
            if key in parts or (live_bytes := live_bytes + _INDEX_ROW.size + size) > max_bytes:
                raise ValueError("a pack has too many live parts")
            parts[key] = part = opened.read(size)
            if len(part) != size:
                raise ValueError("a pack is truncated")
    return _Pack(file, os.fstat(file.descriptor).st_size, rows), live_bytes


def _take_node(inode: int, parts: dict[_Key, bytes], max_names: int) -> SavedNode:
    mode, modified, count = _HEADER.unpack(parts.pop((inode, 0)))
    chunks = tuple([parts.pop((inode, number + 1)) for number in range(count)])
    if mode > MAX_MODE or (count > 1 and min(map(len, chunks[:-1])) < CHUNK_BYTES):
        raise ValueError("a file has an invalid mode or chunk")
    if not stat.S_ISDIR(mode):
        return SavedNode(mode, modified, chunks)
    names: dict[str, int] = {}
    rest = b""
    for chunk in chunks:  # one at a time, so that a forged folder is refused before it takes much memory
        fields = (rest + chunk).split(b"/")
        end = (len(fields) - 1) // 2 * 2
        rest = b"/".join(fields[end:])
        for at in range(0, end, 2):
            names[fields[at].decode(errors="surrogatepass")] = int(fields[at + 1][:20])
        if len(names) > max_names or max(map(len, fields)) > _MAX_NAME_BYTES:
            raise ValueError("a folder has too many names, or one that is too long")
    node = SavedNode(mode, modified, (), names)
    if _parts_of(node)[1:] != chunks:  # the next save relies on this to find the parts that have changed
        raise ValueError("the names of a folder are invalid")
    return node
