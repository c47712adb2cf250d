"""The checks of a cluster, for `ww doctor` and `ww ui`: its store, network, clocks, versions and work."""

from __future__ import annotations

import asyncio
import contextlib
from collections import Counter, defaultdict
from typing import TYPE_CHECKING, Final, Literal, Self

from wetware.admin.nodes import NodeRow
from wetware.admin.plurals import pluralize
from wetware.base.distribution.build_info import describe_build
from wetware.base.units import format_duration
from wetware.base.versions import describe_outdated
from wetware.errors import BrokenError, LocalError, RemoteError, WetwareError
from wetware.kv.core.group import POSTGRES_STORE_ID

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Iterator, Mapping, Sequence

    from wetware.admin.health import ClusterHealth
    from wetware.durable_actors.node.reports import ClassReport

__all__ = ["CLUSTER_CHECKS", "Itemized", "Outcome", "check_work", "problem_report", "run_check", "run_checks"]

Outcome = tuple[Literal["ok", "wrong", "missing"], str, str]
"""A check's state, what it has found, and the remedy. One that could not run has found "cannot check …"."""

MAX_CLOCK_SKEW_SECONDS: Final = 2.0
MAX_MESSAGE_DELAY_SECONDS: Final = 600.0
"""Twice the longest turn, behind which a message may wait without being stuck."""
MAX_LISTED_PROBLEMS: Final = 5
_BLOCKING_PROBLEM_KINDS: Final = ("crash_loop", "unavailable", "unhealthy", "blocked", "overdue_schedule")
"""The kinds of problems that fail the check. A healthy cluster also has failed jobs and open approvals."""


class Itemized(Outcome):
    """An outcome that the dashboard shows as separate problems.

    Attributes:
        problems: in the format of `problem_report`.
        unlisted: the numbers of further problems, by kind.
        data: what else the check has read, and the dashboard shows.
    """

    problems: Sequence[Mapping[str, object]]
    unlisted: Mapping[str, int]
    data: Mapping[str, object]

    def __new__(
        cls,
        outcome: Outcome,
        problems: Sequence[Mapping[str, object]],
        unlisted: Mapping[str, int] | None = None,
        **data: object,
    ) -> Self:
        self = super().__new__(cls, outcome)
        self.problems, self.unlisted, self.data = problems, unlisted or {}, data
        return self


def problem_report(kind: str, title: str, detail: str, *target: str) -> dict[str, object]:
    """Build a problem report in the same format as those from nodes (`work/monitor/problems.py`)."""
    return {"kind": kind, "title": title, "detail": detail, "target": target, "since": 0.0}


async def _check_store(health: ClusterHealth) -> Outcome:
    status = await health.kv_store_status()
    listed = {row.peer for row in health.fleet.rows}
    lost = [
        {"peer": row["peer"], "name": health.node_name(row["peer"]) or row["member"], "role": row["role"]}
        for row in status.nodes
        if row["member"] and row["peer"] not in listed and not row["reachable"]
    ]
    if problems := health.kv_store_problems(status):
        found = "; ".join(str(each["detail"]) for each in problems)
        return Itemized(("wrong", found, "ww kv status"), problems, lost=lost)
    return Itemized(("ok", "no problems", ""), [], lost=lost)


async def _check_lost_nodes(health: ClusterHealth) -> Outcome:
    _require_view_grant(health)
    lost, silent = await health.lost_nodes()
    if not lost and silent:
        return "missing", f"cannot check {health.node_name(silent[0].row.peer)}: {silent[0].why}", ""
    if not lost:
        return "ok", "no node has gone without stopping", ""
    dismissible = await health.is_operator()
    remedy = "Start it again, or dismiss this notice." if dismissible else "An operator can start it again."
    problems = [
        problem_report(
            "lost_node",
            f"The node {health.node_name(each.peer)} has gone without stopping",
            f"It ran on {each.host}. {remedy}",
            "nodes",
        )
        | {
            "since": each.since,
            "peer": each.peer,
            "name": health.node_name(each.peer),
            "dismissible": dismissible,
        }
        for each in lost
    ]
    names = ", ".join(health.node_name(each.peer) for each in lost)
    # The cluster works without them, and `store` fails for a voter.
    return Itemized(
        ("missing", f"gone without stopping: {names}", "restart them, or dismiss them in ww ui"), problems
    )


