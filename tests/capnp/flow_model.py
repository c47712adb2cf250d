"""A seeded model of flow control: two callers, two forwarding nodes, and three receivers.

    callers -- first node -- second node -- receivers

The vats are the product's own, on pipes with small limits. The model moves their bytes, and is their clock.
The seed chooses the calls, their sizes, callbacks and streams, the pauses of readers, the cancellations, and
whether a connection is cut, a receiver never reads, or one is slow: it ends a call only every so many
seconds. It also chooses which calls are frames, and which connections and receivers take those. For every
seed:

- each call ends, unless its receiver never reads, and it fails only by a cancellation or a cut, or after a
  minute in which none of its receiver's calls has ended; never if that receiver is patient;
- a caller's calls to one receiver arrive in order, and at most once;
- no connection has more calls in progress than its room;
- the calls that a vat holds for others, and its unsent bytes, stay within the limits.
"""

import asyncio
import random
from collections import defaultdict, deque

from core_vats import INTERFACE, cap_of, content, text_of

from wetware.base.values import plain_data
from wetware.base.values.message_pack import pack_if_plain, unpack
from wetware.capnp.client import Client, hook_of
from wetware.capnp.rpc.core.frames import OBJECT_INTERFACE, CallFrame, ReplyFrame
from wetware.capnp.rpc.core.limits import Limits
from wetware.capnp.rpc.core.room import STALL_SECONDS
from wetware.capnp.rpc.exceptions import CallCancelledError, DisconnectedError, OverloadedError
from wetware.capnp.rpc.membrane import Membrane
from wetware.capnp.rpc.patient import PATIENT_METHODS
from wetware.capnp.rpc.transport import Options
from wetware.capnp.rpc.vat import Vat
from wetware.capnp.server_base import ServerBase
from wetware.schema.host_object_capnp import HostObject_CallParams
from wetware.spawn.calls import json_calls  # noqa: F401 - it converts frames

PUT, POLL, CALL_BACK, STREAM, FIND, WORK = range(6)
LARGEST = 40_000
SIZES = (0, 0, 0, 100, 3000, 12_000, LARGEST)
LIMITS = Limits(
    calls_in=64,
    calls_out=48,
    call_bytes_in=1_000_000,
    call_bytes_out=800_000,
    send_bytes=100_000,
    pause_bytes=20_000,
    reply_bytes=64 * (LARGEST + 200),
)
MAX_POLLS = 12
"""Together with the callbacks, they leave room on each connection, so that no call may be refused."""


def settled(answer):
    future = asyncio.get_running_loop().create_future()
    answer.listen(lambda _: None if future.done() else future.set_result(answer))
    return future


def frame_for(method, text, caps):
    """Return a call as a frame. Its padding is bytes, so that it is larger as JSON."""
    head = text.rstrip("x")
    frame = CallFrame(str(method), pack_if_plain([[head, bytes(len(text) - len(head))], {}]), 0, False)
    frame.caps = caps
    return frame


class Receiver(ServerBase):
    """Records its calls. A call's text is `caller number reply-size padding`."""

    def __init__(self, others=()):
        self.others = others
        self.arrived = defaultdict(list)
        self.polls = asyncio.Event()
        self.working = deque()

    def record(self, params, caps=0):
        caller, number, size, _padding = text_of(params, caps).split(" ")
        self.arrived[caller].append(int(number))
        return content(text="r" * int(size))

    async def put(self, params, _call):
        return self.record(params)

    async def poll(self, params, _call):
        reply = self.record(params)
        await self.polls.wait()
        return reply

    async def call_back(self, params, _call):
        reply = self.record(params, 1)
        (await settled(cap_of(params, 0).send(INTERFACE, PUT, content(text="back 0 3000 ")))).take()
        return reply

    async def stream(self, params, _call):
        """Pull items from the caller, one call after another, as the reader of a generator does."""
        reply = self.record(params, 1)
        for _ in range(3):
            (await settled(cap_of(params, 0).send(INTERFACE, PUT, content(text="back 0 12000 ")))).take()
        return reply

    async def find(self, params, _call):
        return content(self.others[int(text_of(params))])

    async def work(self, params, _call):
        reply = self.record(params)
        if self.working is not None:
            self.working.append(asyncio.Event())
            await self.working[-1].wait()
        return reply

    async def call(self, params, call):
        """Handle the result of `frame_for`, which may have become a message."""
        if is_frame := isinstance(params, CallFrame):
            method, sent = params.method, unpack(params.arguments)
        else:
            fields = params.root(HostObject_CallParams)
            method, sent = fields.method, plain_data.decode(bytes(fields.arguments))
        _, handler = self.METHODS[INTERFACE, int(method)]
        reply = await handler(self, content(*params.caps, text=sent[0][0]), call)
        return ReplyFrame(text_of(reply).encode()) if is_frame else reply

    def answer_frame(self, frame):
        if frame.method != str(PUT):
            return None
        return text_of(self.record(content(text=unpack(frame.arguments)[0][0]))).encode()

    METHODS = {
        (INTERFACE, number): (method.__name__, method)
        for number, method in enumerate((put, poll, call_back, stream, find, work))
    } | {(OBJECT_INTERFACE, 0): ("call", call)}


