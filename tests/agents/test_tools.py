"""An agent's code calls tools from anywhere, with converted values, and learns only of its own mistakes."""

import asyncio
import contextlib
import contextvars
import dataclasses
import enum
import sys
import threading
import zlib
from datetime import date
from decimal import Decimal

import pytest
from guests_fixtures import PYTHON_GUESTS
from isolation_modes import OTHER_MODE_NIGHTLY, SHARED_TOO
from session_parts import steps_of
from tool_calls import call_tool, reply_of_tool, tools_with

from wetware import Node
from wetware.agents import tools as tools_module
from wetware.agents.tools import Tools
from wetware.base.values.plain_values import pack_image

pytestmark = [*PYTHON_GUESTS, OTHER_MODE_NIGHTLY]

PLACES = """
import asyncio
from concurrent.futures import ThreadPoolExecutor
async def inside(text): return size(text)
await asyncio.sleep(0)
found = [size("a"), *await asyncio.gather(inside("ab"), inside("x" * 300_000))]
with ThreadPoolExecutor(1) as pool:
    found += [pool.submit(size, "abc").result(), pool.submit(asyncio.run, inside("abcd")).result()]
found + [await asyncio.to_thread(size, "abcde")]
"""


@pytest.fixture
async def node(shared_node):
    async with shared_node(Node) as running:
        yield running


@contextlib.asynccontextmanager
async def interpreter(node, functions, tools=None, **options):
    tools = tools or Tools()
    async with node.interpreter(capabilities=tools.capabilities, **options) as python:
        source, values = tools.define(functions)
        assert (await python.run(source, values=values)).stderr == ""
        yield python


def call(tool, *args, **named):
    return call_tool(tools_with(tool), *args, **named)


@pytest.mark.slow
async def test_tool_is_callable_after_await_in_coroutines_and_in_threads(node):
    async with interpreter(node, {"size": len}) as python:
        result = await python.run(PLACES)
    assert (result.stderr, result.value) == ("", [1, 2, 300_000, 3, 4, 5])


@SHARED_TOO
@pytest.mark.slow
@pytest.mark.parametrize("before", ["", "import asyncio\nawait asyncio.sleep(0)\n"])
async def test_interrupt_cancels_an_async_tool_and_keeps_the_session(node, before, monkeypatch):
    cancelled, limit, loop = threading.Event(), asyncio.timeout(None), asyncio.get_running_loop()

    async def wait():
        try:
            loop.call_soon_threadsafe(limit.reschedule, 0)  # the step's time is up
            await asyncio.sleep(100)
        finally:
            cancelled.set()

    async with interpreter(node, {"wait": wait, "size": len}) as python:
        await python.run("")
        with monkeypatch.context() as patch:
            patch.setattr(steps_of(python).meter, "time_limit", lambda *_: limit)
            assert not (await python.run(before + "x = wait()")).ok
        assert await asyncio.to_thread(cancelled.wait, 30)
        assert (await python.run("size('ab')")).value == 2


@pytest.mark.slow
async def test_model_sees_wrong_arguments_and_reported_errors_but_no_others(node):
    def orders(customer: str, key="secret"):
        raise {"ada": TimeoutError("try later \ud800"), "bob": TypeError(key)}[customer.lower()]

    expected = {
        "orders(client='ada')": "keyword argument 'client'; call orders(customer: str, key=...)",
        "orders(7)": "TypeError: customer must be str, not int",
        "orders('ada')": "TimeoutError: try later",
        "orders('bob')": "see the host's log",
        "leave('secret'[:])": "see the host's log",
        "thing()": "has run, but its result cannot be returned",
    }
    functions = {"orders": orders, "leave": sys.exit, "thing": object}
    async with interpreter(node, functions, Tools(reported_errors=[TimeoutError])) as python:
        for source, text in expected.items():
            stderr = (await python.run(source)).stderr
            assert text in stderr
            assert "secret" not in stderr.splitlines()[-1]
            assert "asyncio" not in stderr


class Speed(enum.Enum):
    EXPRESS = "express"


@dataclasses.dataclass
class Parcel:
    weight: Decimal
    speed: Speed


def ship(count: int, dry_run: bool = True, users: list[str] = (), speed: Speed = None):
    return repr([count, dry_run, users, speed])


