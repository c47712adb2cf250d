"""A pool's dispatch queue, checked with readable transcripts and generated histories."""

import random
from collections import Counter

import pytest

from wetware.pool.core.dispatch import (
    LOST_NODE_BACKOFF_SECONDS,
    MAX_REJECTIONS_PER_RUN,
    NO_NODE_TIMEOUT_SECONDS,
    FailRun,
    Run,
    RunDispatcher,
    StartRun,
)
from wetware.pool.core.placement import Candidate


def node(peer, processors=1, server=0, load=None):
    meta = [f"ww.processors={processors}"] + ([] if load is None else [f"ww.load={load}"])
    return Candidate(peer, server=server, meta=tuple(meta))


class Story:
    """Named runs and the queue's orders for them: `x>a` starts x on a, and `x!lost` fails it."""

    def __init__(self, *nodes, each=None):
        self.queue, self.runs, self.now = RunDispatcher(each), {}, 0.0
        self.queue.update_nodes(nodes, 0.0)

    def _told(self, orders):
        names = {run: name for name, run in self.runs.items()}
        return " ".join(
            f"{names[order.run]}>{order.peer}"
            if isinstance(order, StartRun)
            else f"{names[order.run]}!{order.why}"
            for order in orders
        )

    def ask(self, names, tries=1):
        told = []
        for name in names:
            self.runs[name] = Run(tries)
            told.append(self._told(self.queue.submit(self.runs[name], self.now)))
        return " ".join(filter(None, told))

    def seen(self, *nodes):
        return self._told(self.queue.update_nodes(nodes, self.now))

    def __getattr__(self, what):
        return lambda name, **facts: self._told(getattr(self.queue, what)(self.runs[name], self.now, **facts))


def test_runs_are_dispatched_in_fifo_order():
    story = Story(node("a"), node("b"))
    assert story.ask("uvwxyz", tries=2) == "u>a v>b w>a x>b"
    assert {
        name: story.queue.queue_positions().get(run) for name, run in story.runs.items() if name in "xyz"
    } == {
        "x": None,
        "y": 1,
        "z": 2,
    }
    assert story.on_run_ended("v") == "y>b"
    assert story.on_node_lost("u", begun=True) == ""  # `a` is lost, and `b` is full
    assert story.on_run_ended("x") == "u>b"  # before `z`, which came later
    assert story.on_run_ended("z") == ""  # its caller has cancelled
    assert story.on_run_ended("y") == ""
    assert story.queue.running_count == 2  # `u`, and `w`, whose loss has not been reported


def test_node_capacity_follows_its_cpu_count():
    story = Story(node("a", 1), node("b", 3), Candidate("c"))
    begun = story.ask("abcdefghijklmnop").split()
    assert Counter(order[-1] for order in begun) == {"a": 2, "b": 6, "c": 4}
    assert Story(node("a", 8), each=1).ask("xy") == "x>a"
    assert Story(node("a", 2, load=3), node("b", 2, load=0)).ask("xyz") == "x>b y>b z>b"


def test_node_that_was_full_gets_runs_again_when_it_has_capacity():
    story = Story(node("a", 2))
    assert story.ask("vwx") == "v>a w>a x>a"
    assert story.on_run_refused("x") == ""
    assert story.ask("y") == ""
    assert story.on_run_ended("v") == "x>a y>a"  # capacity is available again
    assert story.on_run_refused("y") == ""
    story.now = 1.0
    assert story.seen(node("a", 2)) == "y>a"


def test_run_that_never_started_does_not_count_as_an_attempt():
    story = Story(node("a"), node("b"), node("c"))
    assert story.ask("xy") == "x>a y>b"
    assert story.on_node_lost("x", begun=False) == "x>c"
    assert story.on_node_lost("x", begun=True) == "x!lost"
    story.now = LOST_NODE_BACKOFF_SECONDS
    assert story.seen(node("a"), node("b"), node("c")) == ""
    assert story.ask("z", tries=2) == "z>a"
    assert story.on_node_lost("z", begun=True) == "z>c"
    assert story.on_node_lost("z", begun=True) == "z!lost"


def test_lost_node_gets_no_runs_until_it_restarts_or_a_delay_has_passed():
    story = Story(node("a", server=1))
    assert story.ask("xyz", tries=9) == "x>a y>a"
    assert story.on_node_lost("x", begun=True) == ""
    assert story.seen(node("a", server=1)) == ""
    assert story.seen(node("a", server=2)) == "x>a"  # it has restarted
    assert story.on_node_lost("y", begun=True) == "y>a"  # lost with the previous incarnation
    story.now = 1.0
    assert story.on_node_lost("y", begun=True) == ""
    story.now += LOST_NODE_BACKOFF_SECONDS
    assert story.seen(node("a", server=2)) == "y>a"


def test_run_fails_when_no_node_can_take_it():
    story = Story()
    story.ask("x")
    assert story.seen() == "x!nowhere"  # no node has ever matched
    story.seen(node("a"))
    assert story.ask("uvw") == "u>a v>a"
    story.now = NO_NODE_TIMEOUT_SECONDS
    assert story.seen() == ""  # it may come back
    story.now += 0.1
    assert story.seen() == "w!nowhere"
    story = Story(node("a"))
    story.ask("x")
    for _ in range(MAX_REJECTIONS_PER_RUN):
        assert story.on_run_refused("x") == ""
        story.now += 1.0
        assert story.seen(node("a")) == "x>a"
    assert story.on_run_refused("x") == "x!turned away"


@pytest.mark.seeds(range(40), quick=20)
def test_every_run_completes_or_fails_exactly_once(seed):
    """Nodes die, refuse runs, and return."""
    chance, now = random.Random(seed), 0.0
    servers = dict.fromkeys("abcd"[: chance.randint(1, 4)], 1)
    room = {peer: chance.randint(1, 3) for peer in servers}
    queue, on, begun, over = RunDispatcher(), {}, Counter(), Counter()
    tries = {}

    def members():
        return [node(peer, room[peer], server) for peer, server in servers.items() if server]

    def obey(orders):
        for order in orders:
            if isinstance(order, FailRun):
                over[order.run] += 1
                assert order.why != "lost" or begun[order.run] == tries[order.run]
            else:
                assert order.run not in on
                on[order.run] = order.peer, servers[order.peer]
                begun[order.run] += 1
                assert list(on.values()).count((order.peer, servers[order.peer])) <= 2 * room[order.peer]

    def settle(run):
        """Choose the outcome of a run that is on a node."""
        peer, server = on.pop(run)
        if servers[peer] == server and chance.random() < 0.9:
            over[run] += 1
            obey(queue.on_run_ended(run, now))
        elif servers[peer] == server:
            begun[run] -= 1
            obey(queue.on_run_refused(run, now))
        else:
            may_have = chance.random() < 0.7
            begun[run] -= not may_have
            obey(queue.on_node_lost(run, now, begun=may_have))

    obey(queue.update_nodes(members(), now))
    for _ in range(300):
        now += chance.random()
        match chance.randrange(8):
            case 0 | 1 | 2:
                run = Run(chance.randint(1, 3))
                tries[run] = run.tries
                obey(queue.submit(run, now))
            case 3 | 4 | 5 if on:
                settle(chance.choice(list(on)))
            case 6:
                peer = chance.choice(list(servers))
                servers[peer] += 1  # it is killed and restarted
            case _:
                obey(queue.update_nodes(members(), now))
    while not queue.is_idle:
        now += 1.0
        for run in list(on):
            settle(run)
        obey(queue.update_nodes(members(), now))
    assert set(over) == set(tries)
    assert set(over.values()) == {1}
