"""The keyword arguments of functions, for editors and type checkers.

`python3 make.py options` writes this from `spawn/options.py`. Do not edit it.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Literal, TypedDict

if TYPE_CHECKING:
    from collections.abc import Collection, Mapping, Sequence
    from datetime import timedelta
    from pathlib import Path

    from wetware.base.limit_table import LimitSpec
    from wetware.base.typed_values.envelope import Typed
    from wetware.schema.capstore_capnp import CapStore
    from wetware.spawn.options import Dirs
    from wetware.wasm.limits import Limits


class CommonSpec(TypedDict, total=False):
    """The options of every spawn, run and interpreter.

    Attributes:
        name: Argument 0; by default the file's name, or the program's CID.
        args: The command-line arguments after argument 0.
        capabilities: Capabilities to grant, by name: Python functions, objects and classes (see `exported`),
            Cap'n Proto clients and servers, and objects that wrap a client, such as a process or a channel.
            In a snippet, Python objects become variables, whose calls must be awaited. A class is
            instantiated for each process.
        env: The complete environment. The process gets none of this program's variables.
        dirs: The directories that the process may use: a sequence, or a mapping keyed by guest path. A local
            directory is given as a `Dir`. In a mapping, it may also be a `Path`, which grants read-only
            access. The content of a local directory is uploaded if the process runs on another node. On
            another node, and for a guest's child, a mapping may also hold a volume or the name of a granted
            volume.
        executor: Whether to grant an executor, with which the process can spawn children and see its
            descendants. With "cluster", it can also list the nodes and spawn its children on them. With
            "all", it sees the same processes as the spawner.
        cap_store: The capability store to grant; True grants the spawner's own store.
        limits: `Limits`, or a mapping with the same keys. The limits are capped at the spawner's own limits.
    """

    name: str | None
    args: Sequence[str]
    capabilities: Mapping[str, object] | None
    env: Mapping[str, str] | None
    dirs: Dirs
    executor: bool | Literal["cluster", "all"]
    cap_store: bool | CapStore
    limits: Limits | LimitSpec | None


class SpawnSpec(CommonSpec, total=False):
    """The options of every spawn: those of `CommonSpec`, and the following.

    Attributes:
        stdin: "closed", "pipe" (to write to it), "inherit" (local processes only), or the whole input as
            bytes.
        stdout: "capture" (retains the last megabyte of unread output), "pipe" (loses nothing: the process
            waits for the reader), "inherit" (the spawner's), "null", or for a local process the path of a
            file to write.
        stderr: The destination of standard error, with the same choices as `stdout`.
    """

    stdin: Literal["closed", "inherit", "pipe"] | bytes
    stdout: Literal["inherit", "capture", "pipe", "null"] | Path
    stderr: Literal["inherit", "capture", "pipe", "null"] | Path


class ActorSpec(TypedDict, total=False):
    """The options of every `actor`, beside those of `spawn`.

    Attributes:
        typed: The dataclasses, models, enums and named tuples that results can have. Other ones arrive as
            stand-ins (`docs/reference/values.md`). True lists none.
        errors: The exception classes that keep their class and fields, in both directions.
        stop_timeout: How long the actor may finish its calls and clean up, when its block, its supervisor, or
            its node or client stops it: seconds, or text such as "30s". The default is 5 seconds; 0 kills at
            once.
    """

    typed: Typed
    errors: Collection[type[Exception]]
    stop_timeout: float | str | timedelta | None


class HostActorSpec(ActorSpec, total=False):
    """The options of `actor` outside a guest: those of `ActorSpec`, and the following.

    Attributes:
        packages: What the code may import besides the standard library: requirements such as "jinja2>=3", and
            directories of wheels as `Path`. If a directory is given, the package index (PyPI) is not used.
        imports: Modules to preload, from the standard library or `packages`, so that processes start faster.
            They are imported once, in a process without capabilities.
    """

    packages: Sequence[str | Path]
    imports: Sequence[str]


class ChildSpec(SpawnSpec, total=False):
    """The options of `Host.spawn`: those of `SpawnSpec`, and the following.

    Attributes:
        cid: The CID of a program that the host already has, instead of its bytes.
        link: Whether to link the child to this process before it starts, so that when either process ends,
            the other ends too.
    """

    cid: bytes | None
    link: bool


class ChildActorSpec(ChildSpec, ActorSpec, total=False):
    """The options of `Host.actor`: those of `ChildSpec` and `ActorSpec`."""
