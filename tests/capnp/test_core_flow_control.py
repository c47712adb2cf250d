"""Calls and replies wait for room: each rule by itself, and the seeded models."""

import asyncio
import gc
import logging

import flow_model
import handoff_simulation
import pytest
import simulation
from core_vats import INTERFACE, SimLink, SimVat, content, text_of
from lab import Lab, pair
from lab_capnp import Echo
from waiting import until

from wetware.capnp.client import hook_of
from wetware.capnp.rpc import transport
from wetware.capnp.rpc.core.capability import PROBE_INTERFACE
from wetware.capnp.rpc.core.flow_control import REPORT_SECONDS
from wetware.capnp.rpc.core.limits import Limits
from wetware.capnp.rpc.core.payload import DeferredContent
from wetware.capnp.rpc.core.room import STALL_SECONDS
from wetware.capnp.rpc.exceptions import CallCancelledError, DisconnectedError, OverloadedError
from wetware.capnp.rpc.membrane import Membrane
from wetware.capnp.rpc.transport import Options
from wetware.capnp.rpc.vat import Vat
from wetware.errors import LocalError


@pytest.fixture(autouse=True)
def _clock_stands_still(monkeypatch):
    monkeypatch.setattr(transport, "FLOW_TICK_SECONDS", 1e6)


def call(cap, text=""):
    answer = cap.send(INTERFACE, 0, content(text=text))
    answer.listen(lambda _: None)
    return answer


class Chain:
    """A caller, and a node that forwards its calls to some receivers. Only `settle` moves messages."""

    def __init__(self, receivers, *, near=None, far=None, wrap=lambda cap: cap):
        self.caller, node = SimVat("caller"), SimVat("node")
        self.receivers = [SimVat(f"receiver{number}") for number in range(receivers)]
        self.far = [SimLink(node, each, {each.name: each.object("o")}, limits=far) for each in self.receivers]
        self.near = SimLink(self.caller, node, {"node": node.object("directory")}, limits=near)
        self.deaf = []
        behind = [link.connection("node").bootstrap() for link in self.far]
        found = self.near.connection("caller").bootstrap().send(INTERFACE, 0, content())
        self.settle()
        node.inbox.popleft().finish(content(*[wrap(cap.resolved()) for cap in behind]), None)
        self.settle()
        self.targets = list(found.take().caps)

    def settle(self):
        links = [self.near, *(link for link in self.far if link not in self.deaf)]
        while True:
            for link in links:
                link.pump()
            if not sum(link.deliver(vat.name) for link in links for vat in link.vats):
                return

    def wait(self, seconds):
        for _ in range(seconds):
            for link in (self.near, *self.far):
                for peer in link.peers.values():
                    peer.connection.flow.tick()
            self.settle()

    def answer_all(self, index):
        """Let a receiver answer calls until none is left, and return their texts."""
        texts, inbox = [], self.receivers[index].inbox
        self.settle()
        while inbox:
            texts.append(text_of(inbox[0].params))
            inbox.popleft().finish(content(), None)
            self.settle()
        return texts


NODE = Limits(calls_in=40, calls_out=32, call_bytes_in=150_000, call_bytes_out=100_000)
GUEST = Limits(questions=7, shares_room=False)


@pytest.mark.guarantee("waiting-calls")
@pytest.mark.parametrize("padding", [0, 10_000])
def test_receiver_that_never_reads_stalls_only_its_own_callers(padding):
    chain = Chain(2, near=NODE, far=GUEST)
    chain.deaf = chain.far[:1]
    texts = [f"{number} {'x' * padding}" for number in range(100)]
    stalled = [call(chain.targets[0], text) for text in texts]
    chain.wait(2 * STALL_SECONDS)
    assert chain.near.connection("node").answers.running < NODE.calls_out
    healthy = [call(chain.targets[1], text) for text in texts]
    assert chain.answer_all(1) == texts
    assert not any(answer.done for answer in stalled)
    chain.deaf = []
    assert chain.answer_all(0) == texts
    assert all(answer.done and answer.failure is None for answer in stalled + healthy)


