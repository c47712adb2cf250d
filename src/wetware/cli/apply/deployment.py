"""Plans and makes the changes that bring the cluster in line with an application file.

Invariants:

1. Nothing is written until every call has passed a dry run, and some node accepts each new version of a queue
   or function.
2. The plan comes from the cluster's records, so a repetition finishes an interrupted deployment.
3. Only `delete_jobs` leads to a call that can delete jobs or results. No call ends a durable function.
   Only `delete_actors` leads to one that deletes the data of a class.

Tests: `tests/cli/test_cli_apply.py`.
"""

from __future__ import annotations

import contextlib
from collections import Counter
from dataclasses import dataclass, field, replace
from functools import partial
from typing import TYPE_CHECKING, Literal

import click

from wetware.admin.command_error import CommandError
from wetware.cli.apply.acceptance import check_accepted
from wetware.cli.apply.calls import Call, prepare_call
from wetware.cli.apply.differences import changes_since, differences, isolation_of, kind_of
from wetware.cli.apply.replica_checks import port_holder_hint, reasons_to_restart, secret_hint
from wetware.cli.apply.verdict import process_age, wait_for_verdict
from wetware.errors import BrokenError, LocalError, RemoteError, WetwareError
from wetware.work.access import ClientAccess
from wetware.work.answers import delete_keys_with_prefix
from wetware.work.core.records import PROGRAM_KEY, QUEUE_CLAIM_KEY, QUEUE_CONFIG_KEY
from wetware.work.core.replicas import PLACEMENT_KEY, REPLICA_PREFIX, VERSION_PREFIX
from wetware.work.core.replicas import Service as DesiredState
from wetware.work.dry_run import DryRunAccess
from wetware.work.jobs import Jobs
from wetware.work.ownership import KINDS, Owner, Owners, Part
from wetware.work.services import Service

if TYPE_CHECKING:
    from wetware.cli.apply.application_file import ApplicationFile
    from wetware.cluster_client import ClusterClient
    from wetware.kv.client import Store

__all__ = ["Change", "Deployment"]


@dataclass(slots=True)
class Change:
    """What happens to one part. `error` is the reason why it does not run as declared."""

    part: Part
    action: Literal["create", "update", "unchanged", "remove", "keep"]
    details: list[str] = field(default_factory=list)
    addresses: list[str] = field(default_factory=list)
    error: str = ""


@dataclass(slots=True)
class _Step:
    """A planned call, and its progress.

    Attributes:
        writes: the records that its dry run has written.
        restart: whether a service's replicas are replaced even if its settings are the same.
        version: the version of a service that counts as this release; 0 while only `service` knows it.
        record: the record that defines the part in this release.
    """

    call: Call
    owner: Owner
    writes: dict[str, bytes]
    restart: bool = False
    service: Service | None = None
    version: int = 0
    record: bytes = b""


