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
from typing import Final

__all__ = ["META_PREFIX", "VolumeIdentities", "meta_key"]

META_PREFIX: Final = "ww.volume."
_MARK: Final = "user.wetware.volume"


def meta_key(name: str) -> str:
    """Return a volume's key in heartbeats. It is a hash, because accounts without the volume see it too."""
    return META_PREFIX + sha256(name.encode(errors="replace")).hexdigest()[:8]


def _identity_of(root: Path) -> str:
    found = root.stat()
    with contextlib.suppress(OSError):
        os.setxattr(root, _MARK, secrets.token_hex(16).encode(), os.XATTR_CREATE)
    try:
        origin = os.getxattr(root, _MARK)
    except OSError:  # as on NFS before 4.2, where the mount's source names the server and the export
        device = b"%d:%d" % (os.major(found.st_dev), os.minor(found.st_dev))
        mounts = (line.split() for line in Path("/proc/self/mountinfo").read_bytes().splitlines())
        source = next((mount[-2] for mount in mounts if mount[2] == device), b"")
        origin = b"%s %d" % (source, os.statvfs(root).f_fsid)
    # With the inode, because `cp -a` copies the attribute.
    return sha256(b"%s %d" % (origin, found.st_ino)).hexdigest()[:12]


class VolumeIdentities:
    """A node's volumes.

    Attributes:
        roots: their directories, by name.
        metadata: their entries for heartbeats, as of the last `read`, by name.
    """

    def __init__(self) -> None:
        self.roots: dict[str, Path] = {}
        self.metadata: dict[str, str] = {}

    def read(self, name: str) -> str:
        """Return a volume's identity, or "" if it is missing. A mount can change while the node runs."""
        try:
            identity = _identity_of(self.roots[name])
        except (KeyError, OSError):
            self.metadata.pop(name, None)
            return ""
        self.metadata[name] = f"{meta_key(name)}={identity}"
        return identity
