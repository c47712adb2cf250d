"""The targets of `fuzz_parsers.py` for the frames of calls, and for their MessagePack."""

import asyncio
import dataclasses
import logging
import struct
from functools import cache
from unittest import mock

from mutations import EDGE_NUMBERS, mutate_bytes, mutate_json

from wetware import Proxy, exported, leash
from wetware.base.steps import QUEUES, UnfinishedError, briefly, finish
from wetware.base.typed_values.envelope import KEY
from wetware.base.values import plain_data
from wetware.base.values.message_pack import pack_if_plain, unpack, unpacking
from wetware.capnp.client import hook_of
from wetware.capnp.rpc.core.encode import Encoder
from wetware.capnp.rpc.core.frames import (
    FIRST_NAMED_ID,
    MAX_ARGUMENT_BYTES,
    OBJECT_INTERFACE,
    CallFrame,
    ReplyFrame,
)
from wetware.capnp.rpc.core.layout import ROOT_POINTER, pack_words
from wetware.capnp.rpc.core.limits import Limits
from wetware.capnp.rpc.core.peer import Peer
from wetware.capnp.rpc.core.trace import describe
from wetware.capnp.rpc.core.wire import (
    CALLER,
    RECEIVER_ANSWER,
    RECEIVER_HOSTED,
    SENDER_HOSTED,
    SENDER_PROMISE,
)
from wetware.capnp.rpc.runner import Runner
from wetware.errors import LocalError, WetwareError
from wetware.schema.host_object_capnp import HostObject, HostObject_Server
from wetware.spawn.calls.exports import data_with_handles
from wetware.spawn.calls.handles import Conventions
from wetware.spawn.calls.json_calls import converting_to_json

_HIDDEN = "a hidden field"
_ECHO_HEAD = pack_words(ROOT_POINTER) + bytes(2)
"""The start of an `Unimplemented`, which quotes a message."""
_SCALARS = (
    *(None, True, False, 0, 1, -1, -33, 255, 1 << 32, -(1 << 63), (1 << 64) - 1, 0.5, float("nan")),
    *("", "é", "\0", b"", b"\xff", "$bytes", "$map", KEY),
    *("<handle 0>", "object", "stream", "large", "parts", "list"),
)
_TOKENS = (
    *(b"\x90", b"\x80", b"\x91" * 1100, b"\x91" * 500, b"\xc1", b"\xdc\0\x40" * 70, b"\x81\x90", b"\x81\x80"),
    *(b"\xdd\xff\xff\xff\xff", b"\xdf\xff\xff\xff\xff", b"\xdb\x7f\xff\xff\xff"),
    *(b"\xc6\0\1\0\0", b"\xdd\0\0\x10\0"),
    *(b"\xd6\xff\0\0\0\1", b"\xc7\0\xff", b"\xc7\0\5", b"\xd4\1\1", b"\xa3\xed\xa0\x80", b"\xca\x7f\x80\0\0"),
)


def _value(random_, depth=3):
    kind = random_.randrange(12) if depth else 0
    count = random_.choice((0, 1, 1, 2, 3))
    if kind < 5:
        return random_.choice(_SCALARS)
    if kind < 8:
        return [_value(random_, depth - 1) for _ in range(count)]
    if kind < 11:
        return {random_.choice(_SCALARS): _value(random_, depth - 1) for _ in range(count)}
    length = random_.choice((*[63, 64, 65, 300] * 6, 1500, 1500, 20_000, 70_000))  # around each threshold
    if length < 1000:
        return random_.choice(([_value(random_, 0)] * length, [[]] * length, dict.fromkeys(range(length))))
    return random_.choice(("é" * length, bytes(length), [random_.choice((0, {}, [1], "ab"))] * length))


def _damaged(random_, content):
    if random_.random() < 0.5:
        return mutate_bytes(random_, bytes(8) + content, [content or b"0", *_TOKENS])[8:]
    place = random_.choice((0, random_.randrange(len(content) + 1), max(0, len(content) - 1)))
    return content[:place] + random_.choice(_TOKENS) + content[place + random_.randrange(2) :]


def _outcome_of(decode):
    """Return the outcome in a flat form, in which NaN equals itself. Return None for a refusal."""
    try:
        value = decode()
    except ValueError:
        return None
    pending, flat = [value], []
    while pending:
        each = pending.pop()
        if type(each) in (list, dict):
            flat.append((type(each), len(each)))
            pending += [*each, *each.values()] if type(each) is dict else each
        else:
            assert each is None or type(each) in (bool, int, float, str, bytes), f"built a {type(each)}"
            flat.append(repr(each))
    return flat