def _require_view_grant(health: ClusterHealth) -> None:
    if not health.fleet.client.session.view:
        raise LocalError("this account needs the grant 'view' to list the nodes")


async def _check_blob_store(health: ClusterHealth) -> Outcome:
    _require_view_grant(health)
    reports, silent = await health.bucket_reports()
    if not reports:
        return "missing", f"cannot check: {silent[0].why}" if silent else "cannot check", ""
    urls = sorted({each["store_url"] or each["url"] for each in reports.values()} - {""})
    delay = max(each.get("delete_after", 0) for each in reports.values())
    backups = None if delay else await _advice_on_database_backups(health)
    if not urls:
        return backups or ("ok", "the nodes replicate the blobs", "")
    name, problems = health.node_name, defaultdict(list)
    for peer, report in reports.items():
        problem = report["problem"] or ("" if report["url"] else "started without --blob-store")
        if not problem and report.get("delete_after", 0) < delay:
            problem = f"deletes objects sooner than other nodes, which have ?delete_after={delay:.0f}s"
        problems[problem or (f"uses {report['url']}" if len(urls) > 1 else "")].append(name(peer))
    problems["unreachable"] = [name(each.row.peer) for each in silent]
    if found := [
        f"{', '.join(nodes)}: {problem}" for problem, nodes in problems.items() if problem and nodes
    ]:
        return (
            "wrong",
            "; ".join(found),
            "see docs/guides/buckets.md, and keep the disks of these nodes meanwhile",
        )
    report = max(reports.values(), key=lambda each: each["waiting"])
    if report["waiting"]:
        return "wrong", f"{report['waiting']} blobs are not in {report['url']} yet", "keep the nodes' disks"
    others = f", which also has the folders {', '.join(report['other_folders'])} of other stores"
    found_ok = f"all referenced blobs are in {report['url']}{others * bool(report['other_folders'])}"
    return backups or ("ok", found_ok, "")


async def _advice_on_database_backups(health: ClusterHealth) -> Outcome | None:
    with contextlib.suppress(WetwareError):  # the account may not see the status
        if (await health.kv_store_status()).store == POSTGRES_STORE_ID:
            return (
                "missing",
                "PostgreSQL's own backups hold no blobs, and the nodes delete blobs that an older one needs",
                "use `ww kv backup`, or --blob-store with ?delete_after= beyond your oldest backup's age",
            )
    return None


async def _check_connections(health: ClusterHealth) -> Outcome:
    from wetware.admin.network import network_problems

    _require_view_grant(health)
    if problems := await network_problems(health):
        found = "; ".join(problems[:5]) + (f"; and {len(problems) - 5} more" if len(problems) > 5 else "")
        return "wrong", found, "check --peer and --advertise, and allow the nodes' ports in the firewalls"
    relayed = sum(row.path == "relayed" for row in health.fleet.rows)
    return "ok", "every node can be called" + (f", {relayed} of them through relays" if relayed else ""), ""


async def _check_clocks(health: ClusterHealth) -> Outcome:
    _require_view_grant(health)
    # Clients compute due times too, so this machine's clock is compared as well.
    offsets = {health.node_name(peer): bounds for peer, bounds in (await health.clock_offsets()).items()}
    unchecked = len(health.fleet.rows) - len(offsets)
    offsets["this machine"] = 0.0, 0.0
    ahead = max(offsets, key=lambda name: offsets[name][0])
    behind = min(offsets, key=lambda name: offsets[name][1])
    # This is the smallest difference that fits the measurements, so a slow network causes no false alarm.
    if (skew := offsets[ahead][0] - offsets[behind][1]) > MAX_CLOCK_SKEW_SECONDS:
        found = (
            f"the clock of {ahead} is {skew:.0f} s ahead of that of {behind}, so work starts at wrong times"
        )
        return "wrong", found, "timedatectl set-ntp true, on both"
    if unchecked:
        return "missing", f"cannot check {unchecked} of the nodes, which are unreachable", ""
    return "ok", f"the clocks agree within {MAX_CLOCK_SKEW_SECONDS:g} s", ""


