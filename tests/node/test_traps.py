"""What a trap reports, and which of the instructions for threads run."""

from unittest.mock import Mock

import pytest
from isolated_node import BOTH_WAYS, NODES

from wetware import NotRunnableError
from wetware.cli.inspect import inspect_bytes
from wetware.process.reasons import MAX_FRAME_LENGTH, MAX_FRAMES, Exited, Trapped, with_backtrace
from wetware.schema.process_capnp import ExitReason
from wetware.spawn.process_info import exit_reason_fields, reason_of
from wetware.wasm.common.traps import UNCAUGHT_EXCEPTION
from wetware.wasm.isolation.messages import MessageError, decode_exit_report
from wetware.wasm.python.program import PythonProgram
from wetware.wasm.runtime.engine import Engine, InvalidModuleError, wat_to_wasm

CRASH = """(memory (export "memory") 1)
    (func $parse (drop (i32.load (i32.const -8)))) (func $load (call $parse))"""
WRITE = '(import "wasi_snapshot_preview1" "fd_write" (func $write (param i32 i32 i32 i32) (result i32)))'
ATOMIC = b"""(module (memory 1) (func (export "_start")
    (drop (i32.atomic.rmw.add (i32.const 8) (i32.const 1))) (atomic.fence)
    (if (i32.eqz (i32.atomic.load (i32.const 8))) (then unreachable))))"""


def command(core):
    return f"""(component (core module $m {core}
        (func $main (export "run") (result i32) (call $load) (i32.const 0)))
        (core instance $i (instantiate $m)) (func $run (result (result)) (canon lift (core func $i "run")))
        (instance $cli (export "run" (func $run))) (export "wasi:cli/run@0.2.0" (instance $cli)))"""


@pytest.fixture(params=BOTH_WAYS)
async def node(request, shared_node):
    async with shared_node(NODES[request.param]) as running:
        yield running


async def reason_for(node, text):
    return await (await node.spawn(text.encode())).monitor()


@pytest.mark.parametrize(
    "program",
    [f'(module {WRITE} {CRASH} (func $main (export "_start") (call $load)))', command(CRASH)],
    ids=["rewritten module", "component"],
)
async def test_trap_names_the_functions_on_the_stack(node, program):
    reason = await reason_for(node, program)
    assert reason == Trapped("out-of-bounds memory access")
    assert with_backtrace(reason) == "trapped: out-of-bounds memory access\n  in parse\n  in load\n  in main"
    assert reason_of(ExitReason.new(**exit_reason_fields(reason)), "").backtrace == reason.backtrace


@pytest.mark.guarantee("backtraces")
async def test_backtrace_is_short_and_printable(node):
    name = "\\1b[2J" + "x" * 5000
    reason = await reason_for(node, f'(module (func $f (@name "{name}") (export "_start") (call $f)))')
    assert reason.message == "call stack exhausted"
    assert set(reason.backtrace) == {" [2J".ljust(MAX_FRAME_LENGTH, "x")}
    assert 1 < len(reason.backtrace) <= MAX_FRAMES


async def test_program_without_names_has_no_backtrace(node):
    reason = await reason_for(node, '(module (func (export "_start") unreachable))')
    assert reason.to_dict() == {"kind": "trapped", "message": "unreachable instruction executed"}


@pytest.mark.guarantee("backtraces")
def test_backtraces_of_workers_and_peers_are_checked():
    names, short = ["\n" * 1000] * 100, (" " * MAX_FRAME_LENGTH,) * MAX_FRAMES
    report = {"kind": "trapped", "message": "", "output": 0, "memory": 0, "cpu_ns": 0}
    assert decode_exit_report(report | {"backtrace": names}).reason.backtrace == short
    assert reason_of(ExitReason.new(trapped="", backtrace=names), "").backtrace == short
    with pytest.raises(MessageError):
        decode_exit_report(report | {"backtrace": [1]})


async def test_atomic_instructions_run(node):
    assert await reason_for(node, ATOMIC.decode()) == Exited(0)


@pytest.mark.guarantee("unshared-memory")
async def test_atomic_wait_cannot_block_a_thread(node):
    wait = "(drop (memory.atomic.wait32 (i32.const 0) (i32.const 0) (i64.const -1)))"
    reason = await reason_for(node, f'(module (memory 1) (func (export "_start") {wait}))')
    assert "non-shared memory" in reason.message


@pytest.mark.guarantee("unshared-memory")
@pytest.mark.parametrize(
    "program",
    ['(module (memory 1 1 shared) (func (export "_start")))', command("(memory 1 1 shared) (func $load)")],
)
async def test_shared_memory_is_refused_by_the_loader_and_by_inspect(program):
    async with NODES["shared"]() as node:
        with pytest.raises(NotRunnableError, match="has a shared memory"):
            await node.load(program.encode())
    assert "has a shared memory" in inspect_bytes("program", program.encode()).problems[0]


def test_interpreter_refuses_atomic_instructions_clearly():
    engine = Engine(interpreted=True, threads=False)
    with pytest.raises(InvalidModuleError, match="atomic instructions, which cannot be interpreted"):
        engine.compile(wat_to_wasm(ATOMIC))
    engine.close()


def test_uncaught_cpp_exception_keeps_its_backtrace():
    program = Mock(**{"runner.parts.landmarks.last_exception.return_value": "8OwnError"})
    reason = PythonProgram._with_exception_type(program, Mock(), Trapped(UNCAUGHT_EXCEPTION, ("parse",)))
    assert (reason.message, reason.backtrace) == ("uncaught C++ exception 8OwnError", ("parse",))
