"""Operations on the embedded store: status, removal of members, recovery, readiness and stopping."""

from __future__ import annotations

import asyncio
import contextlib
import logging
from typing import TYPE_CHECKING, Any, Final

from wetware.cluster.core.versions import nodes_before
from wetware.errors import LocalError, RemoteError, WetwareError
from wetware.kv.core import keyspace
from wetware.kv.core.group import (
    DEFAULT_VOTER_COUNT,
    EXTERNAL_STORES,
    VOTER_LOST_AFTER_SECONDS,
    ReplicaState,
    choose_route,
    next_change,
)
from wetware.kv.core.reserve import size_warnings
from wetware.kv.core.status_notes import REFUSED_PREFIX

if TYPE_CHECKING:
    from collections.abc import Callable

    from wetware.base.versions import Version
    from wetware.kv.cluster_store import ClusterStore
    from wetware.kv.external import ExternalEngine
    from wetware.kv.external_address import ExternalAddress
    from wetware.kv.store_neighbours import StoreNeighbours

__all__ = ["Operations"]

REPORT_TIMEOUT_SECONDS: Final = 2.0
READY_TIMEOUT_SECONDS: Final = 3.0
STORE_SWITCH_TIMEOUT_SECONDS: Final = 15.0
MAX_STOP_DELAY_SECONDS: Final = 15.0
"""How long a stopping node waits for new voters. Its work may have taken the grace period already."""
_STOP_POLL_INTERVAL_SECONDS: Final = 0.1
_CATCHING_UP: Final = "it is still fetching the blobs that the store references: replace no other node yet"

_log: Final = logging.getLogger("wetware.store")


