"""Each way for a program to end or fail to start has a distinct result, and none harms the node."""

import os
import textwrap

import pytest
from node_guests import EMPTY, SPIN_AT_START, exiting, guest, run_python, settled

from wetware import Node
from wetware.errors import LimitError, LocalError
from wetware.node import Limits, NotFoundError, NotRunnableError, UnreadableError
from wetware.process.reasons import Exited, Limit, Trapped
from wetware.wasm.binary.module import DEFAULT_MAX_MODULE_BYTES
from wetware.wasm.compiling.runnable import (
    ImportTypeError,
    MissingMemoryError,
    MissingStartError,
    UnknownImportError,
)


async def end_of(node, program, **options):
    process = await node.spawn(program, **{"stdout": "null", "stderr": "null", **options})
    return await process.monitor()


async def next_pid(node):
    process = await node.spawn(EMPTY)
    await process.wait()
    return process.pid


# --- exits ---


@pytest.mark.slow
@pytest.mark.parametrize(
    "code", [0, 1, 7, 124, 125, 126, 127, 128, 137, 200, 254, 255, 256, 65536, 2**31, 2**32 - 1]
)
async def test_exit_code_is_reported(node, code):
    reason = await end_of(node, exiting(code))
    assert reason == Exited(code)
    assert reason.wait_code == code


async def test_returning_from_the_start_export_exits_with_code_0(node):
    assert await end_of(node, EMPTY) == Exited(0)


TRAPS = {
    "unreachable instruction executed": "unreachable",
    "integer division by zero": "(drop (i32.div_u (i32.const 1) (i32.const 0)))",
    "integer overflow": "(drop (i32.div_s (i32.const 0x80000000) (i32.const -1)))",
    "number does not fit the integer it is converted to": "(drop (i32.trunc_f32_s (f32.const nan)))",
    "out-of-bounds memory access": "(drop (i32.load (i32.const 0x7fffffff)))",
    "out-of-bounds table access": "(drop (table.get $t (i32.const 9)))",
    "call through a null table entry": "(call_indirect (i32.const 0))",
    "indirect call of a function of another type": "(call_indirect (i32.const 1))",
    "call stack exhausted": "(call $deeper)",
}


def trapping(told):
    return guest(
        TRAPS[told],
        before="""(table $t 2 2 funcref) (elem (i32.const 1) $other)
        (func $other (param i32)) (func $deeper (call $deeper))""",
    )


@pytest.mark.parametrize("told", TRAPS)
async def test_trap_is_reported_with_its_message(node, told):
    assert await end_of(node, trapping(told)) == Trapped(told)


@pytest.mark.slow
def test_signal_handler_installed_later_does_not_intercept_traps():
    """`faulthandler` prints a traceback and aborts, ignoring any earlier handler."""
    program = """
        import asyncio, faulthandler, sys
        from test_outcomes import TRAPS, end_of, trapping
        from wetware import Node

        async def main():
            async with Node() as node:
                faulthandler.disable()
                faulthandler.enable()
                for told in TRAPS:
                    assert str(await end_of(node, trapping(told))) == f"trapped: {told}"
            print("lives")

        asyncio.run(main())"""
    done = run_python(textwrap.dedent(program))
    assert (done.stdout, done.stderr, done.returncode) == (b"lives\n", b"", 0)


@pytest.mark.guarantee("memory")
async def test_load_past_the_end_of_memory_traps(node):
    assert await end_of(node, guest("(drop (i32.load (i32.const 65532)))")) == Exited(0)
    assert await end_of(node, guest("(drop (i32.load (i32.const 65533)))")) == Trapped(
        "out-of-bounds memory access"
    )


async def test_trap_in_the_wasm_start_function_is_reported(node, wat_program):
    assert await end_of(node, wat_program("trap_start")) == Trapped("unreachable instruction executed")


async def test_start_function_may_exit(node):
    program = guest("unreachable", "proc_exit", before="(func $i (call $proc_exit (i32.const 9))) (start $i)")
    assert await end_of(node, program) == Exited(9)


async def test_data_segment_out_of_bounds_traps(node):
    assert await end_of(node, guest("", data=[(65530, "longer than the page")])) == Trapped(
        "out-of-bounds memory access"
    )


