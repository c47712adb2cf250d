"""The data that `ww ui` shows about nodes, processes and blobs."""

from __future__ import annotations

import time
from dataclasses import asdict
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
from wetware.services.blobs.client import blobs_of
from wetware.services.blobs.core.blob_cid import BlobCid
from wetware.spawn.lineage import printable
from wetware.tokens.client import GatewayReport, TokenAdmin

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
MAX_LOG_READS: Final = 32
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
        self._previous: tuple[float, Mapping[str, Sequence[ProcessInfo]]] = (0.0, {})

    async def state(self) -> dict[str, object]:
        """Return all nodes and their process trees, with the CPU usage since the previous call."""
        fleet, name = self._fleet, self._health.node_name
        await self._health.refresh()
        rows = fleet.rows
        found, unreachable = await fleet.processes(rows)
        now = time.monotonic()
        (then, before), self._previous = self._previous, (now, found)
        usages = (
            compute_cpu_usage(rows, before, found, max(now - then, MIN_CPU_SAMPLE_SECONDS)) if before else []
        )
        share = {(usage.row.peer, usage.info.pid): usage.share for usage in usages}
        errors = {each.row.peer: each.why for each in unreachable}
        listed = with_waiting_children({row.peer: found.get(row.peer, ()) for row in rows})
        parents = parent_addresses(listed)
        processes = [
            {
                "key": f"{info.pid}@{peer}",
                "pid": info.pid if info.pid > 0 else None,
                "address": f"{info.pid}@{fleet.short.get(peer, peer)}",
                "name": printable(info.name),
                "parent": parents.get(f"{info.pid}@{peer}"),
                "on": name(peer),
                "lead": lead,
                "command": printable(_shorten(" ".join((info.name, *info.args))), 2 * MAX_TEXT_LENGTH),
                "state": info.state if info.pid > 0 else "restarting",
                "share": share.get((peer, info.pid), 0.0),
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
                "share": sum(usage.share for usage in usages if usage.row is row),
                "memory": sum(info.memory for info in found.get(row.peer, ())),
                "store": row.has_store,
                "votes": row.is_voter,
                "why": errors.get(row.peer, ""),
            }
            for row in rows
        ]
        return {
            "summary": f"{pluralize(sum(map(len, found.values())), 'process', 'processes')} on "
            f"{pluralize(len(rows), 'node', 'nodes')}, {sum(share.values()) * 100:.0f} % CPU",
            "problem": "; ".join(f"{name(peer)}: {error}" for peer, error in errors.items()),
            "time": now,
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
        """Return the most recent output that a node has captured for the process `PID@NODE`."""
        process = await self._fleet.reconnecting_process(parse_target(target), ended=True)
        text = ""
        for stderr in (False, True):
            tail, offset = b"", 0
            for _ in range(MAX_LOG_READS):  # bounded, because the process may write faster than this reads
                start, chunk, ended = await process.log(stderr=stderr, offset=offset)
                tail, offset = (tail + chunk)[-MAX_LOG_BYTES:], start + len(chunk)
                if ended or not chunk:
                    break
            text += tail.decode(errors="replace")
        return {"text": text}

    async def stack(self, target: str) -> dict[str, object]:
        """Return where the threads and tasks of the Python process `PID@NODE` are."""
        process = await self._fleet.reconnecting_process(parse_target(target), ended=True)
        stack = await process.stack()
        return {"text": stack.format(), "unfolded": stack.format(all_frames=True)}

    async def description(self, target: str) -> dict[str, object]:
        """Return the description of the process `PID@NODE`, as `ww describe --json` does."""
        return asdict(await describe_process(self._fleet, parse_target(target)))

    async def apply_action(self, action: str, target: Target) -> None:
        """Apply one of `PROCESS_ACTIONS` to a process."""
        if action == "kill":
            await (await self._fleet.reconnecting_process(target)).kill()
        else:
            process = await self._fleet.process(target)
            await (process.pause() if action == "pause" else process.resume())

    async def control_sandbox(self, account: str, sandbox: str, *, remove: bool) -> None:
        """Remove or pause a kept sandbox. A busy one refuses the pause."""
        if remove:
            await remove_sandbox(self._health, account, sandbox)
        else:
            await (await sandboxes_of(self._health, account))[sandbox].pause()


def _shorten(text: str) -> str:
    return text if len(text) <= MAX_TEXT_LENGTH else f"{text[:MAX_TEXT_LENGTH]} …"
