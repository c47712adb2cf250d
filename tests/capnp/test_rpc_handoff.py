"""Three-party handoff in the core: vat `b` passes objects of the host `a` to the recipient `c`."""

import gc
import itertools
import random

import handoff_simulation
import pytest
from core_vats import INTERFACE, cap_of, content, text_of
from handoff_vats import HandoffVat, join, leftovers

from wetware.capnp.client import Client
from wetware.capnp.rpc import delegations, membrane
from wetware.capnp.rpc.core import handoff, provisions
from wetware.capnp.rpc.core.capability import capability_at
from wetware.capnp.rpc.core.encode import Encoder
from wetware.capnp.rpc.core.remote import Gate
from wetware.capnp.rpc.core.wire import THIRD_PARTY_HOSTED, TRANSFERABLE
from wetware.capnp.rpc.exceptions import DisconnectedError, FailedError, ProtocolError
from wetware.capnp.rpc.membrane import Membrane
from wetware.capnp.standard.rpc_capnp import Message


class World:
    """Fully connected vats, each of which offers one object with its own name."""

    def __init__(self, names="abc", *, old="", private=""):
        self.vats = {name: HandoffVat(name, level=1 if name in old else 3) for name in names}
        self.log = []
        offers = {name: vat.object(name + "!" * (name in private)) for name, vat in self.vats.items()}
        self.links = {
            a + b: join(self.vats[a], self.vats[b], offers, self.log.append)
            for a, b in itertools.combinations(names, 2)
        }

    def __getitem__(self, name):
        return self.vats[name]

    def link(self, a, b):
        return self.links["".join(sorted(a + b))]

    def connection(self, a, b):
        return self.link(a, b).connection(a)

    def settle(self, *stalled):
        """Deliver all messages, except in the stalled directions: "ba" is from b to a."""
        busy = True
        while busy:
            busy = False
            for vat in self.vats.values():
                vat.agenda.run()
                while vat.dials:
                    vat.dials.pop(0)()
            for link in self.links.values():
                link.pump()
            for a, b in itertools.permutations(self.vats, 2):
                busy = (a + b not in stalled and self.link(a, b).deliver(a)) or busy

    def root(self, holder, host):
        cap = self.connection(holder, host).bootstrap()
        self.settle()
        return cap.resolved()

    def give(self, giver, recipient, *caps, stalled=()):
        """Pass capabilities as the arguments of a call; return the first one as the recipient has it."""
        self.connection(giver, recipient).bootstrap().send(INTERFACE, 0, content(*caps))
        self.settle(*stalled)
        call = self[recipient].inbox.pop()
        self.received = [cap_of(call.params, index) for index in range(len(caps))]
        call.finish(content(), None)
        self.settle(*stalled)
        return self.received[0] if len(caps) > 1 else self.received.pop()

    def path(self, cap):
        """Make a call that reaches `a`, and return the directions in which it travels."""
        self.log.clear()
        answer = say(cap, "hello")
        self.settle()
        assert self.heard() == ["hello"]
        self.settle()
        assert answer.done
        assert answer.failure is None
        return [line[0] + line[4] for line in self.log if ": call " in line]

    def heard(self, name="a"):
        """Answer the calls that have reached a vat, and return their texts."""
        calls, texts = self[name].inbox, []
        while calls:
            texts.append(text_of(calls[0].params))
            calls.popleft().finish(content(), None)
        return texts

    def leftovers(self):
        self.settle()
        return leftovers(self.vats.values(), self.links.values())


def say(cap, text):
    return cap.send(INTERFACE, 0, content(text=text))


def test_recipient_calls_a_handed_off_capability_directly_even_after_the_giver_disconnects():
    world = World()
    cap = world.give("b", "c", world.root("b", "a"))
    assert [line for line in world.log if any(w in line for w in ("provide", "accept", "third"))] == [
        "b → a: provide #0 cap 0",
        "b → c: call #1 #0 e.0 [third party, vine 0] (200 bytes)",
        "c → a: accept #0, embargoed",
        "c → b: disembargo accept cap 0",
        "b → a: disembargo accept #0",
        "c → b: disembargo accept cap 0",  # without an id: the handoff has ended, and c keeps the vine
    ]
    assert {table for tables in world.leftovers().values() for table in tables} == {"exports", "imports"}
    world.link("a", "b").cut()
    world.link("b", "c").cut()
    assert set(world.leftovers()) == {"a with c", "c with a"}
    assert world.path(cap) == ["ca"]
    del cap
    assert world.leftovers() == {}


