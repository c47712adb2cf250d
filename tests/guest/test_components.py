"""WASI 0.2 command components run on fibers, and can be killed, paused and limited like core modules."""

import contextlib
import errno
import random
import time
from types import SimpleNamespace

import pytest
from pausing import check_pause_and_resume
from waiting import until

from wetware import Limits, NotRunnableError
from wetware.errors import LimitError
from wetware.process.reasons import Exited, Killed, Limit, Trapped
from wetware.wasm.binary.component import read_component
from wetware.wasm.binary.cursor import MalformedModuleError, TruncatedModuleError
from wetware.wasm.binary.module import ModuleTooLargeError
from wetware.wasm.component.handles import MAX_HANDLES
from wetware.wasm.component.linkage import UnknownInterfaceError, WrongWorldError
from wetware.wasm.runtime.engine import wat_to_wasm
from wetware.wasm.wasi2.io import STREAM_FUNCTIONS, InputStream, OutputStream

RUN = '(func $run (result (result)) (canon lift (core func $i "run")))'
SHOWN = '(instance $shown (export "run" (func $run))) (export "wasi:cli/run@0.2.0" (instance $shown))'


def component(core, before="", instance="(core instance $i (instantiate $m))"):
    """Return a command component whose `run` is in a core module."""
    return f"(component {before} (core module $m {core}) {instance} {RUN} {SHOWN})".encode()


def returning(body):
    return component(f'(func (export "run") (result i32) {body})')


# Slow: compiling such a component takes 40 seconds. All tests of Python programs run a similar one, and the
# tests that use `component` cover what holds for any component.
@pytest.fixture(params=[pytest.param("command", marks=pytest.mark.slow)])
def command(request, py_component):
    return py_component(request.param)


async def ran(node, program, *args, **options):
    process = await node.spawn(program, args=args, **{"stdout": "capture", **options})
    reason = await process.monitor()
    return reason, (await process.stdout.read()).decode()


# --- a command ---


@pytest.mark.slow
@pytest.mark.parametrize(("body", "code"), [("(i32.const 0)", 0), ("(i32.const 1)", 1)])
async def test_result_of_the_run_export_becomes_the_exit_code(node, body, code):
    process = await node.spawn(returning(body))
    assert await process.monitor() == Exited(code)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("body", "message"),
    [
        ("unreachable", "unreachable instruction executed"),
        ("(i32.div_u (i32.const 1) (i32.const 0))", "integer division by zero"),
        ("(call $deep) (i32.const 0)", "call stack exhausted"),
    ],
)
async def test_trap_is_reported_like_a_core_module_trap(node, body, message):
    core = f'(func $deep (call $deep)) (func (export "run") (result i32) {body})'
    process = await node.spawn(component(core))
    assert await process.monitor() == Trapped(message)


async def test_arguments_and_environment_are_passed(node, command):
    reason, said = await ran(node, command, "show", "two words", "é", env={"NAME": "välue"})
    assert reason == Exited(0)
    assert said == "['show', 'two words', 'é'] {'NAME': 'välue'}\n"


async def test_stdin_is_read_until_eof(node, command):
    content = "".join(f"line {i}\n" for i in range(5_000))
    assert await ran(node, command, "cat", stdin=content.encode()) == (Exited(0), content)


async def test_read_blocks_until_stdin_has_data(node, command):
    process = await node.spawn(command, args=["cat"], stdin="pipe", stdout="capture")
    await until(lambda: process.info().state == "waiting")
    await process.stdin.write(b"late\n")
    process.stdin.write_eof()
    assert await process.monitor() == Exited(0)
    assert await process.stdout.read() == b"late\n"


async def test_large_output_is_captured_without_loss(node, command):
    process = await node.spawn(command, args=["flood", "900000"], stdout="capture")
    assert await process.stdout.read() == b"x" * 900_000


@pytest.mark.parametrize(("mode", "code"), [("code", 1), ("fail", 1)])
async def test_component_that_fails_exits_with_code_1(node, command, mode, code):
    assert (await ran(node, command, mode, "7", stderr="null"))[0] == Exited(code)