@pytest.mark.parametrize("is_typed", [False, True])
async def test_tool_has_the_checks_of_a_host_function(is_typed):
    tools = tools_with(ship)
    for wrong in {"count": "3"}, {"count": 1, "dry_run": None}, {"count": 1, "users": "ada"}, {}:
        reply = await reply_of_tool(tools, [], wrong, is_typed=is_typed)
        assert reply["raised"] == "TypeError"
        assert "; call f(count: int, dry_run: bool = True" in reply["message"]
    reply = await reply_of_tool(tools, [1], {"speed": "express"}, is_typed=is_typed)
    assert b"<Speed.EXPRESS: 'express'>" in reply["result"]


@pytest.mark.parametrize(
    "arguments", [b"[[],{}]", b'[["g",[],{}],{}]', b'[["f",1,2],{}]', b'[["f\\",[],{}],{}]', b'[["f",[']
)
async def test_malformed_call_of_a_tool_is_refused(arguments):
    calls = []
    server = tools_with(lambda *args: calls.append(args)).capabilities["_call_tool"]
    assert (await server.invoke("", arguments, ""))["raised"] in ("TypeError", "LookupError")
    assert not calls


@pytest.mark.slow
async def test_values_keep_their_types_through_a_tool(node):
    def double(parcel: Parcel) -> tuple[Parcel, date]:
        assert parcel.speed is Speed.EXPRESS
        return Parcel(parcel.weight * 2, parcel.speed), date(2030, 1, 2)

    source = """from decimal import Decimal
parcel, day = double({'weight': Decimal('0.10'), 'speed': 'express'})
again, _ = await double(parcel)
[again.weight, day.year, again.speed.name]"""
    async with interpreter(node, {"double": double, "rows": lambda: (yield 1)}) as python:
        assert (await python.run(source)).value == [Decimal("0.40"), 2030, "EXPRESS"]
        assert "wetware.plain(value)" in (await python.run("import json; json.dumps(parcel)")).stderr
        assert "wetware.plain" in tools_with(double).signatures()[0]
        assert "has run, but its result cannot be returned" in (await python.run("rows()")).stderr


@SHARED_TOO
async def test_tool_runs_in_the_context_of_each_step():
    user = contextvars.ContextVar("user")
    tools = tools_with(lambda: [user.get(), tools.is_calling])
    for name in ("ada", "bob"):
        user.set(name)
        assert (await tools.step(call_tool(tools)))[0] == [name, True]
    assert not tools.is_calling


def invoice(day: date, prices: list[Decimal]):
    return {day.replace(day=9): sum(prices)}


@pytest.mark.slow
async def test_dates_and_decimals_cross_tools_capabilities_and_variables_alike(node):
    start = "from decimal import Decimal\n"
    use, given = "invoice(day, [Decimal('0.10')] * 3)", {"day": date(2030, 1, 2)}
    direct = await node.run(f"{start}await {use}", values=given, capabilities={"invoice": invoice})
    async with interpreter(node, {"invoice": invoice}) as python:
        source, values = Tools().define_variables(given)
        await python.run(source, values=values)
        assert (await python.run(start + use)).value == direct.value == {date(2030, 1, 9): Decimal("0.30")}


@SHARED_TOO
@pytest.mark.parametrize("price", ["1e999999999", "NaN", "cheap"])
async def test_unreasonable_decimal_is_not_restored(price):
    with pytest.raises(TypeError, match="prices must be a Decimal"):
        await call(invoice, "2030-01-02", [price])


async def test_only_numeric_arrays_are_restored():
    np = pytest.importorskip("numpy")

    def transpose(rows: np.ndarray, other: np.ndarray | list[int] = ()):
        return [rows.T.tolist(), type(other).__name__]

    assert await call(transpose, [[1, 2]], [3]) == [[[1], [2]], "list"]
    with pytest.raises(TypeError, match="of numbers"):
        await call(transpose, ["text"])