@pytest.mark.guarantee("terminals")
async def test_trap_reason_contains_no_terminal_escapes(node):
    """The reason is one printable line, whatever the program's function names are."""
    program = b'(module (func $"\\1b[2J\\n" (export "_start") unreachable))'
    reason = await end_of(node, program)
    assert str(reason).isprintable()


@pytest.mark.parametrize("kind", ["unreachable", "divide", "bounds", "call"])
async def test_c_program_traps_are_reported(node, c_program, kind):
    process = await node.spawn(c_program("trap"), args=[kind], stdout="capture", stderr="null")
    reason = await process.monitor()
    assert isinstance(reason, Trapped)
    assert await process.stdout.read() == b"trapping\n"


async def test_c_stack_overflow_traps(node, c_program):
    """Either C's stack in linear memory or the engine's stack overflows. Both are traps."""
    reason = await end_of(node, c_program("stack_overflow"))
    assert reason in (Trapped("call stack exhausted"), Trapped("out-of-bounds memory access"))


# --- programs that never start ---

NOTHING_TO_RUN = {
    "empty": (b"", NotRunnableError),
    "text that is not a module": (b"hello", NotRunnableError),
    "text that ends too soon": (b"(module", NotRunnableError),
    "random bytes": (bytes(range(256)), NotRunnableError),
    "magic only": (b"\0asm", NotRunnableError),
    "other version": (b"\0asm\2\0\0\0", NotRunnableError),
    "cut short": (b"\0asm\1\0\0\0\1\x85", NotRunnableError),
    "ELF": (b"\x7fELF" + bytes(60), NotRunnableError),
    "component": (b"\0asm\x0d\0\1\0", NotRunnableError),
    "type error": (b'(module (func (export "_start") (i32.add)))', NotRunnableError),
}


@pytest.mark.usefixtures("fresh_node")
@pytest.mark.parametrize("case", NOTHING_TO_RUN)
async def test_invalid_program_is_refused_before_a_pid_is_allocated(node, case):
    program, error = NOTHING_TO_RUN[case]
    with pytest.raises(error) as caught:
        await node.spawn(program)
    assert str(caught.value)
    assert "\n" not in str(caught.value) or case.startswith(("text", "type"))
    assert await next_pid(node) == 2


async def first_problem(node, program):
    with pytest.raises(NotRunnableError) as caught:
        await node.spawn(program)
    assert node.ps() == []
    return caught.value.problems[0]


async def test_missing_start_export_is_refused(node, wat_program):
    assert isinstance(await first_problem(node, wat_program("no_start")), MissingStartError)


async def test_start_export_with_the_wrong_signature_is_refused(node, wat_program):
    assert isinstance(await first_problem(node, wat_program("wrong_start")), MissingStartError)


async def test_non_function_start_export_is_refused(node):
    program = b'(module (global (export "_start") i32 (i32.const 0)))'
    assert isinstance(await first_problem(node, program), MissingStartError)


async def test_error_for_an_unknown_import_names_the_import(node, wat_program):
    problem = await first_problem(node, wat_program("unknown_import"))
    assert isinstance(problem, UnknownImportError)
    assert "env.launch_missiles" in str(problem)


async def test_import_with_the_wrong_signature_is_refused(node, wat_program):
    assert isinstance(await first_problem(node, wat_program("wrong_import")), ImportTypeError)


async def test_imported_memory_table_or_global_is_refused(node):
    for what in ("(memory 1)", "(table 1 funcref)", "(global i32)"):
        program = f'(module (import "env" "x" {what}) (func (export "_start")))'.encode()
        assert isinstance(await first_problem(node, program), UnknownImportError)


async def test_wasi_import_without_a_memory_is_refused(node):
    program = b"""(module (import "wasi_snapshot_preview1" "sched_yield" (func (result i32)))
        (func (export "_start")))"""
    assert isinstance(await first_problem(node, program), MissingMemoryError)


async def test_error_for_an_unrunnable_module_lists_all_of_its_problems(node):
    with pytest.raises(NotRunnableError, match=r"and 2 more") as caught:
        await node.spawn(b'(module (import "a" "b" (func)) (import "c" "d" (func)))')
    assert len(caught.value.problems) == 3


async def test_missing_file_raises_not_found(node, tmp_path):
    with pytest.raises(NotFoundError, match=r"no file"):
        await node.spawn(tmp_path / "absent.wasm")


