"""Local directories that `ww cluster run --dir` uploads with the program."""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING

import click

from wetware.cli.progress import Progress

if TYPE_CHECKING:
    from collections.abc import Sequence

    from wetware.admin.fleet import Fleet
    from wetware.cli.options import Grant, VolumeGrant
    from wetware.client.remote import RemoteNode
    from wetware.client.sent_directories import SentDirectory
    from wetware.schema.core_capnp import Volume

__all__ = ["UploadedDirectories"]


class UploadedDirectories:
    """The directories given with `--dir`.

    Args:
        grants: the parsed option values.

    Raises:
        UsageError: a directory is writable, or two have the same guest path.
    """

    def __init__(self, grants: Sequence[Grant]) -> None:
        self._grants = {grant.guest: grant for grant in grants}
        self._sent: dict[str, SentDirectory] = {}
        if any(grant.writable for grant in grants):
            raise click.UsageError(
                "--dir is read-only on a cluster; use --volume for a writable directory on the node"
            )
        if len(self._grants) < len(grants):
            raise click.UsageError("two --dir options are mounted at the same guest path")

    async def read(self) -> None:
        """Hash the directories. Raises `LocalError` if one cannot be uploaded."""
        if self._grants:
            from wetware.client.sent_directories import SentDirectory

            for guest, grant in self._grants.items():
                self._sent[guest] = await SentDirectory.from_path(grant.host)

    async def missing_data_fractions(
        self, cluster: Fleet, volumes: Sequence[VolumeGrant]
    ) -> dict[str, float] | None:
        """Return, by peer id, the fraction of the directories' data that each node does not have yet.

        Only reachable nodes that have all the given volumes are included. Returns None if there are no
        volumes or directories.
        """
        if not volumes and not self._sent:
            return None

        from wetware.client.sent_directories import missing_data_fraction_on_node

        dirs = {each.guest: each.volume for each in volumes} | self._sent
        found, _ = await cluster.query_nodes_concurrently(
            cluster.rows, partial(missing_data_fraction_on_node, dirs)
        )
        return {peer: part for peer, part in found.items() if part is not None}

    async def upload_to(self, node: RemoteNode, name: str) -> dict[str, Volume]:
        """Upload the directories to a node, and return their volumes by guest path."""
        volumes = {}
        for guest, sent in self._sent.items():
            with Progress(f"sending {sent.blob.name} to {name}") as on_progress:
                volumes[guest] = await sent.send_to(node, on_progress)
        return volumes
