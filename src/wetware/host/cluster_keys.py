"""The keys that a node uses and accepts: the cluster key, and the key in the user's run-time directory."""

from __future__ import annotations

import logging
from typing import TYPE_CHECKING, Final

from wetware.cluster.keys.cluster_key import KeyRing
from wetware.cluster.net.runtime_directory import RuntimeDirectory
from wetware.errors import LocalError

if TYPE_CHECKING:
    from wetware.cluster.keys.cluster_key import ClusterKey

__all__ = ["ClusterKeys"]

_MAX_RUNTIME_KEYS: Final = 3
"""How many of the most recent run-time keys are accepted."""

log: Final = logging.getLogger("wetware.cluster")


class ClusterKeys:
    """The shared secret keys that one node uses to authenticate connections.

    Args:
        given: the cluster's keys; None for a node that serves only the local user.
        runtime: the run-time directory; True for the user's default one, False for none.

    Attributes:
        directory: the run-time directory, once it has been opened successfully.
        own: the keys that were found in that directory, newest first.
    """

    def __init__(self, given: KeyRing | None, runtime: RuntimeDirectory | bool) -> None:
        self.given = given
        self._runtime = runtime
        self.directory: RuntimeDirectory | None = None
        self.own: tuple[ClusterKey, ...] = ()

    def open(self) -> None:
        """Open the run-time directory and read its key. If that fails, continue with only the cluster key.

        Raises:
            LocalError: the directory cannot be used, and there is no cluster key.
        """
        try:
            directory = RuntimeDirectory() if self._runtime is True else self._runtime or None
            if directory is None and self.given is None:
                raise LocalError(
                    "this node has no run-time directory to read a key from: give it a cluster key"
                )
            self.own = () if directory is None else (directory.key(),)
            self.directory = directory
        except LocalError as error:
            if self.given is None:
                raise
            self.directory = None
            log.warning("local commands need --peer to reach this node: %s", error)

    @property
    def ring(self) -> KeyRing:
        """The keys that the cluster's nodes use with each other."""
        return self.given or KeyRing(self.own)

    @property
    def accepted_keys(self) -> KeyRing:
        """The keys that can open a connection to this node.

        This includes the run-time directory's key, because only the node's own user can read it.
        """
        ring = self.ring
        return KeyRing([*ring.keys, *(key for key in self.own if key not in ring.keys)])

    def reload(self) -> bool:
        """Reload the key from the run-time directory, which may have been emptied and recreated.

        If another process wrote a new key to the recreated directory first, all running nodes adopt that key.

        Returns:
            whether the key has changed.
        """
        try:
            found = None if self.directory is None else self.directory.key()
        except LocalError as error:
            log.debug("the key of the run-time directory cannot be used: %s", error)
            return False
        if found is None or found == self.own[0]:
            return False
        self.own = (found, *(key for key in self.own if key != found))[:_MAX_RUNTIME_KEYS]
        return True
