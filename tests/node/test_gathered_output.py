"""Output buffering inserted into programs is indistinguishable from separate writes."""

import asyncio
import errno
import os

import pytest

from guests import build
from wetware import Dir, Limits, Node
from wetware.process.reasons import Exited, Killed, Limit, Trapped
from wetware.wasm.binary.module import read_module
from wetware.wasm.compiling.rewrites.output_buffering import BUFFER_MEMORY_EXPORT, add_output_buffering
from wetware.wasm.runtime.buffered_output import BUFFER_BYTES
from wetware.wasm.runtime.engine import wat_to_wasm
from wetware.wasm.runtime.fiber import SHORT_WRITES_BEFORE_BUFFERING
from wetware.wasm.streams.outputs import FileOutput

WRITER = """(module
  (import "wasi_snapshot_preview1" "fd_write" (func $write (param i32 i32 i32 i32) (result i32)))
  (import "wasi_snapshot_preview1" "fd_read" (func $read (param i32 i32 i32 i32) (result i32)))
  (import "wasi_snapshot_preview1" "fd_close" (func $close (param i32) (result i32)))
  (memory (export "memory") 2)
  (data (i32.const 0) "line\\n")
  (data (i32.const 32) "\\00\\00\\00\\00\\05\\00\\00\\00")
  (func $line (param $to i32) (result i32)
    (call $write (local.get $to) (i32.const 32) (i32.const 1) (i32.const 80)))
  (func $lines (param $n i32) (param $to i32)
    (loop $more
      (if (call $line (local.get $to)) (then unreachable))
      (if (i32.ne (i32.load (i32.const 80)) (i32.const 5)) (then unreachable))
      (br_if $more (local.tee $n (i32.sub (local.get $n) (i32.const 1))))))
  (func (export "_start") %s))"""
MEMORIES = b"\5\5\2\0\1\0\1"
"""A memory section that declares two memories of one page each."""
READ = "(drop (call $read (i32.const 0) (i32.const 32) (i32.const 1) (i32.const 80)))"
SPIN = "(loop $l (br $l))"


def writer(body):
    return wat_to_wasm((WRITER % body).encode())


class Runner:
    """A node that buffers guest output, either itself or in its workers."""

    def __init__(self, node, isolation):
        self._node = node
        self._isolation = isolation

    async def spawn(self, program, **options):
        return await self._node.spawn(program, isolation=self._isolation, **options)


@pytest.fixture(params=["shared", "process"])
async def node(request, shared_node):
    async with shared_node(Node, cache=False) as node:
        yield Runner(node, request.param)


async def ended(node, body, **options):
    process = await node.spawn(writer(body), **{"stdout": "capture", **options})
    return await process.monitor(), await process.stdout.read()


def test_output_buffering_is_added_only_once_and_only_to_a_module_that_writes():
    before = writer("(call $lines (i32.const 9) (i32.const 1))")
    after = add_output_buffering(before)
    old, new = read_module(before), read_module(after)
    assert new.export(BUFFER_MEMORY_EXPORT)
    assert (len(new.functions), len(new.memories)) == (len(old.functions) + 1, 2)
    assert add_output_buffering(after) is after
    silent = wat_to_wasm(b'(module (memory (export "memory") 1) (func (export "_start")))')
    assert add_output_buffering(silent) is silent


@pytest.mark.slow
async def test_all_output_arrives_in_order(node):
    assert await ended(node, "(call $lines (i32.const 100000) (i32.const 1))") == (
        Exited(0),
        b"line\n" * 100_000,
    )


@pytest.mark.slow
async def test_output_is_not_duplicated_if_the_guest_is_preempted_during_a_write(node):
    process = await node.spawn(writer("(call $lines (i32.const 2000000) (i32.const 1))"), stdout="null")
    assert await process.monitor() == Exited(0)
    assert process.info().output == 10_000_000


@pytest.mark.slow
async def test_buffered_output_is_flushed_on_a_trap(node):
    said = await ended(node, "(call $lines (i32.const 10) (i32.const 1)) unreachable")
    assert said == (Trapped("unreachable instruction executed"), b"line\n" * 10)


@pytest.mark.slow
async def test_output_is_flushed_while_the_guest_computes(node):
    process = await node.spawn(writer(f"(call $lines (i32.const 9) (i32.const 1)) {SPIN}"), stdout="capture")
    said = b""
    async with asyncio.timeout(60):
        while len(said) < 45:
            said += await process.stdout.read(45)
    process.kill()
    assert await process.monitor() == Killed()


@pytest.mark.slow
async def test_output_is_flushed_before_the_guest_blocks(node):
    body = f"(call $lines (i32.const 9) (i32.const 1)) {READ}"
    process = await node.spawn(writer(body), stdin="pipe", stdout="capture")
    said = b""
    async with asyncio.timeout(60):
        while len(said) < 45:
            said += await process.stdout.read(45)
    process.stdin.write_eof()
    assert await process.monitor() == Exited(0)


