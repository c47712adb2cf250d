"""What a node reports about durable actors: its metrics, and the JSON of `Actors.report`.

The numbers come from memory. A report reads at most a page of keys and of messages, however many there are.

Tests: `tests/durable_actors/test_durable_monitoring.py`.
"""

from __future__ import annotations

import time
from collections import defaultdict
from itertools import batched, islice
from typing import TYPE_CHECKING, Final, NotRequired, TypedDict

from wetware.base.metrics import Metric
from wetware.durable_actors.core.inbox import Inbox, Letter
from wetware.durable_actors.core.records import MAIL_PREFIX, ClassKeys, Message, split
from wetware.durable_actors.node.class_data import ClassData, message_fields
from wetware.durable_actors.node.class_host import ClassStats, TurnResult
from wetware.work.core.records import ignoring_damage

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping

    from wetware.durable_actors.node.class_host import ClassHost
    from wetware.durable_actors.node.hosts import Hosts
    from wetware.schema.actors_capnp import Actors_Key_Fields, Actors_Message_Fields
    from wetware.work.monitor.index import WorkIndex

__all__ = ["ActorMetrics", "ClassReport", "class_reports"]

MAX_REPORTED_CLASSES: Final = 1000
MAX_LISTED_ROWS: Final = 25
MAX_KEY_MESSAGES: Final = 250
"""How many messages a key's report lists, and how many failed ones of its class it reads to find them."""
MAX_SEARCHED_LETTERS: Final = 20_000


class ClassReport(TypedDict):
    """One class, as one node sees it.

    Attributes:
        turns, seconds, waiting, processes: this node's share. `seconds` is the duration of all its turns.
        messages, failed, overdue: the stored messages, those that have failed or keep failing, and for how
            many seconds the oldest has been due. They cover the cluster.
        keys, has_more_keys, failed_messages: the first ones, if the report is for this class alone.
        key_messages, has_all_key_messages: the messages that were found, if it is for one key.
    """

    account: str
    name: str
    is_registered: bool
    turns: dict[str, int]
    seconds: float
    waiting: int
    processes: int
    messages: int
    failed: int
    overdue: float
    keys: list[Actors_Key_Fields]
    has_more_keys: bool
    failed_messages: list[Actors_Message_Fields]
    key_messages: NotRequired[list[Actors_Message_Fields]]
    has_all_key_messages: NotRequired[bool]


def _count_processes(host: ClassHost) -> int:
    return sum(len(replica.pool) for replica in host.replicas.values())


def _followed_inboxes(hosts: Hosts) -> Mapping[tuple[str, str], Inbox] | None:
    """Return None if this node has no replica: it then follows no messages, and its inboxes are stale."""
    return hosts.postman.inboxes if any(host.replicas for host in hosts.classes.values()) else None


async def _sampled_inboxes(hosts: Hosts, account: str | None) -> Mapping[tuple[str, str], Inbox]:
    """Read one page of messages. If no class runs anywhere, nothing else would notice them."""
    prefix = MAIL_PREFIX if account is None else f"{MAIL_PREFIX}{account}/"
    items, _ = await hosts.records(hosts.me).page(prefix)
    inboxes = defaultdict[tuple[str, str], Inbox](Inbox)
    for record, item in items.items():
        with ignoring_damage():
            message, _ = split(Message, item.value)
            inboxes[record.split("/")[1], message.name].put(
                Letter(record, item.version, message), time.time()
            )
    return inboxes


async def class_reports(
    hosts: Hosts, index: WorkIndex, account: str | None, name: str, key: str = ""
) -> list[ClassReport]:
    """Describe the classes of an account, or of all if it is None. With a `name`, describe one in detail."""
    if (inboxes := _followed_inboxes(hosts)) is None:
        inboxes = await _sampled_inboxes(hosts, account)
    known = {(account, name)} if account and name else inboxes.keys() | hosts.classes.keys()
    reports = [
        _report(ClassKeys(*each), hosts.classes.get(each), inboxes.get(each) or Inbox(), index)
        for each in known
        if account in (None, each[0])
    ]
    if account and name:
        inbox = inboxes.get((account, name)) or Inbox()
        await (_add_key(reports[0], hosts, inbox, key) if key else _add_details(reports[0], hosts, inbox))
    # The limit must not cut off the classes that need attention.
    reports.sort(key=lambda each: (each["is_registered"], -each["failed"], -each["overdue"], each["name"]))
    return reports[:MAX_REPORTED_CLASSES]


