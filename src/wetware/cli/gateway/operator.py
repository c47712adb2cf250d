"""What `ww token`, `ww template` and `ww sandbox` share."""

from __future__ import annotations

import asyncio
from dataclasses import dataclass
from typing import TYPE_CHECKING, Literal, TypedDict, TypeVar

import click

from wetware.cli.connection_options import cluster_query
from wetware.cluster.environment import EMBEDDED_NAMESPACE

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Sequence
    from pathlib import Path

    from wetware.cli.results import Block
    from wetware.tokens.client import TokenAdmin

__all__ = [
    "ClientOptions",
    "Report",
    "administer",
    "is_namespace_given",
    "prefer_embedded_node",
]

T = TypeVar("T")


class ClientOptions(TypedDict):
    """The values of `client_options`."""

    peers: tuple[str, ...]
    ns: str
    cluster_key: Path | None
    timeout: float


@dataclass(frozen=True, slots=True)
class Report:
    """A result in both of its forms."""

    block: Block
    fields: dict[str, object]
    exit_code: int = 0
    output_stream: Literal["stdout", "stderr"] = "stdout"

    def output_blocks(self) -> Sequence[Block]:
        """Return the form for people."""
        return [self.block]

    def to_json(self) -> dict[str, object]:
        """Return the form for programs."""
        return self.fields


def is_namespace_given() -> bool:
    """Return whether the user has chosen a namespace."""
    return click.get_current_context().get_parameter_source("ns") is not click.core.ParameterSource.DEFAULT


def prefer_embedded_node(options: ClientOptions) -> ClientOptions:
    """Select a local gateway's embedded node, unless the user has chosen a cluster.

    Raises:
        UnreachableError: the user has chosen no cluster, and neither a gateway nor a node is running.
    """
    from wetware.cluster.net.dialer import UnreachableError
    from wetware.cluster.net.runtime_directory import RuntimeDirectory

    if options["peers"] or is_namespace_given():
        return options
    directory = RuntimeDirectory()
    if directory.entries(EMBEDDED_NAMESPACE):
        return {**options, "ns": EMBEDDED_NAMESPACE}
    if not directory.entries():  # the usual advice, `ww start`, gives a node that a gateway would not use
        raise UnreachableError(
            f"no gateway or node is running on this machine (searched {directory.path}): start `ww gateway`, "
            "or set WW_RUNTIME to that of the running one; for a cluster, use `ww start` or --peer"
        )
    return options


def administer(
    options: ClientOptions, request: Callable[[TokenAdmin], Awaitable[T]], *, writes: bool = True
) -> T:
    """Send a request to the chosen cluster."""
    from wetware.tokens.client import TokenAdmin

    async def send() -> T:
        async with cluster_query(writes=writes, **prefer_embedded_node(options)) as client:
            node = await client.reached()
            return await node.ask(request(TokenAdmin(node)))

    return asyncio.run(send())
