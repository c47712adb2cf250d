"""Membership events in the log of `ww start`."""

from wetware.cli.membership_log import log_membership_events
from wetware.cluster.core.heartbeat import Heartbeat
from wetware.cluster.core.messages import Joined, Left, Recovered, Suspected, Updated
from wetware.cluster.core.routing_table import Record
from wetware.cluster.keys.key_file import ephemeral_key

PEER = ephemeral_key().peer


class Acted:
    """A cluster that replays scripted events of one node. A `meta` is that node's metadata at the time."""

    def __init__(self, *acts, present=()):
        self.acts = acts
        self.me = ephemeral_key().peer
        self.present = present
        self.membership = self
        self.meta = ()

    def record(self, peer):
        return Record(Heartbeat(peer, 1, 1, host="anna", meta=self.meta), 0.0)

    def members(self):
        return [self.record(peer) for peer in (self.me, *self.present)]

    async def events(self):
        for act in self.acts:
            if isinstance(act, tuple):
                self.meta = act
                yield Updated(PEER, restarted=False)
            else:
                yield act


async def story(*acts, present=()):
    lines = []
    await log_membership_events(
        lambda _event, words, **_facts: lines.append(words), Acted(*acts, present=present)
    )
    return [line.removeprefix(f"{PEER} ") for line in lines]


async def test_node_is_logged_even_if_it_joined_before_logging_started():
    assert await story(present=[PEER]) == ["joined (anna)"]


async def test_membership_events_are_logged_as_text():
    assert await story(
        Joined(PEER), Suspected(PEER), Recovered(PEER), Updated(PEER, restarted=True), Left(PEER, "dead")
    ) == [
        "joined (anna)",
        "is silent",
        "is reachable again",
        "was restarted",
        "is dead: no node can reach it",
    ]


async def test_metadata_changes_are_logged_unless_only_the_load_has_changed():
    assert await story(
        Joined(PEER),
        ("disk=big", "ww.load=1"),
        ("disk=big", "ww.load=2"),
        ("disk=small", "ww.load=2"),
    ) == ["joined (anna)", "reports: disk=big", "reports: disk=small"]


async def test_duplicate_node_key_is_reported_once():
    """To a third node, two nodes with one key look like one that restarts repeatedly."""
    told = await story(Joined(PEER), *[Updated(PEER, restarted=True)] * 50)
    assert told[:3] == ["joined (anna)", "was restarted", "was restarted"]
    assert len(told) == 4
    assert "another node uses the same key: give each node its own --data directory" in told[3]


async def test_every_restart_is_logged_if_the_restarts_are_far_apart_in_time():
    times = iter(range(0, 10_000, 100))
    lines = []
    await log_membership_events(
        lambda _event, words, **_facts: lines.append(words),
        Acted(*[Updated(PEER, restarted=True)] * 5),
        lambda: next(times),
    )
    assert len(lines) == 5