def test_calls_that_have_begun_do_not_hold_up_the_call_that_they_wait_for():
    chain = Chain(1, near=NODE)
    for _ in range(NODE.calls_out):
        call(chain.targets[0])
    chain.settle()
    assert len(chain.receivers[0].inbox) == NODE.calls_out


def test_call_fails_only_once_the_maximum_has_begun_and_none_ends():
    chain = Chain(1, near=NODE, far=GUEST)
    answers = [call(chain.targets[0]) for _ in range(100)]
    inbox = chain.receivers[0].inbox
    for _ in range(3):
        chain.wait(STALL_SECONDS - 1)
        inbox.popleft().finish(content(), None)
        chain.settle()
    assert not any(answer.failure for answer in answers)
    chain.wait(STALL_SECONDS)
    assert len(inbox) == GUEST.questions
    assert all(isinstance(answer.failure, OverloadedError) for answer in answers[3 + GUEST.questions :])
    assert "(maximum 7)" in str(answers[-1].failure)


def test_connection_that_is_full_of_unread_calls_for_many_receivers_refuses_none():
    chain = Chain(8, near=NODE)
    chain.deaf = chain.far[:-1]
    answers = [call(target, "x" * 30_000) for target in chain.targets]
    chain.wait(2 * STALL_SECONDS)
    small = call(chain.targets[0].resolved(), "small")
    chain.deaf = []
    while sum(len(chain.answer_all(index)) for index in range(8)):
        pass
    assert all(answer.done and answer.failure is None for answer in [*answers, small])


def test_modest_call_passes_receivers_that_have_filled_the_connection():
    chain = Chain(9, near=Limits(call_bytes_out=256_000))
    chain.deaf = chain.far[:-1]
    for target in chain.targets[:-1]:
        call(target, "x" * 42_000)
    assert chain.near.connection("caller").flow.waiting == 2
    call(chain.targets[-1], "x" * 3500)
    assert chain.answer_all(-1) == ["x" * 3500]


def test_cancelled_call_keeps_its_room_until_its_handler_ends():
    chain = Chain(1, far=GUEST)
    inbox = chain.receivers[0].inbox
    for _ in range(20):
        answer = call(chain.targets[0])
        chain.settle()
        for running in inbox:
            running.shield()
        answer.cancel()
        chain.settle()
    assert len(inbox) == GUEST.questions
    last = call(chain.targets[0])
    assert len(chain.answer_all(0)) == GUEST.questions + 1
    assert last.done


def test_calls_that_wait_for_a_promise_count_as_unread():
    caller, callee = SimVat("a"), SimVat("b")
    promise = callee.promise()
    link = SimLink(caller, callee, {"b": promise}, limits=GUEST)
    target = link.connection("a").bootstrap()
    link.settle()
    answers = [call(target) for _ in range(10)]
    for _ in range(100):
        link.connection("a").flow.tick()
        link.settle()
    assert not any(answer.done for answer in answers)


@pytest.mark.parametrize(("padding", "fitting"), [(0, NODE.calls_out), (30_000, 3)])
def test_receiver_never_gets_more_than_fits_although_the_hard_limits_would_allow_it(padding, fitting):
    chain = Chain(1, near=NODE)
    answers = [call(chain.targets[0], "x" * padding) for _ in range(fitting + 2)]
    chain.settle()
    chain.wait(STALL_SECONDS - 1)
    assert not any(answer.done for answer in answers)
    chain.wait(1)
    assert [type(answer.failure) for answer in answers] == [type(None)] * fitting + [OverloadedError] * 2
    assert "none has ended for 60 s" in str(answers[-1].failure)
    assert len(chain.answer_all(0)) == fitting


def test_small_call_that_the_running_calls_need_is_sent_once_the_large_ones_before_it_have_failed():
    chain = Chain(2, near=NODE)
    answers = [call(chain.targets[0], text) for text in ["x" * 30_000] * 5 + ["callback"]]
    chain.settle()
    for _ in range(STALL_SECONDS):  # another receiver's small calls free no bytes, and restart no timer
        call(chain.targets[1])
        chain.answer_all(1)
        call(chain.targets[1]).cancel()
        chain.wait(1)
        chain.receivers[1].inbox.clear()
    assert [answer.done for answer in answers] == [False] * 3 + [True] * 2 + [False]
    assert chain.answer_all(0)[3:] == ["callback"]


