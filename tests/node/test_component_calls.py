"""A component's exports are a capability, and its imports call the capabilities of its spawn."""

import asyncio
import gc
import struct
import weakref
from itertools import product

import pytest
from guests_fixtures import PYTHON_GUESTS
from shared_nodes import kill_processes
from tenant_cluster import TENANT, tenant_cluster
from typed_components import ALLOCATOR, CALCULATOR, OPTIONS, mirror, named

from wetware import (
    Cluster,
    Exports,
    Membrane,
    Node,
    NotRunnableError,
    Proxy,
    Usage,
    WetwareError,
    connect,
    leash,
)
from wetware.capnp.client import hook_of
from wetware.capnp.rpc.vat import local
from wetware.errors import BrokenError, LocalError, RemoteError
from wetware.process.reasons import Exited, Killed
from wetware.schema.host_object_capnp import HostObject
from wetware.spawn.calls.exports import LocalExports
from wetware.wasm.binary.component import read_component
from wetware.wasm.component.export_calls import MAX_CONTENT_BYTES
from wetware.wasm.component.linkage import check_component, check_import_types
from wetware.wasm.runtime.engine import wat_to_wasm

ISOLATED = [pytest.param(mode, marks=pytest.mark.slow) for mode in ("process", "account", "auto")]
LINE = named("mode", '(enum "fast" "very-slow")') + named("off", '(variant (case "no") (case "by" u8))')
LINE += named(
    "line",
    """(record (field "unit-count" u32) (field "note" (option string)) (field "mode" $mode) (field "off" $off)
    (field "data" (list u8)) (field "pair" (tuple char f32)) (field "state" (result bool (error s64))))""",
)
A_LINE = {"unit_count": 3, "note": "thé", "mode": "very-slow", "off": {"tag": "by", "value": 5}}
A_LINE |= {"data": b"\0\xff", "pair": ["€", 0.5], "state": {"tag": "err", "value": -(1 << 63)}}


def python_guest(test):
    for mark in PYTHON_GUESTS:
        test = mark(test)
    return test


class Peer:
    def echo(self, items):
        return items[::-1]


@pytest.fixture(params=["shared", *ISOLATED])
async def start(request, shared_node):
    """Provide a function that spawns a component, and returns its process and its capability."""

    async def start(program, peer=None, **spec):
        if b"(instance $peer" in program:
            spec.setdefault("capabilities", {"peer": peer or Peer()})
        process = await node.spawn(program, isolation=request.param, **spec)
        return process, await process.capability()

    async with shared_node(Node) as node:
        start.node = node
        yield start
        kill_processes(node)


IN_THE_NODE = pytest.mark.parametrize("start", ["shared"], indirect=True)


def importing(*imports, function='(func (param "n" u8))'):
    """Return a component that has one export, and imports a function from each of these interfaces."""
    declared = " ".join(f'(import "{name}" (instance (export "f" {function})))' for name in imports)
    return f"""(component {declared} (core module $m (func (export "f"))) (core instance $m (instantiate $m))
        (func (export "f") (canon lift (core func $m "f"))))""".encode()


# --- exports ---
async def test_exports_are_methods_with_plain_arguments(start):
    _, calculator = await start(CALCULATOR)
    assert await calculator.add(40, 2) == await calculator.add(the_other=44, a=-2) == 42
    assert await calculator.same(["write-all", "read"]) == ["read", "write-all"]
    assert [await calculator.math_next(), await calculator.work_queue_next(), await calculator.call()] == [
        1,
        2,
        3,
    ]
    assert await calculator.half(84) == 42
    with pytest.raises(ValueError, match=r"^odd$"):
        await calculator.half(3)
    assert await calculator.check(0) == {"tag": "ok", "value": None}
    assert await calculator.check(1) == {"tag": "err", "value": "too-big"}
    with pytest.raises(AttributeError, match="there is no function 'next'; there are: add, half, math_next"):
        await calculator.next()
    with pytest.raises(TypeError, match="cannot be called, because it has an option of an option"):
        await calculator.unclear(1)


@pytest.mark.slow
async def test_every_kind_of_value_passes_in_both_directions(start):
    _, plugin = await start(mirror("$line", LINE))
    other = A_LINE | {
        "note": None,
        "off": {"tag": "no", "value": None},
        "state": {"tag": "ok", "value": True},
    }
    assert await plugin.echo([A_LINE, other]) == [A_LINE, other]
    assert await plugin.relay([A_LINE, other]) == [other, A_LINE]


