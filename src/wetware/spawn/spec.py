"""The arguments that every `spawn` takes, declared once.

    worker: SpawnSpec = {"limits": Limits(memory=64 << 20), "env": {"LANG": "C"}}
    await node.spawn("worker.wasm", **worker, args=["1"])

`Node.spawn`, `RemoteNode.spawn` and `Host.spawn` (inside a guest) take them, and a few of their own.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final, Literal, TypedDict

from wetware.errors import LocalError

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence
    from pathlib import Path

    from wetware.schema.capstore_capnp import CapStore
    from wetware.schema.core_capnp import Limits_Fields, Volume
    from wetware.wasm.limits import Limits
    from wetware.wasm.wasi.setup import Directory

__all__ = ["SERVE", "VOLUME", "SpawnSpec", "capability_of", "is_isolated"]

VOLUME: Final = "volume:"
"""The prefix of a volume's name among the capabilities of a session."""
SERVE: Final = "serve"
"""The name of the addresses to serve at, among a session's capabilities and in a policy's grants."""


class SpawnSpec(TypedDict, total=False):
    """The arguments, grants and limits of a new process, which gets no other rights.

    Attributes:
        args: the process's arguments after its name.
        name: the process's argument 0; by default the file's name, or the program's CID.
        env: the process's environment variables, all of them.
        dirs: the directories that the process may use: a sequence, or a mapping from their paths in the
            program. Each is a `Dir`, or in a mapping a `Path` (read only), of this machine; another node is
            sent its content. Or, on another node and for a child of a guest, in a mapping: a volume, or the
            name of a granted volume.
        limits: the limits of the process: `Limits`, or a mapping of their names. Never above the spawner's.
        stdin: "closed", "pipe" (to be written to), "inherit" (this program's own, on this machine only), or
            the whole input as bytes.
        stdout: "capture" (the last megabyte of unread output is kept), "pipe" (nothing is lost: the process
            waits for the reader), "inherit" (the spawner's own), "null", or on this machine the path of a
            file to be written.
        stderr: the error output, likewise.
        executor: whether the process's session holds an executor, with which the process can spawn children
            and see the processes below it; "all": an executor with the reach of the spawner's.
        cap_store: the capability store in the process's session; True for the spawner's own.
        capabilities: further capabilities in the process's session, by name: functions, objects and classes
            of this program, which the process can call (`exported`); clients and servers of Cap'n Proto; and
            what has a client, such as a process or a channel.
    """

    args: Sequence[str]
    name: str | None
    env: Mapping[str, str] | None
    dirs: Sequence[Directory] | Mapping[str, Directory | Path | Volume | str] | None
    limits: Limits | Limits_Fields | None
    stdin: Literal["closed", "inherit", "pipe"] | bytes
    stdout: Literal["inherit", "capture", "pipe", "null"] | Path
    stderr: Literal["inherit", "capture", "pipe", "null"] | Path
    executor: bool | Literal["all"]
    cap_store: bool | CapStore
    capabilities: Mapping[str, Any] | None


def is_isolated(isolation: str) -> bool:
    """Whether a process is to have an operating-system process to itself. Raises `LocalError`."""
    if isolation not in ("shared", "process"):
        raise LocalError(f"invalid isolation {isolation!r}; choose 'shared' or 'process'")
    return isolation == "process"


def capability_of(value: Any) -> Any:
    """The capability that a channel, a process or another object of wetware has; else the value.

    One that an object of the caller's has is not looked for: the object may keep it to itself.
    """
    from wetware.capnp.client import Client
    from wetware.capnp.runtime import Server

    ours = any(kind.__module__.startswith("wetware.") for kind in type(value).__mro__)
    if ours and not isinstance(value, Client | Server):
        for name in ("capability", "client"):
            if isinstance(found := getattr(value, name, None), Client | Server):
                return found
    return value