def test_capability_passed_along_a_chain_connects_directly_to_its_host():
    world = World("abcde")
    cap = world.root("b", "a")
    for giver, recipient in itertools.pairwise("bcde"):
        cap = world.give(giver, recipient, cap)
    assert world.path(cap) == ["ea"]
    (export,) = world.connection("a", "e").exports.entries.values()
    assert export.cap.depth == 1


def test_calls_made_before_a_promise_resolves_arrive_before_later_direct_calls():
    world = World()
    target, promise = world.root("b", "a"), world["b"].promise()
    cap = world.give("b", "c", promise)
    say(cap, "first")
    promise.resolve(target)
    world.settle("cb")
    say(cap, "second")
    world.settle("cb")
    assert world.heard() == []
    world.settle()
    assert world.heard() == ["first", "second"]
    assert world.path(cap) == ["ca"]


def test_calls_from_the_giver_arrive_before_calls_from_the_recipient():
    world = World()
    target = world.root("b", "a")
    say(target, "first")
    say(world.give("b", "c", target, stalled=["ba"]), "second")
    world.settle("ba")
    world.settle()
    assert world.heard() == ["first", "second"]


def test_calls_keep_their_order_when_one_promise_resolves_to_another_during_a_handoff():
    """The Tribble race: c's promise resolves to b's promise, while that one resolves to an object of a."""
    world = World()
    target, of_b, of_c = world.root("b", "a"), world["b"].promise(), world["c"].promise()
    at_c, at_b = world.give("b", "c", of_b), world.give("c", "b", of_c)
    of_b.resolve(target)
    world.link("b", "c").pump()  # this Resolve is ahead of the call
    say(at_b, "first")
    of_c.resolve(at_c)
    world.settle("ac")
    say(at_b, "second")
    world.settle("ca")
    world.settle()
    assert world.heard() == ["first", "second"]


@pytest.mark.parametrize("stalled", [[], ["ca"]], ids=["after the first", "during the first"])
def test_repeated_handoff_gives_the_same_capability_at_once_and_keeps_calls_in_order(stalled):
    world = World()
    target = world.root("b", "a")
    first = world.give("b", "c", target, stalled=stalled)
    say(target, "first")
    again = world.give("b", "c", target, stalled=["ba", *stalled])
    assert again.resolved() is first.resolved()
    say(again, "second")
    world.settle("ba")
    assert world.heard() == []
    world.settle()
    assert world.heard() == ["first", "second"]
    assert world.path(again) == ["ca"]
    del target, first, again
    assert world.leftovers() == {}


def test_capability_stays_the_same_through_a_vat_that_only_forwards_it():
    world = World("abcd")
    target = world.root("b", "a")
    first = world.give("c", "d", world.give("b", "c", target))
    world.settle()
    forwarded = world.give("b", "c", target, stalled=["ca"])
    assert world.give("c", "d", forwarded, stalled=["ca", "da"]) is first.resolved()
    del target, first, forwarded
    assert world.leftovers() == {}


@pytest.mark.parametrize("module", [handoff, provisions])
def test_repeated_handoff_beyond_a_limit_gives_the_same_capability_and_keeps_the_order(monkeypatch, module):
    world = World()
    target = world.root("b", "a")
    first = world.give("b", "c", target)
    monkeypatch.setattr(module, "MAX_OPEN_PROVISIONS", 0)
    say(target, "first")
    again = world.give("b", "c", target, stalled=["ba"])
    assert again is first.resolved()
    say(again, "second")
    world.settle("ba")
    world.settle()
    assert world.heard() == ["first", "second"]


@pytest.mark.parametrize(("stalled", "heard"), [(["bc", "cb"], ["second"]), (["ba"], [])])
def test_repeated_handoff_waits_for_a_slow_giver_but_not_for_a_silent_one(stalled, heard):
    world = World()
    target = world.root("b", "a")
    first = world.give("b", "c", target)
    world.give("b", "c", target, stalled=["cb"])
    say(first, "second")
    for _ in range(4):
        for timer in list(world["c"].timers):
            timer.fire()
        world.settle(*stalled)
    assert world.heard() == heard
    world.settle()
    assert heard + world.heard() == ["second"]


