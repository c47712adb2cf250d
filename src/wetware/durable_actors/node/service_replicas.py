"""Runs a class's turns for as long as this node runs a replica of its service.

The replica's own process only loads the class, so that a broken update is rolled back. The processes of the
turns are its children: they end with it, and write to its log.
"""

from __future__ import annotations

import contextlib
from functools import partial
from typing import TYPE_CHECKING, cast

from wetware.durable_actors.core.records import ClassKeys, checked_class_name
from wetware.durable_actors.deployment import ClassSettings
from wetware.durable_actors.granted import ActorGrant
from wetware.durable_actors.node.turn_process import Launched
from wetware.errors import WetwareError
from wetware.schema.actors_capnp import Turns
from wetware.services.reuse_labels import combined_label
from wetware.spawn.options import Kind, Options, changed
from wetware.work.core.records import is_actor_grant
from wetware.work.core.replicas import RunId
from wetware.work.node.named_objects import DEFAULT_CALL_TIMEOUT_SECONDS
from wetware.work.node.names import resolve_spec
from wetware.work.stored_spec import read_stored_spec

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Collection, Sequence

    from wetware.durable_actors.node.hosts import Hosts, RunningClass
    from wetware.durable_actors.node.turn_process import TurnCalls
    from wetware.work.core.replicas import ReadyReplica
    from wetware.work.node.actor_replicas import StartedReplica

__all__ = ["ServiceReplicas"]


class ServiceReplicas:
    """Implements `ActorHosts` (`work/node/actor_replicas.py`)."""

    def __init__(self, hosts: Hosts, holds_lease: Callable[[int], bool]) -> None:
        self._hosts = hosts
        hosts.router.holds_lease = holds_lease

    def set_replicas(self, account: str, name: str, replicas: Sequence[ReadyReplica] | None) -> None:
        """See `ActorHosts`."""
        if replicas is None:
            self._hosts.forget(account, name)
        else:
            self._hosts.set_replicas(account, name, replicas)

    def known_classes(self) -> Collection[tuple[str, str]]:
        """See `ActorHosts`."""
        return list(self._hosts.classes)

    def run_turns(self, replica: StartedReplica) -> RunningClass:
        """See `ActorHosts`."""
        options = read_stored_spec(replica.version.spec, Kind.SERVICE)
        stored, timeout = options.grants or {}, cast("float | None", options.call_timeout)
        actors = {
            variable: ActorGrant.read(each) for variable, each in stored.items() if is_actor_grant(each)
        }
        others = changed(
            options, grants={variable: stored[variable] for variable in stored.keys() - actors.keys()}
        )
        if options.isolation == "account" or options.isolation_label or replica.session.must_reuse_workers:
            # `resolve_spec` sees neither the grants of actors, nor the one that a class has on itself.
            label = combined_label(options.isolation_label, replica.place.name, stored)
            others = changed(others, isolation_label=label)
        keys = ClassKeys(replica.place.account, checked_class_name(replica.place.name))
        return self._hosts.run_class(
            keys,
            RunId(replica.place.key_as_int, replica.fence),
            ClassSettings.read(replica.version.actor),
            actors,
            DEFAULT_CALL_TIMEOUT_SECONDS if timeout is None else timeout,
            partial(_launch, replica, partial(self._hosts.seeded, others, keys)),
        )


async def _launch(
    replica: StartedReplica, seeded: Callable[[], Awaitable[Options]], calls: TurnCalls
) -> Launched:
    stored = await seeded()
    options = await resolve_spec(replica.session, stored, calls.next_key, job_account=replica.place.account)
    options = changed(
        options,
        name=replica.version.name,
        capabilities={**(options.capabilities or {}), **calls.capabilities()},
        parent=replica.process,
        serve=None,  # an account can write it into the record
        stdout="inherit",
        stderr="inherit",
    )
    process = await replica.session.spawn_with(replica.program, options, "process")

    def kill() -> None:
        with contextlib.suppress(WetwareError):
            process.capability.kill()

    try:
        # Without the timeout of a request: imports can take long, and the replica has survived them.
        offered = (await process.capability.bootstrap()).capability
    except BaseException:
        kill()
        raise
    return Launched(offered._as(Turns), kill, process.monitor)  # noqa: SLF001 - the way to cast a capability