async def _check_versions(health: ClusterHealth) -> Outcome:
    _require_view_grant(health)
    members = list(health.fleet.rows)
    with contextlib.suppress(RemoteError):  # a leash on the view may allow only `iter`
        members += map(NodeRow.of, await health.fleet.client.unaccepted_members())
    nodes = defaultdict(list)
    for row in health.fleet.rows:
        nodes[describe_build(row.version, row.commit)].append(health.node_name(row.peer))
    found = "; ".join(f"{version} on {', '.join(names)}" for version, names in nodes.items())
    if outdated := [row.peer for row in members if row.is_outdated]:
        found += "; other members are refused, may have security holes, and may also lack 'peering'"
        return "missing", found, describe_outdated(outdated)
    if len(nodes) == 1:
        return "ok", f"all nodes run {next(iter(nodes))}", ""
    return "missing", found, "upgrade the older nodes"


async def check_work(health: ClusterHealth, *, read_store: bool = True) -> Outcome:
    """Check for stuck work. With `read_store`, this can take a whole timeout if the store is down."""
    # Without a quorum, the overview still shows the last known state, in which all replicas are ready.
    stopped = "services have stopped, and no job or function can start"
    with contextlib.suppress(WetwareError):  # the account may not see the status
        if (await health.kv_store_status()).lacks_quorum:
            return "wrong", f"the store has no quorum, so {stopped}", "ww kv status"
    overview = await health.work_overview()
    if read_store and (overview["totals"]["services"] or overview["totals"]["queues"]):
        try:
            await health.check_work_is_readable()
        except BrokenError as error:
            return "wrong", f"the store is unavailable ({error}); without a quorum, {stopped}", "ww kv status"
    stuck, others = [], []
    for each in overview["rows"]:
        title = f"{each['title']}, account {each['owner']}" if each["owner"] else each["title"]
        if each["kind"] in _BLOCKING_PROBLEM_KINDS:
            stuck.append(f"{title} ({each['detail']})")
        else:
            others.append(title)
    counting = ["the node is still counting failed jobs and functions"] if overview.get("counting") else []
    found = "; ".join([*(stuck or ["nothing is stuck"]), *others, *counting])
    unlisted = Counter(overview["counts"]) - Counter(each["kind"] for each in overview["rows"])
    outcome: Outcome = "wrong" if stuck else "ok", found, "ww ui" if stuck or others else ""
    return Itemized(outcome, overview["rows"], unlisted, totals=overview["totals"], counting=bool(counting))


async def _check_sandbox_saves(health: ClusterHealth) -> Outcome:
    page = await health.list_work_page(kind="sandboxes", state="failing")
    if not page["total"]:
        return "ok", "no saves are failing", ""
    listed = "; ".join(f"{row['id']} on {row['node']} ({row['save_error']!r})" for row in page["rows"][:3])
    return "wrong", f"{page['total']} of the kept sandboxes cannot be saved: {listed}", "ww sandbox ls"


async def _check_actor_messages(health: ClusterHealth) -> Outcome:
    from wetware.admin.accounts import named_account
    from wetware.admin.durable_actors import query_classes

    _require_view_grant(health)
    classes, silent = await query_classes(health)
    problems = [(each, *problem) for each in classes for problem in _message_problems(each)]
    if not problems and silent:
        return "missing", f"cannot check {health.node_name(silent[0].row.peer)}: {silent[0].why}", ""
    if not problems:
        return "ok", "no message has failed or is stuck", ""
    found, remedies, listed = [], [], []
    for report, text, remedy in problems[:MAX_LISTED_PROBLEMS]:
        is_own = report["account"] == health.account
        owner = "" if is_own else f" (account {await named_account(health, report['account'])})"
        found.append(text + owner)
        remedies.append(remedy + owner)
        listed.append(
            problem_report("messages", text + owner, remedy, "actor", report["account"], report["name"])
        )
    if more := len(problems) - len(found):
        found.append(f"and {more} more")
        listed.append(problem_report("messages", f"{more} more problems with messages", "", "actors"))
    return Itemized(("wrong", "; ".join(found), "; ".join(remedies)), listed)


