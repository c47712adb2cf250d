"""Packing and unpacking typed values, without a guest."""

import builtins
import collections
import contextlib
import copy
import dataclasses
import datetime as dt
import math
import pickle
import random
import sqlite3
import sys
import types
from collections.abc import Mapping
from decimal import Decimal
from functools import partial
from pathlib import Path, PureWindowsPath
from typing import Annotated

import pydantic
import pytest
import typed_samples as samples
from typed_samples import Colour, Line, Order

import wetware
from wetware import TypedValueError
from wetware.base.typed_values import budget
from wetware.base.typed_values.envelope import Packed, opened
from wetware.base.typed_values.packing import pack, with_raw_arrays
from wetware.base.typed_values.stand_ins import EnumMember, Row
from wetware.base.values import plain_data
from wetware.base.values.declared_fields import declared_for
from wetware.base.values.plain_values import to_sendable
from wetware.sandbox.result_values import TypedValue, has_buffers, plain_field
from wetware.spawn.calls.received_values import as_declared, received, receiving


def sent(value, hint=object):
    packed = pack(value, declared_for(None, "", {"": hint}))
    return opened(plain_data.decode(plain_data.encode(packed.sealed())))


@pytest.mark.parametrize("seed", [0, *(pytest.param(each, marks=pytest.mark.slow) for each in range(1, 20))])
def test_listed_values_arrive_equal_beside_their_usual_bytes(seed):
    given = samples.values(seed)
    for value in (given, *given):
        packed = sent(value)
        assert plain_data.encode(packed.plain) == plain_data.encode_converted(value)
        assert received(packed, samples.CLASSES) == value
        # Stand-ins can be sent on.
        assert samples.describe(received(sent(received(packed)))) == samples.describe(value)


def test_other_values_are_refused_at_every_depth():
    for value in samples.unlisted():
        for outer in (value, [1, {"a": (value,)}], Order(Decimal(1), note=value)):
            with pytest.raises(TypedValueError):
                pack(outer)


def test_values_that_cannot_keep_their_type_arrive_as_the_nearest_one():
    for value, wanted in samples.replaced():
        assert repr(received(sent(value))) == repr(wanted)
        assert repr(received(sent([1, {"a": (value,)}]))) == repr([1, {"a": (wanted,)}])
        assert repr(received(sent(Order(Decimal(1), note=value))).note) == repr(wanted)
    assert math.isnan(received(sent(Decimal("sNaN"))))


def test_model_with_a_path_and_a_url_is_rebuilt():
    class Page(pydantic.BaseModel):
        url: pydantic.HttpUrl
        file: Path
        sizes: Mapping[str, Decimal]

    page = Page(url="https://site.test/a", file=Path("a"), sizes={"a": Decimal(1)})
    assert received(sent(page), [Page]) == page
    assert received(sent(page)).url == "https://site.test/a"


def test_plain_data_may_be_deeper_than_a_shape():
    deep = []
    for _ in range(250):
        deep = [1, deep]
    assert received(sent(deep)) == deep


def test_frozendict_arrives_as_a_dictionary(monkeypatch):
    if not hasattr(builtins, "frozendict"):  # before Python 3.15; like that class, this one is no `dict`
        monkeypatch.setattr(builtins, "frozendict", type("frozendict", (collections.UserDict,), {}), False)
    value = [builtins.frozendict(price=Decimal(1))]
    assert repr(received(sent(value))) == "[{'price': Decimal('1')}]"
    assert wetware.plain(value) == [{"price": "1"}]


def test_image_arrives_as_a_png_file():
    image = pytest.importorskip("PIL.Image").new("RGB", (2, 1))
    assert received(sent({"picture": image}))["picture"].startswith(b"\x89PNG")


def test_plain_gives_what_json_consumers_see():
    given = samples.values(0)
    assert wetware.plain(received(sent(given))) == plain_data.decode(plain_data.encode_converted(given))
    assert wetware.plain({"due": (Decimal("4.90"), {dt.date.min})}) == {"due": ["4.90", ["0001-01-01"]]}
    with pytest.raises(TypedValueError, match="of type complex"):
        wetware.plain([1j])


