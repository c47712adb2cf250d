"""Cluster defaults from environment variables, shared by `ww` and `wetware.connect`.

`WW_CLUSTER_KEY` and `WW_DATA` are read by `keys/key_paths.py`, `WW_RUNTIME` by `net/runtime_directory.py`.
"""

from __future__ import annotations

import os
from typing import Final

from wetware.base.units import parse_duration
from wetware.errors import LocalError

__all__ = [
    "DEFAULT_NAMESPACE",
    "DEFAULT_TIMEOUT",
    "EMBEDDED_NAMESPACE",
    "GRACE_SECONDS",
    "default_namespace",
    "default_peers",
    "default_timeout",
    "default_trusted_nodes",
]

DEFAULT_NAMESPACE: Final = "ww"
EMBEDDED_NAMESPACE: Final = "gateway"
"""That of a gateway's own node. In the default one, it would join the user's other nodes and their store."""
DEFAULT_TIMEOUT: Final = 15.0
GRACE_SECONDS: Final = 35.0
"""How long a stopping node lets work finish: a job's default deadline, plus its start and its last write."""


def default_namespace() -> str:
    """Return the namespace from `WW_NS`, or `ww` by default."""
    return os.environ.get("WW_NS") or DEFAULT_NAMESPACE


def default_peers() -> list[str]:
    """Return the node addresses from `WW_PEERS`, which is a space-separated list."""
    return os.environ.get("WW_PEERS", "").split()


def default_trusted_nodes() -> list[str]:
    """Return the peer ids from `WW_TRUSTED_NODES`, which is a space-separated list."""
    return os.environ.get("WW_TRUSTED_NODES", "").split()


def default_timeout() -> float:
    """Return the timeout in seconds for finding a node, from `WW_TIMEOUT`. Raises `LocalError` if invalid."""
    named = os.environ.get("WW_TIMEOUT")
    try:
        return parse_duration(named) if named else DEFAULT_TIMEOUT
    except ValueError as error:
        raise LocalError(f"WW_TIMEOUT: {error}") from None
