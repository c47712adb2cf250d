"""The `isolated` part of `engine.py`: guests in isolated processes, compared with plain wasmtime."""

import asyncio
import os
import tempfile
import time
from pathlib import Path

from loop_delay import round_trips
from report import median, percentile
from sizes import sized
from wetware import Dir, Node

SPIN = b'(module (func (export "_start") (loop $l (br $l))))'
EXIT = b'(module (func (export "_start")))'
COUNT = b"""(module (func (export "_start") (local $i i64)
  (local.set $i (i64.const %d))
  (loop $l (local.set $i (i64.sub (local.get $i) (i64.const 1)))
    (br_if $l (i64.ne (local.get $i) (i64.const 0))))))"""

LINES = b"""(module
  (import "wasi_snapshot_preview1" "fd_write" (func $write (param i32 i32 i32 i32) (result i32)))
  (memory (export "memory") 1)
  (data (i32.const 0) "a line of it\\n")
  (data (i32.const 32) "\\00\\00\\00\\00\\0d\\00\\00\\00")
  (func (export "_start") (local $n i32)
    (loop $more
      (drop (call $write (i32.const 1) (i32.const 32) (i32.const 1) (i32.const 80)))
      (local.set $n (i32.add (local.get $n) (i32.const 1)))
      (br_if $more (i32.lt_u (local.get $n) (i32.const %d))))))"""
STAT = b"""(module
  (import "wasi_snapshot_preview1" "path_filestat_get"
    (func $stat (param i32 i32 i32 i32 i32) (result i32)))
  (memory (export "memory") 1)
  (data (i32.const 0) "file")
  (func (export "_start") (local $n i32)
    (loop $more
      (if (call $stat (i32.const 3) (i32.const 1) (i32.const 0) (i32.const 4) (i32.const 64))
        (then (unreachable)))
      (local.set $n (i32.add (local.get $n) (i32.const 1)))
      (br_if $more (i32.lt_u (local.get $n) (i32.const %d))))))"""


class Plain:
    """A program in the unmodified wasmtime package, without wetware."""

    def __init__(self, wasm):
        from wasmtime import Engine, Linker, Module

        self.engine = Engine()
        self.linker = Linker(self.engine)
        self.linker.define_wasi()
        if isinstance(wasm, Path):
            self.module = Module.from_file(self.engine, str(wasm))
        else:
            self.module = Module(self.engine, wasm)

    def run(self, preopen=None, **wasi):
        """Return the CPU time of one run, in seconds."""
        from wasmtime import Store, WasiConfig

        began = time.process_time()
        config = WasiConfig()
        for name, value in wasi.items():
            setattr(config, name, value)
        if preopen is not None:
            config.preopen_dir(preopen, "/")
        store = Store(self.engine)
        store.set_wasi(config)
        self.linker.instantiate(store, self.module).exports(store)["_start"](store)
        return time.process_time() - began


async def part_isolated(report, quick):
    await in_parallel(report, quick)
    await responsiveness(report, quick)
    await small_calls(report, quick)
    await starting(report, quick)


async def in_parallel(report, quick):
    wasm = COUNT % sized(300_000_000 if quick else 1_500_000_000, 10_000_000)
    best, used = {}, {}
    async with Node() as node:
        program = await node.load(wasm)
        await (await node.spawn(program, isolation="process")).wait()
        for _ in range(sized(2 if quick else 5)):
            for at_once in (1, 2):
                began, cpu = time.perf_counter(), 0
                for _ in range(2 // at_once):
                    crowd = [await node.spawn(program, isolation="process") for _ in range(at_once)]
                    await asyncio.gather(*[process.wait() for process in crowd])
                    cpu += sum(process.info().cpu for process in crowd)
                took = time.perf_counter() - began
                best[at_once] = min(took, best.get(at_once, took))
                used[at_once] = min(cpu, used.get(at_once, cpu))
    report.add("2 CPU-bound guests, sequential", best[1], "s")
    report.add("  speed-up in parallel", best[1] / best[2], "×")
    # Background load hardly affects this ratio. The speed-up on two idle CPUs is twice its inverse.
    report.add("CPU time, parallel / sequential: process", used[2] / used[1], "×")


async def responsiveness(report, quick):
    cores = os.cpu_count() or 1
    count = sized(3_000 if quick else 20_000, 10)
    for way in ("process", "shared"):
        async with round_trips() as make, Node() as node:
            spin = await node.load(SPIN)
            await make(1000)
            idle = percentile(await make(count), 0.99) * 1e6
            for _ in range(2 * cores):
                await node.spawn(spin, isolation=way)
            await asyncio.sleep(sized(0.5, 0))
            busy = percentile(await make(count), 0.99) * 1e6
        report.add("event loop round trip, idle, p99", idle, "µs")
        report.add(f"  with {2 * cores} CPU-bound guests, p99", busy, "µs")
        report.add(f"event loop round trip, busy / idle: {way}", busy / idle, "×")


async def small_calls(report, quick):
    """Compare the CPU time of guest and node with wasmtime's own WASI."""
    with tempfile.TemporaryDirectory() as folder:
        Path(folder, "file").write_bytes(b"x")
        for name, wat, dirs, count in (
            ("lines written one by one", LINES, [], 20_000),
            ("stat", STAT, [Dir(folder, "/")], sized(2000, 10)),
        ):
            plain, ours = Plain((wat % count).decode()), []
            theirs = []
            async with Node() as node:
                program = await node.load(wat % count)
                for _ in range(sized(3 if quick else 9)):
                    began = time.process_time()
                    process = await node.spawn(
                        program, isolation="process", stdout=Path(folder, "ours"), dirs=dirs
                    )
                    assert await process.wait() == 0
                    ours.append(time.process_time() - began + process.info().cpu)
                    theirs.append(plain.run(stdout_file=str(Path(folder, "plain")), preopen=folder))
            report.add(f"{count:,} × {name}, plain wasmtime", median(theirs) * 1e3, "ms")
            report.add("  process / plain wasmtime", median(ours) / median(theirs), "×")


async def starting(report, quick):
    async with Node() as node:
        program = await node.load(EXIT)
        times = []
        for _ in range(sized(20 if quick else 200)):
            began = time.perf_counter()
            await (await node.spawn(program, isolation="process")).wait()
            times.append(time.perf_counter() - began)
        report.add("spawn to exit, median: process", median(times) * 1e3, "ms")