class Deployment:
    """One run of `ww apply`.

    Attributes:
        changes: the outcome so far, by part.
        kinds: the kind of table of each of those parts, which is "actor" for a service that is a class.
    """

    def __init__(self, client: ClusterClient, application: ApplicationFile) -> None:
        self._client = client
        self._application = application
        self._access = ClientAccess(client)
        self._owners = Owners(self._access)
        self._steps: list[_Step] = []
        self.changes: dict[Part, Change] = {}
        self.kinds = {each.part: each.kind for each in application.declarations}

    async def plan(self) -> None:
        """Check all declarations, and compare them with the cluster. Raises `CommandError`."""
        application = self._application
        await self._owners.load()
        secrets: list[tuple[tuple[str, ...], str]] = [(("secrets",), name) for name in application.secrets]
        for declared in application.declarations:
            try:
                call = await prepare_call(self._client, declared, application.folder)
                is_omitted = declared.words.keys().isdisjoint(("isolation", "isolated"))
                stays_isolated = await isolation_of(self._access, call.part) if is_omitted else {}
                call.arguments.update(stays_isolated)
                if not is_omitted:
                    call.arguments.setdefault("isolation", "shared")  # for `isolated = false`
                if label := declared.words.get("isolation_label"):
                    call.arguments["isolation_label"] = label[0]
                await self._plan_call(call)
                if stays_isolated:
                    self.changes[call.part].details.append('stays isolated; isolation = "shared" ends that')
                secrets += [((*declared.path, key), name) for key, name in call.secrets(declared.words)]
            except BrokenError, RemoteError:  # not a fault of the file
                raise
            except (WetwareError, click.ClickException) as error:
                application.report(declared.path_of_cause(str(error)), str(error))
        existing = await self._client.secrets.revisions() if secrets else {}
        for path, name in secrets:
            if name not in existing:
                application.report(path, f"there is no secret {name!r}: store it with `ww secret set`")
        application.raise_problems()
        self.kinds |= {part: await kind_of(self._access, part) for part in self.leftovers}
        await self._check_accepted()
        for step in self._steps:
            if step.version:
                await self._plan_restart(step, existing)

    async def _check_accepted(self) -> None:
        for declared, step in zip(self._application.declarations, self._steps, strict=True):
            part = declared.part
            try:
                for key, value in step.writes.items() if self.changes[part].action != "unchanged" else ():
                    await check_accepted(self._client, key, value)
            except LocalError as error:
                self._application.report(declared.path, f"no node accepts it: {error}")
            except BrokenError as error:
                raise CommandError(
                    f"{part.kind} {part.full_name}: no reachable node accepts it: {error}",
                    hint="nothing was changed; check the nodes with `ww doctor`, and repeat `ww apply`",
                ) from None
        self._application.raise_problems()

    async def _plan_restart(self, step: _Step, revisions: dict[str, int]) -> None:
        change = self.changes[step.call.part]
        if reasons := await reasons_to_restart(self._access, step.call, step.version, revisions):
            step.restart, change.action = True, "update"
            change.details += reasons

    async def _plan_call(self, call: Call) -> None:
        part, dry_run = call.part, DryRunAccess(self._access)
        await call.send(self._client, dry_run)
        if part.kind == "queue" and await Part("service", part.name).read(self._access):
            raise LocalError("a service has this name: remove it first, or choose another name")
        current, owner = await part.read(self._access), await self._owners.owner_of(part)
        if current and not (owner and owner.is_tied):  # another deployment may just have created it
            owner = await self._latest_owner(part)
        if owner and owner.application != self._application.name:
            raise LocalError(
                f"it belongs to the application {owner.application!r}: remove it, or choose another name"
            )
        change = Change(part, "create")
        step = _Step(call, owner or Owner(self._application.name), dict(dry_run.writes))
        if current:
            details = await differences(self._access, part, current.value, dry_run.writes)
            change = Change(part, "update" if details else "unchanged", details)
            if part.kind == "service":
                step.version = DesiredState.read(current.value).version
            step.record = current.value
            if owner is None or not owner.is_tied:
                step.owner = replace(step.owner, adopted=True)
                details.append("existed before, so --prune will not remove it")
        declared = {each.part for each in self._application.declarations}
        for (
            each,
            noun,
        ) in call.granted_parts().items():  # not an error: another application may create it later
            if each not in declared and not await each.read(self._access):
                change.details.append(f"warning: no {noun} {each.name!r} in the file or the cluster")
        self.changes[part] = change
        self._steps.append(step)

    async def _latest_owner(self, part: Part) -> Owner | None:
        # Reloading `_owners` would make this run prune the new parts of a concurrent one.
        await (owners := Owners(self._access)).load()
        return await owners.owner_of(part)

    async def write(self) -> None:
        """Create and update the planned parts."""
        for step in self._steps:
            part, owner = step.call.part, step.owner
            action = self.changes[part].action
            if action == "create" and await part.read(self._access):  # it was made after the plan
                other = await self._latest_owner(part)
                owner = replace(owner, adopted=not (other and other.is_tied) or other.adopted)
            # An unchanged service has a write if that ends the report of a failed update.
            if action != "unchanged" or (part.kind == "service" and step.writes):
                try:
                    access = await self._owners.begin_change(part, owner, step.writes)
                    step.service = await step.call.send(self._client, access, restart=step.restart)
                    written = await part.read(self._access)
                    step.version, step.record = 0, written.value if written else b""
                except WetwareError as error:
                    with contextlib.suppress(WetwareError):
                        await self._owners.end_change(part, owner)
                    raise CommandError(
                        f"{self.kinds[part]} {part.full_name}: {error}",
                        hint="the application may be partly deployed: fix the cause, and repeat `ww apply`",
                    ) from None
            await self._owners.end_change(part, owner)

    async def wait_for_services(self) -> None:
        """Wait until each service is ready or has failed. Then check that no part was replaced meanwhile."""
        services = [step for step in self._steps if step.call.part.kind == "service"]
        for step in (*services, *services[:-1]):  # again, since one may fail while the next one starts
            if not self.changes[step.call.part].error:
                await self._wait_for_service(step)
        for step in self._steps:
            part = step.call.part
            if part.kind != "service" and (found := await changes_since(self._access, part, step.record)):
                self.changes[part].error = (
                    f"{part.full_name}: a newer change has overtaken this release ({'; '.join(found)}): "
                    "run one deployment at a time"
                )

    async def _wait_for_service(self, step: _Step) -> None:
        change = self.changes[step.call.part]
        service = step.service or Service(self._access, change.part.name)
        try:
            await wait_for_verdict(service, partial(process_age, self._client))
            state = await service.ready(version=step.version)
        except RemoteError as error:
            change.error = f"{error}{await port_holder_hint(self._access, step.call, str(error))}"
            change.error += secret_hint(change.details, str(error))
            change.addresses = []
            return
        step.version = state.version
        change.addresses = [each.address for each in state.copies if each.address]
        if any(each.detail for each in state.copies) and str(state) not in change.details:
            change.details.append(str(state))

    @property
    def leftovers(self) -> list[Part]:
        """The parts that are recorded for the application, and that the file no longer declares."""
        return [part for part in self._owners.parts_of(self._application.name) if part not in self.changes]

    def keep_leftovers_for_newer_release(self) -> None:
        """Report that nothing is pruned, because another deployment has started."""
        for part in self.leftovers:
            why = "not pruned, because another deployment has overtaken this one"
            self.changes[part] = Change(part, "keep", error=f"{part.full_name}: {why}: run one at a time")

    async def handle_leftovers(
        self, *, prune: bool, delete_jobs: bool, dry_run: bool, delete_actors: bool = False
    ) -> None:
        """Report the parts that the file no longer declares, and remove them if `prune` is set."""
        has_failed = any(each.error for each in self.changes.values())
        for part in sorted(self.leftovers, key=lambda part: -KINDS.index(part.kind)):
            owner = await self._owners.owner_of(part)
            if owner is None or owner.adopted or not owner.is_tied:
                if await part.read(self._access):
                    self.changes[part] = Change(part, "keep", ["not created by this application"])
                if not dry_run:
                    await self._owners.forget(part)
                continue
            if not prune:
                change = Change(part, "keep", ["not in the file; --prune removes it"])
            elif has_failed:  # the previous version of the service may need it
                change = Change(part, "keep", ["not pruned, because the release failed"])
            elif self.kinds[part] == "actor":
                kept = f"its data stays; `ww actor remove --purge {part.name}` deletes it"
                change = Change(part, "remove", ["with its data" if delete_actors else kept])
            else:
                change = await self._plan_removal(part, delete_jobs=delete_jobs)
            self.changes[part] = change
            users = [step.call.part.name for step in self._steps if part in step.call.granted_parts()]
            change.details += [f"warning: {name} still has a capability for it" for name in users]
            if change.action == "remove" and not dry_run:
                await self._owners.begin_removal(part, owner)
                await self._remove(part, delete_jobs=delete_jobs)
                if delete_actors and self.kinds[part] == "actor":
                    await self._client.actors[part.name].remove(purge=True)
                await self._owners.forget(part)

    async def _plan_removal(self, part: Part, *, delete_jobs: bool) -> Change:
        if part.kind != "queue":
            return Change(part, "remove")
        jobs = Jobs(self._access, part.name)
        for key in await jobs.schedules(packed=True):
            planned = self.changes.get(Part("schedule", key, part.name))
            if planned is None or planned.action != "remove":
                return Change(part, "keep", [f"its schedule {key!r} was not created by this application"])
        states = Counter([each.state async for each in jobs.states()])
        counts = ", ".join(f"{count} {state}" for state, count in states.items())
        if counts and not delete_jobs:
            return Change(part, "keep", [f"has jobs ({counts}); --delete-jobs removes it with them"])
        return Change(part, "remove", [f"with its jobs ({counts})"] if counts else [])

    async def _remove(self, part: Part, *, delete_jobs: bool) -> None:
        async def delete_queue_settings(work: Store) -> None:
            # Unlike `clear`, this spares a job that was added after the queue was found to be empty.
            store = work.narrowed(f"{part.name}/")
            await store.delete(QUEUE_CONFIG_KEY, PROGRAM_KEY)
            await delete_keys_with_prefix(store, QUEUE_CLAIM_KEY)

        if part.kind == "service":
            if await part.read(self._access):
                await Service(self._access, part.name).remove()
            else:  # an interrupted removal may have left these behind
                for prefix in (REPLICA_PREFIX, VERSION_PREFIX, PLACEMENT_KEY):
                    delete = partial(delete_keys_with_prefix, prefix=f"{part.name}/{prefix}")
                    await self._access.call_with_record_store(delete)
        elif part.kind == "schedule":
            await Jobs(self._access, part.queue).unschedule(part.name)
        elif part.kind == "function":
            await self._client.functions.unregister(part.name)
        elif delete_jobs:
            await Jobs(self._access, part.name).clear()
        else:
            await self._access.call_with_record_store(delete_queue_settings)
