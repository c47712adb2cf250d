"""The data that `ww ui` shows about nodes, processes and blobs."""

from __future__ import annotations

import time
from dataclasses import asdict
from itertools import groupby
from typing import TYPE_CHECKING, Final, TypedDict

from wetware.admin.accounts import Account, named_account, process_owners
from wetware.admin.descriptions import describe_process
from wetware.admin.nodes import parse_target
from wetware.admin.plurals import pluralize
from wetware.admin.processes import (
    compute_cpu_usage,
    in_tree_order,
    parent_addresses,
    supervision_json,
    with_waiting_children,
)
from wetware.admin.sandboxes import remove_sandbox, sandboxes_of
from wetware.dashboard.seen import changed_error
from wetware.services.blobs.client import blobs_of
from wetware.services.blobs.core.blob_cid import BlobCid
from wetware.spawn.lineage import printable
from wetware.tokens.client import GatewayReport, TokenAdmin
from wetware.work.node.last_output import OutputReader, text_of

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from wetware.admin.health import ClusterHealth
    from wetware.admin.nodes import Target
    from wetware.client.remote import RemoteNode
    from wetware.schema.blobs_capnp import Blob
    from wetware.spawn.process_info import ProcessInfo

__all__ = ["PROCESS_ACTIONS", "ClusterViews"]

PROCESS_ACTIONS: Final = ("kill", "pause", "resume")
MAX_TEXT_LENGTH: Final = 300
MAX_LOG_BYTES: Final = 64 * 1024
MIN_CPU_SAMPLE_SECONDS: Final = 1.0


class _BlobRow(TypedDict):
    key: str
    name: str
    size: int
    on: list[str]