def test_frame_has_only_the_categories_of_its_rows_unless_they_are_ordered():
    pd = pytest.importorskip("pandas")
    frame = pd.DataFrame({"mail": pd.Categorical(["CANARY", "ada"])})
    for value in frame[1:], frame["mail"][1:], frame.set_index("mail")[1:]:
        assert "CANARY" not in repr(sent(value).plain)
    assert list(received(sent(frame[1:]))["mail"]) == ["ada"]
    sizes = pd.Series(pd.Categorical(["M"], ["S", "M"], ordered=True))
    assert list(received(sent(sizes)).cat.categories) == ["S", "M"]


def test_unlisted_arrays_arrive_as_lists():
    np = pytest.importorskip("numpy")
    assert received(sent(np.ma.array([1, 2], mask=[0, 1]))) == [1, None]
    assert received(sent(np.array([(1, 2.5)], "i4,f8"))) == [[1, 2.5]]


def test_receiver_without_the_libraries_gets_lists_and_times(monkeypatch):
    np, pd = pytest.importorskip("numpy"), pytest.importorskip("pandas")
    day, moment = dt.date(2027, 1, 1), dt.datetime.fromisoformat("2027-01-01T05:00")
    arrays = [np.arange(6).reshape(2, 3), np.array(["a"]), np.array([Decimal(1)]), np.zeros((2, 0))]
    arrays += [np.arange(600).reshape(2, 3, 100).astype(kind) for kind in ("?", ">i2", "u8", "f2", "f8")]
    arrays += [np.array([day, None], f"M8[{unit}]") for unit in ("Y", "M", "D", "s")]
    pairs = [(each, each.tolist()) for each in arrays]
    pairs += [(np.datetime64(moment, "ns"), moment), (pd.Timestamp(moment), moment), (pd.NaT, None)]
    pairs += [(np.timedelta64(1, "W"), dt.timedelta(7)), (pd.Timedelta("1D"), dt.timedelta(1))]
    packed = [with_raw_arrays(partial(sent, value)) for value, _ in pairs]
    monkeypatch.setitem(sys.modules, "numpy", None)
    monkeypatch.setitem(sys.modules, "pandas", None)
    assert repr([*map(received, packed)]) == repr([wanted for _, wanted in pairs])
    with pytest.raises(TypedValueError, match="too costly"):
        received(Packed(b"", ["as", ["numpy", "array", "<f8", 1 << 30, 0], None]))
    for dimensions in [(1 << 31) - 1] * 1500, ["x" * 256, 1_500_000]:
        with pytest.raises(TypedValueError, match="invalid dimensions"):
            received(Packed(b"", ["as", ["numpy", "array", "<f8", *dimensions], None]))


def test_times_of_numpy_are_text_as_plain_data():
    np = pytest.importorskip("numpy")
    value = {"days": np.array(["2027-01-01"], "M8[D]"), "mean": np.float64(1.5), "pair": (1, 2)}
    result = types.SimpleNamespace(value=TypedValue(sent(value)))
    assert plain_field(result) == {"days": ["2027-01-01"], "mean": 1.5, "pair": [1, 2]}
    assert not has_buffers(sent({"item8[0]": (1, 2)}))
    assert received(sent(np.datetime64(1, "15m"))) == "1970-01-01T00:15"


@pytest.mark.slow
def test_arrays_and_frames_keep_their_index_and_dtypes():
    for table in samples.tables():
        samples.assert_same_table(received(sent(table)), table)


@pytest.mark.parametrize("library", ["numpy", "pandas"])
def test_receiver_without_the_library_says_so(library, monkeypatch):
    monkeypatch.setitem(sys.modules, library, None)
    monkeypatch.delitem(sys.modules, "wetware.base.typed_values.arrays", raising=False)
    monkeypatch.delattr("wetware.base.typed_values.arrays", raising=False)
    with pytest.raises(TypedValueError, match=f"needs {library}, which its receiver lacks"):
        received(Packed(None, ["as", [library], None]))


def test_record_without_its_class_has_attributes_and_keys():
    order = received(sent(Order(Decimal("4.90"), (Line(2, Decimal(1)),), Colour.RED)))
    assert order.total == order["total"] == dict(order)["total"] == Decimal("4.90")
    assert order.items[0].count == order.items[0]["count"] == order.items[0][0] == 2
    assert (order.colour.name, order.colour, order.colour) == ("RED", "red", Colour.RED)
    assert copy.deepcopy(order) == pickle.loads(pickle.dumps(order)) == order
    assert to_sendable(order) == {"total": "4.90", "items": [[2, "1"]], "colour": "red", "note": None}
    with pytest.raises(TypedValueError, match="have become equal"):
        received(sent({Colour.RED, "red"}))
    hostile = received(Packed({"__html__": 1}, ["as", ["record", "Page"], None]))
    assert not hasattr(hostile, "__html__")