async def test_clocks_return_plausible_times(node, command):
    assert await ran(node, command, "clock", str(time.time())) == (Exited(0), "True True\n")


@pytest.mark.search
async def test_randomness_differs_between_processes(node, command):
    first, second = [(await ran(node, command, "random"))[1] for _ in range(2)]
    assert not set(first.split()) & set(second.split())


async def test_component_gets_a_permission_error_when_it_opens_a_network_connection(node, command):
    assert await ran(node, command, "connect") == (Exited(0), "PermissionError\n")


async def test_component_continues_after_sleeping(node, command):
    assert await ran(node, command, "sleep", "0.01") == (Exited(0), "sleeping\nslept\n")


# --- kill, pause and limits ---


@pytest.mark.parametrize("mode", ["sleep", "spin"])
async def test_component_can_be_killed_in_any_state(node, command, mode):
    process = await node.spawn(command, args=[mode, "100000"], stdout="capture")
    await process.stdout.read(8)
    process.kill()
    assert await process.monitor() == Killed()


async def test_paused_component_uses_no_cpu(node, command):
    process = await node.spawn(command, args=["spin"], stdout="capture")
    await process.stdout.read(8)
    await check_pause_and_resume(process)
    process.kill()
    assert await process.monitor() == Killed()


async def test_sleeping_component_occupies_no_thread(node, command):
    """With more sleepers than threads, another process still runs."""
    sleepers = [await node.spawn(command, args=["sleep", "100000"], stdout="null") for _ in range(8)]
    for process in sleepers:
        await until(lambda p=process: p.info().state == "waiting")
    assert (await ran(node, command, "show"))[0] == Exited(0)
    for process in sleepers:
        process.kill()


@pytest.mark.parametrize(
    ("limits", "args", "which"),
    [
        (Limits(deadline=0.05), ["sleep", "100000"], "deadline"),
        (Limits(cpu=0.05), ["spin"], "cpu"),
        (Limits(output=1000), ["flood", "100000"], "output"),
    ],
)
async def test_component_is_terminated_when_it_exceeds_a_limit(node, command, limits, args, which):
    reason, _ = await ran(node, command, *args, limits=limits)
    assert isinstance(reason, Limit)
    assert reason.which == which


async def test_allocation_beyond_the_memory_limit_fails(node, command):
    assert (await ran(node, command, "allocate", "200000000"))[1] == "got 200000000\n"
    small = Limits(memory=64 << 20)
    assert (await ran(node, command, "allocate", "200000000", limits=small))[1] == "MemoryError\n"
    with pytest.raises(LimitError, match="memory"):
        await node.spawn(command, args=["show"], limits=Limits(memory=1 << 20))


async def test_memory_limit_applies_to_the_sum_of_all_memories(node):
    """Two modules each grow a memory as far as they can."""
    grow = """(memory 1) (func (export "run") (result i32) (local $pages i32)
        (loop $more (br_if $more (i32.ne (memory.grow (i32.const 1)) (i32.const -1))))
        (memory.size))"""
    both = f"""(component (core module $m {grow}) (core module $n {grow})
        (core module $both (import "a" "run" (func $a (result i32))) (import "b" "run" (func $b (result i32)))
          (func (export "run") (result i32) (i32.ne (i32.add (call $a) (call $b)) (i32.const 16))))
        (core instance $a (instantiate $m)) (core instance $b (instantiate $n))
        (core instance $i (instantiate $both (with "a" (instance $a)) (with "b" (instance $b))))
        {RUN} {SHOWN})"""
    process = await node.spawn(both.encode(), limits=Limits(memory=16 * 65536))
    assert await process.monitor() == Exited(0)
    again = both.replace("(core instance $b", "(core instance (instantiate $m)) (core instance $b")
    process = await node.spawn(again.encode(), limits=Limits(memory=16 * 65536))
    assert isinstance(await process.monitor(), Trapped)  # a third memory is one too many