@IN_THE_NODE
async def test_export_gets_plain_data_from_any_caller(start):
    process, _ = await start(CALCULATOR)
    calculator = Proxy(await process.capability(), typed=True)
    assert await calculator.same(["read"]) == ["read"]
    assert await calculator.same({"read"}) == ["read"]
    seen = []
    leashed = leash(await process.capability(), ask=lambda call: seen.append(call.arguments) is None)
    assert await Proxy(leashed).same({"read"}) == ["read"]
    assert seen[-1] == (["read"],)  # only a call that its approver has seen so has run


@IN_THE_NODE
async def test_invalid_arguments_fail_only_their_call(start):
    _, plugin = await start(mirror("$line", LINE))
    for change, problem in [
        ({"unit_count": -1}, "items: unit_count: expected u32, not -1"),
        ({"unit_count": True}, "expected u32, not True"),
        ({"note": "\ud800"}, "expected string"),
        ({"mode": "slow"}, "expected enum { fast, very-slow }, not 'slow'"),
        ({"off": {"tag": "no", "value": 1}}, "expected no value"),
        ({"pair": ["a", 1e39]}, "expected f32"),
        ({"other": 1}, "expected record"),
    ]:
        with pytest.raises(TypeError, match=problem):
            await plugin.echo([A_LINE | change])
    for call in (plugin.echo(), plugin.echo([], []), plugin.echo([], items=[]), plugin.echo([], more=1)):
        with pytest.raises(TypeError, match="argument"):
            await call
    assert (await plugin._as(HostObject).call(method="echo", arguments=b"[")).raised == "TypeError"
    assert await plugin.echo([]) == []
    assert await plugin.echo([{key.replace("_", "-"): value for key, value in A_LINE.items()}]) == [A_LINE]


async def test_calls_run_in_order_and_wait_during_a_pause(start):
    process, calculator = await start(CALCULATOR)
    assert await calculator.call() == 1
    while process.fiber.state == "running":  # noqa: ASYNC110 - a pause takes effect after the time slice
        await asyncio.sleep(0.001)
    process.pause()
    calls = [asyncio.ensure_future(calculator.call()) for _ in range(10)]
    assert not (await asyncio.wait(calls, timeout=0.02))[0]
    calls.pop(1).cancel()
    await asyncio.wait(calls, timeout=0.02)
    process.resume()
    assert await asyncio.gather(*calls) == list(range(2, len(calls) + 2))


@pytest.mark.slow
@pytest.mark.parametrize(
    ("method", "limits", "reason"),
    [
        ("crash", {}, "trapped: unreachable"),
        ("spin", {"cpu": 0.1}, "cpu limit"),
        ("spin", {"deadline": 0.1}, "deadline limit"),
        ("spin", {}, "killed"),
    ],
)
async def test_end_of_the_process_fails_its_calls_with_the_reason(start, method, limits, reason):
    process, calculator = await start(CALCULATOR, limits=limits)
    calls = asyncio.gather(getattr(calculator, method)(), calculator.add(1, 2), return_exceptions=True)
    if reason == "killed":
        await asyncio.sleep(0.02)
        process.kill()
    assert all(isinstance(each, BrokenError) and reason in str(each) for each in await calls)
    with pytest.raises(BrokenError, match=reason):
        await calculator.add(1, 2)


@IN_THE_NODE
async def test_loop_of_calls_lets_other_tasks_run(start):
    _, calculator = await start(CALCULATOR)
    for _ in range(20):  # now the process runs on the event loop's thread
        await calculator.call()
    other = asyncio.ensure_future(asyncio.sleep(0))
    while not other.done():
        await calculator.call()


async def test_large_result_is_decoded_while_other_tasks_run():
    class Large(LocalExports):
        call = None

        async def call_here(self, _method, _arguments):
            return {"result": b"[" + b"[]," * 20_000 + b"[]]"}

    other = asyncio.get_running_loop().create_future()
    asyncio.get_running_loop().call_soon(other.set_result, None)
    assert len(await Exports(hook_of(Large())).anything()) == 20_001
    assert other.done()