def _report(keys: ClassKeys, host: ClassHost | None, inbox: Inbox, index: WorkIndex) -> ClassReport:
    stats = ClassStats() if host is None else host.stats
    group = index.accounts.get(keys.account, {}).get(keys.name)
    return {
        "account": keys.account,
        "name": keys.name,
        "is_registered": group is not None and group.is_actor_class,
        "turns": {result: stats.results[result] for result in TurnResult},
        "seconds": stats.seconds.total,
        "waiting": 0 if host is None else host.waiting,
        "processes": 0 if host is None else _count_processes(host),
        "messages": len(inbox),
        "failed": len(inbox.failed),
        "overdue": inbox.oldest_due(time.time()),
        "keys": [],
        "has_more_keys": False,
        "failed_messages": [],
    }


async def _add_details(report: ClassReport, hosts: Hosts, inbox: Inbox) -> None:
    keys = ClassKeys(report["account"], report["name"])
    records = hosts.records(keys.account)
    found, _ = await records.get([keys.record, *islice(inbox.failed, MAX_LISTED_ROWS)])
    if found.pop(keys.record, None) is not None:
        report["keys"], following = await ClassData(records, keys).keys("", MAX_LISTED_ROWS)
        report["has_more_keys"] = bool(following)
    for record, item in sorted(found.items()):
        with ignoring_damage():
            fields = message_fields(record.removeprefix(keys.mail), *split(Message, item.value))
            report["failed_messages"].append(fields)


async def _add_key(report: ClassReport, hosts: Hosts, inbox: Inbox, key: str) -> None:
    """The store has no index of messages by key. So read its first page, and those that this node holds."""
    keys = ClassKeys(report["account"], report["name"])
    records = hosts.records(keys.account)
    found, has_more = await records.page(keys.mail)
    held = [
        *islice(inbox.failed, MAX_KEY_MESSAGES),
        *inbox.records_for(key, MAX_SEARCHED_LETTERS)[:MAX_KEY_MESSAGES],
    ]
    for batch in batched({*held} - found.keys() if has_more else (), MAX_LISTED_ROWS, strict=False):
        found |= (await records.get(batch))[0]
    own: list[tuple[str, Message, bytes]] = []
    for record, item in found.items():
        with ignoring_damage():
            message, arguments = split(Message, item.value)
            if (message.name, message.key) == (keys.name, key):
                own.append((record.removeprefix(keys.mail), message, arguments))
    own.sort(key=lambda each: (not each[1].needs_attention, each[1].due))
    report["key_messages"] = [message_fields(*each) for each in own[:MAX_KEY_MESSAGES]]
    report["has_all_key_messages"] = not has_more and len(own) <= MAX_KEY_MESSAGES


def _total(parts: Iterable[ClassStats]) -> ClassStats:
    total = ClassStats()
    for stats in parts:
        total.results.update(stats.results)
        total.seconds.total += stats.seconds.total
        for bucket, count in enumerate(stats.seconds.counts):
            total.seconds.counts[bucket] += count
    return total


class ActorMetrics:
    """Adds up a node's classes. A counter that fell when a class is removed would pass for a restart."""

    def __init__(self) -> None:
        self._removed = ClassStats()
        self._current: list[ClassHost] = []

    def collect(self, hosts: Hosts | None) -> list[Metric]:
        """Return the metrics. `hosts` is None if the node has not needed a class yet."""
        classes = [] if hosts is None else list(hosts.classes.values())
        self._removed = _total([self._removed, *(host.stats for host in {*self._current} - {*classes})])
        self._current = classes
        stats = _total([self._removed, *(host.stats for host in classes)])
        turns = {str(result): stats.results[result] for result in TurnResult}
        inboxes = ({} if hosts is None else _followed_inboxes(hosts) or {}).values()
        failed = sum(len(inbox.failed) for inbox in inboxes)
        overdue = max((inbox.oldest_due(time.time()) for inbox in inboxes), default=0.0)
        return [
            Metric("actor_turns_total", "Turns of durable actors.", turns, "result"),
            Metric("actor_turn_duration_seconds", "Duration of their methods.", stats.seconds),
            Metric(
                "actor_waiting_calls", "Calls that wait for a turn.", sum(host.waiting for host in classes)
            ),
            Metric("actor_processes", "Processes that run turns.", sum(map(_count_processes, classes))),
            Metric("actor_failed_messages", "Messages in the cluster that failed or keep failing.", failed),
            Metric(
                "actor_oldest_due_message_age_seconds", "Wait of the cluster's oldest due message.", overdue
            ),
        ]