@pytest.mark.parametrize("is_counted", [False, True])
def test_end_of_a_small_call_of_their_receiver_restarts_the_time_of_large_calls(is_counted):
    chain = Chain(2, near=NODE)
    _others = [call(chain.targets[1]) for _ in range(4 * is_counted)]
    answers = [call(chain.targets[0], text) for text in ["small"] + ["x" * 30_000] * 4]
    chain.settle()
    chain.wait(STALL_SECONDS - 1)
    chain.receivers[0].inbox.popleft().finish(content(), None)
    chain.settle()
    chain.wait(STALL_SECONDS - 1)
    assert not answers[-1].done
    chain.wait(1)
    assert isinstance(answers[-1].failure, OverloadedError)


def test_very_large_call_waits_while_calls_end_that_do_not_yet_make_room_for_it():
    chain = Chain(2, near=NODE)
    _running = [call(chain.targets[0], "x" * 20_000) for _ in range(4)]
    chain.settle()
    large = call(chain.targets[1], "x" * 90_000)
    for _ in range(4):
        chain.wait(STALL_SECONDS - 1)
        chain.receivers[0].inbox.popleft().finish(content(), None)
        chain.settle()
    assert len(chain.answer_all(1)) == 1
    assert large.done
    assert large.failure is None


def test_call_of_another_receiver_on_a_stalled_connection_gets_the_whole_time():
    chain = Chain(2, near=NODE)
    _stalled = [call(chain.targets[0], "x" * 30_000) for _ in range(4)]
    chain.settle()
    chain.wait(STALL_SECONDS - 1)
    late = call(chain.targets[1], "x" * 30_000)
    chain.wait(STALL_SECONDS - 1)
    assert not late.done
    chain.wait(1)
    assert isinstance(late.failure, OverloadedError)


@pytest.mark.parametrize("padding", [0, 30_000])
@pytest.mark.parametrize("limits", [{"near": Limits(calls_out=64, call_bytes_out=100_000)}, {"far": NODE}])
def test_calls_of_a_receiver_that_queues_them_wait_for_any_time(limits, padding):
    chain = Chain(1, **limits, wrap=Membrane().wrap_hook)
    receiver = chain.receivers[0]
    receiver.start = lambda call: (
        call.finish(content(), None) if call.interface_id == PROBE_INTERFACE else receiver.receive(call)
    )
    chain.far[0].connection("node").flow.uncounted_calls = 4  # as small a part as with the real limits
    texts = [f"{number} {'x' * padding}" for number in range(70)]
    answers = [call(chain.targets[0], text) for text in texts]
    chain.wait(3 * STALL_SECONDS)
    assert len(receiver.inbox) < len(texts)
    assert not any(answer.done for answer in answers)
    assert chain.answer_all(0) == texts


def test_patient_calls_never_fail_and_leave_room_for_other_capabilities():
    chain = Chain(2, near=Limits(calls_out=64, patient_interface=INTERFACE))
    answers = [call(chain.targets[0]) for _ in range(100)]
    chain.wait(100)
    assert len(chain.receivers[0].inbox) == 62
    call(chain.targets[1], "wakes them")
    assert chain.answer_all(1) == ["wakes them"]
    assert len(chain.answer_all(0)) == 100
    assert not any(answer.failure for answer in answers)


def test_calls_that_have_found_the_reserve_taken_use_it_later():
    chain = Chain(5, near=Limits(calls_out=64, patient_interface=INTERFACE))
    _polls = [call(chain.targets[0]) for _ in range(100)]
    chain.settle()
    others = [call(target) for target in chain.targets[1:]]
    for _ in others:
        chain.wait(1)
        for index in range(1, 5):
            chain.answer_all(index)
    assert all(answer.done for answer in others)