class Operations:
    """Administrative operations on the key-value store: status, recovery and member removal."""

    def __init__(self, store: ClusterStore, neighbours: StoreNeighbours) -> None:
        self._store = store
        self._neighbours = neighbours
        self._ready_member_id: int | None = None
        self._member_id_at_start = (store.replica_state or ReplicaState()).member

    def report(self) -> dict[str, Any]:
        """Return a description of this node's replica, as the response to `Member.report`."""
        own = self._store.own
        space = None if own.engine is None else own.engine.keyspace
        sizes = {} if space is None else {"revision": space.revision, "keys": len(space), "bytes": space.size}
        problems = [*own.problems(), *self._neighbours.policy_problems()]
        if self._store.blobs.is_catching_up:
            problems.append(_CATCHING_UP)
        if own.engine is not None and own.engine.node.member.is_leader():  # all replicas have the same size
            problems += size_warnings(own.engine.keyspace.size, keyspace.MAX_STORE_BYTES)
        passed_over = [] if own.leader is None else sorted(own.leader.passed_over)
        return {**sizes, "problems": problems, "passed_over": passed_over}

    async def _query(self, peer: str) -> tuple[dict[str, Any], Any]:
        """Return a node's row in the status report, and its Raft status if it has a replica."""
        copy, raft, report = self._neighbours.replicas().get(peer), None, None
        row = {"peer": peer, "name": self._neighbours.name(peer), "role": "spare", "reachable": False}
        if copy is not None and copy.store:  # otherwise a voter that does not respond would be listed twice
            row["member"] = copy.member
        with contextlib.suppress(WetwareError, TimeoutError):
            async with asyncio.timeout(REPORT_TIMEOUT_SECONDS):
                try:
                    member = await self._neighbours.member(peer)
                except RemoteError as error:
                    me = self._neighbours.me
                    problem = (
                        f"{REFUSED_PREFIX} {me} ({error}), so requests through that node fail: set "
                        f'grant = "all" under [accounts."{me}"] in the policy of every node'
                    )
                    row["problems"] = [problem]
                    raise
                row["reachable"] = True
                if copy is not None and copy.store:
                    raft = (await (await self._neighbours.replica_connector(peer).raft()).status()).status
                report = await member.report()
        if report is not None:
            row |= {"revision": report.revision, "keys": report.keys, "bytes": report.bytes}
            row["problems"] = list(report.problems)
        return row, raft

    async def status(self) -> dict[str, Any]:
        """Return the result of `Store.status`. It needs no quorum, and creates no store."""
        neighbours, address, external = self._neighbours, self._store.address, self._store.external
        if address is not None and external is not None:
            return await self._external_status(address.store_id, external)
        copies, problems = await neighbours.confirmed_replicas(), list[str]()
        try:
            self._store.own.check_known_store_is_reachable(copies)
            if problem := neighbours.seed_problem():
                problems.append(problem)
            elif copies:
                choose_route(neighbours.me, copies, neighbours.votes())
        except WetwareError as error:
            problems.append(str(error))
        # Nodes without a replica are listed only if they have a problem.
        everyone = await asyncio.gather(*map(self._query, sorted({*copies, *neighbours.admitted_peers()})))
        answers = [(row, raft) for row, raft in everyone if row["peer"] in copies or row.get("problems")]
        rows, votes = [row for row, _ in answers], neighbours.votes()
        for row in rows:
            row["vote"] = votes.get(row["peer"], "")
        ignored = sorted(neighbours.unadmitted_peers())
        rows += [{"peer": peer, "name": neighbours.name(peer), "role": "not admitted"} for peer in ignored]
        if problems:  # nodes of different stores have met: a recovery would only add another one
            for row in rows:
                row["problems"] = [each for each in row.get("problems", ()) if "ww kv recover" not in each]
        known = [(row, raft) for row, raft in answers if raft is not None]
        if not known:
            return {"store": self._store.own.known_store_id, "nodes": rows, "problems": problems}
        first, best = max(known, key=lambda it: (it[1].leader == it[1].id, it[1].term, it[1].committed))
        roles = dict.fromkeys(best.learners, "learner") | dict.fromkeys(best.voters, "voter")
        if best.leader == best.id:
            roles[best.id] = "leader"
        elif not problems:
            advice = (
                ": start its unreachable voters, or check the network; "
                "run `ww kv recover` only if they are lost for good"
            )
            reachable = {row.get("member") for row in rows if row.get("reachable")}
            if reachable.issuperset(best.voters):  # a recovery would not help
                advice = ", although all voters are reachable: see their warnings, or wait for the election"
            elif neighbours.outdated_replicas():
                advice = ", because other voters run an outdated version: upgrade them"
            problems.append(f"the store has no leader{advice}")
        for row, raft in answers:
            row["role"] = roles.pop(row.get("member", 0), "spare")
            row["lag"] = (
                0 if raft is None or row["role"] == "spare" else max(best.committed - raft.applied, 0)
            )
        guard = self._store.own.guard
        for member, role in roles.items():
            incarnations = None if guard is None else guard.history.get(member)
            names = {} if incarnations is None else {"peer": incarnations.peer, "name": incarnations.name}
            if (
                copies.get(names.get("peer", ""), ReplicaState()).store not in EXTERNAL_STORES
            ):  # else it is listed already
                rows.append({**names, "member": member, "role": role, "reachable": False})
        return {"store": copies[first["peer"]].store, "nodes": rows, "problems": problems}

    async def _external_status(self, store_id: str, engine: ExternalEngine) -> dict[str, Any]:
        (servers, problems), system = await engine.status(), EXTERNAL_STORES[store_id]
        rows = [{"name": each.name, "role": each.role, "reachable": not each.error} for each in servers]
        problems += [f"{system} at {each.name}: {each.error}" for each in servers if each.error]
        others = {copy.store for copy in self._neighbours.replicas().values()} - {store_id}
        problems += [
            f"some nodes use {system} for the store, and others {EXTERNAL_STORES[other]}: start all with the "
            "same --store"
            for other in others & EXTERNAL_STORES.keys()
        ]
        return {"store": store_id, "nodes": rows, "problems": self._neighbours.policy_problems() + problems}

    async def nodes_before(self, version: Version) -> list[str]:
        """See `StoreService.nodes_before`."""
        await self._neighbours.wait_for_discovery()  # an older node may not have been heard yet
        return nodes_before(self._neighbours.granted_heartbeats(), version)

    def _refuse_if_external(self, advice: Callable[[ExternalAddress], str]) -> None:
        if (address := self._store.address) is not None:
            system = EXTERNAL_STORES[address.store_id]
            raise LocalError(f"the store is in {system}, which manages its own members: {advice(address)}")

    async def recover(self) -> str:
        """Start a new store from the newest reachable replica, and return its id.

        Raises:
            LocalError: the store has a quorum, so a recovery would lose acknowledged writes.
        """
        self._refuse_if_external(lambda address: address.how_to_recover)
        store = await self._recover_from_newest_replica()
        # Until the other survivors have dropped the old store, calls would fail with `TwoStoresError`.
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(STORE_SWITCH_TIMEOUT_SECONDS):
                while {c.store for c in self._neighbours.replicas().values()} - {""} != {store}:  # noqa: ASYNC110
                    await asyncio.sleep(0.1)
        return store

    async def _recover_from_newest_replica(self) -> str:
        neighbours, own, me = self._neighbours, self._store.own, self._neighbours.me
        store = (own.state or ReplicaState()).store
        replicas = {p: c for p, c in neighbours.replicas().items() if c.store and store in ("", c.store)}
        status = None if own.engine is None else own.engine.node.status()
        if status is not None and [*status.voters, *status.learners] == [status.id]:
            return await own.recover()  # the only member has every write
        if any(await asyncio.gather(*map(neighbours.has_quorum, replicas))):
            raise LocalError(
                "the store has a quorum, so recovery is unnecessary and could lose acknowledged writes: "
                "see `ww kv status`, and use `ww kv remove` for members that are lost"
            )
        rows = [row for row, _ in await asyncio.gather(*map(self._query, replicas)) if row["reachable"]]
        newest = max(rows, key=lambda row: (row.get("revision", 0), row["peer"] == me), default=None)
        # The revisions of diverged histories are not comparable: the operator has chosen this node.
        if newest is None or newest["peer"] == me or (own.guard is not None and own.guard.conflicts):
            return await own.recover()
        handle = (await (await neighbours.member(newest["peer"])).store()).store
        return (await handle.recover()).store

    async def remove(self, member: int) -> None:
        """Remove a member from the group. Raises `LocalError` if the store would lose its quorum."""
        self._refuse_if_external(lambda address: address.how_to_remove)
        await self._store.get(())  # fails with the usual advice if there is no quorum
        rows = (await self.status()).get("nodes", [])
        members = {row["member"]: row for row in rows if row["role"] in ("leader", "voter", "learner")}
        if member not in members:
            raise LocalError(f"{member:x} is not a member of the store: see `ww kv status`")
        left = [row for each, row in members.items() if each != member and row["role"] != "learner"]
        reachable = [row for row in left if row["reachable"]]
        if len(reachable) <= len(left) // 2:
            raise LocalError(
                f"removing member {member:x} would leave the store without a quorum ({len(reachable)} of "
                f"{len(left)} voters reachable): first add a node, or remove the unreachable voters"
            )
        await (await self._neighbours.member(reachable[0]["peer"])).remove(member=member)

    async def wait_for_new_voters(self, grace: float) -> None:
        """Delay this node's stop while the store is gaining the voters with which it can lose a node."""
        loop = asyncio.get_running_loop()
        deadline = loop.time() + min(grace, MAX_STOP_DELAY_SECONDS)
        while grace and (reason := await self._needed_reason()):
            if loop.time() >= deadline:
                _log.warning("this node stops although %s: start it again if the store is unusable", reason)
                return
            await asyncio.sleep(_STOP_POLL_INTERVAL_SECONDS)

    async def _needed_reason(self) -> str:
        """Return why the store needs this member for a moment longer; "" if waiting would not help."""
        own, neighbours = self._store.own, self._neighbours
        if own.engine is None or own.state is None or own.failure:
            return ""
        status, abstaining = own.engine.node.status(), neighbours.abstaining()
        willing = {
            peer: copy.member
            for peer, copy in neighbours.replicas().items()
            if copy.store in ("", own.state.store) and peer not in abstaining
        }
        if len(willing) < DEFAULT_VOTER_COUNT or not set(willing.values()).issuperset(status.voters):
            return ""
        if len(status.voters) < DEFAULT_VOTER_COUNT:
            return f"the store has only {len(status.voters)} of {DEFAULT_VOTER_COUNT} voters"
        others = [peer for peer, member in willing.items() if member in status.voters and member != status.id]
        if own.is_voter and any(await asyncio.gather(*map(self._is_catching_up, others))):
            return "a new voter is still fetching the store's blobs"
        return ""

    async def _is_catching_up(self, peer: str) -> bool:
        with contextlib.suppress(WetwareError, TimeoutError):
            async with asyncio.timeout(REPORT_TIMEOUT_SECONDS):
                return _CATCHING_UP in list((await (await self._neighbours.member(peer)).report()).problems)
        return False

    async def not_ready_reason(self) -> str:
        """Return why this node is not ready, or "" once its replica has caught up.

        While a node is not ready, stopping another node could make the store lose its quorum.
        """
        copy, own = self._store.replica_state, self._store.own
        if failure := own.failure:
            self._ready_member_id = None
            return failure
        # Readiness is not withdrawn with the quorum: programs still run, and load balancers need the node.
        if copy is None or copy.store in EXTERNAL_STORES or self._ready_member_id == copy.member:
            return ""
        try:
            async with asyncio.timeout(READY_TIMEOUT_SECONDS):
                await self._neighbours.wait_for_discovery()
                own.check_known_store_is_reachable(self._neighbours.replicas())
                if not self._store.exists:
                    return ""
                revision = (await self._store.get(()))[1]
                rows = (await self.status())["nodes"]
                passed_over = self._neighbours.abstaining()
                for leader in (row["peer"] for row in rows if row["role"] == "leader"):
                    report = await (await self._neighbours.member(leader)).report()
                    passed_over.update(report.passed_over)
        except TimeoutError:
            return "this node's replica of the store has not caught up"
        except WetwareError as error:
            return str(error)
        member = (own.state or copy).member  # the node may have joined the store meanwhile
        voters = [row["member"] for row in rows if row["role"] in ("leader", "voter")]
        lost = {row["member"] for row in rows if "member" in row and not row["reachable"]}
        if own.is_voter or member in voters:  # the leader knows of a promotion before this node does
            if reason := await self._voter_not_ready_reason(revision, lost):
                return reason
        else:
            copies = self._neighbours.replicas()
            learners = [row["member"] for row in rows if row["role"] == "learner"]
            store = next((each.store for each in copies.values() if each.member in voters), "")
            silent = dict.fromkeys(lost, VOTER_LOST_AFTER_SECONDS)
            change = next_change(store, voters, learners, copies, silent, passed_over=passed_over)
            if change is not None and change.goal != "gone":
                return "this node is joining the store"
        self._ready_member_id = member
        return ""

    async def _voter_not_ready_reason(self, revision: int, unreachable: set[int]) -> str:
        """Return why this voter is not ready, given the store's revision and its unreachable members."""
        own = self._store.own
        # A replica that has failed is reopened periodically, and meanwhile others serve the read.
        if own.engine is None or not own.is_voter or own.engine.keyspace.revision < revision:
            return "this node's replica of the store has not caught up"
        # A replacement votes before the lost voter is removed. Until then, the quorum is one larger, so
        # stopping another node would lose it.
        status = own.engine.node.status()
        is_new_member = status.id != self._member_id_at_start
        if is_new_member and len(status.voters) % 2 == 0 and not unreachable.isdisjoint(status.voters):
            return "the store has not yet removed the unreachable voter that this node replaces"
        if not await self._store.blobs.wait_caught_up():
            return "this node is fetching the blobs that the store references"
        return ""