class PatientReceiver(Receiver):
    METHODS = {**Receiver.METHODS, **PATIENT_METHODS}  # noqa: RUF012 - never changed


class End:
    """One end of a connection, with a transport that holds a few bytes."""

    def __init__(self, offer):
        self.written = bytearray()
        self.other = None
        self.is_reading = True
        vat = Vat(offer, options=Options(limits=LIMITS, keep_alive=0))
        self.connection, self.pipe = vat.pipe(self.put, lambda: None)
        self.core = self.pipe.peer.connection

    def put(self, chunk):
        self.written += chunk
        return len(self.written) < 8000

    def move(self, count):
        """Let the other end read some bytes; return whether it did."""
        if not (self.written and self.other.is_reading and self.other.pipe.accepts_input):
            return False
        chunk = bytes(self.written[:count])
        del self.written[:count]
        self.other.pipe.feed(chunk)
        if len(self.written) < 4000:
            self.pipe.resume_sending()
        return True


class Model:
    def __init__(self, seed):
        self.random = random.Random(seed)
        self.ends = []
        self.receivers = [self.random.choice((Receiver, Receiver, PatientReceiver))() for _ in range(3)]
        self.share_of_frames = self.random.choice((0, 0.5, 0.5, 1))
        for receiver in self.receivers:
            receiver.TAKES_FRAMES = self.random.random() < 0.7
        self.refused = set()
        self.calls = []
        self.polls = 0
        self.is_cut = False
        self.most_waiting = 0
        self.deaf = None
        last = [self.connect(receiver) for receiver in self.receivers]
        self.receiver_ends = [end.other for end in last]
        leash = Membrane(lambda _crossing: None)
        behind = [hook_of(end.connection.bootstrap()) for end in last]
        behind[0] = leash.wrap_hook(behind[0])
        directory = self.connect(Receiver(behind)).connection.bootstrap()
        self.targets = {}
        for caller in "ab":
            hook = hook_of(self.connect(directory).connection.bootstrap())
            found = [hook.send(INTERFACE, FIND, content(text=str(index))) for index in range(3)]
            self.targets[caller] = [answer.pipeline((0,)) for answer in found]
        self.callback = Client(hook_of(Receiver()))

    def connect(self, offer):
        near, far = End(None), End(offer)
        near.other, far.other = far, near
        self.ends += near, far
        if self.random.random() < 0.9:
            near.pipe.peer.ask_for_frames()
        return near

    def send(self, caller, index, method, text, caps=()):
        target = self.targets[caller][index]
        if self.random.random() < self.share_of_frames and target.resolved().takes_frames():
            answer = target.send(OBJECT_INTERFACE, 0, frame_for(method, text, [*caps]))
        else:
            answer = target.send(INTERFACE, method, content(*caps, text=text))
        answer.listen(lambda _: None)
        self.calls.append((caller, index, answer))

    def burst(self):
        chance = self.random
        caller, index = chance.choice("ab"), chance.randrange(3)
        sizes = chance.sample(SIZES, 2)
        for _ in range(chance.choice((1, 3, 20, 90))):
            method = chance.choices((PUT, POLL, CALL_BACK, STREAM), (40, self.polls < MAX_POLLS, 2, 1))[0]
            self.polls += method == POLL
            text = f"{caller} {len(self.calls)} {chance.choice(sizes)} {'x' * chance.choice(sizes)}"
            caps = [hook_of(self.callback)] if method in (CALL_BACK, STREAM) else []
            self.send(caller, index, method, text, caps)

    async def serve_slowly(self):
        """Fill the connections with calls that one receiver ends one by one, with a pause before each."""
        chance = self.random
        index, first = chance.randrange(3), len(self.calls)
        receiver, padding = self.receivers[index], "x" * chance.choice((0, 12_000, LARGEST))
        for _ in range(chance.choice((30, 70))):
            caller = chance.choice("ab")
            self.send(caller, index, WORK, f"{caller} {len(self.calls)} 0 {padding}")
        await self.drain()
        for _ in range(3):
            pause = chance.choice((7, 31, STALL_SECONDS - 1, STALL_SECONDS + 5))
            for second in range(1, pause + 1):
                self.tick()
                await self.drain(quiet_turns=2)
                failed = {
                    number
                    for number, (_caller, _index, answer) in enumerate(self.calls[first:], first)
                    if isinstance(answer.failure, OverloadedError)
                }
                if failed != self.refused:
                    assert second >= STALL_SECONDS
                    assert not isinstance(receiver, PatientReceiver)
                    assert all("was not sent" in str(self.calls[each][2].failure) for each in failed)
                    self.refused = failed
            if receiver.working:
                receiver.working.popleft().set()
            await self.drain()
        working, receiver.working = receiver.working, None
        for each in working:
            each.set()
        await self.drain()

    def cancel(self):
        for _caller, _index, answer in self.random.sample(self.calls, min(len(self.calls), 5)):
            answer.cancel()

    def pause(self):
        for end in self.ends:
            end.is_reading = end is not self.deaf and self.random.random() < 0.8

    def tick(self):
        for end in self.ends:
            end.core.flow.tick()

    def cut(self):
        self.is_cut = True
        end = self.random.choice(self.ends)
        end.connection.kill()
        end.other.connection.kill()

    def move(self):
        return sum(end.move(self.random.choice((50, 2000, 60_000))) for end in self.ends)

    async def turn(self):
        for _ in range(4):
            await asyncio.sleep(0)
        forwarded = sum(end.core.answers.running for end in self.ends)
        for end in self.ends[:-4]:  # the callers hold their own calls
            assert end.core.flow.waiting <= forwarded
            self.most_waiting = max(self.most_waiting, end.core.flow.waiting)
        for end in self.ends:
            assert len(end.core.flow.sent) <= LIMITS.calls_out
            assert end.core.flow.room.used_bytes <= LIMITS.call_bytes_out * 17 // 16  # with the reserve
            assert end.core.answers.bytes_in <= LIMITS.call_bytes_in
            assert end.core.answers.bytes_added <= 2 * LIMITS.call_bytes_in
            assert end.pipe.waiting <= LIMITS.reply_bytes + LIMITS.send_bytes
            assert end.pipe.peer.held <= LIMITS.send_bytes + 60_000 + LARGEST

    async def drain(self, quiet_turns=5):
        """Move all bytes. The clock stands still, so no call may depend on a timer."""
        for end in self.ends:
            end.is_reading = end is not self.deaf
        quiet = 0
        while quiet < quiet_turns:
            await self.turn()
            quiet = 0 if sum(end.move(60_000) for end in self.ends) else quiet + 1

    async def run(self, steps, *, is_slow=False):
        chance = self.random
        if chance.random() < 0.5:  # otherwise the first calls go to promises, which take no frames
            await self.drain()
        if chance.random() < 0.4:
            await self.drain()
            self.deaf = chance.choice(self.receiver_ends)
            self.deaf.is_reading = False
        actions = {self.move: 50, self.burst: 6, self.cancel: 2, self.pause: 3}
        actions[self.cut] = 0.5 * (chance.random() < 0.25)
        for action in chance.choices(list(actions), list(actions.values()), k=steps):
            action()
            await self.turn()
        await self.drain()
        for _ in range(100):  # time alone must fail no call: each one that waits has an unread one before it
            self.tick()
            await self.turn()
            self.move()
        for receiver in self.receivers:
            receiver.polls.set()
        await self.drain()
        self.check(deaf=self.receiver_ends.index(self.deaf) if self.deaf else None)
        self.deaf = None
        await self.drain()
        self.check(deaf=None)
        if is_slow and not self.is_cut:
            await self.serve_slowly()
            self.check(deaf=None)
        for end in self.ends:
            flow = end.core.flow
            assert not any((flow.waiting, flow.sent, flow._queues, end.core.questions.entries))
            assert self.is_cut or not end.core.answers.bytes_added
            end.connection.kill()

    def check(self, deaf):
        allowed = (CallCancelledError, DisconnectedError) if self.is_cut else CallCancelledError
        arrived = {
            (at, n) for at, one in enumerate(self.receivers) for each in one.arrived.values() for n in each
        }
        for number, (_caller, index, answer) in enumerate(self.calls):
            assert answer.done or index == deaf, f"call {number} hangs"
            if number in self.refused:
                assert (index, number) not in arrived
            elif answer.failure is not None:
                assert self.is_cut or isinstance(answer.failure, allowed), (
                    f"call {number}: {answer.failure!r}"
                )
            elif answer.done:
                assert (index, number) in arrived
        for receiver in self.receivers:
            for numbers in receiver.arrived.values():
                assert numbers == sorted(set(numbers))