@pytest.mark.guarantee("waiting-calls")
def test_probe_reaches_no_check_and_no_receiver_without_an_unread_call():
    checked = []
    chain = Chain(1, near=NODE, far=GUEST, wrap=Membrane(checked.append).wrap_hook)
    before = chain.far[0].peers["receiver0"].messages_in
    probe = chain.targets[0].send(PROBE_INTERFACE, 0, content(text="a signal"))
    chain.settle()
    assert "does not implement" in str(probe.failure)
    assert (checked, chain.far[0].peers["receiver0"].messages_in) == ([], before)
    chain.deaf = chain.far
    for _ in range(100):
        call(chain.targets[0])
    chain.wait(100)
    assert {crossing.interface_id for crossing in checked} == {INTERFACE}
    assert len(checked) < NODE.calls_out  # the probe has waited behind the membrane


def test_cancelled_waiting_call_is_never_delivered_and_frees_its_place():
    chain = Chain(1, far=GUEST)
    answers = [call(chain.targets[0], str(number)) for number in range(10)]
    chain.settle()
    answers[7].cancel()
    assert isinstance(answers[7].failure, CallCancelledError)
    assert chain.answer_all(0) == list("012345689")


def test_lost_connection_fails_waiting_calls_as_not_delivered():
    chain = Chain(1, near=GUEST)
    answers = [call(chain.targets[0]) for _ in range(8)]
    chain.near.cut()
    assert ["may have happened" in str(answer.failure) for answer in answers] == [True] * 7 + [False]
    assert isinstance(answers[-1].failure, DisconnectedError)


def test_waiting_call_counts_as_open_and_is_refused_with_the_others():
    """That is how a paused client with a backlog loses its names."""
    chain = Chain(1, near=GUEST)
    questions = chain.near.connection("caller").questions
    for _ in range(GUEST.questions):
        call(chain.targets[0])
    assert not questions.has_open_call(INTERFACE + 1)
    ping = chain.targets[0].send(INTERFACE + 1, 0, content())
    assert questions.has_open_call(INTERFACE + 1)
    questions.refuse_calls(DisconnectedError("refused"), DisconnectedError("interrupted"))
    assert str(ping.failure) == "refused"


@pytest.mark.guarantee("waiting-calls")
def test_waiting_calls_that_nothing_awaits_are_bounded():
    chain = Chain(1, near=GUEST)
    flow = chain.near.connection("caller").flow
    dropped = [chain.targets[0].send(INTERFACE, 0, content()) for _ in range(50)]
    kept = [call(chain.targets[0]) for _ in range(50)]
    flow.tick()
    assert flow.waiting == GUEST.questions + len(kept)
    assert "nothing awaits" in str(dropped[-1].failure)


@pytest.mark.guarantee("waiting-calls")
def test_sending_a_stalled_capability_repeatedly_does_not_grow_its_queue():
    chain = Chain(2, near=NODE, far=GUEST)
    chain.deaf = chain.far[:1]
    for _ in range(100):
        call(chain.targets[0])
    chain.settle()
    flow = chain.near.connection("caller").flow
    before = flow.waiting
    for _ in range(20):
        passed = chain.targets[1].send(INTERFACE, 0, content(chain.targets[0]))
        chain.settle()
        chain.receivers[1].inbox.popleft().finish(content(), None)
        chain.settle()
        assert passed.done
    assert flow.waiting <= before + 1


def test_deferred_params_are_built_only_when_they_are_sent():
    built = []

    def build():
        built.append(None)
        if len(built) == 5:
            raise LocalError("cannot encode")
        return content(text="x" * 30_000)

    chain = Chain(1, near=NODE)
    answers = [chain.targets[0].send(INTERFACE, 0, DeferredContent(build, 30_000)) for _ in range(10)]
    assert len(built) == 1
    assert len(chain.answer_all(0)) == 9
    assert [number for number, answer in enumerate(answers) if answer.failure] == [4]