@pytest.mark.parametrize("is_repeated", [False, True])
def test_capability_that_returns_to_its_host_during_a_handoff_arrives_as_itself(is_repeated):
    world = World()
    target = world.root("b", "a")
    host = world.root("c", "a")
    _earlier = world.give("b", "c", target) if is_repeated else None
    say(target, "first")
    passed = world.give("b", "c", target, stalled=["ba"])
    host.send(INTERFACE, 1, content(passed))
    world.settle("ba")
    assert not world["a"].inbox
    world.settle()
    first, second = world["a"].inbox
    assert text_of(first.params) == "first"
    assert not second.params.caps[0].is_promise


@pytest.mark.parametrize("stalled", [[], ["ca"]], ids=["after its handoff", "during it"])
def test_capability_that_is_passed_back_equals_the_original_and_follows_earlier_calls(stalled):
    world = World()
    target = world.root("b", "a")
    passed = world.give("b", "c", target, stalled=stalled)
    say(passed, "first")
    returned = world.give("c", "b", passed, stalled=["ca"])
    assert Client(target) == Client(returned)
    assert len({Client(returned), Client(target)}) == 1
    say(returned, "second")
    world.settle()
    assert world.heard() == ["first", "second"]
    assert (world.path(returned), world.path(passed)) == (["ba"], ["ca"])
    del target, passed, returned
    assert not world.leftovers()


def test_capabilities_that_are_passed_back_through_a_membrane_equal_only_each_other():
    world, leash = World(), Membrane()
    target = world.root("b", "a")
    passed = world.give("b", "c", target)
    first, second = (Client(leash.wrap_hook(world.give("c", "b", passed, stalled=["ca"]))) for _ in "12")
    assert len({first, second}) == 1
    assert first != Client(target)
    world.settle()
    assert len({Client(leash.wrap_hook(target)), first}) == 1


@pytest.mark.parametrize("route", ["call", "results"])
@pytest.mark.parametrize("is_frozen", [False, True])
def test_guest_gets_back_the_import_that_it_has_passed_on_unless_that_takes_too_long(route, is_frozen):
    world = World("abcg", old="g")
    world.connection("b", "g").handoff = None  # as towards any guest
    target = world.root("b", "a")
    held = world.give("b", "g", target)
    returned = world.give("c", "b", world.give("b", "c", target), stalled=["ca"])
    guest, node = (world.connection(*ends).bootstrap() for ends in ("bg", "gb"))
    answer = guest.send(INTERFACE, 0, content(returned)) if route == "call" else say(node, "which?")
    world.settle("ca")
    if route == "results":
        world["b"].inbox.pop().finish(content(returned), None)
    world.settle("ca")
    assert not world["g"].inbox
    assert not answer.done
    for timer in list(world["b"].timers) if is_frozen else ():
        timer.fire()
    world.settle(*["ca"] * is_frozen)
    arrived = cap_of(world["g"].inbox.pop().params if route == "call" else answer.content, 0)
    assert arrived.is_promise if is_frozen else arrived is held
    assert Client(returned) == Client(target)
    world.settle()
    assert arrived.resolved() is held


@pytest.mark.guarantee("equal-handles")
def test_peer_can_pass_back_only_what_it_holds_and_gets_none_of_its_calls():
    world = World()
    target = world.root("b", "a")
    exports, imports = world.connection("c", "b").exports, world.connection("b", "c").imports
    vine = world.connection("c", "b").handoff.kept_vines[(_held := world.give("b", "c", target)).resolved()]
    forged = exports.add_vine(world["c"].object("forged"))
    forged.resolution = vine.describe()
    say(imports.receive((THIRD_PARTY_HOSTED, forged.id, (vine.entry.id, 0, 0, 0, 0))), "hello")
    world.settle()
    assert (world.heard("a"), world.heard("c")) == (["hello"], [])
    with pytest.raises(ProtocolError, match="export 99 does not exist"):
        imports.receive((THIRD_PARTY_HOSTED, forged.id, (99, 0, 0, 0, 0)))
    world.connection("b", "c").handoff.peer_accepts = False  # as for a tenant, who could stall others' calls
    assert not imports.receive((THIRD_PARTY_HOSTED, forged.id, (vine.entry.id, 0, 0, 0, 0))).is_promise


def test_capability_that_is_passed_back_does_not_wait_for_later_handoffs():
    world = World()
    target = world.root("b", "a")
    passed = world.give("b", "c", target).resolved()
    gates = [Gate(world["c"].agenda) for _ in "12"]
    passed.add_gate(gates[0])
    say(world.give("c", "b", passed), "hello")
    passed.add_gate(gates[1])
    passed.open_gate(gates[0])
    world.settle()
    assert world.heard() == ["hello"]


