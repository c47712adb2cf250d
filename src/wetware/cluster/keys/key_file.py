"""A node's key file: PEM (PKCS #8), readable only by its owner.

Invariants:

1. Like every secret file (`base/system/secret_files.py`), it has mode 0600 and is in a directory of mode 0700
   from the moment it exists; a key that others could read, or a directory that others could write to, is
   refused (test_key_accessible_to_others_is_rejected).
2. The file is written atomically and never overwritten: if two nodes start at once, both use the first one's
   key (test_threads_that_create_the_key_file_at_the_same_time_all_get_the_same_key).

The named tests are in `tests/cluster/test_identity.py`.
"""

from __future__ import annotations

import secrets
from contextlib import contextmanager
from typing import TYPE_CHECKING, Final

from wetware.base.system.locks import lock
from wetware.base.system.private_directory import private_directory
from wetware.base.system.secret_files import read_file_head, write_private
from wetware.base.text import normalize_pem
from wetware.cluster.keys.identity import KEY_BYTES, NodeKey
from wetware.errors import LocalError

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

__all__ = ["ephemeral_key", "load_key", "load_or_create_key", "locked_node_key", "private_directory"]

_MAX_KEY_FILE_BYTES: Final = 4096


def ephemeral_key() -> NodeKey:
    """Generate a key that is not stored."""
    return NodeKey(secrets.token_bytes(KEY_BYTES))


def load_key(path: Path) -> NodeKey:
    """Read the key of a node.

    Raises:
        LocalError: there is no such file, other users could read it, or it does not contain an Ed25519 key.
    """
    from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey
    from cryptography.hazmat.primitives.serialization import load_pem_private_key

    content = normalize_pem(
        read_file_head(path, _MAX_KEY_FILE_BYTES, called=f"the key {path}"), f"the key {path}"
    )
    try:
        key = load_pem_private_key(content, password=None)
    except (ValueError, TypeError) as error:
        raise LocalError(f"{path} does not contain an unencrypted private key") from error
    except Exception as error:
        raise LocalError(f"{path} contains a key of an unknown type") from error
    if not isinstance(key, Ed25519PrivateKey):
        raise LocalError(f"{path} does not contain an Ed25519 key")
    return NodeKey(key.private_bytes_raw())


def load_or_create_key(path: Path) -> NodeKey:
    """Read the key of a node, creating it if it does not exist.

    Raises:
        LocalError: see `load_key` and `private_directory`.
    """
    private_directory(path.parent, variable="WW_DATA", readable=False)
    if not path.exists():
        _write(path, ephemeral_key())
    return load_key(path)


@contextmanager
def locked_node_key(data: Path) -> Iterator[NodeKey | None]:
    """Lock a node's data directory and yield its key, or None if another node has the lock."""
    key = load_or_create_key(data / "node.key")
    with (data / "node.lock").open("ab") as file:
        yield key if lock(file) else None


def _write(path: Path, key: NodeKey) -> None:
    from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat

    pem = key.private_key().private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption())
    write_private(path, pem, replace=False, called=f"the key {path}")
