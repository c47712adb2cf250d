"""The durable actors whose states format 14 has stored. Recorded data names these classes: rename nothing."""

import collections
import dataclasses
import datetime as dt
import enum
import random
import types
import uuid
from decimal import Decimal
from fractions import Fraction
from typing import NamedTuple
from zoneinfo import ZoneInfo

from wetware.guest import granted, keyed


class Status(enum.Enum):
    OPEN = enum.auto()
    PAID = enum.auto()


class Size(enum.IntEnum):
    LARGE = 30


class Colour(enum.StrEnum):
    RED = "r"


class Access(enum.Flag):
    READ = enum.auto()
    WRITE = enum.auto()


class Point(NamedTuple):
    x: int
    y: int


@dataclasses.dataclass(frozen=True, slots=True)
class Line:
    price: Decimal
    status: Status


@dataclasses.dataclass
class Order:
    lines: list
    _note: str = ""


class Customer:
    def __init__(self, name):
        self.name = name

    def __repr__(self):
        return f"Customer({self.name!r})"


def sample_values():
    """Return a value of each kind that a state can hold. Their `repr` is the same in every process."""
    line = Line(Decimal("2.50"), Status.PAID)
    return {
        "scalars": [None, True, 2**80, 1.5, 1j, "é", b"\0", bytearray(b"a"), range(1, 9, 2)],
        "containers": [(1,), {1, 2}, frozenset({3}), {(1, 2): []}, collections.deque([1], maxlen=3)],
        "mappings": [collections.Counter("aab"), collections.OrderedDict(a=1), collections.defaultdict(list)],
        "numbers": [Decimal("2.50"), Fraction(1, 3), uuid.UUID(int=7), types.SimpleNamespace(a=1)],
        "dates": [dt.date(2027, 1, 2), dt.time(3, 4), dt.timedelta(days=5)],
        "times": [dt.datetime(2027, 1, 2, tzinfo=zone) for zone in (dt.UTC, ZoneInfo("Europe/Berlin"))],
        "enums": [Status.PAID, Size.LARGE, Colour.RED, Access.READ | Access.WRITE, Access(0)],
        "enums as keys": [{Status.OPEN: 1}, {Size.LARGE}],
        "own": [Point(1, 2), line, Order([line], "private"), Customer("ada")],
    }


class Cart:
    def __init__(self):
        self.values = {}
        self.first = self.second = self.random = None
        self.count = 0
        self.alarms = []

    def fill(self):
        self.values = sample_values()
        self.first = self.second = Customer("shared")
        self.random = random.Random(7)

    @keyed.read_only
    def contents(self):
        has_seed = self.random.getstate() == random.Random(7).getstate()
        return [repr(self.values), self.first is self.second, has_seed]

    def add(self, amount):
        self.count += amount
        return [self.count, Line(Decimal(self.count), Status.OPEN)]

    def announce(self, price):
        number = keyed.emit(Line(price, Status.PAID))
        keyed.trim(keep=2)
        return number

    def close(self):
        keyed.delete()

    def post(self, ledger, *prices):
        for price in prices:
            keyed.send(granted("ledgers")[ledger].enter, Line(price, Status.PAID), status=Status.OPEN)

    def set_alarms(self):
        keyed.send(self.ring, Status.OPEN, delay="30d", name="soon")
        keyed.send(self.ring, Status.PAID, delay="3650d", name="late")

    def cancel_alarm(self, name):
        keyed.cancel(name)

    def ring(self, status: Status):
        self.alarms.append(status)

    @keyed.read_only
    def rung(self):
        return self.alarms


class LockedError(ValueError):
    pass


class Ledger:
    def __init__(self):
        self.is_locked = False
        self.entries = []

    def lock(self, is_locked):
        self.is_locked = is_locked

    def enter(self, line: Line, *, status: Status):
        if self.is_locked:
            raise LockedError("the ledger is locked")
        self.entries.append((line, status))

    @keyed.read_only
    def entered(self):
        return self.entries
