"""The options that `ww start` and `ww gateway` share, and the node that they describe."""

from __future__ import annotations

import contextlib
from dataclasses import dataclass, fields
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, NamedTuple, Self, TypeVar

import click

from wetware.admin.command_error import CommandError
from wetware.cli.connection_options import blob_store_option
from wetware.cli.options import DURATION_TYPE, SIZE_TYPE, TextParamType

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Mapping, Sequence

    from wetware.cli.policy_file import PolicyFile
    from wetware.cluster.core.policy import Policy
    from wetware.cluster.keys.identity import NodeKey
    from wetware.cluster_node import Cluster
    from wetware.node import Node

__all__ = ["NodeOptions", "NodeSetup", "node_key", "node_options"]

F = TypeVar("F", bound="Callable[..., object]")


class _MetaParamType(TextParamType):
    name = "key=value"

    def read(self, text: str) -> str:
        """Check that the entry has a key, and return it unchanged."""
        if text.find("=") < 1:
            raise ValueError(f"{text!r} is not KEY=VALUE")
        return text


_OPTIONS = (
    click.option(
        "--meta",
        type=_MetaParamType(),
        multiple=True,
        metavar="KEY=VALUE",
        help="Label the node with metadata, for use with --where. Repeatable.",
    ),
    click.option(
        "--volume",
        "volumes",
        multiple=True,
        metavar="NAME=DIR",
        help="Offer a local directory to programs as a named volume. Repeatable.",
    ),
    click.option(
        "--policy", type=click.Path(path_type=Path), help="The policy file: each account's grants and limits."
    ),
    click.option(
        "--max-memory",
        type=SIZE_TYPE,
        help="Memory for all programs together; by default three quarters of the machine's or container's.",
    ),
    click.option(
        "--compile-time",
        type=DURATION_TYPE,
        help="Time limit for compiling an uploaded program, such as 5m; by default 1m.",
    ),
    click.option(
        "--compile-memory", type=SIZE_TYPE, help="Memory limit for compiling a program; by default 2GiB."
    ),
    click.option(
        "--blobs",
        type=click.Path(path_type=Path),
        help="Store blobs in this directory; by default in --data, or in your data directory.",
    ),
    click.option("--blob-space", type=SIZE_TYPE, help="Maximum disk space for blobs; by default 20GiB."),
    blob_store_option,
    click.option(
        "--serve",
        metavar="HOST:PORT",
        multiple=True,
        help="Allow programs to serve HTTP at this local address; HOST:* allows every port. Repeatable.",
    ),
)


def node_options(command: F) -> F:
    """Add the options of a node to a command; `NodeOptions.pop_from` reads them."""
    for option in reversed(_OPTIONS):
        command = option(command)
    return command


class NodeSetup(NamedTuple):
    """The constructors of a node with its options applied, and the policy file to watch."""

    node: partial[Node]
    cluster: partial[Cluster]
    policy_file: PolicyFile | None


@dataclass(frozen=True, slots=True)
class NodeOptions:
    """The values of `node_options`."""

    meta: tuple[str, ...]
    volumes: tuple[str, ...]
    policy: Path | None
    max_memory: int | None
    compile_time: float | None
    compile_memory: int | None
    blobs: Path | None
    blob_space: int | None
    blob_store: str
    serve: tuple[str, ...]

    @classmethod
    def pop_from(cls, options: dict[str, object]) -> Self:
        """Remove these values from the options of a command."""
        return cls(*(options.pop(each.name) for each in fields(cls)))  # type: ignore[arg-type]  # click has converted them

    @contextlib.contextmanager
    def prepare(
        self, data: Path | None, private: Mapping[str, Path | None], default_policy: Policy | None = None
    ) -> Iterator[NodeSetup]:
        """Check the options, and lock the data directory. No program gets the `private` files meanwhile."""
        from wetware.base.system.private_paths import check_grantable, keep_private
        from wetware.cli.policy_file import PolicyFile
        from wetware.cluster_node import Cluster
        from wetware.node import Node

        policy_file = None if self.policy is None else PolicyFile(self.policy)
        policy = default_policy if policy_file is None else policy_file.load()
        volumes, private = _parse_volumes(self.volumes), {**private, "policy file": self.policy}
        with keep_private({"data directory": data, **private, "blobs": self.blobs}):
            check_grantable(volumes.values())  # before the node creates any file
        node = partial(
            Node,
            max_memory=self.max_memory,
            compile_seconds=self.compile_time,
            compile_memory=self.compile_memory,
            blob_dir=self.blobs,
            blob_space=self.blob_space,
            blob_store=self.blob_store,
            data=data,
            command=True,
        )
        with keep_private(private), node_key(data) as key:
            join = partial(Cluster, key=key, meta=self.meta, policy=policy, volumes=volumes, serve=self.serve)
            yield NodeSetup(node, join, policy_file)


@contextlib.contextmanager
def node_key(data: Path | None) -> Iterator[NodeKey]:
    """Lock the data directory and yield the node's key. Without a directory, yield an ephemeral key."""
    from wetware.cluster.keys.key_file import ephemeral_key, locked_node_key

    if data is None:
        yield ephemeral_key()
        return
    with locked_node_key(data) as key:
        if key is None:
            raise CommandError(
                f"another running node already uses the data directory {data} and its node key",
                hint="give each node its own --data directory",
            )
        yield key


def _parse_volumes(pairs: Sequence[str]) -> dict[str, Path]:
    """Parse `NAME=DIR` pairs. Raises `CommandError`."""
    volumes: dict[str, Path] = {}
    for pair in pairs:
        name, equals, path = pair.partition("=")
        if not (name and equals and path) or name in volumes:
            raise CommandError(f"invalid --volume {pair!r}: use NAME=DIR, with a unique name")
        volumes[name] = Path(path)
    return volumes
