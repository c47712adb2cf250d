"""A typed value is built within its sender's memory limit, and only for a type hint that admits it."""

import datetime as dt
import subprocess
import sys
from collections.abc import Awaitable, Callable, Iterable, Sequence
from dataclasses import dataclass
from typing import Annotated, Any, NamedTuple, TypedDict

import pytest

import wetware
from wetware.base.steps import finish
from wetware.base.typed_values.calls import encode_typed_call
from wetware.capnp.wire.message_reader import Sender
from wetware.errors import TypedValueError
from wetware.spawn.calls.argument_reading import reading_arguments

np = pytest.importorskip("numpy")
pd = pytest.importorskip("pandas")
arrays = pytest.importorskip("wetware.base.typed_values.arrays")
ARRAY = np.arange(3)


@dataclass
class Sample:
    points: np.ndarray


class Named(NamedTuple):
    name: str


class Table(TypedDict):
    rows: pd.DataFrame


def read(function, /, *positional, sender=None, **named):
    content = encode_typed_call(positional, named)
    return finish(reading_arguments(function, content, (), None, sender=sender))[0]


def test_array_for_a_list_arrives_without_numpy(monkeypatch):
    def total(values: list[float], rows: Sequence[Sequence[int]]): ...

    monkeypatch.setattr(arrays, "joining", lambda *_: pytest.fail("it has built an array"))
    assert read(total, np.ones(2), np.eye(2, dtype=int))[0] == [[1.0, 1.0], [[1, 0], [0, 1]]]


def taking(hint):
    def take(other, item): ...

    take.__annotations__["item"] = hint
    return take


@pytest.mark.guarantee("typed-value-cost")
@pytest.mark.parametrize(
    ("hint", "value"),
    [
        (str, ARRAY),
        (list[str] | None, ["a", ARRAY]),
        (dict[str, tuple[int, ...]], {"a": (ARRAY,)}),
        (dict[int, float], {1: ARRAY}),
        (Named, Named(ARRAY)),
        (Sequence[float], pd.Series([1.0])),
        (dt.datetime, pd.Series([1.0])),
        (np.ndarray, pd.Series([1.0])),
    ],
)
def test_unwanted_array_is_never_built(hint, value, monkeypatch):
    monkeypatch.setattr(arrays, "joining", lambda *_: pytest.fail("it has built an array"))
    with pytest.raises(TypedValueError, match=r"item must be .* or a value that contains one"):
        read(taking(hint), ARRAY, value)
    with pytest.raises(TypedValueError, match="item must be"):
        read(taking(hint), item=value, other=ARRAY)


@pytest.mark.parametrize(
    ("hint", "value"),
    [
        (Any, ARRAY),
        (object, pd.NA),
        (list, [ARRAY]),
        (Iterable, ARRAY),
        (np.typing.NDArray[np.int64], ARRAY),
        (Annotated[np.ndarray | None, "a note"], ARRAY),
        (dict[str, Any], {"a": ARRAY}),
        (list[Sample], [Sample(ARRAY)]),
        (Table, {"rows": pd.DataFrame({"a": ARRAY})}),
        (dt.datetime, pd.Timestamp(2027, 1, 2)),
        (np.float32, np.float32(0.1)),
    ],
)
def test_admitted_value_arrives(hint, value):
    (_, item), _ = read(taking(hint), 1, value)
    assert repr(item) == repr(value)


def test_variadic_parameters_have_their_own_hints():
    def take(name: str, /, *rest: np.ndarray, **options: str): ...

    read(take, "a", ARRAY, ARRAY, name="b")
    with pytest.raises(TypedValueError, match="options must be str"):
        read(take, "a", name=ARRAY)


def test_values_near_the_limit_on_size_fit_a_small_memory_limit():
    sender = Sender(0)
    sender.memory_limit = 32 << 20
    wide = pd.DataFrame(np.zeros((10, 3000)))
    labels = pd.Series(range(20_000)).astype("category")
    for value in np.zeros((1 << 19, 1)), pd.DataFrame(np.zeros((90_000, 4))), wide, labels:
        (_, item), _ = read(taking(Any), 1, value, sender=sender)
        assert item.shape == value.shape


IMPORTS = """
import asyncio, sys, threading
import wetware.capnp.rpc.vat
from wetware import exported
from wetware.base.values import plain_data
from wetware.capnp.client import hook_of
from wetware.schema.host_object_capnp import HostObject

class Shop:
    async def price(self, item: float): order.append(item)
    async def keep(self, item): order.append(type(item).__name__)

def note(event, details):
    if event == "import" and details[0] in ("numpy", "pandas", "zoneinfo"):
        imports.setdefault(details[0], threading.current_thread() is threading.main_thread())

def call(shop, method, plain, *header):
    shape = ["list", ["mixed", [0, 1], [["list", ["as", header, None]], None]]]
    return shop.call(method=method, arguments=plain_data.encode([[plain], {None: shape if header else None}]))

async def main():
    shop = HostObject(hook_of(exported(Shop())))
    assert not (await call(shop, "price", 1.5, "numpy", "scalar", "<f8")).raised
    assert (await call(shop, "price", None, "pandas", "NA")).raised == "TypeError"
    assert (await call(shop, "price", [1], "numpy", "array", "<i8", 1)).raised == "TypeError"
    assert not imports, imports
    await call(shop, "keep", "2027-01-01T00:00+00:00", "datetime", "UTC", None, 0)
    for reply in [call(shop, "keep", None, "pandas", "NA"), call(shop, "price", 2.5)]:
        await reply
    assert order == [1.5, "datetime", "NAType", 2.5], order
    assert imports == {"zoneinfo": False, "pandas": False, "numpy": False}, imports

order, imports = [], {}
sys.addaudithook(note)
asyncio.run(main())
"""


@pytest.mark.guarantee("typed-value-cost")
@pytest.mark.slow
def test_library_is_imported_only_for_a_hint_that_admits_it_and_off_the_loop():
    done = subprocess.run([sys.executable, "-c", IMPORTS], capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr


WIDE = """
from wetware.base.typed_values.envelope import Packed
def wide(count):  # each item takes 38 MiB
    return Packed([""] * count, ["as", ["numpy", "array", "<U9999999", count], None])
"""


@pytest.mark.guarantee("typed-value-cost")
@pytest.mark.slow
@pytest.mark.parametrize("isolation", ["shared", "process"])
def test_value_cannot_exceed_the_memory_limit_of_its_sender(isolation):
    def take(value):
        return len(value)

    async def ask(callback: Callable[..., Awaitable]):
        try:
            return len(await callback())
        except wetware.RemoteError as error:
            return str(error)

    asked = []
    leashed = wetware.leash(take, ask=lambda call: not asked.append(call))
    granted = {"take": take, "ask": ask, "limited": wetware.leash(take, max_calls=9), "leashed": leashed}
    limits = wetware.Limits(memory="64MiB")
    refusal = "64 MiB, the memory limit of its sender"
    with wetware.Sandbox(capabilities=granted, limits=limits, typed=True, isolation=isolation) as box:
        assert box.run(WIDE + "await take(wide(1))").value == 1
        for name in "take", "limited", "leashed":
            assert refusal in box.run(f"await {name}(wide(2))").stderr
        assert not asked
        assert refusal in box.run("await ask(lambda: wide(2))").value
        with pytest.raises(TypedValueError, match=refusal):
            _ = box.run("wide(2)").value