@pytest.mark.slow
async def test_write_to_a_closed_descriptor_fails(node):
    body = """(call $lines (i32.const 9) (i32.const 1)) (drop (call $close (i32.const 1)))
        (if (i32.ne (call $line (i32.const 1)) (i32.const 8)) (then unreachable))"""
    assert await ended(node, body) == (Exited(0), b"line\n" * 9)


@pytest.mark.slow
async def test_alternating_writes_to_stdout_and_stderr_each_reach_the_right_stream(node, tmp_path):
    body = """(call $lines (i32.const 8) (i32.const 1)) (call $lines (i32.const 2) (i32.const 2))
        (call $lines (i32.const 2) (i32.const 1))"""
    process = await node.spawn(writer(body), stdout="capture", stderr=tmp_path / "errors")
    assert await process.monitor() == Exited(0)
    assert await process.stdout.read() == b"line\n" * 10
    assert (tmp_path / "errors").read_bytes() == b"line\n" * 2


@pytest.mark.slow
async def test_buffered_output_is_truncated_exactly_at_the_output_limit(node):
    reason, said = await ended(node, "(call $lines (i32.const 1000) (i32.const 1))", limits=Limits(output=52))
    assert isinstance(reason, Limit)
    assert said == (b"line\n" * 11)[:52]


@pytest.mark.parametrize(
    ("then", "reason"),
    [
        ("", Trapped(f"its output cannot be written: {os.strerror(errno.ENOSPC)}")),
        ("(if (i32.ne (call $line (i32.const 1)) (i32.const 51)) (then unreachable))", Exited(0)),
    ],
)
async def test_write_error_is_reported_to_the_guest(tmp_path, monkeypatch, then, reason):
    def full(_self, _content):
        raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))

    monkeypatch.setattr(FileOutput, "write_all", full)
    # Only the last line is buffered. Preemption between two buffered lines would make the second one fail.
    body = f"(call $lines (i32.const {SHORT_WRITES_BEFORE_BUFFERING + 3}) (i32.const 1)) {READ} {then}"
    async with Node(cache=False) as node:
        process = await node.spawn(writer(body), stdout=tmp_path / "out")
        assert await process.monitor() == reason


@pytest.mark.search
@pytest.mark.slow
async def test_guest_that_corrupts_its_output_buffer_cannot_make_the_host_read_beyond_that_buffer(node):
    """Before it is prepared, such a module references a memory that it does not declare."""
    wrong = """(module
        (import "wasi_snapshot_preview1" "fd_write" (func $write (param i32 i32 i32 i32) (result i32)))
        (memory (export "memory") 1) (memory $other 1) (data (i32.const 36) "\\05")
        (func $set (param i32 i32) (i32.store $other (local.get 0) (local.get 1)))
        (func (export "_start") (local $n i32)
          (loop $more
            (drop (call $write (i32.const 1) (i32.const 32) (i32.const 1) (i32.const 80)))
            (br_if $more (i32.lt_u (local.tee $n (i32.add (local.get $n) (i32.const 1))) (i32.const 9))))
          (call $set (i32.const %d) (i32.const 0x7fffffff))))"""
    for word in 0, 8:
        binary = wat_to_wasm((wrong % word).encode())
        assert binary.count(MEMORIES) == 1
        process = await node.spawn(binary.replace(MEMORIES, b"\5\3\1\0\1"), stdout="capture")
        assert await process.monitor() == Exited(0)
        assert len(await process.stdout.read()) <= 5 * 9 + BUFFER_BYTES


@pytest.mark.slow
async def test_c_program_prints_the_same_output_with_and_without_granted_directories(node, tmp_path):
    """With directories, the program's WASI calls go through the handlers for files."""
    program = build.c_program("lines")
    shared = await node.spawn(program, args=["1000"], stdout="capture")
    routed = await node.spawn(program, args=["1000"], stdout="capture", dirs=[Dir(tmp_path, "/d")])
    assert await shared.monitor() == await routed.monitor() == Exited(0)
    assert await shared.stdout.read() == await routed.stdout.read() != b""


@pytest.mark.slow
async def test_buffered_write_from_an_out_of_bounds_address_returns_an_error(node):
    body = """(call $lines (i32.const 9) (i32.const 1)) (i32.store (i32.const 32) (i32.const 200000))
        (if (i32.ne (call $line (i32.const 1)) (i32.const 21)) (then unreachable))
        (i32.store (i32.const 32) (i32.const 0)) (call $lines (i32.const 2) (i32.const 1))
        (i32.store (i32.const 32) (i32.const 200000))
        (if (i32.ne (call $line (i32.const 1)) (i32.const 21)) (then unreachable))"""
    assert await ended(node, body) == (Exited(0), b"line\n" * 11)