def test_capability_that_is_passed_back_is_proxied_if_only_its_giver_has_lost_the_host():
    world = World()
    target = world.root("b", "a")
    passed = world.give("b", "c", target)
    world.link("a", "b").cut()
    assert world.path(world.give("c", "b", passed)) == ["bc", "ca"]
    world.link("a", "c").cut()
    assert Client(world.give("c", "b", passed)) == Client(target)


def test_giver_that_takes_nothing_back_gets_the_same_proxy_each_time():
    world = World()
    passed = world.give("b", "c", world.root("b", "a"))
    world.connection("b", "c").handoff.peer_accepts = False
    first, second = (world.give("c", "b", passed) for _ in "12")
    assert first is second
    assert world.path(first) == ["bc", "ca"]


def test_capability_of_a_lost_host_is_still_recognised():
    world = World()
    target = world.root("b", "a")
    first = world.give("b", "c", target)
    world.link("a", "b").cut()
    world.link("a", "c").cut()
    assert world.give("b", "c", target) is first.resolved()


@pytest.mark.guarantee("equal-handles")
def test_giver_cannot_name_the_route_of_another_giver():
    world = World("abcd")
    first = world.give("b", "c", world.root("b", "a"))
    (route,) = world.connection("c", "b").handoff.arrived
    vine = world.connection("d", "c").exports.describe(world["d"].object("forged"))[1]
    contact = tuple(route.ljust(handoff.TOKEN_BYTES + 1, b"\0"))
    forged = world.connection("c", "d").imports.receive((THIRD_PARTY_HOSTED, vine, contact))
    assert forged is not first.resolved()
    say(forged, "hello")
    world.settle()
    assert (world.heard("a"), world.heard("d")) == ([], ["hello"])


def test_giver_without_routes_gets_its_vine_back():
    world = World()
    target = world.root("b", "a")
    world.connection("b", "c").handoff.routes[target] = b"random.."  # as in the tokens of 0.4.0
    cap = world.give("b", "c", target)
    assert "b with c" not in world.leftovers()
    assert world.path(cap) == ["ca"]


def test_capability_that_returns_to_its_host_over_another_connection_becomes_local():
    world = World("ab")
    target = world.root("b", "a")
    first, world.links["ab"] = world.links["ab"], join(world["a"], world["b"], {"a": world["a"].object("a")})
    cap = world.give("b", "a", target)
    first.settle()
    first.cut()
    assert world.path(cap) == []


@pytest.mark.parametrize(
    "obstacle",
    [
        lambda world: world["c"].unreachable.add("a"),
        lambda world: world["a"].denied.add("c"),
        lambda world: world["a"].denied.add("b"),
        lambda world: world["c"].denied.add("b"),
        lambda world: setattr(world.connection("a", "c"), "handoff", None),
        lambda world: setattr(world.connection("a", "c").handoff, "peer_accepts", False),
    ],
    ids=["unreachable", "recipient denied", "giver denied", "giver denied by c", "no Accept", "no node"],
)
def test_failed_handoff_falls_back_to_proxying_through_the_giver(obstacle):
    world = World()
    target = world.root("b", "a")
    obstacle(world)
    cap = world.give("b", "c", target)
    assert world.path(cap) == ["cb", "ba"]
    assert world.give("b", "c", target) is cap.resolved()
    del cap, target
    assert world.leftovers() == {}


@pytest.mark.parametrize("old", "abc")
def test_handoff_falls_back_to_proxying_if_any_vat_supports_only_level_1(old):
    world = World(old=old)
    assert world.path(world.give("b", "c", world.root("b", "a"))) == ["cb", "ba"]
    assert world.leftovers() == {}


def test_capability_not_marked_as_transferable_is_not_handed_off():
    world = World(private="a")
    cap = world.give("b", "c", world.root("b", "a"))
    assert not [line for line in world.log if "provide" in line]
    assert world.path(cap) == ["cb", "ba"]


def test_host_refuses_to_hand_off_a_capability_that_it_did_not_mark_transferable():
    world = World(private="a")
    target = world.root("b", "a")
    target.transferable = True
    assert world.path(world.give("b", "c", target)) == ["cb", "ba"]


def test_capability_wrapped_in_a_membrane_is_proxied_instead_of_handed_off():
    world, boundary = World(), Membrane()
    cap = world.give("b", "c", boundary.wrap_hook(world.root("b", "a")))
    assert world.path(cap) == ["cb", "ba"]
    assert boundary.calls == 1


