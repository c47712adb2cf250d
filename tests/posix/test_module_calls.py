"""A core module among a sandbox's files runs as a subprocess, with WASI 0.1 and `ww_posix`."""

import re

import pytest

from wetware import Node
from wetware.wasm.common import abi
from wetware.wasm.compiling.compiler import Compiler
from wetware.wasm.compiling.turns import from_elsewhere
from wetware.wasm.posix.calls import functions, processes, table
from wetware.wasm.runtime.engine import wat_to_wasm

PARAMETERS = abi.PARAMETERS | table.PARAMETERS
PARENT = """
import os, subprocess
with open("/tmp/m", "wb") as file:
    file.write(module)
os.chmod("/tmp/m", 0o755)
subprocess.run(["/tmp/m"], cwd="/tmp").returncode
"""
EINTR, EILSEQ, SIGALRM = 27, 25, 14
HERE = table.WORKING_DIRECTORY


def call(name, *arguments):
    """Return the text of a host call. An argument is a number, or the text of an expression."""
    operands = [
        each if isinstance(each, str) else f"({kind}.const {each})"
        for each, kind in zip(arguments, types_of(name), strict=True)
    ]
    return f"(call ${name} {' '.join(operands)})"


def types_of(name):
    return ["i64" if kind == "wide" else "i32" for kind in PARAMETERS[name]]


def expect(expression, value=0):
    return f"(if (i32.ne {expression} (i32.const {value})) (then unreachable))"


def ok(name, *arguments):
    return expect(call(name, *arguments))


def word(at):
    return f"(i32.load (i32.const {at}))"


def store(at, value):
    return f"(i32.store (i32.const {at}) (i32.const {value}))"


def module(*steps, child=None, text="", pages=1, more=""):
    """Return a module that has `text` at the address 100, and imports what it calls."""
    body = f'(func (export "_start") {" ".join(steps)}) {more}'
    body += "" if child is None else f'(func (export "ww_child") {child})'
    imports = [
        f'(import "{abi.MODULE_NAME if name in abi.PARAMETERS else table.MODULE_NAME}" "{name}" '
        f"(func ${name} (param {' '.join(types_of(name))}) {'(result i32)' * (name != 'proc_exit')}))"
        for name in sorted(set(re.findall(r"call \$(\w+)", body)) & PARAMETERS.keys())
    ]
    memory = f'(memory (export "memory") {pages}) (data (i32.const 100) "{text}")'
    return wat_to_wasm(f"(module {' '.join(imports)} {memory} {body})".encode())


async def run(content, **options):
    async with Node() as node:
        return await node.run(PARENT, values={"module": content}, **options)


async def check(content, **options):
    result = await run(content, **options)
    assert result.value == 0, result.stderr
    return result


@pytest.mark.guarantee("subprocess-modules")
def test_every_function_of_a_subprocess_has_a_signature_and_a_handler():
    assert functions.HANDLERS.keys() == PARAMETERS.keys()


@pytest.mark.slow
async def test_forked_child_gets_the_range_as_it_was_during_the_call():
    child = expect("(memory.size)", 4) + expect(word(200_000), 7) + expect(word(500), 0)
    await check(
        module(
            "(drop (memory.grow (i32.const 3)))" + store(200_000, 7) + store(500, 1),
            ok("proc_fork", 1000, 200_004, 0) + store(200_000, 8),
            ok("proc_wait", word(0), 0, 16) + expect(word(20), 5 << 8) + expect(word(200_000), 8),
            child=child + store(200_000, 9) + call("proc_exit", 256 + 5),
        )
    )


@pytest.mark.guarantee("subprocess-modules")
@pytest.mark.slow
async def test_fork_beyond_the_memory_limit_is_refused_before_it_copies(monkeypatch):
    monkeypatch.setattr(processes, "ForkedMemory", None)
    steps = expect(call("proc_fork", 0, 150 << 20, 0), abi.ENOMEM)
    await check(module(steps, child="", pages=150 * 16), limits={"memory": "256MiB"})


@pytest.mark.slow
async def test_ended_children_give_their_copies_back():
    once = ok("proc_fork", 0, 8 << 20, 0) + ok("proc_wait", -1, 0, 16) + expect(word(20))
    await check(module(once * 12, child="", pages=8 * 16), limits={"memory": "96MiB"})


@pytest.mark.slow
async def test_invalid_calls_fail_with_an_errno():
    cases = [
        (call("proc_fork", 8, 4, 0), abi.EFAULT),
        (call("proc_fork", 0, -1, 0), abi.EFAULT),
        (call("proc_start", -4, 0), abi.EFAULT),
        (call("proc_vfork_exit", 0), abi.EINVAL),
        (call("proc_exec", 100, 6, 1000, table.MAX_STRINGS + 1, 0, 0), abi.E2BIG),
        (call("proc_exec", 100, 6, 0, 0, 0, table.MAX_STRINGS_BYTES + 1), abi.E2BIG),
        (call("proc_exec", 100, 6, 100, 6, 0, 0), abi.EINVAL),
        (call("file_open", HERE, 100, 7, 0, 0, 0), EILSEQ),
        (call("file_open", HERE, 100, 5000, 0, 0, 0), abi.ENAMETOOLONG),
        (call("fd_pipe", 0, -1), abi.EFAULT),
        (call("fd_close", 3), abi.EBADF),
    ]
    await check(module(*(expect(*case) for case in cases), child="", text=r"/tmp/m\ff", pages=4))