@IN_THE_NODE
async def test_large_arguments_are_not_converted_at_once(start, monkeypatch):
    _, plugin = await start(mirror("u8"))
    at_once = []
    monkeypatch.setattr("wetware.host.executor.Executor.run_now", lambda _, wake: at_once.append(wake()))
    local(plugin)._yield_at = float("inf")
    await plugin.echo(bytes(10_000))
    assert not at_once
    await plugin.echo(b"")
    assert at_once


@pytest.mark.slow
async def test_large_reply_does_not_wait_for_the_next_call(start):
    program = mirror("string").replace(
        b"(result i32) (local.get 0))", b"(result i32) (loop (br 0)) (local.get 0))"
    )
    process, plugin = await start(program)
    large = ["x" * 2_000_000]
    first, spinning = asyncio.ensure_future(plugin.echo(large)), asyncio.ensure_future(plugin.forge(b""))
    assert await asyncio.wait_for(first, 20) == large
    process.kill()
    await asyncio.gather(spinning, return_exceptions=True)


async def test_waiting_calls_do_not_start_after_their_leash_is_revoked(start):
    process, calculator = await start(CALCULATOR)
    assert await calculator.call() == 1
    while process.fiber.state == "running":  # noqa: ASYNC110 - a pause takes effect after the time slice
        await asyncio.sleep(0.001)
    process.pause()
    limited = leash(calculator)
    calls = [asyncio.ensure_future(limited.client.call()) for _ in range(10)]
    await asyncio.wait(calls, timeout=0.02)
    limited.revoke()
    await asyncio.gather(*calls, return_exceptions=True)
    process.resume()
    assert await calculator.call() <= 3


async def test_reply_before_a_trap_is_delivered(start):
    _, calculator = await start(CALCULATOR)
    first, _ = await asyncio.gather(calculator.add(1, 2), calculator.crash(), return_exceptions=True)
    assert first == 3


@pytest.mark.guarantee("component-functions")
@IN_THE_NODE
@pytest.mark.parametrize("header", [(0, MAX_CONTENT_BYTES + 1), (9, 0), (0, 0, 0, 0)])
async def test_invalid_reply_from_a_worker_ends_the_process(start, header):
    process, calculator = await start(CALCULATOR)
    call = asyncio.ensure_future(calculator._as(HostObject).call(method="spin", arguments=b"[[],{}]"))
    while not (server := local(calculator))._sent:  # noqa: ASYNC110 - there is no event
        await asyncio.sleep(0)
    server._on_data(struct.pack(f"<{len(header)}I", *header))
    assert "violated the protocol" in str(await process.monitor())
    await asyncio.gather(call, return_exceptions=True)


@pytest.mark.slow
async def test_runs_and_jobs_refuse_a_component_without_a_main_function(tmp_path):
    async with (
        Node() as node,
        Cluster(node, listen="127.0.0.1:0", multicast=False) as cluster,
        connect([cluster.address]) as client,
    ):
        there = await client.at(cluster.me)
        for spawner, options in product((node, there), ({}, {"on_output": print}, {"usage": Usage()})):
            with pytest.raises(WetwareError, match="has no main function"):
                await spawner.run(CALCULATOR, limits={"deadline": 5}, **options)
        async with await there.spawn(CALCULATOR) as process:
            assert await (await (await client.process(process.address)).capability()).add(1, 2) == 3
    async with tenant_cluster(tmp_path / "tenants", ada=TENANT) as tenants:
        await (jobs := await (await tenants.login("ada")).client.jobs("q")).use(CALCULATOR)
        await jobs.add(["a"])
        assert ["has no main function" in str(done.reason) async for done in jobs.results()] == [True]


# --- imports ---
@pytest.mark.guarantee("component-functions")
async def test_import_calls_only_the_capability_of_its_own_spawn(start):
    class Named:
        def __init__(self, name):
            self.name = name

        def echo(self, _items):
            return [self.name]

    grants = [{"other": Named("other"), "peer": Named(name)} for name in "ab"]
    plugins = [(await start(mirror("string"), capabilities=each))[1] for each in grants]
    assert [await plugin.relay([]) for plugin in plugins] == [["a"], ["b"]]


