"""The class of `test_cluster.py`."""

import asyncio
import os

from wetware.guest import keyed

OPENING_BALANCE = 1000


async def _use_dependency():
    if not await keyed.actor("dependency").is_up():
        raise ConnectionError("the dependency is away")


class Account:
    def __init__(self):
        self.last = ""
        self.balance = OPENING_BALANCE
        self.sent = {}
        self.received = {}
        self.is_in_order = True
        self.alarms_set = 0
        self.alarms_rung = 0
        self.is_down = False

    def write(self, name):
        before = self.last
        self.last = name
        keyed.emit(name)
        return before

    def fail(self, name):
        self.write(name)
        raise ArithmeticError(name)

    @keyed.read_only
    def read(self):
        return self.last

    def transfer(self, receiver, amount):
        self.balance -= amount
        self.sent[receiver] = self.sent.get(receiver, 0) + 1
        keyed.send(keyed.actor(receiver).deposit, keyed.key(), self.sent[receiver], amount)

    def deposit(self, sender, number, amount):
        self.balance += amount
        self.is_in_order &= number == self.received.get(sender, 0) + 1
        self.received[sender] = number

    async def move(self, source, target):
        """Transfer between two rows. An empty one is deleted."""
        for row, amount in (source, -1), (target, 1):
            if balance := await keyed.rows.get((row,), 0) + amount:
                keyed.rows.put((row,), balance)
            else:
                keyed.rows.delete((row,))

    @keyed.read_only
    async def sums_of_rows(self, count):
        one_by_one = sum([await keyed.rows.get((row,), 0) for row in range(count)])
        return [one_by_one, sum([balance async for _, balance in keyed.rows.scan(reverse=True)])]

    def set_alarm(self):
        self.alarms_set += 1
        keyed.send(self.ring, delay=0.5)

    def ring(self):
        self.alarms_rung += 1

    async def work(self, name, seconds):
        """Leave two traces of each run. Their random arguments keep receipts from hiding a repetition."""
        await keyed.actor("traces").trace(f"{name} began", os.urandom(8).hex())
        await asyncio.sleep(seconds)
        await keyed.actor("traces").trace(f"{name} ended", os.urandom(8).hex())
        self.last = name

    def trace(self, text, _salt):
        keyed.emit(text)

    def set_down(self, is_down):
        self.is_down = is_down

    def is_up(self):
        """Not read-only, so that a retry could get a stale answer."""
        return not self.is_down

    async def forward(self, name, salt):
        await keyed.actor("charges").trace(name, salt)

    def order(self, receiver, count):
        for number in range(1, count + 1):
            keyed.send(keyed.actor(receiver).fulfil, keyed.key(), number)

    async def fulfil(self, sender, number):
        await keyed.actor("charges").trace(f"{sender}/{number}", "")
        await _use_dependency()
        self.deposit(sender, number, 0)

    def start_ticking(self, count):
        keyed.send(self.tick, count, delay=0.1, name="tick")

    async def tick(self, left):
        await _use_dependency()
        self.alarms_rung += 1
        if left > 1:
            self.start_ticking(left - 1)

    @keyed.read_only
    def summary(self):
        return vars(self)

    @keyed.read_only
    def version(self):
        return os.environ.get("VERSION", "")
