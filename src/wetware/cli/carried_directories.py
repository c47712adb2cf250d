"""Directories of this machine that `ww cluster run --dir` sends along."""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING

import click

from wetware.cli.progress import Progress

if TYPE_CHECKING:
    from collections.abc import Sequence

    from wetware.cli.fleet import Fleet
    from wetware.cli.options import Grant, VolumeGrant
    from wetware.client.remote import RemoteNode
    from wetware.client.sent_directories import SentDirectory
    from wetware.schema.core_capnp import Volume

__all__ = ["CarriedDirectories"]


class CarriedDirectories:
    """The directories that the options `--dir` name.

    Args:
        grants: the values of the options.

    Raises:
        UsageError: a directory is to be writable, or two have the same path in the program.
    """

    def __init__(self, grants: Sequence[Grant]) -> None:
        self._grants = {grant.guest: grant for grant in grants}
        self._sent: dict[str, SentDirectory] = {}
        if any(grant.writable for grant in grants):
            raise click.UsageError(
                "--dir is read-only on a cluster; use --volume for a writable directory on the node"
            )
        if len(self._grants) < len(grants):
            raise click.UsageError("two --dir options have the same path in the program")

    async def read(self) -> None:
        """Hash the directories. Raises `LocalError` where one cannot be sent."""
        if self._grants:
            from wetware.client.sent_directories import SentDirectory

            for guest, grant in self._grants.items():
                self._sent[guest] = await SentDirectory.of(grant.host)

    async def missing(self, cluster: Fleet, volumes: Sequence[VolumeGrant]) -> dict[str, float] | None:
        """The nodes that have these volumes, and the share of the directories that each one lacks.

        None without volumes and directories; a node that cannot be asked is left out.
        """
        if not volumes and not self._sent:
            return None

        from wetware.client.sent_directories import missing_part

        dirs = {each.guest: each.volume for each in volumes} | self._sent
        found, _ = await cluster.ask_all(cluster.rows, partial(missing_part, dirs))
        return {peer: part for peer, part in found.items() if part is not None}

    async def at(self, node: RemoteNode, name: str) -> dict[str, Volume]:
        """The directories' volumes on a node, by the paths at which the program finds them."""
        volumes = {}
        for guest, sent in self._sent.items():
            with Progress(f"sending {sent.blob.name} to {name}") as told:
                volumes[guest] = await sent.at(node, told)
        return volumes
