"""The durable actor whose retries format 15 has stored. Recorded data names these classes: rename nothing."""

import enum

from wetware.guest import keyed


class Stage(enum.Enum):
    NEW = enum.auto()
    PAID = enum.auto()


class DeclinedError(Exception):
    pass


class Till:
    def __init__(self):
        self.count = 0
        self.stage = Stage.NEW

    def pay(self, _time=None):
        self.count += 1
        self.stage = Stage.PAID

    def refund(self):
        self.count -= 1

    @keyed.read_only
    def read(self):
        return [self.count, self.stage.name]

    def post(self):
        keyed.send(self.settle)

    async def settle(self):
        await keyed.actor("message").pay()
        raise DeclinedError