@dataclasses.dataclass
class User:
    name: str


@dataclasses.dataclass
class Guest:
    name: str


class Account(pydantic.BaseModel, extra="allow"):
    since: dt.date
    key: pydantic.SecretStr = pydantic.SecretStr("hidden")
    note: str = pydantic.Field("hidden", exclude=True)


class Team(pydantic.BaseModel):
    members: tuple[Account, ...]


@pytest.mark.guarantee("typed-values")
def test_hidden_fields_stay_hidden():
    whole = {"name": "ada", "password": "hidden"}
    with contextlib.closing(sqlite3.connect(":memory:")) as database:
        database.row_factory = sqlite3.Row
        row = database.execute("select 'ada' as name, 'hidden' as password").fetchone()
    admin = dataclasses.make_dataclass("Admin", ["password"], bases=(User,))(**whole)
    for value in (whole, row, admin, types.SimpleNamespace(**whole), received(sent(admin))):
        assert sent(value, User).plain == {"name": "ada"}
        assert sent({"a": (value,)}, dict[str, tuple[User, ...]]).plain == {"a": [{"name": "ada"}]}
    team = Team(members=[Account(since=dt.date.min, other="hidden")])
    assert "hidden" not in repr(sent([team, Order(Decimal(1), _token="hidden")]).sealed())
    assert received(sent(team), [Team]) == Team(members=[Account(since=dt.date.min)])
    with pytest.raises(TypedValueError, match="must be a mapping with the keys"):
        received(Packed({"total": "1", "_token": "set"}, ["as", ["record", "Order"], None]), [Order])


@pytest.mark.slow
def test_frame_cannot_get_around_a_hint_that_names_records():
    import pandas as pd

    with pytest.raises(TypedValueError, match="does not match the type hint"):
        sent(pd.DataFrame([{"name": "ada", "password": "hidden"}]), list[User])


def test_unset_fields_of_a_model_stay_unset():
    class Patch(pydantic.BaseModel):
        name: str | None = None
        phone: str | None = pydantic.Field(None, alias="Phone")
        town: str | None = None

    patch = received(sent(Patch(name=None)))
    patch.town = "Oslo"
    assert received(sent(patch), [Patch]).model_dump(exclude_unset=True) == {"name": None, "town": "Oslo"}


def test_standard_collections_convert_and_hide_fields():
    class Queue(pydantic.BaseModel):
        members: collections.deque[Account]

    queue = Queue(members=[Account(since=dt.date.min, other="hidden")])
    assert to_sendable(queue) == {"members": [{"since": "0001-01-01"}]}
    given = [{1: 2}.items(), range(2), collections.ChainMap({"a": {1: 2}.values()}), range(10**30)]
    assert to_sendable(given) == [[[1, 2]], [0, 1], {"a": [2]}, range(10**30)]


def test_typed_collections_hide_fields_and_their_items_are_checked():
    class Queue(pydantic.BaseModel):
        members: collections.deque[Account]

    account = Account(since=dt.date.min, other="hidden")
    for value, hint in [
        (Queue(members=[account]), object),
        (collections.deque([account]), collections.deque[Account]),
        (
            collections.defaultdict(list, a=[{"since": dt.date.min, "other": "hidden"}]),
            dict[str, list[Account]],
        ),
    ]:
        assert "hidden" not in repr(sent(value, hint).plain)
    counts, recent = collections.Counter("aab"), collections.deque([1], 2)
    for value, hint, expected in [
        (counts, collections.Counter[str], counts),
        (counts, collections.abc.Mapping[str, float], counts),
        (recent, collections.deque[float] | None, recent),
        (recent, list[int], [1]),
    ]:
        assert (type(found := as_declared(value, hint)), found) == (type(expected), expected)
    for value, hint in [
        (counts, dict[str, str]),
        (collections.Counter(a="b"), collections.Counter[str]),
        (counts, collections.abc.Iterable[int]),
        (recent, collections.abc.Sequence[str]),
        (recent, dict),
    ]:
        with pytest.raises(TypedValueError):
            as_declared(value, hint)


