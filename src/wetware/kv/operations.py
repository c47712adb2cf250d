"""Operations on the embedded store: status, removal of members, and readiness."""

from __future__ import annotations

import asyncio
import contextlib
from typing import TYPE_CHECKING, Any, Final

from wetware.errors import LocalError, RemoteError, WetwareError
from wetware.kv.core.group import ETCD, LOST, next_change, where
from wetware.kv.etcd import EtcdEngine

if TYPE_CHECKING:
    from wetware.kv.cluster_store import ClusterStore
    from wetware.kv.store_neighbours import StoreNeighbours

__all__ = ["Operations"]

REPORT_TIMEOUT_SECONDS: Final = 2.0
READY_TIMEOUT_SECONDS: Final = 3.0


class Operations:
    """The operations of one node in a cluster."""

    def __init__(self, store: ClusterStore, neighbours: StoreNeighbours) -> None:
        self._store = store
        self._neighbours = neighbours
        self._ready_as: int | None = None

    def report(self) -> dict[str, Any]:
        """Describe this node's replica; the result of `Member.report`."""
        own = self._store.own
        space = None if own.engine is None else own.engine.keyspace
        sizes = {} if space is None else {"revision": space.revision, "keys": len(space), "bytes": space.size}
        return {**sizes, "problems": [*own.problems(), *self._neighbours.policy_problems()]}

    async def _ask(self, peer: str) -> tuple[dict[str, Any], Any]:
        """Return a node's row of the status, and its Raft status if it has one."""
        copy, raft, report = self._neighbours.copies().get(peer), None, None
        row = {"peer": peer, "name": self._neighbours.name(peer), "role": "spare", "reachable": False}
        with contextlib.suppress(WetwareError, TimeoutError):
            async with asyncio.timeout(REPORT_TIMEOUT_SECONDS):
                try:
                    member = await self._neighbours.member(peer)
                except RemoteError as error:
                    me = self._neighbours.me
                    problem = (
                        f"it rejects node {me} ({error}), so requests through that node fail: add "
                        f'[accounts."{me}"] with grant = "all" to the policy of every node'
                    )
                    row["problems"] = [problem]
                    raise
                row["reachable"] = True
                if copy is not None and copy.store:
                    row["member"] = copy.member
                    raft = (await (await self._neighbours.holder(peer).raft()).status()).status
                report = await member.report()  # last: earlier versions do not have it
        if report is not None:
            row |= {"revision": report.revision, "keys": report.keys, "bytes": report.bytes}
            row["problems"] = list(report.problems)
        return row, raft

    async def status(self) -> dict[str, Any]:
        """Return the result of `Store.status`. It needs no quorum, and founds no store."""
        neighbours, copy = self._neighbours, self._store.copy
        if copy is not None and copy.store == ETCD:
            return {"store": ETCD, "problems": [*await self._etcd_problems(), *neighbours.policy_problems()]}
        copies, problems = neighbours.copies(), []
        if copies:
            try:
                where(neighbours.me, copies)
            except WetwareError as error:
                problems.append(str(error))
        # Nodes without a replica are listed only if they have a problem.
        everyone = await asyncio.gather(*map(self._ask, sorted({*copies, *neighbours.granted()})))
        answers = [(row, raft) for row, raft in everyone if row["peer"] in copies or row.get("problems")]
        rows = [row for row, _ in answers]
        ignored = sorted(neighbours.ignored())
        rows += [{"peer": peer, "name": neighbours.name(peer), "role": "not admitted"} for peer in ignored]
        known = [(row, raft) for row, raft in answers if raft is not None]
        if not known:
            return {"nodes": rows, "problems": problems}
        first, best = max(known, key=lambda it: (it[1].leader == it[1].id, it[1].term, it[1].committed))
        roles = dict.fromkeys(best.learners, "learner") | dict.fromkeys(best.voters, "voter")
        if best.leader == best.id:
            roles[best.id] = "leader"
        else:
            problems.append("the store has no leader: start its unreachable voters, or run `ww kv recover`")
        for row, raft in answers:
            row["role"] = roles.pop(row.get("member", 0), "spare")
            row["lag"] = (
                0 if raft is None or row["role"] == "spare" else max(best.committed - raft.applied, 0)
            )
        guard = self._store.own.guard
        for member, role in roles.items():
            lineage = None if guard is None else guard.history.get(member)
            names = {} if lineage is None else {"peer": lineage.peer, "name": lineage.name}
            rows.append({**names, "member": member, "role": role, "reachable": False})
        return {"store": copies[first["peer"]].store, "nodes": rows, "problems": problems}

    async def _etcd_problems(self) -> list[str]:
        try:
            engine = await self._store.engine()
            assert isinstance(engine, EtcdEngine), "the store is in etcd"
            return [problem] if (problem := await engine.compactor.problem()) else []
        except WetwareError as error:
            return [str(error)]

    async def remove(self, member: int) -> None:
        """Remove a member from the group. Raises `LocalError` if that would cost the store its quorum."""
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

    async def not_ready(self) -> str:
        """Return why stopping another node now could cost the quorum; empty once this node has caught up."""
        copy = self._store.copy
        # Readiness is not withdrawn with the quorum: programs still run, and load balancers need the node.
        if copy is None or copy.store == ETCD or self._ready_as == copy.member:
            return ""
        try:
            async with asyncio.timeout(READY_TIMEOUT_SECONDS):
                while not self._neighbours.acquainted():  # noqa: ASYNC110 - there is no event for it
                    await asyncio.sleep(0.05)
                if not self._store.exists:
                    return ""
                await self._store.get(())
                rows = (await self.status())["nodes"]
        except TimeoutError:
            return "this node's replica of the store has not caught up"
        except WetwareError as error:
            return str(error)
        if self._store.own.votes:
            if not await self._store.blobs.caught_up():
                return "this node is fetching the blobs that the store names"
        else:
            copies = self._neighbours.copies()
            voters = [row["member"] for row in rows if row["role"] in ("leader", "voter")]
            learners = [row["member"] for row in rows if row["role"] == "learner"]
            lost = {row["member"]: LOST for row in rows if "member" in row and not row["reachable"]}
            store = next((each.store for each in copies.values() if each.member in voters), "")
            change = next_change(store, voters, learners, copies, lost)
            if change is not None and change.goal != "gone":
                return "this node is joining the store"
        self._ready_as = copy.member
        return ""