def message_pack(random_):
    value = _value(random_)
    content = pack_if_plain(value)
    changes = random_.choice((0, 1, 1, 2))
    for _ in range(changes):
        content = _damaged(random_, content)
    charges = []
    view = random_.choice((bytes, memoryview))(content)
    at_once = _outcome_of(lambda: unpack(view))
    if random_.random() < 0.2:
        with mock.patch.multiple(unpack.__module__, _HAS_SHORT_HASHES=True, _MAX_UNCOUNTED_KEYS=128):
            assert _outcome_of(lambda: unpack(view)) == at_once, "a guest's decoder disagrees"
    in_steps = _outcome_of(lambda: finish(unpacking(view, MAX_ARGUMENT_BYTES, charges.append)))
    assert at_once == in_steps, "the decoders disagree"
    assert sum(charges) == 0, "a charge remains"
    assert changes or at_once == _outcome_of(lambda: value), "a value has changed"
    if at_once is None:
        raise LocalError("refused")
    arguments, parts = finish(converting_to_json(view, None))
    if arguments and not parts:
        assert _outcome_of(lambda: plain_data.decode(arguments)) == at_once, "the adapter has changed a value"


@dataclasses.dataclass
class _Shown:
    name: str


class _Service:
    """Its methods note what must never happen, because their exceptions would become replies."""

    def __init__(self, violations):
        self._violations = violations

    def add(self, a: int, b: int = 0) -> int:
        if not (isinstance(a, int) and isinstance(b, int)):
            self._violations.append("a hint was not checked")
        return a + b

    def echo(self, value=None):
        return value

    def find(self, _value=None) -> list[_Shown]:
        return [{"name": "ada", "secret": _HIDDEN}]

    def fail(self, _value=None):
        raise RuntimeError(_HIDDEN)

    def count(self, value=None):
        yield value

    async def wait(self, _value=None):
        await asyncio.Event().wait()

    async def call_back(self, callback: Proxy):
        return await callback(1)


class _JsonServer(HostObject_Server):
    async def call(self, *, arguments, handles, **_others):
        return {"result": bytes(arguments), "handles": list(handles)}


class _Log(logging.Handler):
    """Notes the failures of handlers and tasks. An exported function's own errors are expected."""

    def __init__(self):
        super().__init__(logging.ERROR)
        self.violations = []

    def emit(self, record):
        if not record.name.startswith("wetware.spawn"):
            self.violations.append(self.format(record)[-900:])


@cache
def _loop_and_log():
    logging.getLogger().addHandler(log := _Log())
    return asyncio.new_event_loop(), log


def _capabilities(violations):
    only_add = type("OnlyAdd", (_Service,), {"echo": lambda *_: violations.append("a leash was passed")})
    held = (
        exported(_Service(violations)),
        leash(only_add(violations), only=["add", "find", "count", "call_back"]).client,
        leash(_Service(violations), ask=lambda _: True, record=lambda _: None).client,
        _JsonServer(),
        leash(HostObject(hook_of(_JsonServer())), record=lambda _: None).client,
    )
    return [*map(hook_of, held)]


def _packed(random_, value):
    if random_.random() < 0.3:
        mutate_json(random_, value, [*_SCALARS, [], {}, [0], [0, 0], _value(random_, 1)])
    content = pack_if_plain(value) or b""
    return _damaged(random_, content) if random_.random() < 0.1 else content


def _message(random_, number):
    """Return one frame or message of the peer, which is valid apart from its ids and values."""
    encoder = Encoder(64 << 20, lambda: None, lambda: None)
    some_id = random_.randrange(number + 1)
    target = random_.choice((*range(5), *range(5), 0, 0, FIRST_NAMED_ID, FIRST_NAMED_ID + 1))
    target = 5 if random_.random() < 0.02 else target
    kinds = [(SENDER_HOSTED, some_id, None)] * 3 + [(SENDER_PROMISE, 20 + some_id, None)]
    kinds += [(RECEIVER_HOSTED, target, None), (RECEIVER_ANSWER, some_id, (3,))]
    caps = random_.choices(kinds, k=random_.choice((0, 0, 0, 1, 2)))
    match random_.randrange(12):
        case 0:
            encoder.finish(some_id, release_results=random_.random() < 0.5)
        case 1:
            encoder.name(FIRST_NAMED_ID + random_.randrange(2), random_.choice(("0", "1", "2", "3", "other")))
        case 2:
            extended = ["", "<handle 0>", [[[1], "object"]]]
            reply = ReplyFrame(_packed(random_, extended if caps else [_value(random_)]))
            if caps or random_.random() < 0.3:
                reply.set_failure(random_.choice(("Handles", "ValueError", "\0")), "é", "")
            encoder.results(random_.randrange(2), reply, caps, no_finish=not caps)
        case kind:
            methods = ("add", "echo", "find", "fail", "count", "wait", "call_back", "", "\0", "__aclose__")
            method = random_.choice(methods)
            named = random_.choice(({}, {None: None}, {None: None}, {None: _value(random_)}, {"value": 1}))
            sent = [[random_.choice((1, _value(random_)))], named]
            if method == "call_back":
                sent, caps = data_with_handles([len], {}, Conventions())[0], caps or kinds[:1]
            call = CallFrame(method, _packed(random_, sent), random_.randrange(2), random_.random() < 0.5)
            content = call if kind > 3 else encoder.prepare(call.reader())
            encoder.call(number, (target, None), OBJECT_INTERFACE, 0, content, caps, 0, CALLER)
    return b"".join(encoder.take())