def test_annotation_checks_the_items_of_typed_values():
    assert as_declared(received(sent((Guest("ada"),))), list[User | Guest]) == [Guest("ada")]
    for value, hint in [
        (("a",), tuple[int, ...]),
        ({"a"}, set[int]),
        (("a",), collections.abc.Sequence[int]),
        (Line(1, Decimal(1)), tuple[int, int]),
        (dt.datetime.now(dt.UTC), dt.date),
        (User(5), User),
        (Colour.PAIR, tuple[str, ...]),
        (EnumMember("Colour", "PAIR", "red"), Colour),
        (EnumMember("Other", "RED", "red"), Colour),
        (Row.of("Line", ("price", "count"), (1, 2)), Line),
        (Row.of("Row", ("admin",), (True,)), dict),
        (PureWindowsPath("a/b"), Path),
    ]:
        with pytest.raises(TypedValueError, match=r"must (be|have)"):
            as_declared(received(sent(value)), hint)


@pytest.mark.slow
def test_values_of_libraries_do_not_pass_for_other_annotations():
    import numpy as np
    import pandas as pd

    for value, hint in [(np.array(["a"]), collections.abc.Iterable[int]), (pd.NaT, dt.datetime)]:
        with pytest.raises(TypedValueError, match="must be"):
            as_declared(received(sent(value)), hint)


@pytest.mark.slow
def test_attributes_of_a_frame_are_not_copied_for_each_column(monkeypatch):
    import pandas as pd

    frame = pd.DataFrame({"a": [1]})
    frame.attrs["owner"] = User("ada")
    monkeypatch.setattr(User, "__deepcopy__", lambda *_: pytest.fail("copied"), raising=False)
    assert received(sent(frame), [User]).attrs == frame.attrs


def test_subclass_is_sent_as_the_class_that_its_annotation_names():
    admin = dataclasses.make_dataclass("Admin", [("level", int, 0)], bases=(User,))
    for value in admin("ada", 5), received(sent(admin("ada", 5))):
        assert received(sent([value], list[User]), [User, admin]) == [User("ada")]


def test_dataclass_is_rebuilt_equal_or_refused():
    @dataclasses.dataclass
    class Price:
        net: int
        gross: int = dataclasses.field(init=False)

        def __post_init__(self):
            self.net = abs(self.net)
            self.gross = 2 * self.net

    assert received(sent(Price(1)), [Price]) == Price(1)
    for field in "net", "gross":
        changed = Price(1)
        setattr(changed, field, -1)
        with pytest.raises(TypedValueError, match=f"Price.{field} must be"):
            received(sent(changed), [Price])


def test_aware_datetime_of_a_model_keeps_its_zone():
    meeting = pydantic.create_model("Meeting", at=(pydantic.AwareDatetime, ...))
    zone = samples.ZoneInfo("Europe/Berlin")
    assert received(sent(meeting(at=dt.datetime(2027, 1, 1, tzinfo=zone))), [meeting]).at.tzinfo is zone


def test_member_without_its_class_works_like_its_text_or_number():
    red, off = received(sent([Colour.RED, samples.Level.OFF]))
    assert (red.upper(), f"{red:>4}", off < 1, off + 1, red != Colour.RED) == ("RED", " red", True, 1, False)
    assert repr(as_declared([red, off], tuple[str, int])) == "('red', 0)"
    assert plain_data.encode_converted([red, off]) == b'["red",0]'


def test_declared_set_takes_repetitions_but_no_slow_comparisons():
    assert as_declared(["1.5"] * 4000, set[Decimal]) == {Decimal("1.5")}
    large = [each * sys.hash_info.modulus << 13_000 for each in range(20)]
    with pytest.raises(TypedValueError, match="too costly"):
        as_declared([Decimal(0), *large], set)


COLLIDING = [each * sys.hash_info.modulus for each in range(2000)]
HOSTILE = {
    "equal hashes": (COLLIDING, ["as", ["set"], None]),
    "equal keys": (dict.fromkeys(map(str, COLLIDING)), ["dict", ["as", ["decimal"], None], None]),
    "exponent": ("1e999999999", ["as", ["decimal"], None]),
    "zone": ("2027-01-01", ["as", ["datetime", "../../etc/passwd", None, 0], None]),
    "other instant": ("2027-01-01T00:00+09:00", ["as", ["datetime", "UTC", None, 0], None]),
    "factory": ({}, ["as", ["defaultdict", "exit"], None]),
    "dropped items": ([1, 2], ["as", ["deque", 1], None]),
    "class": ("id", ["as", ["os.system"], None]),
    "wide text": (["a"] * 100, ["as", ["numpy", "array", "<U9999999", 100], None]),
    "cut scalar": ("ada@evil.test", ["as", ["numpy", "scalar", "<U3"], None]),
    "empty axis": ([], ["as", ["numpy", "array", "<f8", 0, 1 << 30], None]),
    "empty lists": (b"", ["as", ["numpy", "array", "<c8", 1 << 20, *[1] * 30, 0], None]),
    "pointers": (b"12345678", ["as", ["numpy", "array", "|O", 1], None]),
}