@IN_THE_NODE
async def test_missing_or_ambiguous_capability_fails_the_spawn(start):
    with pytest.raises(LocalError, match="a:b/price-list, but was not granted the capability 'price_list'"):
        await start(importing("a:b/price-list"), capabilities={"prices": Peer()})
    with pytest.raises(LocalError, match="a:b/peer and c:d/peer would both call the capability 'peer'"):
        await start(importing("a:b/peer", "c:d/peer"), capabilities={"peer": Peer()})
    with pytest.raises(LocalError, match="cannot be traced"):
        await start(CALCULATOR, trace=print)
    assert start.node.ps() == []


@IN_THE_NODE
@pytest.mark.parametrize("name", ["fermyon:spin/variables@2.0.0", "spin:postgres/postgres@3.0.0"])
@pytest.mark.parametrize("function", ["(func)", '(func (param "n" (option (option u8))))'])
async def test_missing_or_unsupported_import_of_spin_points_to_the_guide(start, name, function):
    with pytest.raises(LocalError, match=f"imports Spin's {name}, .*#bring-a-spin-application"):
        await start(importing(name, function=function))


@pytest.mark.slow
@IN_THE_NODE
async def test_worker_relays_any_number_of_imports_also_beside_a_connection(start):
    talking = importing("a:b/c0").replace(b"(component", b'(component (import "ww:guest/host" (instance))')
    granted = {f"c{number}": Peer() for number in range(300)}
    for program in talking, importing(*(f"a:b/{name}" for name in granted)):
        async with await start.node.spawn(program, capabilities=granted, isolation="process") as process:
            assert await (await process.capability()).f() is None


@pytest.mark.guarantee("component-functions")
@pytest.mark.slow
@IN_THE_NODE
@pytest.mark.parametrize("name", ["wasi:keyvalue/peer", "ww:guest/peer", "wasi:io/peer@0.2.0", "url=<peer>"])
async def test_reserved_imports_never_bind_to_a_capability(start, name):
    with pytest.raises(NotRunnableError, match="which this host does not provide"):
        await start(importing(name), capabilities={"peer": Peer()})


@pytest.mark.guarantee("component-functions")
@IN_THE_NODE
async def test_interpreter_of_a_saved_session_has_no_imports_of_its_own(start):
    program = await start.node.load(importing("a:b/peer"))
    info = read_component(wat_to_wasm(importing("a:b/peer")))
    assert "does not provide" in str(check_component(info, runs="f", threads=True)[0])
    assert "does not provide" in str(check_import_types(program.engine, program.component)[1][0])


COMMAND = f"""(component (import "look-up" (func $look (param "n" u8) (result (result u8 (error string)))))
  {ALLOCATOR} (core func $look (canon lower (func $look) {OPTIONS}))
  (core module $m (import "" "memory" (memory 0)) (import "" "look" (func $look (param i32 i32)))
    (func (export "run") (result i32) (call $look (i32.const 7) (i32.const 0)) (i32.load8_u (i32.const 0))))
  (core instance $m (instantiate $m (with "" (instance (export "memory" (memory $memory))
    (export "look" (func $look))))))
  (func $run (result (result)) (canon lift (core func $m "run")))
  (instance $cli (export "run" (func $run))) (export "wasi:cli/run@0.2.0" (instance $cli))
  (export "other" (func $run)))""".encode()


@pytest.mark.slow
async def test_command_imports_a_function_and_gets_its_failure_as_an_error(start, request):
    isolation, seen = request.node.callspec.params["start"], []
    for function, code in (lambda n: seen.append(n) or 1, 0), (lambda n: {}[n], 1), (lambda _: "text", 1):
        process = await start.node.spawn(COMMAND, capabilities={"look_up": function}, isolation=isolation)
        assert await process.monitor() == Exited(code)
    assert seen == [7]


async def test_failed_import_without_an_error_type_traps(start):
    grant = leash(Peer(), max_calls=1)
    process, plugin = await start(mirror("u8"), grant)
    assert await plugin.relay(b"ab") == b"ba"
    with pytest.raises(BrokenError, match=r"the import test:plugin/peer@1\.0\.0\.echo has failed"):
        await plugin.relay(b"ab")
    assert (await process.monitor()).kind == "trapped"


