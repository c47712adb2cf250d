"""Seeded values of every type that a receiver builds. Guests import this file too."""

import array
import collections
import dataclasses
import datetime as dt
import enum
import ipaddress
import random
import time
import types
import uuid
from decimal import Decimal
from pathlib import Path, PurePosixPath, PureWindowsPath
from typing import NamedTuple
from zoneinfo import ZoneInfo


class Colour(enum.Enum):
    RED = "red"
    PAIR = (1, 2)


class Level(enum.IntEnum):
    OFF = 0


class Line(NamedTuple):
    count: int
    price: Decimal


@dataclasses.dataclass(frozen=True)
class Order:
    total: Decimal
    items: tuple[Line, ...] = ()
    colour: Colour | None = None
    note: object = None
    _token: str = dataclasses.field(default="", repr=False, compare=False)


CLASSES = [Colour, Level, Line, Order]


def scalar(rng):
    offset = dt.timezone(dt.timedelta(minutes=rng.randrange(-700, 700)), "XST")
    zone = rng.choice([None, dt.UTC, offset, ZoneInfo("Europe/Berlin")])
    return rng.choice(
        [
            *(None, True, rng.getrandbits(90), rng.random(), "$map", "é\0", rng.randbytes(3)),
            dt.date.fromordinal(rng.randrange(1, 3_000_000)),
            dt.datetime(2027, 10, 31, 2, 30, 0, rng.randrange(10**6), zone, fold=rng.randrange(2)),
            dt.time(rng.randrange(24), tzinfo=zone),
            dt.timedelta(rng.randrange(-9, 9) * 10 ** rng.randrange(9), 5, rng.randrange(10**6)),
            Decimal(rng.getrandbits(70)).scaleb(rng.randrange(-30, 5)),
            uuid.UUID(int=rng.getrandbits(128)),
            *(PurePosixPath("/a/../b"), PureWindowsPath("C:/a"), *Colour, Level.OFF),
        ]
    )


def value(rng, depth=3):
    if not depth:
        return scalar(rng)
    items = [value(rng, rng.randrange(depth)) for _ in range(rng.randrange(4))]
    return rng.choice(
        [
            items,
            tuple(items),
            collections.deque(items, rng.choice([None, 3])),
            collections.OrderedDict(zip("cba", items, strict=False)),
            collections.defaultdict(rng.choice([None, list, set, int]), enumerate(items)),
            collections.Counter(scalar(rng) for _ in items),
            {scalar(rng) for _ in items},
            {(at, scalar(rng), frozenset({scalar(rng)})): item for at, item in enumerate(items)},
            [{"a": item, "b": scalar(rng)} for item in items],
            dict(zip(("$wetware.typed", "value"), items, strict=False)),
            Order(Decimal("4.90"), (Line(2, Decimal(1)),), Colour.PAIR, items),
        ]
    )


def values(seed, count=40):
    rng = random.Random(seed)
    return [value(rng) for _ in range(count)]


def unlisted():
    cycle = []
    cycle += [cycle, cycle]
    return [
        *(object(), ValueError(), len, iter(()), 1j, range(1 << 40), Decimal("1e9999"), cycle),
        *({dt.date.min: 1, "0001-01-01": 2}, {Order(Decimal(1)): 1}),
    ]


class _Summer(dt.tzinfo):
    def utcoffset(self, moment):
        return moment and dt.timedelta(hours=2)

    def tzname(self, _moment):
        return "summer"

    def dst(self, _moment):
        return None