@pytest.mark.guarantee("typed-values")
@pytest.mark.parametrize("case", HOSTILE)
def test_hostile_shape_is_refused(case):
    with pytest.raises(TypedValueError):
        received(Packed(*HOSTILE[case]))


@pytest.mark.guarantee("typed-values")
def test_unpacking_is_bounded_and_takes_steps(monkeypatch):
    packed = sent([dt.date.min] * 5000)
    steps = list(receiving(packed))
    assert max(steps) < 1024 < 5000 <= sum(steps)
    monkeypatch.setattr(budget, "MAX_BUILT_BYTES", 5000 * 32)
    with pytest.raises(TypedValueError, match="too costly"):
        received(packed)


def places(tree):
    for key in range(len(tree)) if type(tree) is list else tree if type(tree) is dict else ():
        yield tree, key
        yield from places(tree[key])


@pytest.mark.guarantee("typed-values")
@pytest.mark.slow
@pytest.mark.filterwarnings("ignore")
@pytest.mark.seeds(range(25))
def test_fuzzed_envelope_gives_a_value_or_a_refusal(seed):
    rng = random.Random(seed)
    rounds = 4000
    seeds = [[each.plain, each.shape] for each in map(sent, samples.values(0) + samples.tables())]
    parts = [tree[key] for tree, key in places(seeds)] + [-1, -2, 1 << 62, float("nan"), b"\xff" * 24] * 20
    outcomes = collections.Counter()
    for _ in range(rounds):
        damaged = copy.deepcopy(rng.choice(seeds))
        for _ in range(rng.randrange(1, 3)):
            tree, key = rng.choice(list(places(damaged)))
            is_buffer = type(tree[key]) is bytes and rng.randrange(2)
            tree[key] = rng.randbytes(len(tree[key])) if is_buffer else copy.deepcopy(rng.choice(parts))
        before = plain_data.encode(damaged)
        try:
            received(Packed(*damaged), samples.CLASSES)
            outcomes["built"] += 1
        except TypedValueError:
            outcomes["refused"] += 1
        assert plain_data.encode(damaged) == before
    assert min(outcomes["built"], outcomes["refused"]) > rounds // 20


def test_row_becomes_the_same_dictionary_as_its_original():
    with contextlib.closing(sqlite3.connect(":memory:")) as database:
        database.row_factory = sqlite3.Row
        row = database.execute("select 'US' as country, 'NY' as state").fetchone()
    assert dict(received(pack(row))) == dict(row) == {"country": "US", "state": "NY"}


@pytest.mark.slow
def test_rows_of_sqlalchemy_arrive_with_plain_names():
    sqlalchemy = pytest.importorskip("sqlalchemy", reason="`make.py integration` installs it")
    table = sqlalchemy.Table("t", sqlalchemy.MetaData(), sqlalchemy.Column("day", sqlalchemy.Date))
    day = dt.date(2027, 1, 2)
    engine = sqlalchemy.create_engine("sqlite://")
    with engine.begin() as connection:
        table.create(connection)
        connection.execute(table.insert(), {"day": day})
        row = connection.execute(table.select()).one()
    engine.dispose()
    for value in (row, row._mapping, row._asdict()):
        assert received(sent(value))["day"] == received(pack(value))["day"] == day


def test_model_that_would_change_on_its_way_is_refused():
    class Price(pydantic.BaseModel):
        amount: Annotated[Decimal, pydantic.PlainSerializer(str)]

    class Cents(pydantic.BaseModel):
        amount: Annotated[int, pydantic.AfterValidator(lambda amount: 100 * amount)]

    assert received(sent(Price(amount=Decimal(19)))).amount == "19"  # as its serializer has chosen
    assert received(sent(Price(amount=Decimal(19))), [Price]) == Price(amount=Decimal(19))
    with pytest.raises(TypedValueError, match=r"amount must be what Cents\(\) makes of it"):
        received(sent(Cents(amount=5)), [Cents])