async def test_kill_cancels_the_call_of_an_import(start):
    called, cancelled = asyncio.Event(), asyncio.Event()

    class Slow:
        async def echo(self, _items):
            called.set()
            try:
                await asyncio.Future()
            finally:
                cancelled.set()

    process, plugin = await start(mirror("u8"), Slow())
    call = asyncio.ensure_future(plugin.relay(b""))
    await called.wait()
    process.kill()
    await cancelled.wait()
    assert await process.monitor() == Killed()
    await asyncio.gather(call, return_exceptions=True)


# --- bounds ---
def forged(length, *words):
    """Return the argument with which a mirror returns a list of this length, followed by other words."""
    return struct.pack(f"<{2 + len(words)}I", 1032, length, *words)


@pytest.mark.guarantee("component-functions")
async def test_values_are_charged_to_the_process_before_they_are_expanded(start):
    process, plugin = await start(mirror("u8"), limits={"memory": 8 << 20})
    with pytest.raises(TypeError, match="memory limit leaves less"):
        await plugin.echo(bytes(200_000))
    with pytest.raises(TypeError, match="exceed 4 MiB"):
        await plugin.echo(bytes(MAX_CONTENT_BYTES))
    for _ in range(3):  # no charge remains
        assert await plugin.echo(bytes(60_000)) == bytes(60_000)
    with pytest.raises(BrokenError):  # the import's arguments are charged on top of the export's
        await plugin.relay(bytes(60_000))
    assert (await process.monitor()).which == "memory"


FETCHING = f"""(component (import "fetch" (func $fetch (result (result (list u8) (error string)))))
  (import "wasi:cli/environment@0.2.0" (instance $wasi
    (export "initial-cwd" (func (result (option string))))))
  {ALLOCATOR} (core func $fetch (canon lower (func $fetch) {OPTIONS}))
  (core func $cwd (canon lower (func $wasi "initial-cwd") {OPTIONS}))
  (core module $m (import "" "memory" (memory 0))
    (import "" "fetch" (func $fetch (param i32))) (import "" "cwd" (func $cwd (param i32)))
    (func (export "grow") (result i32)
      (call $fetch (i32.const 0)) (if (i32.load8_u (i32.const 0)) (then unreachable))
      (call $cwd (i32.const 0)) (memory.grow (i32.const 80))))
  (core instance $m (instantiate $m (with "" (instance (export "memory" (memory $memory))
    (export "fetch" (func $fetch)) (export "cwd" (func $cwd))))))
  (func (export "grow") (result s32) (canon lift (core func $m "grow"))))""".encode()


@pytest.mark.slow
async def test_result_of_an_import_is_charged_only_until_the_next_host_call(start):
    _, plugin = await start(
        FETCHING, capabilities={"fetch": lambda: bytes(60_000)}, limits={"memory": 8 << 20}
    )
    assert await plugin.grow() > 0


async def test_trap_after_a_refused_result_is_not_blamed_on_the_memory_limit(start):
    _, plugin = await start(
        FETCHING, capabilities={"fetch": lambda: bytes(200_000)}, limits={"memory": 8 << 20}
    )
    with pytest.raises(BrokenError, match=r"has ended \(trapped: unreachable"):
        await plugin.grow()


@pytest.mark.guarantee("component-functions")
async def test_result_that_repeats_its_bytes_is_refused_before_it_is_decoded(start):
    _, plugin = await start(mirror("string"), limits={"memory": 8 << 20})
    assert await plugin.forge(forged(2, *[2048, 3] * 2)) == ["\0\0\0"] * 2
    with pytest.raises(RemoteError, match="the result is too large"):
        await plugin.forge(forged(50, *[2048, 60_000] * 50))
    assert await plugin.echo(["still alive"]) == ["still alive"]


async def test_result_beyond_the_engines_limit_ends_the_process_with_advice(start):
    _, plugin = await start(b"""(component
      (core module $m (memory (export "memory") 64)
        (func (export "get") (result i32) (i32.store (i32.const 4) (i32.const 3000000)) (i32.const 0)))
      (core instance $i (instantiate $m))
      (func (export "get") (result (list u8))
        (canon lift (core func $i "get") (memory (core memory $i "memory")))))""")
    with pytest.raises(BrokenError, match=r"has ended .* more than 128 MiB .* pass it in parts"):
        await plugin.get()


def nested(component):
    """Return a component that exports the `echo` of another, which has no imports."""
    return b"""(component (component $inner %b (instance $inner (instantiate $inner))
      (export "echo" (func $inner "echo")))""" % component.removeprefix(b"(component")