# --- refused components ---


async def test_component_that_imports_unknown_interfaces_is_refused_with_an_error_that_names_them(node):
    text = returning("(i32.const 0)").replace(
        b"(component",
        b'(component (import "wasi:http/types@0.3.0" (instance)) (import "ww:own/thing" (func))',
    )
    with pytest.raises(NotRunnableError) as refused:
        await node.load(text)
    assert [type(problem) for problem in refused.value.problems] == [UnknownInterfaceError] * 2
    assert "build it for WASI 0.2" in str(refused.value.problems[0])
    assert "the function ww:own/thing" in str(refused.value.problems[1])


async def test_unsupported_wasi_version_is_refused(node):
    text = returning("(i32.const 0)").replace(
        b"(component", b'(component (import "wasi:io/poll@0.3.0" (instance))'
    )
    with pytest.raises(NotRunnableError, match=r"provides version 0\.2 of wasi:io/poll"):
        await node.load(text)


@pytest.mark.slow
async def test_component_without_functions_is_refused_with_an_error_that_lists_its_exports(node):
    text = b"""(component (core module $m (func (export "f"))) (export "serve" (core module $m)))"""
    with pytest.raises(NotRunnableError, match="exports serve") as refused:
        await node.load(text)
    assert isinstance(refused.value.problems[0], WrongWorldError)


@pytest.mark.slow
async def test_truncated_component_is_refused(node):
    whole = wat_to_wasm(returning("(i32.const 0)"))
    with pytest.raises(NotRunnableError):
        await node.load(whole[:-5])
    with pytest.raises(NotRunnableError):
        await node.load(whole[:8])


@pytest.mark.search
@pytest.mark.slow
def test_corrupted_component_parses_or_raises_a_library_error():
    whole = wat_to_wasm(returning("(i32.const 0)"))
    rng = random.Random(7)
    for _ in range(3_000):
        damaged = bytearray(whole)
        for _ in range(rng.randint(1, 4)):
            damaged[rng.randrange(8, len(damaged))] = rng.randrange(256)
        with contextlib.suppress(TruncatedModuleError, MalformedModuleError, ModuleTooLargeError):
            read_component(bytes(damaged[: rng.randint(8, len(damaged))]))


# --- hostile components ---

POLLS = """
  (import "wasi:io/poll@0.2.0" (instance $poll
    (export "pollable" (type $pollable (sub resource)))
    (export "poll" (func (param "in" (list (borrow $pollable))) (result (list u32))))))
  (alias export $poll "pollable" (type $pollable))
  (import "wasi:clocks/monotonic-clock@0.2.0" (instance $clock
    (alias outer 1 $pollable (type $outer))
    (export "pollable" (type $mine (eq $outer)))
    (export "subscribe-duration" (func (param "when" u64) (result (own $mine))))))
  (alias export $clock "subscribe-duration" (func $subscribe))
  (core func $subscribe' (canon lower (func $subscribe)))
"""
WITH_CLOCK = """(core instance $host (export "subscribe" (func $subscribe')))
  (core instance $i (instantiate $m (with "host" (instance $host))))"""


@pytest.mark.slow
async def test_too_many_resources_hit_the_handle_limit(node):
    core = """(import "host" "subscribe" (func $subscribe (param i64) (result i32)))
        (func (export "run") (result i32)
          (loop $more (drop (call $subscribe (i64.const 1))) (br $more)) (i32.const 0))"""
    process = await node.spawn(component(core, POLLS, WITH_CLOCK))
    assert await process.monitor() == Limit("handles", MAX_HANDLES + 1, MAX_HANDLES)