def test_handoff_can_be_accepted_only_once_and_only_by_the_named_recipient():
    world, token = World("abcd"), bytes(handoff.TOKEN_BYTES)
    target = world.root("b", "a")
    world.connection("b", "a").wire.provide(9, target.address(), token + b"c")

    def accept(name):
        connection = world.connection(name, "a")
        question = connection.questions.add()
        connection.wire.accept(question.id, token + b"b", b"")
        world.settle()
        return question

    other, first, second = accept("d"), accept("c"), accept("c")
    assert world.path(capability_at(first, ())) == ["ca"]
    assert isinstance(second.failure, FailedError)
    assert not other.done
    world["a"].timers[0].fire()
    world.settle()
    assert isinstance(other.failure, FailedError)


@pytest.mark.parametrize("giver", "bc")
def test_revoking_any_vat_in_a_chain_of_handoffs_revokes_the_capability_and_those_derived_from_it(giver):
    world = World("abcd")
    cap = world.give("c", "d", world.give("b", "c", world.root("b", "a")))
    result = say(cap, "").pipeline((0,))
    world.settle()
    world["a"].inbox.pop().finish(content(world["a"].object("result")), None)
    assert world.path(result) == ["da"]
    in_flight = say(cap, "")
    world.settle()
    world["a"].delegations.revoke(giver.encode(), "revoked")
    answers = [in_flight, say(cap, ""), say(result, "")]
    world.settle()
    assert [type(answer.failure) for answer in answers] == [DisconnectedError] * 3


def test_revoking_the_giver_cancels_a_handoff_in_progress():
    world = World()
    cap = world.give("b", "c", world.root("b", "a"), stalled=["ca"])
    world["a"].delegations.revoke(b"b", "revoked")
    answer = say(cap, "")
    world.settle()
    assert isinstance(answer.failure, DisconnectedError)


@pytest.mark.parametrize("stalled", ["ba", "ca", "cb", "ac"])
def test_call_ends_and_nothing_leaks_if_the_giver_dies_during_the_handoff(stalled):
    world = World()
    world.root("b", "c")
    answer = say(world.give("b", "c", world.root("b", "a"), stalled=[stalled]), "hello")
    world.link("a", "b").cut()
    world.link("b", "c").cut()
    world.settle()
    for timer in list(world["c"].timers):
        assert timer.seconds == handoff.LOST_GIVER_TIMEOUT_SECONDS
        timer.fire()
    assert world.heard() == (["hello"] if stalled == "ac" else [])
    assert world.leftovers() == {}
    assert answer.done


@pytest.mark.parametrize(
    ("module", "limit"),
    [
        (handoff, "MAX_OPEN_PROVISIONS"),
        (provisions, "MAX_OPEN_PROVISIONS"),
        (provisions, "MAX_WAITING_ACCEPTS"),
    ],
)
def test_handoffs_beyond_a_limit_fall_back_to_proxying(monkeypatch, module, limit):
    monkeypatch.setattr(module, limit, 2)
    world = World()
    objects = [world.give("a", "b", world["a"].object(name)) for name in "xyz"]
    world.give("b", "c", *objects, stalled=["cb"])
    world.settle()
    assert [world.path(cap) for cap in world.received] == [["ca"], ["ca"], ["cb", "ba"]]


def test_host_refuses_a_handoff_while_the_giver_has_too_many_live_capabilities(monkeypatch):
    monkeypatch.setattr(delegations, "MAX_CAPABILITIES_PER_GIVER", 1)
    vat = HandoffVat("a")
    held = vat.delegate(vat.object("one"), b"b")
    assert vat.delegate(vat.object("two"), b"b") is None
    assert vat.delegate(vat.object("two"), b"c") is not None
    del held
    assert vat.delegate(vat.object("two"), b"b") is not None


def test_membrane_nesting_depth_is_limited():
    cap = HandoffVat("a").object("a")
    for _ in range(membrane.MAX_NESTING):
        cap = Membrane().wrap_hook(cap)
    assert not say(cap, "").done
    assert isinstance(say(Membrane().wrap_hook(cap), "").failure, FailedError)


@pytest.mark.parametrize("contact", [b"", bytes(16), bytes(17), bytes(16) + b"\xffab", bytes(300)])
def test_handoff_with_an_invalid_host_address_falls_back_to_proxying_the_calls(contact):
    world = World()
    vine = world.connection("b", "c").exports.describe(world["b"].object("vine"))[1]
    world.log.clear()
    cap = world.connection("c", "b").imports.receive((THIRD_PARTY_HOSTED, vine, tuple(contact)))
    say(cap, "hello")
    world.settle()
    assert world.heard("b") == ["hello"]