STUCK_AFTER_ITS_RESULT = f"""(component {ALLOCATOR}
  (core module $m (import "" "memory" (memory 0)) (func (export "hang") (param i32) (loop (br 0)))
    (func (export "echo") (param i32 i32) (result i32)
      (i32.store (i32.const 0) (local.get 0)) (i32.store (i32.const 4) (local.get 1)) (i32.const 0)))
  (core instance $m (instantiate $m (with "" (instance (export "memory" (memory $memory))))))
  (func (export "echo") (param "b" (list u8)) (result (list u8))
    (canon lift (core func $m "echo") {OPTIONS} (post-return (core func $m "hang")))))""".encode()


@pytest.mark.guarantee("component-functions")
@pytest.mark.parametrize("program", [STUCK_AFTER_ITS_RESULT, nested(STUCK_AFTER_ITS_RESULT)], ids=["1", "2"])
async def test_component_cannot_run_while_the_engine_holds_its_result(start, program):
    process, plugin = await start(program, limits={"cpu": 1})
    assert await plugin.echo(b"first") == b"first"
    with pytest.raises(BrokenError):  # the `post-return` of the first call runs now
        await plugin.echo(b"second")
    assert (await process.monitor()).which == "cpu"


@pytest.mark.slow
@IN_THE_NODE
async def test_component_whose_result_could_stay_in_the_engine_is_refused(start):
    late = STUCK_AFTER_ITS_RESULT[:-1] + b"(core instance (instantiate $allocator)))"
    with pytest.raises(NotRunnableError, match="must create its core instances before it lifts"):
        await start(late)
    command = STUCK_AFTER_ITS_RESULT[:-1].replace(b'(func (export "echo") (param "b"', b'(func $f (param "b"')
    with pytest.raises(NotRunnableError, match="run has the wrong type"):
        await start(command + b'(instance (export "wasi:cli/run@0.2.0") (export "run" (func $f))))')


HOARDING = f"""(component (import "put" (func $put (param "b" (list u8))))
  (import "wasi:cli/environment@0.2.0" (instance $wasi
    (export "initial-cwd" (func (result (option string))))))
  {ALLOCATOR} (core func $put (canon lower (func $put) {OPTIONS}))
  (core func $cwd (canon lower (func $wasi "initial-cwd") {OPTIONS}))
  (core module $m (import "" "memory" (memory 0))
    (import "" "put" (func $put (param i32 i32))) (import "" "cwd" (func $cwd (param i32)))
    (func (export "grow") (param i32) (result i32) (call $put (i32.const 0) (i32.const 60000))
      (if (local.get 0) (then (call $cwd (i32.const 0)))) (memory.grow (i32.const 80))))
  (core instance $m (instantiate $m (with "" (instance (export "memory" (memory $memory))
    (export "put" (func $put)) (export "cwd" (func $cwd))))))
  (func (export "grow") (param "calls-again" bool) (result s32)
    (canon lift (core func $m "grow"))))""".encode()


@pytest.mark.guarantee("component-functions")
@pytest.mark.slow
async def test_arguments_of_an_import_are_charged_until_the_next_host_call(start):
    _, plugin = await start(HOARDING, capabilities={"put": lambda _: None}, limits={"memory": 8 << 20})
    assert await plugin.grow(calls_again=False) == -1
    assert await plugin.grow(calls_again=True) > 0


@pytest.mark.slow
async def test_largest_values_pass_and_larger_ones_are_refused(start):
    _, plugin = await start(mirror("u8"))
    assert await plugin.echo(b"\xff" * (1 << 20)) == b"\xff" * (1 << 20)
    with pytest.raises(TypeError, match="the limit is 96 MiB"):
        await plugin.echo(bytes(2 << 20))
    assert await plugin.relay(bytes(190_000)) == bytes(190_000)
    with pytest.raises(BrokenError, match="the arguments exceed 255 KiB"):
        await plugin.relay(bytes(200_000))