async def test_polling_two_timers_returns_the_earlier_one(node):
    core = """(import "host" "memory" (memory 1))
        (import "host" "subscribe" (func $subscribe (param i64) (result i32)))
        (import "host" "poll" (func $poll (param i32 i32 i32)))
        (func (export "run") (result i32)
          (i32.store (i32.const 0) (call $subscribe (i64.const 100000000000000)))
          (i32.store (i32.const 4) (call $subscribe (i64.const 1000000)))
          (call $poll (i32.const 0) (i32.const 2) (i32.const 16))
          (if (i32.ne (i32.load (i32.const 20)) (i32.const 1)) (then (return (i32.const 1))))
          (i32.ne (i32.load (i32.load (i32.const 16))) (i32.const 1)))"""
    before = f"""{POLLS}
        (core module $memory (memory (export "memory") 1)
          (func (export "realloc") (param i32 i32 i32 i32) (result i32) (i32.const 1024)))
        (core instance $memory (instantiate $memory))
        (core func $poll' (canon lower (func $poll "poll")
          (memory (core memory $memory "memory")) (realloc (core func $memory "realloc"))))"""
    instance = WITH_CLOCK.replace(
        '(export "subscribe"',
        """(export "poll" (func $poll')) (export "memory" (memory $memory "memory")) (export "subscribe\"""",
    )
    process = await node.spawn(component(core, before, instance))
    assert await process.monitor() == Exited(0)


@pytest.mark.slow
async def test_dropped_resources_do_not_count_toward_the_handle_limit(node):
    core = """(import "host" "subscribe" (func $subscribe (param i64) (result i32)))
        (import "host" "drop" (func $drop (param i32)))
        (func (export "run") (result i32) (local $left i32) (local.set $left (i32.const 25000))
          (loop $more (call $drop (call $subscribe (i64.const 1)))
            (br_if $more (local.tee $left (i32.sub (local.get $left) (i32.const 1)))))
          (i32.const 0))"""
    before = f"{POLLS} (core func $drop (canon resource.drop $pollable))"
    instance = WITH_CLOCK.replace('(export "subscribe"', '(export "drop" (func $drop)) (export "subscribe"')
    process = await node.spawn(component(core, before, instance))
    assert await process.monitor() == Exited(0)


RANDOM = """
  (import "wasi:random/random@0.2.0" (instance $random
    (export "get-random-bytes" (func (param "len" u64) (result (list u8))))))
  (core module $memory (memory (export "memory") 1)
    (func (export "realloc") (param i32 i32 i32 i32) (result i32) (i32.const 1024)))
  (core instance $memory (instantiate $memory))
  (core func $random' (canon lower (func $random "get-random-bytes")
    (memory (core memory $memory "memory")) (realloc (core func $memory "realloc"))))
"""


async def test_requesting_more_random_bytes_than_fit_in_memory_traps(node):
    core = """(import "host" "random" (func $random (param i64 i32)))
        (func (export "run") (result i32) (call $random (i64.const -1) (i32.const 0)) (i32.const 0))"""
    instance = """(core instance $host (export "random" (func $random')))
        (core instance $i (instantiate $m (with "host" (instance $host))))"""
    process = await node.spawn(component(core, RANDOM, instance))
    reason = await process.monitor()
    assert isinstance(reason, Trapped)
    assert "exceeds limit" in reason.message


@pytest.mark.slow
async def test_component_can_request_60_megabytes_of_random_bytes(node):
    core = """(import "host" "random" (func $random (param i64 i32)))
        (import "host" "memory" (memory 1))
        (func (export "run") (result i32)
          (call $random (i64.const 60000000) (i32.const 0))
          (i32.or (i32.ne (i32.load (i32.const 4)) (i32.const 60000000))
                  (i64.eqz (i64.load (i32.const 60001016)))))"""
    before = RANDOM.replace('(memory (export "memory") 1)', '(memory (export "memory") 1000)')
    instance = """(core instance $host
          (export "random" (func $random')) (export "memory" (memory $memory "memory")))
        (core instance $i (instantiate $m (with "host" (instance $host))))"""
    process = await node.spawn(component(core, before, instance))
    assert await process.monitor() == Exited(0)


