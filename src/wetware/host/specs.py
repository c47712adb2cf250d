"""The keyword arguments of functions, for editors and type checkers.

`python3 make.py options` writes this from `spawn/options.py`. Do not edit it.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Literal

from wetware.services.host_spec import HostSpec
from wetware.spawn.spec import HostActorSpec, SpawnSpec

if TYPE_CHECKING:
    from collections.abc import Callable

    from wetware.host.process import Process
    from wetware.host.web_applications import ServeSettings


class NodeSpawnSpec(SpawnSpec, HostSpec, total=False):
    """The options of `Node.spawn`: those of `SpawnSpec` and `HostSpec`, and the following.

    Attributes:
        serve: The `HOST:PORT` on its node at which the program serves HTTP (`docs/guides/serving.md`), or a
            `Serve`, which has more settings. One process then represents all that run the program.
        channel: The kind of descriptor 3, the process's channel to its spawner (see `Process.channel`). It is
            "stream"; "listener", from which the program accepts that one stream as if from a socket; "none";
            or "auto", which is a listener if the program imports `sock_accept`, and else a stream.
            Directories start at descriptor 4, or at 3 with "none" or if the process's session would be empty.
        raw: Whether the spawner gets the raw bytes of the process's channel (`Process.channel`). Otherwise
            the channel carries Cap'n Proto RPC to the guest's session.
        trace: Called with one line per RPC message of the process. It shows the caller and the method, but
            never values.
        parent: The parent process or its pid. The new process is killed when its parent ends. A `Process`
            that has ended is rejected; an unknown pid means process 1, whose children end with the node.
        link: A process to link to before the first instruction runs, so that if either process exits, the
            other is killed.
    """

    serve: str | ServeSettings | None
    channel: Literal["auto", "listener", "stream", "none"]
    raw: bool
    trace: Callable[[str], None] | None
    parent: Process | int
    link: Process | None


class NodeActorSpec(NodeSpawnSpec, HostActorSpec, total=False):
    """The options of `Node.actor`: those of `NodeSpawnSpec` and `HostActorSpec`."""