async def test_deferred_params_that_cannot_be_built_fail_a_local_call():
    def build():
        raise LocalError("cannot encode")

    answer = hook_of(Lab()).send(Echo._id, 0, DeferredContent(build, 1))
    await until(lambda: answer.done)
    assert isinstance(answer.failure, LocalError)


@pytest.mark.parametrize("closes_on", ["call", "results"])
async def test_write_that_closes_the_connection_ends_its_call(closes_on, caplog):
    """The large message is written at once, from inside the code that sends it."""
    ends = {}

    def writer(name, other):
        def put(chunk):
            if name == closes_on and len(chunk) > 50_000:
                ends[name].kill("the write has failed")
                asyncio.get_running_loop().call_soon(ends[other].end)
            else:
                asyncio.get_running_loop().call_soon(ends[other].feed, bytes(chunk))
            return True

        return put

    connection, ends["call"] = Vat().pipe(writer("call", "results"), lambda: None)
    _, ends["results"] = Vat(Lab()).pipe(writer("results", "call"), lambda: None)
    with pytest.raises(DisconnectedError):
        await connection.bootstrap(Echo).blob(data=bytes(100_000))
    assert not caplog.records


async def test_two_vats_whose_replies_exceed_what_the_other_holds_do_not_deadlock():
    class Big(flow_model.Receiver):
        async def put(self, params, _call):
            await self.polls.wait()
            return content(text="r" * flow_model.LARGEST)

        METHODS = {(INTERFACE, 0): ("put", put)}  # noqa: RUF012 - never changed

    servers = Big(), Big()
    ends = [flow_model.End(server) for server in servers]
    ends[0].other, ends[1].other = ends[::-1]
    answers = [call(hook_of(end.connection.bootstrap())) for end in ends for _ in range(20)]
    for turn in range(300):
        await asyncio.sleep(0)
        for server, end in zip(servers, ends, strict=True):
            end.move(60_000)
            if turn == 20:
                server.polls.set()
    assert all(answer.done and answer.failure is None for answer in answers)


async def test_graceful_close_delivers_the_waiting_calls_that_nothing_awaits():
    lab = Lab()
    mine, theirs = pair(lab, options=Options(limits=Limits(calls_out=8)))
    echo = mine.bootstrap(Echo)
    await echo.ping(n=0)
    for number in range(50):
        echo.log(n=number)
    assert mine.link.peer.connection.flow.waiting
    await mine.close()
    await theirs.closed()
    assert lab.seen == list(range(50))


async def test_calls_that_stand_still_are_reported_once(caplog, monkeypatch):
    monkeypatch.setattr(transport, "FLOW_TICK_SECONDS", 0)
    connection, pipe = Vat(options=Options(limits=Limits(calls_out=8))).pipe(lambda _: True, lambda: None)
    hook = hook_of(connection.bootstrap())
    answers = [call(hook) for _ in range(20)]
    with caplog.at_level(logging.WARNING):
        for _ in range(10 * REPORT_SECONDS):
            await asyncio.sleep(0)
    (record,) = caplog.records
    assert "calls have waited for 30 s without progress" in record.getMessage()
    assert not any(answer.done for answer in answers)
    pipe.end()


@pytest.mark.seeds(range(2000), quick=6)
async def test_model_of_flow_control_ends_each_call_in_order_with_bounded_memory(seed):
    model = flow_model.Model(seed)
    await model.run(steps=200)
    assert model.calls


@pytest.mark.seeds(range(1000), quick=4)
async def test_model_of_flow_control_fails_calls_of_a_slow_receiver_only_after_a_minute(seed):
    model = flow_model.Model(seed)
    await model.run(steps=20, is_slow=True)
    assert model.calls or model.is_cut


@pytest.mark.slow
@pytest.mark.seeds(range(0, 3000, 10))
@pytest.mark.parametrize("model", [simulation, handoff_simulation])
def test_promises_and_handoffs_keep_their_order_while_calls_wait(model, first):
    gc.disable()  # it would hide leaks
    try:
        for seed in range(first, first + 10):
            print(f"seed {seed}")
            model.run(seed, limits=Limits(calls_out=2 + seed % 7 * 2))
    finally:
        gc.enable()