@pytest.mark.slow
async def test_calls_between_vfork_and_its_exit_act_for_the_child():
    await check(
        module(
            ok("proc_vfork", 0) + expect(call("proc_vfork", 0), abi.EINVAL),
            ok("fd_close", 1) + ok("proc_vfork_exit", 3) + ok("fd_close", 1),
            ok("proc_wait", word(0), 0, 16) + expect(word(20), 3 << 8),
        )
    )


async def test_caught_signal_reaches_a_blocked_call_and_a_busy_loop():
    await check(
        module(
            ok("proc_start", 64, 0) + ok("sig_actions", 0, 1 << SIGALRM - 1) + ok("fd_pipe", 0, 32),
            store(40, 200) + store(44, 1) + ok("sig_alarm", 1000, 0),
            expect(call("fd_read", word(32), 40, 1, 0), EINTR) + expect(word(64), 1),
            ok("sig_take", 0) + expect(word(0), 1 << SIGALRM - 1) + store(64, 0),
            ok("sig_alarm", 10_000_000, 0) + f"(loop $spin (br_if $spin (i32.eqz {word(64)})))",
        )
    )


async def test_plain_wasi_program_finds_its_working_directory_preopened():
    result = await check(
        module(
            ok("fd_prestat_get", 3, 0) + ok("path_open", 3, 1, 100, 1, 0, abi.RIGHT_FD_READ, 0, 0, 8),
            store(40, 200)
            + store(44, 3)
            + ok("fd_pread", word(8), 40, 1, 1, 0)
            + ok("fd_write", 1, 40, 1, 0),
            text="m",
        )
    )
    assert result.stdout == "asm"


@pytest.mark.slow
async def test_plain_wasi_program_finds_tmp_and_grants_preopened(tmp_path):
    show = ok("fd_write", 1, 40, 1, 0)
    names = [
        ok("fd_prestat_get", fd, 40) + store(40, 200) + ok("fd_prestat_dir_name", fd, 200, 99) + show
        for fd in range(3, 7)
    ]
    assert (await check(module(*names), dirs={"/data": tmp_path})).stdout == "./dev/tmp/data"


async def test_reading_a_line_leaves_the_rest_in_the_pipe():
    fill = ok("fd_pipe", 0, 32) + store(40, 100) + store(44, 10) + ok("fd_write", word(36), 40, 1, 0)
    sizes = (99, 3), (2, 2), (99, 3), (99, 2), (99, 0)
    reads = [
        ok("fd_read_line", word(32), 200, room, ord(";"), 0) + expect(word(0), got) for room, got in sizes
    ]
    await check(module(fill, ok("fd_close", word(36)), *reads, text="ab;cdef;gh"))


async def test_subprocess_has_a_deep_stack():
    again = "(call $down (i32.sub (local.get 0) (i32.const 1)))"
    down = f"(func $down (param i32) (if (local.get 0) (then {again})))"
    await check(module("(call $down (i32.const 100000))", more=down))


async def test_row_of_calls_without_a_loop_is_preempted(monkeypatch):
    made = []
    monkeypatch.setattr("wetware.wasm.posix.calls.invocation.QUICK_CALLS_NS", 0)
    monkeypatch.setattr("wetware.wasm.runtime.fiber.SLICE_NS", 0)
    monkeypatch.setattr(
        "wetware.wasm.posix.process.SandboxProcess.set_alarm",
        lambda process, ns: (ns and made.append(process.fiber.cpu_ns)) or 0,
    )
    await check(module(ok("sig_alarm", 1, 0) * 20))
    assert len(set(made)) == 20  # it changes between slices


@pytest.mark.guarantee("subprocess-modules")
async def test_module_from_a_sandbox_is_compiled_with_the_limits_for_guests(monkeypatch):
    seen, compile_ = [], Compiler.compile
    monkeypatch.setattr(
        Compiler, "compile", lambda *given: seen.append(from_elsewhere.get()) or compile_(*given)
    )
    async with Node() as node:
        await node._running_components[3].commands.load(module())
    assert set(seen) == {True}  # a load is repeated in its turn if the cache lacks the code


@pytest.mark.slow
async def test_module_with_an_import_of_another_type_is_refused_by_name():
    result = await run(
        wat_to_wasm(b'(module (import "ww_posix" "proc_fork" (func)) (func (export "_start")))')
    )
    assert "imports ww_posix.proc_fork as" in result.stderr


@pytest.mark.slow
@pytest.mark.parametrize("child", [None, "(param i32)"])
async def test_fork_needs_the_export_for_children(child):
    await check(module(expect(call("proc_fork", 0, 0, 0), abi.ENOSYS), child=child))


@pytest.mark.slow
async def test_granted_file_is_read_in_parts(tmp_path):
    (tmp_path / "f").write_text("abcd")
    copy = ok("fd_read", word(8), 40, 1, 0) + ok("fd_write", 1, 40, 1, 0)
    opened = ok("file_open", HERE, 100, 7, 0, 0, 8) + store(40, 200) + store(44, 2)
    content = module(opened, copy, ok("fd_filestat_get", word(8), 300), copy, text="/data/f")
    assert (await check(content, dirs={"/data": tmp_path})).stdout == "abcd"
