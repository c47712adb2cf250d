"""`ww cluster`: commands that act on the whole cluster."""

from __future__ import annotations

from typing import TYPE_CHECKING, ClassVar

import click

from wetware.cli.app import LazyGroup

if TYPE_CHECKING:
    from collections.abc import Mapping

__all__ = ["cluster"]


class _Commands(LazyGroup):
    table: ClassVar[Mapping[str, tuple[str, str, str]]] = {  # type: ignore[misc]  # each group has its own
        "run": ("wetware.cli.cluster.run", "run", "Run a program on a node of the cluster."),
        "publish": ("wetware.cli.cluster.pubsub", "publish", "Publish messages to a topic."),
        "subscribe": ("wetware.cli.cluster.pubsub", "subscribe", "Print the messages published to a topic."),
        "key": ("wetware.cli.cluster.key", "key", "Create, show or rotate the cluster key."),
        "accept-volume": ("wetware.cli.cluster.accept_volume", "accept_volume", "Accept a new directory."),
    }


@click.group(cls=_Commands, epilog="Example: ww cluster run --detach prog.wasm")
def cluster() -> None:
    """Run programs on the cluster, publish and subscribe to topics, and manage the cluster key."""