@pytest.mark.slow
async def test_image_arrives_as_an_image_or_without_pillow_as_a_png_file(node, tmp_path):
    pillow = pytest.importorskip("PIL.Image")
    assert await call(lambda image: image.getpixel((1, 0)), pack_image("RGB", 2, 1, b"abcdef")) == (*b"def",)
    async with interpreter(node, {"photo": lambda: pillow.frombytes("L", (2, 2), b"abcd")}) as python:
        (tmp_path / "a.png").write_bytes((await python.run("photo()")).value)
        source, values = Tools().define_variables({"pair": (pillow.new("L", (1, 1)), Decimal(1))})
        await python.run(source, values=values)
        assert (await python.run("pair[0][1:4], pair[1]")).value == (b"PNG", Decimal(1))
    with pillow.open(tmp_path / "a.png") as image:
        assert image.tobytes() == b"abcd"


@SHARED_TOO
@pytest.mark.parametrize(
    ("fields", "message"),
    [
        (["P", 1, 1, b""], "invalid header"),
        (["L", -1, -1, b""], "each side"),
        (["L", 30_000, 30_000, b""], "smaller ones"),
        (["L", 1, 1, zlib.compress(bytes(1000))], "does not have"),
        (["L", 1, 1, b"\x89PNG"], "does not have"),
    ],
)
async def test_invalid_or_huge_image_is_refused(fields, message):
    with pytest.raises(TypeError, match=message):
        await call(bool, {"$wetware.image": fields})


async def test_images_share_a_limit_until_their_call_ends(monkeypatch):
    monkeypatch.setattr(tools_module, "MAX_IMAGE_PIXELS", 10_000)
    tools = tools_with(len)

    def send(count):
        images = [pack_image("L", 1, 1, b"a") for _ in range(count)]
        return call_tool(tools, images)

    with pytest.raises(TypeError, match="send fewer"):
        await send(3)
    assert await send(2) == await send(2) == 2


@SHARED_TOO
@pytest.mark.slow
@pytest.mark.filterwarnings("ignore")
@pytest.mark.parametrize("framework", ["langchain_core.tools", "smolagents"])
async def test_tool_of_a_framework_is_described_and_checked(framework):
    module = pytest.importorskip(framework, reason="needs a framework that `make.py integration` installs")

    def repeat(text: str, count: int = 2) -> str:
        """Repeat a text.

        Args:
            text: The text.
            count: How often.
        """
        return text * count

    tool, tools = module.tool(repeat), Tools()
    tools.define({"repeat": tool})
    assert tools.signatures()[0].replace(" -> str", "") == "repeat(text: str, count: int = 2): Repeat a text."
    assert await call(tool, "a", count=3) == "aaa"
    with pytest.raises(TypeError, match="keyword argument 'times'"):
        await call(tool, "a", times=3)


async def test_declared_inputs_are_checked_if_their_function_has_no_hints():
    class Delete:  # as in smolagents
        def __init__(self):
            self.inputs = {"dry_run": {"type": "boolean", "nullable": True}}
            self.inputs["count"] = {"type": "integer", "nullable": True}

        def forward(self, dry_run=True, count=1):
            return [dry_run, count]

        def __call__(self, *args, **named):
            return self.forward(*args, **named)

    assert await call(Delete(), False, None) == [False, None]
    for wrong in {"dry_run": None}, {"dry_run": "no"}, {"count": "3"}:
        with pytest.raises(TypeError, match="must be"):
            await call(Delete(), **wrong)


@pytest.mark.slow
@pytest.mark.parametrize(
    "use", ["gather(echo(1))", "gather(echo({}))", "create_task(echo(1))", "wait_for(echo(1), 9)"]
)
async def test_result_of_a_tool_as_a_task_gets_a_hint(node, use):
    async with interpreter(node, {"echo": lambda value: value}) as python:
        assert "has already run" in (await python.run(f"import asyncio\nawait asyncio.{use}")).stderr
        advised = "await asyncio.gather(asyncio.to_thread(echo, 1), asyncio.to_thread(echo, 2))"
        assert (await python.run(advised)).value == [1, 2]


@pytest.mark.slow
async def test_child_process_runs_but_cannot_call_a_tool(node):
    source = """
import multiprocessing
def work():
    print("ran")
    record("child")
(child := multiprocessing.Process(target=work)).start()
child.join()
"""
    calls = []
    async with interpreter(node, {"record": calls.append}) as python:
        result = await python.run(source)
    assert (result.stdout, calls) == ("ran\n", []), result.stderr
    assert "a subprocess cannot call the host's function" in result.stderr