async def test_directory_and_fifo_are_not_runnable(node, tmp_path):
    os.mkfifo(tmp_path / "fifo")
    for path in (tmp_path, tmp_path / "fifo"):
        with pytest.raises(NotRunnableError, match=r"not a regular file|no __main__.py"):
            await node.spawn(path)


async def test_spawning_a_path_that_cannot_be_opened_raises_unreadable_error(node, tmp_path):
    path = tmp_path / ("x" * 300)
    with pytest.raises(UnreadableError):
        await node.spawn(path)


@pytest.mark.usefixtures("fresh_node")
@pytest.mark.slow
async def test_a_module_over_the_size_limit_is_refused_before_it_is_read(node, tmp_path):
    path = tmp_path / "huge.wasm"
    with path.open("wb") as file:
        file.write(b"\0asm\1\0\0\0")
        file.truncate(DEFAULT_MAX_MODULE_BYTES + 1)
    for program in (path, b"\0asm\1\0\0\0".ljust(DEFAULT_MAX_MODULE_BYTES + 1)):
        with pytest.raises(LimitError) as caught:
            await node.spawn(program)
        assert (caught.value.limit, caught.value.used) == ("module-bytes", DEFAULT_MAX_MODULE_BYTES + 1)
    assert await next_pid(node) == 2


@pytest.mark.usefixtures("fresh_node")
@pytest.mark.slow
async def test_200_megabytes_of_garbage_are_refused(node):
    with pytest.raises(NotRunnableError):
        await node.spawn(b"\0asm\1\0\0\0".ljust(200 * 1024 * 1024, b"\1"))
    assert await next_pid(node) == 2


@pytest.mark.usefixtures("fresh_node")
async def test_declared_memory_above_the_limit_is_refused(node, wat_program):
    with pytest.raises(LimitError) as caught:
        await node.spawn(wat_program("big_minimum"))
    assert (caught.value.limit, caught.value.used) == ("memory", 1 << 30)
    assert await next_pid(node) == 2


@pytest.mark.usefixtures("fresh_node")
async def test_failed_spawns_use_no_pid_and_leave_no_process(node, wat_program, tmp_path):
    first = await next_pid(node)
    cases = [
        (b"", {}),
        (EMPTY, {"args": ["nul\0"], "dirs": ()}),
        (exiting(0), {"stdout": tmp_path}),
        (exiting(0), {"stdout": "elsewhere"}),
        (exiting(0), {"stdin": "somewhere"}),
        (exiting(0), {"limits": Limits(memory=0)}),
        (wat_program("unknown_import"), {}),
    ]
    refused = 0
    for program, options in cases:
        try:
            process = await node.spawn(program, **options)
        except LocalError, LimitError:
            refused += 1
        else:
            await process.wait()
            first += 1
    assert refused >= 6
    assert node.ps() == []
    assert await next_pid(node) == first + 1


# --- program objects ---


@pytest.mark.slow
async def test_loaded_program_object_can_be_spawned_after_its_eviction_from_the_cache(node):
    program = await node.load(EMPTY)
    for number in range(300):
        await node.load(b'(module (func (export "_start") (drop (i32.const %d))))' % number)
    assert await end_of(node, program) == Exited(0)


async def test_spawning_a_program_object_loaded_by_another_node_is_refused(node):
    async with Node(runners=1) as other:
        program = await other.load(EMPTY)
        with pytest.raises(LocalError, match=r"another node"):
            await node.spawn(program)
    with pytest.raises(LocalError, match=r"another node"):
        await node.spawn(program)
    assert node.ps() == []


async def test_changed_file_is_reloaded(node, tmp_path):
    path = tmp_path / "program.wat"
    for code in (3, 4):
        path.write_bytes(exiting(code) + b" " * code)
        assert await end_of(node, path) == Exited(code)


async def test_process_is_reported_as_running_while_its_start_function_loops(node):
    process = await node.spawn(SPIN_AT_START)
    await settled(process, "running")
    process.kill()
    assert await process.wait() == 0xFFFFFFFF


async def test_node_keeps_working_after_traps_and_limits(node, wat_program):
    for name in ("trap_unreachable", "trap_bounds", "trap_divide", "stack_overflow", "trap_start"):
        assert isinstance(await end_of(node, wat_program(name)), Trapped)
    refused = await end_of(node, wat_program("alloc"), limits=Limits(memory=1 << 20))
    assert isinstance(refused, Limit)
    assert await end_of(node, EMPTY) == Exited(0)