def replaced():
    """Return the values that cannot keep their type, each with what arrives."""
    price, day = Decimal("4.90"), dt.date(2027, 1, 4)
    summer = dt.timezone(dt.timedelta(hours=2), "summer")
    pairs = [
        *((range(2), [0, 1]), (array.array("i", [1]), [1]), (collections.UserList([day]), [day])),
        *(({day: 1}.keys(), [day]), ({1: price}.values(), [price]), ({1: day}.items(), [(1, day)])),
        *((collections.ChainMap({1: day}), {1: day}), (collections.UserDict(a=day), {"a": day})),
        *((types.MappingProxyType({1: day}), {1: day}), (collections.defaultdict(tuple, a=day), {"a": day})),
        *((bytearray(1), bytes(1)), (memoryview(b"a"), b"a"), (Decimal("Infinity"), float("inf"))),
        *((Path("a"), PurePosixPath("a")), (ipaddress.ip_network("10.0.0.0/8"), "10.0.0.0/8")),
        (time.gmtime(0), (1970, 1, 1, 0, 0, 0, 3, 1, 0)),
        (dt.datetime(2027, 7, 1, tzinfo=_Summer()), dt.datetime(2027, 7, 1, tzinfo=summer)),
    ]
    for kind, *given in [
        *((str, "a"), (int, 1), (float, 1.5), (bytes, b"a"), (list, [day]), (tuple, [day]), (set, [day])),
        *((frozenset, [day]), (dict, {day: price}), (Decimal, "4.90"), (uuid.UUID, "0" * 32)),
        *((dt.date, 2027, 1, 4), (dt.datetime, 2027, 1, 4, 5), (dt.time, 5), (dt.timedelta, 1, 2, 3)),
    ]:
        pairs.append((type("Own", (kind,), {})(*given), kind(*given)))
    return pairs


def describe(given):
    """Return text that differs if values or types differ. A stand-in has that of its original."""
    if isinstance(given, set | frozenset):
        return f"{type(given).__name__}({', '.join(sorted(map(describe, given)))})"
    if type(given) in (list, tuple, dict):
        parts = given.items() if type(given) is dict else given
        return f"{type(given).__name__}({', '.join(map(describe, parts))})"
    if isinstance(given, dict | collections.deque):
        parts = dict(given) if isinstance(given, dict) else list(given)
        detail = getattr(given, "maxlen", getattr(given, "default_factory", None))
        return f"{type(given).__name__}({detail}, {describe(parts)})"
    if hasattr(given, "note"):
        return f"Order {describe([given.total, given.items, given.colour, given.note])}"
    return repr(given)


def tables():
    import numpy as np
    import pandas as pd

    days = pd.date_range("2027-03-27", periods=3, tz=ZoneInfo("Europe/Berlin"), name="day")
    frame = pd.DataFrame(
        {
            "small": np.array([1, 2, 3], "int8"),
            "real": [0.1, np.nan, np.inf],
            "flag": [True, False, True],
            "text": ["a", None, "é"],
            "money": [Decimal("1.10"), None, (1, 2)],
            "kind": pd.Categorical(["b", None, "a"], ["b", "a", "c"], ordered=True),
            "nullable": pd.array([1, None, 2**62 + 1], "Int64"),
            "maybe": pd.array([True, None, False]),
            "string": pd.array(["a", None, ""], "string"),
            "at": days,
            "wait": pd.to_timedelta([1, None, 3]),
            "month": pd.period_range("2027-01", periods=3, freq="M"),
            "bin": pd.cut([1, 2, 3], 2),
        }
    )
    return [
        *(frame, frame[:0], frame.set_index(days), frame.set_index(["text", "small"]), pd.DataFrame()),
        *(frame[["real", "real"]], frame.groupby("flag").agg({"real": ["min", "max"]}), frame["kind"]),
        pd.Series(["a", "b"], pd.date_range("2027-01-31", periods=2, freq="ME"), object, ("a", 1)),
        *(days, pd.Timestamp("2027-01-01 00:00:00.000000001Z"), pd.Timedelta(-1), pd.NaT, pd.NA),
        *(np.ones((2, 0, 3)), np.arange(6, dtype=">u2").reshape(2, 3).T, np.array(["ab", ""]), np.array(1j)),
        *(np.array([[1], None], object), np.float32(0.1), np.True_, np.datetime64("2027-01-01"), np.str_("")),
    ]


def assert_same_table(got, wanted):
    import numpy as np
    import pandas as pd

    assert type(got) is type(wanted)
    assert repr(got) == repr(wanted)
    if isinstance(wanted, pd.DataFrame):
        pd.testing.assert_frame_equal(got, wanted, check_exact=True, check_index_type=True)
    elif isinstance(wanted, pd.Series):
        pd.testing.assert_series_equal(got, wanted, check_exact=True)
    elif isinstance(wanted, np.ndarray):
        np.testing.assert_array_equal(got, wanted, strict=True)