def test_promise_from_a_tail_call_stays_valid_after_the_caller_sends_finish():
    world = World("ab")
    home = world["a"].object("home")
    question = world.root("a", "b").send(INTERFACE, 0, content(home))
    world.root("a", "b").send(INTERFACE, 0, content(question.pipeline((0,))))
    world.link("a", "b").pump()
    while len(world["b"].inbox) < 1:
        world.link("a", "b").deliver("a")
    call = world["b"].inbox.pop()
    call.tail_call(cap_of(call.params, 0), INTERFACE, 0, content())
    world.settle()
    promise = cap_of(world["b"].inbox.pop().params, 0)
    world["a"].inbox.pop().finish(content(home), None)
    assert world.path(promise) == ["ba"]


def test_messages_have_the_layout_of_the_schema():
    encoder = Encoder(1 << 20, lambda: None, lambda: None)
    encoder.provide(1, (2, None), b"recipient")
    encoder.accept(3, b"provision", b"embargo")
    encoder.disembargo_accept((4, ()), b"embargo")
    encoder.resolve(5, (THIRD_PARTY_HOSTED, 6, tuple(b"contact")))
    encoder.resolve(7, (TRANSFERABLE, 8, None))
    provide, accept, disembargo, third, hosted = (Message.read(piece) for piece in encoder.take())
    assert (provide.provide.question_id, provide.provide.target.imported_cap) == (1, 2)
    assert bytes(provide.provide.recipient.as_data()) == b"recipient"
    assert (accept.accept.question_id, bytes(accept.accept.embargo)) == (3, b"embargo")
    assert bytes(accept.accept.provision.as_data()) == b"provision"
    assert disembargo.disembargo.target.promised_answer.question_id == 4
    assert bytes(disembargo.disembargo.context_.accept) == b"embargo"
    assert third.resolve.cap.third_party_hosted.vine_id == 6
    assert bytes(third.resolve.cap.third_party_hosted.id.as_data()) == b"contact"
    assert (hosted.resolve.cap.sender_hosted, hosted.resolve.cap.attached_fd) == (8, 255)


def simulate(seeds, steps):
    """Run the simulation without the garbage collector, which would hide leaks; return the handoffs."""
    handoffs = 0
    gc.disable()
    try:
        for count, seed in enumerate(seeds, 1):
            print(f"seed {seed}, {steps} steps")
            handoffs += sum(vat.handoffs for vat in handoff_simulation.run(seed, steps).vats)
            if count % 50 == 0:
                gc.collect()
    finally:
        gc.enable()
    return handoffs


@pytest.mark.search
@pytest.mark.slow
def test_handoff_simulation_passes_with_12_seeds():
    assert simulate(range(12), 200) > 50


@pytest.mark.search
@pytest.mark.nightly
def test_handoff_simulation_passes_with_88_further_seeds():
    assert simulate(range(12, 100), 300) > 1000


@pytest.mark.nightly
@pytest.mark.seeds(range(100, 5100, 100))
def test_handoff_simulation_passes_with_thousands_of_seeds(first):
    simulate([*range(first, first + 100), *random.SystemRandom().sample(range(1 << 60), 10)], 300)


@pytest.mark.search
@pytest.mark.slow
def test_corrupted_handoff_messages_cause_no_exceptions_and_no_leaks():
    chance, token = random.Random(0), bytes(handoff.TOKEN_BYTES)
    encoder = Encoder(1 << 20, lambda: None, lambda: None)
    encoder.provide(1, (0, None), token + b"b")
    encoder.accept(2, token + b"b", b"embargo")
    encoder.disembargo_accept((1, ()), b"embargo")
    encoder.resolve(0, (THIRD_PARTY_HOSTED, 0, tuple(token + b"\1ab")))
    messages = encoder.take()
    for _ in range(300):
        world = World("ab")
        held = world.root("b", "a")
        for message in map(bytearray, messages):
            message[chance.randrange(8, len(message))] = chance.choice([0, 1, 2, 255, chance.randrange(256)])
            world.link("a", "b").peers["a"].feed(bytes(message))
        world.link("a", "b").cut()
        del held
        while world["a"].timers:
            world["a"].timers[0].fire()
        assert world.leftovers() == {}
