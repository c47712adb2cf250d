"""Host functions and objects, called from a snippet."""

import asyncio
import enum
import logging
import threading
from dataclasses import dataclass
from functools import partial
from typing import Literal

import pytest
from guests_fixtures import PYTHON_GUESTS

from wetware.capnp.rpc.membrane import Membrane
from wetware.errors import LocalError
from wetware.spawn.calls.host_objects import exported, idempotency_key
from wetware.spawn.calls.typed import bind


async def price(item: str, count: int = 1) -> float:
    if item != "tea":
        raise KeyError(f"there is no {item}")
    return 2.5 * count


class Notes:
    def __init__(self):
        self.kept = {}
        self.secret = "not a method"

    def put(self, name: str, content: bytes) -> None:
        self.kept[name] = content

    async def get(self, name: str) -> bytes:
        return self.kept[name]

    def _own(self):
        return "private"


def test_exporting_an_unknown_method_or_a_plain_value_is_an_error():
    with pytest.raises(LocalError, match="no public method 'delete'"):
        exported(Notes, only=["delete"])
    with pytest.raises(LocalError, match="to give a program plain data, use the `values`"):
        exported(3.5j)


class Size(enum.Enum):
    SMALL = "s"
    LARGE = "l"


@dataclass
class Point:
    x: float
    y: float = 0.0


def typed(
    a: int,
    b: list[float] | None = None,
    c: Size = Size.SMALL,
    d: Point | None = None,
    *,
    e: Literal["x", 1] = "x",
): ...


def test_host_function_arguments_are_converted_to_the_annotated_types():
    bound = bind(typed, [1, [1, 2.5]], {"c": "l", "d": {"x": 1}, "e": 1})
    assert bound.arguments == {"a": 1, "b": [1.0, 2.5], "c": Size.LARGE, "d": Point(1.0), "e": 1}


@pytest.mark.parametrize(
    ("positional", "named", "message"),
    [
        ([], {}, "missing a required argument: 'a'"),
        ([1, 2, 3, 4, 5], {}, "too many positional arguments"),
        (["1"], {}, "a must be int, not str"),
        ([True], {}, "a must be int, not bool"),
        ([1, ["x"]], {}, "b must be"),
        ([1], {"c": "m"}, "c must be one of 's', 'l'"),
        ([1], {"d": {"z": 1}}, "d must be"),
        ([1], {"e": True}, "e must be one of 'x', 1"),
        ([1], {"f": 1}, "unexpected keyword argument 'f'"),
    ],
)
def test_mismatched_arguments_raise_type_error(positional, named, message):
    with pytest.raises(TypeError, match=message):
        bind(typed, positional, named)


