"""Collects the `key=value` entries that a node publishes in its heartbeats.

A node that cannot sign a heartbeat is removed from its cluster, so entries are validated before they are
published.
"""

from __future__ import annotations

import contextlib
import os
from typing import TYPE_CHECKING, Final

from wetware.base.distribution.build_info import current_commit
from wetware.base.system.cpus import usable_cpus
from wetware.cluster.core.heartbeat import check_metadata
from wetware.cluster.core.load import LOAD_KEY, NO_WORK_META_ENTRY, PROCESSORS_KEY, coarse_load
from wetware.cluster.core.versions import VERSION_META_ENTRY
from wetware.cluster.net.membership import ADDRESS_META_KEY
from wetware.errors import LocalError, WetwareError
from wetware.host.extension import log_extension_errors
from wetware.host.required_isolation import ISOLATION_META_ENTRY

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

    from wetware.cluster.keys.identity import PeerId
    from wetware.cluster.net.addresses import Address
    from wetware.host.extension import Extension

__all__ = ["NO_WORK_META_ENTRY", "NodeMetadata", "check_user_metadata"]

RESERVED_META_PREFIX: Final = "ww."


def check_user_metadata(entries: Iterable[str]) -> None:
    """Raise `LocalError` if an entry of `Cluster(meta=…)` is malformed or reserved."""
    for entry in entries:
        if entry.startswith(RESERVED_META_PREFIX):
            raise LocalError(f"invalid metadata {entry!r}: the prefix {RESERVED_META_PREFIX} is reserved")
        if entry.find("=") < 1:
            raise LocalError(f"invalid metadata {entry!r}: use key=value")


class NodeMetadata:
    """Combines the metadata of a node's operator, its core and its extensions."""

    def __init__(self, peer: PeerId, host: str) -> None:
        self._peer = peer
        self._host = host
        self._load: float | None = None

    def collect(
        self,
        meta: Iterable[str],
        addresses: Iterable[Address],
        extensions: Iterable[Extension],
        volumes: Iterable[str] = (),
        *,
        starting: bool,
    ) -> tuple[str, ...]:
        """Return the current entries.

        Args:
            meta: the operator's entries.
            addresses: the node's advertised addresses.
            extensions: the node's extensions.
            volumes: the entries of its volumes, which are left out if there is no space.
            starting: raise an error for invalid entries. A running node instead logs the error of an
                extension, and omits that extension's entries.
        """
        entries = [*meta, *(f"{ADDRESS_META_KEY}={address}" for address in addresses)]
        entries += [f"{PROCESSORS_KEY}={usable_cpus()}", VERSION_META_ENTRY, ISOLATION_META_ENTRY]
        with contextlib.suppress(AttributeError, OSError):  # not available on this system
            self._load = coarse_load(os.getloadavg()[0] / (os.cpu_count() or 1), self._load)
            entries.append(f"{LOAD_KEY}={self._load:g}")
        if starting:
            self._validate(entries, "this node")
        for extension in extensions:
            with contextlib.nullcontext() if starting else log_extension_errors(extension, "metadata"):
                if added := list(extension.metadata()):
                    self._validate([*entries, *added], type(extension).__name__)
                    entries += added
        commit = current_commit()
        for entry in (*volumes, f"ww.commit={commit}") if commit else volumes:
            with contextlib.suppress(LocalError):  # the operator's entries may have left no space
                self._validate([*entries, entry], "this node")
                entries.append(entry)
        return tuple(entries)

    def _validate(self, entries: Sequence[str], source: str) -> None:
        try:
            check_metadata(self._peer, self._host, entries)
        except WetwareError as error:
            raise LocalError(f"invalid metadata of {source}: {error}") from None