def _message_problems(report: ClassReport) -> Iterator[tuple[str, str]]:
    """Yield each problem with a class's messages, and its remedy."""
    name = report["name"]
    if report["messages"] and not report["is_registered"]:
        yield (
            f"messages wait for {name}, which is not registered",
            f"ww actor register FILE:{name}, or ww actor remove --purge {name}",
        )
        return
    if failed := report["failed"]:
        yield (
            f"{pluralize(failed, 'message', 'messages')} to {name} failed",
            (
                f"ww actor messages --failed {name} and ww actor logs {name}, then ww actor retry {name} "
                "(with --fresh if the calls that they await should run again)"
            ),
        )
    if report["overdue"] > MAX_MESSAGE_DELAY_SECONDS:
        yield (
            f"a message to {name} has been due for {format_duration(report['overdue'])}",
            f"ww service ls {name} and ww actor logs {name}, or add replicas",
        )


async def _check_result_expiry(health: ClusterHealth) -> Outcome:
    page = await health.list_work_page(kind="unexpiring")
    if not page["rows"]:
        return "ok", "no queue has results without `keep`", ""
    queues = [
        f"{row['name']} ({'not yet counted' if row.get('counting') else format(row['results'], ',')}"
        f"{row['owner'] and ', account '}{row['owner']})"
        for row in page["rows"]
    ]
    if more := page["total"] - len(queues):
        queues.append(f"{more} more queues")
    # This is the default, so it is only advice. The check of the store fails when space gets short.
    found = f"results without `keep` stay in the store until they are removed: {', '.join(queues)}"
    return "ok", found, "ww job use --keep, or ww job rm"


async def _check_service_isolation(health: ClusterHealth) -> Outcome:
    page = await health.list_work_page(kind="shared")
    if not page["rows"]:
        return "ok", 'no service is stored with the mode "shared"', ""
    names = [f"{row['name']}{row['owner'] and ' of '}{row['owner']}" for row in page["rows"]]
    if more := page["total"] - len(names):
        names.append(f"{more} more")
    found = f'services that are not confined, because they have the mode "shared": {", ".join(names)}'
    return "missing", found, "to confine one, run ww service update or ww apply without that mode"


async def _check_tenant_packages(health: ClusterHealth) -> Outcome:
    if names := await health.tenants_without_package_list():
        listed = ", ".join(names[:5]) + (f" and {len(names) - 5} more" if len(names) > 5 else "")
        found = f"nodes fetch any package of their index for {listed}"
        return "missing", found, "list the allowed packages in the policy: packages = []"
    return "ok", "no tenant can choose packages freely", ""


async def _check_tenant_isolation(health: ClusterHealth) -> Outcome:
    from wetware.cluster.core.policy import describe_shared_tenants

    if names := await health.tenants_in_shared_mode():
        return "missing", *describe_shared_tenants(names)
    return "ok", "no tenant can run in shared mode", ""


CLUSTER_CHECKS: Final[dict[str, Callable[[ClusterHealth], Awaitable[Outcome]]]] = {
    "store": _check_store,
    "blob store": _check_blob_store,
    "lost nodes": _check_lost_nodes,
    "node connections": _check_connections,
    "node clocks": _check_clocks,
    "node versions": _check_versions,
    "work": check_work,
    "kept sandboxes": _check_sandbox_saves,
    "durable actors": _check_actor_messages,
    "job results": _check_result_expiry,
    "service isolation": _check_service_isolation,
    "tenant packages": _check_tenant_packages,
    "tenant isolation": _check_tenant_isolation,
}


async def run_check(check: Awaitable[Outcome]) -> Outcome:
    """Run one check. An error of the cluster becomes its outcome."""
    try:
        return await check
    except BrokenError as error:  # the cluster has failed, not the request
        return "wrong", f"cannot check: {error}", ""
    except WetwareError as error:  # the account lacks a grant
        return "missing", f"cannot check: {error}", ""


async def run_checks(
    health: ClusterHealth, names: Sequence[str], *, concurrently: bool = False
) -> dict[str, Outcome]:
    """Run some of the `CLUSTER_CHECKS`."""

    async def run(name: str) -> Outcome:
        return await run_check(CLUSTER_CHECKS[name](health))

    found = await asyncio.gather(*map(run, names)) if concurrently else [await run(name) for name in names]
    return dict(zip(names, found, strict=True))