@pytest.mark.guarantee("component-functions")
@pytest.mark.slow
@IN_THE_NODE
@pytest.mark.parametrize(
    ("types", "problem"),
    [
        (
            "(type $t0 u8)"
            + "".join(f"(type $t{n + 1} (tuple $t{n} $t{n}))" for n in range(14))
            + "(type $t (list $t14))",
            "types with more than 20000 parts",
        ),
        (f"(type $t {'(list ' * 40} u8 {')' * 40})", "nested more than 32 levels"),
        (named("t", f'(enum "{"a" * 129}")'), "a name of more than 128 bytes"),
        (f"(type $t (tuple {'u8 ' * 1001}))", "more than 1000 fields"),
        (named("t", '(flags "a")'), "flags inside a list"),
        ('(import "r" (type $r (sub resource))) (type $t (own $r))', "a resource"),
    ],
    ids=["doubling", "deep", "name", "wide", "flags", "resource"],
)
async def test_costly_and_unsupported_types_are_refused(start, types, problem):
    with pytest.raises(NotRunnableError, match=problem):
        await start.node.load(mirror("$t", types))


@pytest.mark.guarantee("component-values")
@pytest.mark.slow
async def test_callbacks_and_coders_are_freed_with_their_program():
    async with Node() as node:
        program = await node.load(mirror("$line", LINE))
        async with await node.spawn(program, capabilities={"peer": Peer()}) as process:
            await (await process.capability()).relay([A_LINE])
        coders = program._linker._functions[0]._encode, program._exports[1][1].prepare()[1]
        references = [*map(weakref.ref, coders)]
    del node, program, process, coders
    # The thread that built the program holds it until it is next scheduled, and so may a pending callback.
    await asyncio.get_running_loop().shutdown_default_executor()
    while gc.collect():  # a finalizer can release a further cycle
        pass
    assert [each() for each in references] == [None, None]


# --- like any other capability ---
@pytest.mark.slow
async def test_exports_can_be_leashed_stored_and_imported_by_another_component(start):
    _, first = await start(mirror("u16"))
    calls = []
    limited = leash(first, only=["echo"], record=calls.append)
    await start.node.cap_store.set("first", limited.client)
    stored = await start.node.cap_store.get("first", Exports)
    _, second = await start(mirror("u16"), stored)
    assert await second.relay([1, 2]) == [1, 2]
    with pytest.raises(PermissionError):
        await stored.relay([1, 2])
    assert [call.method for call in calls] == ["echo", "relay"]
    limited.revoke()
    with pytest.raises(BrokenError, match="revoked"):
        await second.relay([1])


@IN_THE_NODE
async def test_leash_refuses_a_rule_that_names_no_function(start):
    _, calculator = await start(CALCULATOR)
    with pytest.raises(LocalError, match="no method 'next'; its methods are: add, call"):
        leash(calculator, ask=["next"])
    hidden = leash(calculator, max_calls={"math_next": 1}).client
    with pytest.raises(LocalError, match="no method 'math-next': write '_'"):
        leash(hidden, max_calls={"math-next": 1})


@IN_THE_NODE
async def test_local_call_does_not_bypass_a_transparent_membrane(start):
    class Revocable(Membrane):
        TRANSPARENT = True

    membrane = Revocable()
    lent = membrane.wrap((await start(CALCULATOR))[1])
    assert await lent.add(1, 2) == 3
    membrane.revoke("taken back")
    with pytest.raises(WetwareError, match="taken back"):
        await lent.add(1, 2)


SPAWNING_GUEST = """
from wetware.guest import connect
async with connect() as host:
    child = await host.spawn(program)
    found = await (await child.capability()).add(1, 2)
found, await plugin.relay([b"a", b"b"])
"""


@pytest.mark.slow
@python_guest
async def test_guest_and_client_call_a_component_on_another_node(start, request):
    options, isolation = {"listen": "127.0.0.1:0", "multicast": False}, request.node.callspec.params["start"]
    async with (
        Node() as other,
        Cluster(start.node, **options) as first,
        Cluster(other, peers=[first.address], **options) as second,
    ):
        await first.wait_for(2)
        async with connect([first.address]) as client:
            there = await client.at(second.me)
            process = await there.spawn(
                mirror("(list u8)"), capabilities={"peer": Peer()}, isolation=isolation
            )
            plugin = await process.capability()
            assert await plugin.relay([b"1", b"2"]) == [b"2", b"1"]
            result = await start.node.run(
                SPAWNING_GUEST, capabilities={"plugin": plugin}, values={"program": CALCULATOR}, executor=True
            )
            assert result.value == (3, [b"b", b"a"]), result.stderr