def _mutated_message(random_, number):
    message = bytearray(_message(random_, number))
    if random_.random() < 0.12:
        place = random_.randrange(0, min(len(message), 56), 4)
        message[place : place + 4] = struct.pack("<I", random_.choice((*EDGE_NUMBERS, len(message))))
    elif random_.random() < 0.06:
        message = mutate_bytes(random_, message, [message])
    return bytes(message)


def _take_one_step(steps):
    try:
        briefly(steps)
    except UnfinishedError:
        return False
    return True


async def _deliver(random_, peer, data):
    """Pass bytes to a peer in chunks, in both of the ways that a transport has."""
    while data and peer.connection.error is None:
        count = random_.choice((len(data), len(data), 7, 60, 20_000))
        if random_.random() < 0.7 and (room := peer.receive_buffer()) is not None:
            count = min(count, len(room), len(data))
            room[:count] = data[:count]
            room.release()
            is_queued = peer.buffer_updated(count)
        else:
            is_queued = peer.feed(data[:count])
        data = data[count:]
        while is_queued:
            is_queued = peer.process_queued()
    for _ in range(random_.choice((0, 3))):
        await asyncio.sleep(0)


async def _converse(random_, violations):
    """Let a peer read some messages. Return whether the connection has survived them."""
    limits = Limits(calls_in=random_.choice((2, 64)), caps_in_message=8, copied_pointers=1 << 12)
    peer = Peer(Runner.current().agenda, limits=limits)
    connection = peer.connection
    peer.read_frames()
    peer.run_step = random_.choice((None, _take_one_step))
    connection.takes_frames = random_.random() < 0.8
    capabilities = _capabilities(violations)
    connection.exports.describe_capabilities(capabilities)
    connection.exports.granted = {str(at): each for at, each in enumerate(capabilities)}.get
    try:
        for number in range(random_.choice((1, 3, 10))):
            message = _mutated_message(random_, number)
            describe(message)
            await _deliver(random_, peer, message)
            assert connection.answers.running <= limits.calls_in, "too many calls are running"
        has_survived = connection.error is None
        output = peer.take_bytes()
    finally:
        peer.end()
        connection.answers.cancel_surviving_calls()
        for _ in range(10_000):
            await asyncio.sleep(0)
            if not (
                QUEUES
                or connection.answers.running
                or peer.agenda.due
                or connection.answers.sender.decoded_bytes
            ):
                break
    assert _HIDDEN.encode() not in output, "a hidden field was sent"
    assert connection.answers.running == connection.answers.bytes_in == 0, "a call outlives its connection"
    assert connection.answers.sender.decoded_bytes == connection.answers.bytes_added == 0, "a charge remains"
    _assert_well_formed(output)
    return has_survived


def _assert_well_formed(output):
    at = 0
    while at < len(output):
        end = at + 8 + 8 * struct.unpack_from("<I", output, at + 4)[0]
        line = describe(output[at:end])
        is_echo = output[at + 8 : at + 18] == _ECHO_HEAD
        assert is_echo or not line.startswith("malformed"), f"it has sent a message that is {line}"
        at = end


def frames(random_):
    loop, log = _loop_and_log()
    log.violations.clear()
    try:
        has_survived = loop.run_until_complete(_converse(random_, log.violations))
    except WetwareError as error:
        raise AssertionError(f"a peer must not raise, but has: {error!r}") from error
    assert not log.violations, log.violations[0]
    if not has_survived:
        raise LocalError("the connection was aborted")
