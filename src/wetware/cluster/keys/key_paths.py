"""The locations of a user's keys in the data directory.

$WW_DATA, or $XDG_DATA_HOME/wetware, or ~/.local/share/wetware
    account.key          the account of this user, an Ed25519 key (PEM)
    cluster.key          the cluster key, or several, one per line, with the active one first
"""

from __future__ import annotations

from pathlib import Path
from typing import TYPE_CHECKING, Final

from wetware.base.system.private_directory import private_directory
from wetware.base.system.private_paths import cluster_key_path, data_path
from wetware.base.system.secret_files import read_private, write_private
from wetware.base.text import decode_text, numbered_lines
from wetware.cluster.keys.cluster_key import ClusterKey, KeyRing
from wetware.cluster.keys.key_file import load_or_create_key
from wetware.errors import LocalError

if TYPE_CHECKING:
    from wetware.cluster.keys.identity import NodeKey

__all__ = ["account_key", "cluster_key_path", "data_path", "load_ring", "save_ring"]

_KEY_FILE_HEADER: Final = (
    b"# wetware cluster key: anyone who reads it can join the cluster. The first key is active.\n"
)


def account_key() -> NodeKey:
    """Return this user's account key, creating it on first use."""
    return load_or_create_key(data_path() / "account.key")


def load_ring(path: Path) -> KeyRing:
    """Read the key ring of a cluster.

    Raises:
        LocalError: the file cannot be read, other users could read it, or it is damaged.
    """
    keys = []
    for number, line in numbered_lines(decode_text(read_private(path), str(path))):
        try:
            keys.append(ClusterKey.parse(line))
        except LocalError as error:
            raise LocalError(f"{path}, line {number}: {error}") from None
    if not keys:
        raise LocalError(f"{path} does not contain a cluster key: create one with `ww cluster key create`")
    return KeyRing(keys)


def save_ring(path: Path, ring: KeyRing, *, replace: bool) -> bool:
    """Write a key ring. Return False if the file already exists and `replace` is false."""
    if not path.parent.exists():
        private_directory(path.parent, variable="WW_CLUSTER_KEY", readable=False)
    content = _KEY_FILE_HEADER + b"".join(key.show().encode() + b"\n" for key in ring.keys)
    return write_private(path, content, replace=replace)