class ClusterViews:
    """Builds the JSON for the web UI's cluster pages, and performs the UI's actions on them."""

    def __init__(self, health: ClusterHealth) -> None:
        self._health = health
        self._fleet = health.fleet
        self._samples: dict[str, tuple[float, Sequence[ProcessInfo]]] = {}  # the last one of each node

    async def _sample(
        self,
    ) -> tuple[dict[str, Sequence[ProcessInfo]], dict[str, str], dict[str, dict[int, float]]]:
        """Return by node: its processes, why it has not answered, and the CPU shares if they are known."""

        # Each node has its own time, because a node that stalls delays the end of the whole query.
        async def ask(node: RemoteNode) -> tuple[float, Sequence[ProcessInfo]]:
            listed = await node.ps()
            return time.monotonic(), listed

        rows = self._fleet.rows
        found, unreachable = await self._fleet.query_nodes_concurrently(rows, ask)
        before = {row.peer: self._samples[row.peer] for row in rows if row.peer in self._samples}
        self._samples, shares = before | found, {}
        for row in (row for row in rows if row.peer in before and row.peer in found):
            (then, old), (now, new) = before[row.peer], found[row.peer]
            seconds = max(now - then, MIN_CPU_SAMPLE_SECONDS)
            usages = compute_cpu_usage([row], {row.peer: old}, {row.peer: new}, seconds)
            shares[row.peer] = {usage.info.pid: usage.share for usage in usages}
        errors = {each.row.peer: each.why for each in unreachable}
        return {peer: listed for peer, (_, listed) in found.items()}, errors, shares

    async def state(self) -> dict[str, object]:
        """Return all nodes and their process trees, with the CPU usage since the previous call."""
        fleet, name = self._fleet, self._health.node_name
        await self._health.refresh()
        rows = fleet.rows
        found, errors, shares = await self._sample()
        totals = {peer: sum(each.values()) for peer, each in shares.items()}
        listed = with_waiting_children({row.peer: found.get(row.peer, ()) for row in rows})
        parents = parent_addresses(listed)
        processes = [
            {
                "key": f"{info.pid}@{peer}",
                "pid": info.pid if info.pid > 0 else None,
                "seen": _mark(info),
                "created": info.created,
                "address": f"{info.pid}@{name(peer)}",
                "short_address": f"{info.pid}@{fleet.short.get(peer, peer)}",
                "name": printable(info.name),
                "parent": parents.get(f"{info.pid}@{peer}"),
                "on": name(peer),
                "lead": lead,
                "command": _command(info),
                "state": info.state if info.pid > 0 else "restarting",
                "share": shares.get(peer, {}).get(info.pid),
                "memory": info.memory,
                **supervision_json(info),
            }
            for lead, peer, info in in_tree_order(listed)
        ]
        nodes = [
            {
                "key": row.peer,
                "peer": row.peer,
                "name": name(row.peer),
                "short": fleet.short.get(row.peer, row.peer),
                "host": row.host,
                "version": row.version,
                "commit": row.commit,
                "addresses": list(row.addresses),
                "path": row.path,
                "meta": [_shorten(entry) for entry in row.meta],
                "processes": len(found.get(row.peer, ())),
                "share": totals.get(row.peer),
                "memory": sum(info.memory for info in found.get(row.peer, ())),
                "store": row.has_store,
                "votes": row.is_voter,
                "why": errors.get(row.peer, ""),
            }
            for row in rows
        ]
        return {
            "summary": f"{pluralize(sum(map(len, found.values())), 'process', 'processes')} on "
            f"{pluralize(len(rows), 'node', 'nodes')}, {sum(totals.values()) * 100:.0f} % CPU",
            "problem": "; ".join(f"{name(peer)}: {error}" for peer, error in errors.items()),
            "time": time.monotonic(),
            "processes": processes,
            "nodes": nodes,
        }

    async def kv_store_status(self) -> dict[str, object]:
        """Return the members and the problems of the key-value store."""
        status = await self._health.kv_store_status()
        members = [
            {**row, "name": self._health.node_name(row["peer"]) or row["member"] or row["name"]}
            for row in status.nodes
        ]
        return {"store": status.store, "members": members, "problems": self._health.kv_store_problems(status)}

    async def gateways(self) -> dict[str, object]:
        """Return the gateways that the nodes know. Nodes that refuse to tell are left out."""

        async def reports(node: RemoteNode) -> list[GatewayReport]:
            return await TokenAdmin(node).gateways()

        found, _ = await self._fleet.query_nodes_concurrently(self._fleet.rows, reports)
        return {
            "gateways": [
                {**each, "on": self._health.node_name(peer)} for peer in found for each in found[peer]
            ]
        }

    async def blobs(self) -> dict[str, object]:
        """Return the blobs of all nodes, named ones first, and for an operator each account's totals."""

        async def list_blobs(node: RemoteNode) -> list[Blob]:
            return await blobs_of(node.session).list()

        found, _ = await self._fleet.query_nodes_concurrently(self._fleet.rows, list_blobs)
        blobs: dict[str, _BlobRow] = {}
        for peer, stored in found.items():
            for blob in stored:
                cid = str(BlobCid(bytes(blob.cid)))
                row = blobs.setdefault(cid, {"key": cid, "name": "", "size": blob.size, "on": []})
                row["name"] = row["name"] or _shorten(blob.name)
                row["on"].append(self._health.node_name(peer))
        totals, silent = await self._health.account_reports_by_node("blobs", self._fleet.rows)
        name = self._health.node_name
        accounts = [{**each, "node": name(peer)} for peer in totals for each in totals[peer]]
        return {
            "blobs": sorted(blobs.values(), key=lambda row: (not row["name"], row["name"], row["key"])),
            "accounts": sorted(accounts, key=lambda each: (each["owner"], each["account"], each["node"])),
            "uncounted": [f"{name(each.row.peer)}: {each.why}" for each in silent],
        }

    async def account(self, fields: Mapping[str, str]) -> dict[str, object]:
        """Return the id and name of `account`, or of the owner of `process` if its node tells."""
        if "process" not in fields:
            return (
                await named_account(self._health, fields.get("account") or self._health.account)
            ).to_json()
        target = parse_target(fields["process"])
        owners, _ = await process_owners(self._health, [r for r in self._fleet.rows if r.peer == target.node])
        return owners.get((target.node, target.pid), Account("")).to_json()

    async def output(self, target: str) -> dict[str, object]:
        """Return the latest output of the process `PID@NODE` in order, and how many bytes are left out."""
        process = await self._fleet.reconnecting_process(parse_target(target), ended=True)
        reader = OutputReader(process, MAX_LOG_BYTES, whole_lines=True)
        runs = groupby(await reader.read(final=True), lambda line: line.stderr)
        parts = [{"stderr": stderr, "text": text_of(list(lines))} for stderr, lines in runs]
        return {"parts": parts, "skipped": reader.skipped, "approximate": reader.is_approximate}

    async def stack(self, target: str) -> dict[str, object]:
        """Return where the threads and tasks of the Python process `PID@NODE` are."""
        process = await self._fleet.reconnecting_process(parse_target(target), ended=True)
        stack = await process.stack()
        return {"text": stack.format(), "unfolded": stack.format(all_frames=True)}

    async def ended(self, text: str) -> dict[str, object]:
        """Return the program and the exit reason of the process `PID@NODE`, which has ended."""
        info = await (await self._fleet.process(parse_target(text), ended=True)).info()
        return {
            "name": printable(info.name),
            "command": _command(info),
            "reason": "" if info.reason is None else str(info.reason),
            **supervision_json(info),
        }

    async def description(self, target: str) -> dict[str, object]:
        """Return the description of the process `PID@NODE`, as `ww describe --json` does."""
        return asdict(await describe_process(self._fleet, parse_target(target)))

    async def apply_action(self, action: str, target: Target, seen: str) -> None:
        """Apply one of `PROCESS_ACTIONS` to a process, unless it has changed since the page showed it."""
        # The node binds this capability to one process, so a later one with its pid cannot be hit.
        process = await self._fleet.process(target)
        if _mark(await process.info()) != seen:
            raise changed_error(f"process {target.pid}")
        await {"kill": process.kill, "pause": process.pause, "resume": process.resume}[action]()

    async def control_sandbox(self, account: str, sandbox: str, created: float, *, remove: bool) -> None:
        """Remove or pause a kept sandbox, if it is the one that was shown. A busy one refuses the pause."""
        # The id of a sandbox with a key or name is also that of its successors.
        page = await self._health.list_work_page(kind="sandboxes", account=account, name=sandbox)
        if not any((row["id"], row["created"]) == (sandbox, created) for row in page["rows"]):
            raise changed_error(f"the sandbox {sandbox[:80]}")
        if remove:
            await remove_sandbox(self._health, account, sandbox)
        else:
            await (await sandboxes_of(self._health, account))[sandbox].pause()


def _command(info: ProcessInfo) -> str:
    return printable(_shorten(" ".join((info.name, *info.args))), 2 * MAX_TEXT_LENGTH)


def _mark(info: ProcessInfo) -> str:
    """Return what an action must find unchanged. The other states alternate too often to count."""
    return f"{info.created!r} {info.state == 'paused'}"


def _shorten(text: str) -> str:
    return text if len(text) <= MAX_TEXT_LENGTH else f"{text[:MAX_TEXT_LENGTH]} …"
