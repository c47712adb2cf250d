"""Identifies the directories behind a node's volumes, since nodes can use one name for different ones.

Invariants:

1. An identity depends only on the directory, so all nodes that mount it agree, and a copy has another one.
2. It depends on no file in the directory. Guests cannot write extended attributes.

Tests: `tests/kept/test_volume_bindings.py`.
"""

from __future__ import annotations

import contextlib
import os
import secrets
from hashlib import sha256
from pathlib import Path
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from wetware.cluster.core.heartbeat import Heartbeat

__all__ = ["META_PREFIX", "VolumeIdentities", "meta_key"]

META_PREFIX: Final = "ww.volume."
_MARK: Final = "user.wetware.volume"
_MAX_SEEN_NODES: Final = 1000
_MOUNTS: Final = Path("/proc/self/mountinfo")
_UNSTABLE_INODES: Final = ("fuse", "virtiofs", "9p", "cifs", "smb", "vfat", "exfat")
"""The file systems that may number a directory differently in each mount."""


def meta_key(name: str) -> str:
    """Return a volume's key in heartbeats. It is a hash, because accounts without the volume see it too."""
    return META_PREFIX + sha256(name.encode(errors="replace")).hexdigest()[:8]


def _mount_of(root: Path) -> tuple[str, str, Path]:
    """Return the type and the source of a directory's file system, and its path within that."""
    found = "", "", root
    number = root.stat().st_dev
    device = f"{os.major(number)}:{os.minor(number)}"
    for line in os.fsdecode(_MOUNTS.read_bytes()).splitlines():  # later mounts cover earlier ones
        fields = [each.replace(r"\040", " ") for each in line.split(" ")]
        if fields[2] == device and root.is_relative_to(fields[4]):
            found = fields[-3], fields[-2], fields[3] / root.relative_to(fields[4])
    return found


def _identity_of(root: Path) -> str:
    kind, source, path = _mount_of(root.resolve())
    with contextlib.suppress(OSError):
        os.setxattr(root, _MARK, secrets.token_hex(16).encode(), os.XATTR_CREATE)
    try:
        origin = os.getxattr(root, _MARK).hex()
    except OSError:  # as on NFS before 4.2, where the mount's source names the server and the export
        origin = f"{source} {os.statvfs(root).f_fsid}"
    # The origin alone would not do, because `cp -a` copies the attribute.
    place = path if kind.startswith(_UNSTABLE_INODES) else root.stat().st_ino
    return sha256(os.fsencode(f"{origin} {place}")).hexdigest()[:12]


class VolumeIdentities:
    """A node's volumes.

    Attributes:
        roots: their directories, by name.
        metadata: their entries for heartbeats, as of the last `read`, by name.
        seen: the last heartbeats of the other nodes, including those that have stopped.
    """

    def __init__(self) -> None:
        self.roots: dict[str, Path] = {}
        self.metadata: dict[str, str] = {}
        self.seen: dict[str, Heartbeat] = {}

    def remember(self, beat: Heartbeat) -> None:
        """Add a heartbeat to `seen`."""
        self.seen[beat.peer.text] = beat
        if len(self.seen) > _MAX_SEEN_NODES:
            del self.seen[next(iter(self.seen))]

    def read(self, name: str) -> str:
        """Return a volume's identity, or "" if it is missing. A mount can change while the node runs."""
        try:
            identity = _identity_of(self.roots[name])
        except KeyError, OSError:
            self.metadata.pop(name, None)
            return ""
        self.metadata[name] = f"{meta_key(name)}={identity}"
        return identity
