"""The keyword arguments of functions, for editors and type checkers.

`python3 make.py options` writes this from `spawn/options.py`. Do not edit it.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from wetware.services.host_spec import HostSpec
from wetware.spawn.spec import HostActorSpec, SpawnSpec

if TYPE_CHECKING:
    from wetware.client.remote_process import RemoteProcess
    from wetware.serving.settings import Serve
    from wetware.spawn.actors import Actor


class RemoteSpawnSpec(SpawnSpec, HostSpec, total=False):
    """The options of `RemoteNode.spawn`: those of `SpawnSpec` and `HostSpec`, and the following.

    Attributes:
        view: Whether to grant the node's view of the cluster.
        serve: The `HOST:PORT` on its node at which the program serves HTTP (`docs/guides/serving.md`), or a
            `Serve`, which has more settings. One process then represents all that run the program.
        numbered: Whether the arguments start with the pid, the parent's pid and the CID, as programs for the
            Go middleware expect. The process's name is then used only for display.
        parent: A process on the same node. The new process ends when its parent does.
        link: A process on any node of the cluster. If either process exits, the other ends too.
        detached: Whether the process keeps running after its last capability is released.
    """

    view: bool
    serve: str | Serve | None
    numbered: bool
    parent: RemoteProcess | Actor | None
    link: RemoteProcess | Actor | None
    detached: bool


class RemoteActorSpec(RemoteSpawnSpec, HostActorSpec, total=False):
    """The options of `RemoteNode.actor`: those of `RemoteSpawnSpec` and `HostActorSpec`."""