class TestInside:
    pytestmark = PYTHON_GUESTS

    async def test_host_function_call_is_awaitable(self, node):
        result = await node.run(
            "[await price('tea'), await price('tea', count=3)]", capabilities={"price": price}
        )
        assert result.value == [2.5, 7.5]

    async def test_host_calls_run_concurrently(self, node):
        meet = asyncio.Barrier(5)

        async def wait(number: int) -> int:
            await meet.wait()
            return number

        source = "import asyncio\nawait asyncio.gather(*(wait(i) for i in range(5)))"
        assert (await node.run(source, capabilities={"wait": wait})).value == [0, 1, 2, 3, 4]

    async def test_each_run_gets_a_new_instance_of_a_granted_class(self, node):
        source = "await notes.put('a', b'1')\nawait notes.get('a')"
        assert (await node.run(source, capabilities={"notes": Notes})).value == b"1"
        result = await node.run("await notes.get('a')", capabilities={"notes": Notes})
        assert result.stderr.endswith("KeyError: 'a'\n")

    @pytest.mark.slow
    async def test_snippet_sees_error_details_only_for_mistakes_in_its_own_call(self, node, caplog):
        def fail() -> None:
            raise OSError("the password is 1234")

        source = """
seen = []
for call in (lambda: price("milk"), lambda: price(1), lambda: notes.secret(), notes.kept, fail):
    try:
        await call()
    except Exception as error:
        seen.append((type(error).__name__, str(error)))
seen
"""
        with caplog.at_level(logging.ERROR):
            result = await node.run(source, capabilities={"price": price, "notes": Notes, "fail": fail})
        assert result.value == [
            ("KeyError", "'there is no milk'"),
            ("TypeError", "item must be str, not int"),
            ("AttributeError", "there is no method 'secret'; there are: get, put"),
            ("AttributeError", "there is no method 'kept'; there are: get, put"),
            ("RuntimeError", "the host's function has failed; see the host's log for the cause"),
        ]
        assert "1234" in caplog.text

    async def test_host_object_can_be_attenuated_and_revoked(self, node):
        lease = Membrane()
        notes = Notes()
        notes.kept["a"] = b"1"
        lent = lease.wrap(exported(notes, only=["get"]))
        async with node.interpreter(capabilities={"notes": lent}) as python:
            assert (await python.run("await notes.get('a')")).value == b"1"
            assert "there is no method 'put'" in (await python.run("await notes.put('a', b'')")).stderr
            lease.revoke()
            result = await python.run("await notes.get('a')")
            assert result.exit_code == 1
            assert "revoked" in result.stderr

    async def test_field_of_a_granted_object_does_not_pass_for_a_value(self, node):
        async with node.interpreter(capabilities={"notes": Notes}) as python:
            for source in (
                "1 if notes.paid else 0",
                "notes.total == 5",
                "notes.a > 5",
                "f'{notes.a}'",
                "notes.users.get(1)",
            ):
                assert "has only methods" in (await python.run(source)).error.message
            assert "has only methods" in (await python.run("paid = notes.paid\nnot paid")).stderr
            source = """import copy
def use(callback): return callback and callback('a', b'')
if getattr(notes, 'put', None): await use(copy.copy(notes.put))"""
            result = await python.run(source)
            assert (result.ok, result.stderr) == (True, "")

    @pytest.mark.slow
    @pytest.mark.parametrize("isolation", ["shared", pytest.param("process", marks=pytest.mark.slow)])
    async def test_idle_guest_sends_replies_of_any_size(self, node, tmp_path, isolation):
        (program := tmp_path / "actor.py").write_text("""
import asyncio
from wetware.guest import connect
async def main():
    async with connect() as host:
        await host.provide(lambda size: bytes(size))
        await asyncio.Event().wait()
asyncio.run(main())""")
        async with await node.spawn(program, isolation=isolation) as process:
            zeros = await process.capability()
            sizes = [1, 60_000, 60_000, 2_000_000, 1]
            assert [len(await zeros(size)) for size in sizes] == sizes
            assert [*map(len, await asyncio.gather(*map(zeros, sizes)))] == sizes

    async def test_traceback_of_a_refused_call_has_only_the_frame_of_the_snippet(self, node):
        result = await node.run("await price()", capabilities={"price": price})
        assert result.error.name == "TypeError"
        assert result.error.traceback.count('  File "') == 1

    async def test_object_from_the_capability_store_becomes_a_variable(self, node):
        await node.cap_store.set("price", price)
        granted = {"price": await node.cap_store.get("price")}
        assert (await node.run("await price('tea')", capabilities=granted)).value == 2.5


async def test_worker_runs_blocking_methods_side_by_side_with_their_keys():
    class Worker:
        together = threading.Barrier(10, timeout=60)

        def meet(self):
            self.together.wait()
            return idempotency_key()

        def first(self):
            return next(iter(()))

    worker = exported(exported(Worker, call_in="thread"), max_calls=11)
    call = partial(worker.call, arguments=b"[[],{}]", context=None)
    replies = await asyncio.gather(*(call(method="meet", number=str(n)) for n in range(10)))
    assert [each["result"] for each in replies] == [b'"%d"' % n for n in range(10)]
    assert (await call(method="first", number=""))["raised"] == "RuntimeError"
    with pytest.raises(LocalError, match="invalid call_in"):
        exported(Worker, call_in="caller")


async def test_cancelled_calls_do_not_pile_up_behind_a_workers_threads():
    release = threading.Event()
    worker = exported(release.wait, call_in="thread", max_concurrent_calls=1)
    before = set(threading.enumerate())
    try:
        for _ in range(5):
            call = asyncio.create_task(worker.call(method="", arguments=b"[[],{}]", number="", context=None))
            await asyncio.sleep(0)
            call.cancel()
            await asyncio.wait([call])
        assert len(set(threading.enumerate()) - before) == worker.threads.blocking_calls == 1
    finally:
        release.set()