def test_closed_stream_permits_no_writes():
    fiber = SimpleNamespace(limits=Limits(), output_used=0)
    for output in (None, ClosedOutput()):
        stream = OutputStream(output)
        assert STREAM_FUNCTIONS["[method]output-stream.check-write"]._attempt(fiber, stream) == (
            False,
            ("closed", None),
        )
        waited_for = STREAM_FUNCTIONS["[method]output-stream.subscribe"]._attempt(fiber, stream)
        assert waited_for.ready(fiber), "a waiter would block forever"


class ClosedOutput:
    def writable(self, _fiber):
        raise BrokenPipeError(errno.EPIPE, "closed")


class FullDisk:
    def writable(self, _fiber):
        return True

    def write(self, _fiber, _content):
        raise OSError(errno.ENOSPC, "no space left on device")


@pytest.mark.parametrize(
    "name", ["write", "flush", "check-write", "blocking-write-and-flush", "write-zeroes"]
)
def test_after_an_error_an_output_stream_is_closed(name):
    fiber = SimpleNamespace(limits=Limits(), output_used=0)
    stream = OutputStream(FullDisk(), owned=True)
    write = STREAM_FUNCTIONS["[method]output-stream.write"]._attempt
    (is_ok, (what, _error)) = write(fiber, stream, b"x")
    assert (is_ok, what) == (False, "last-operation-failed")
    arguments = {"write": [b"x"], "blocking-write-and-flush": [b"x"], "write-zeroes": [1]}.get(name, [])
    again = STREAM_FUNCTIONS[f"[method]output-stream.{name}"]._attempt(fiber, stream, *arguments)
    assert again == (False, ("closed", None))


def test_after_an_error_an_input_stream_is_closed():
    class Unreadable:
        def read(self, _fiber, _limit):
            raise OSError(errno.EIO, "input/output error")

    stream = InputStream(Unreadable())
    read = STREAM_FUNCTIONS["[method]input-stream.read"]._attempt
    assert read(None, stream, 1)[1][0] == "last-operation-failed"
    assert read(None, stream, 1) == (False, ("closed", None))
    assert stream.ready(None)


async def test_component_traps_when_it_passes_a_huge_list_to_the_host(node):
    """Passing a whole large memory as a byte list must not cost the host a multiple of its size."""
    before = """
      (import "wasi:io/error@0.2.0" (instance $errors (export "error" (type (sub resource)))))
      (alias export $errors "error" (type $error))
      (import "wasi:io/streams@0.2.0" (instance $streams
        (alias outer 1 $error (type $outer))
        (export "error" (type $mine (eq $outer)))
        (type $failure (variant (case "last-operation-failed" (own $mine)) (case "closed")))
        (export "stream-error" (type $stream-error (eq $failure)))
        (export "output-stream" (type $stream (sub resource)))
        (export "[method]output-stream.write" (func
          (param "self" (borrow $stream)) (param "contents" (list u8))
          (result (result (error $stream-error)))))))
      (alias export $streams "output-stream" (type $stream))
      (import "wasi:cli/stdout@0.2.0" (instance $stdout
        (alias outer 1 $stream (type $outer))
        (export "output-stream" (type $mine (eq $outer)))
        (export "get-stdout" (func (result (own $mine))))))
      (core module $memory (memory (export "memory") 3000))
      (core instance $memory (instantiate $memory))
      (core func $stdout' (canon lower (func $stdout "get-stdout")))
      (core func $write' (canon lower (func $streams "[method]output-stream.write")
        (memory (core memory $memory "memory"))))
    """
    core = """(import "host" "stdout" (func $stdout (result i32)))
        (import "host" "write" (func $write (param i32 i32 i32 i32)))
        (func (export "run") (result i32)
          (call $write (call $stdout) (i32.const 0) (i32.const 190000000) (i32.const 0)) (i32.const 0))"""
    instance = """(core instance $host (export "stdout" (func $stdout')) (export "write" (func $write')))
        (core instance $i (instantiate $m (with "host" (instance $host))))"""
    process = await node.spawn(component(core, before, instance), stdout="null")
    reason = await process.monitor()
    assert isinstance(reason, Trapped)
    assert "too much data" in reason.message or "the limit is 65536" in reason.message
