"""Generates sandboxes with many greedy subprocesses, and measures them from outside, in `fuzz_worker.py`.

`heap_growth.py` compares with the node's own charges. Here the kernel's count of resident memory is compared
with the sandbox's *limit*, with all allowances in place, and CPU time is measured after a kill.
"""

import asyncio
import contextlib
import ctypes
import os
from pathlib import Path

from wetware.wasm.runtime.engine import wat_to_wasm

MEMORY_LIMIT_BYTES = 96 << 20
MAX_SECONDS_AFTER_KILL = 1

# Closing standard output tells the parent that the program has reached the state to be measured.
MODULE = r"""(module
  (import "wasi_snapshot_preview1" "fd_read" (func $read (param i32 i32 i32 i32) (result i32)))
  (import "wasi_snapshot_preview1" "fd_close" (func $close (param i32) (result i32)))
  (memory (export "memory") 1) (data (i32.const 0) "\10\00\00\00\01\00\00\00")
  (table 1 funcref) (elem (i32.const 0) $down) (tag $error) (global $sum (mut f64) (f64.const 3))
  (func $wait
    (drop (call $close (i32.const 1)))
    (drop (call $read (i32.const 0) (i32.const 0) (i32.const 1) (i32.const 8))))
  (func $down (param $depth i32)
    (if (local.get $depth) (then (i32.sub (local.get $depth) (i32.const 1)) {call}) (else {bottom}))
    {back})
  (func (export "_start") {first} (call $down (i32.const {depth})) {last}))"""
CALLS = ("(call $down)", "(call_indirect (param i32) (i32.const 0))")
CATCHING_CALL = "(try_table (param i32) (catch_all 0) (call $down))"
EXITS = ("", "(return)", "(br 0)", "(block (br_table 1 1 (local.get $depth)))", "(throw $error)")
WORK = (
    "global.get $sum " + "f64.sqrt f64.const 3 f64.add " * 2000 + "global.set $sum",
    "(drop (memory.grow (i32.const 60000)))" * 10,
)

PARENT = """
import os, subprocess
os.chmod("program", 0o755)
wait, go = os.pipe()
children = []
def start(count):
    for _ in range(count):
        try:
            children.append(subprocess.Popen(["./program"], stdin=wait, stdout=subprocess.PIPE))
        except OSError:
            break
        with children[-1].stdout as output:
            output.read()
    return [child.poll() for child in children].count(None)
"""


def make_trees(rng, isolation):
    """Return a program that holds memory, and one that computes while it returns from a recursion."""
    pages, slots, leave = rng.choice([0, 0, 4]), rng.choice([0, 50_000]), rng.choice(EXITS)
    grow = f"""(drop (memory.grow (i32.const {pages})))
        (drop (table.grow (ref.func $down) (i32.const {slots})))
        (memory.fill (i32.const 64) (i32.const 1) (i32.const {pages << 16}))"""
    bottom, last = rng.sample(["(call $wait)", ""], 2)
    holder = MODULE.format(
        call=rng.choice(CALLS),
        bottom=bottom,
        back="",
        first=grow,
        depth=rng.randint(30_000, 50_000),
        last=last,
    )
    worker = MODULE.format(
        call=CATCHING_CALL if "throw" in leave else rng.choice(CALLS),
        bottom="(call $wait)",
        back=f"{rng.choice(WORK)} {leave}",
        first="",
        depth=150_000 if isolation == "shared" else 20_000,
        last="(loop (br 0))",
    )
    holder = holder.replace("(table 1 ", f"(table 1 {slots + 1} ")
    return {"holder": wat_to_wasm(holder.encode()), "worker": wat_to_wasm(worker.encode())}


def resident_bytes(pid):
    with contextlib.suppress(AttributeError):  # or the heap that earlier rounds have freed would hide growth
        ctypes.CDLL(None).malloc_trim(0)
    return int(Path(f"/proc/{pid}/status").read_text().split("RssAnon:")[1].split()[0]) << 10


def cpu_seconds(pid):
    fields = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


@contextlib.asynccontextmanager
async def sandbox(node, program, isolation, memory):
    """Yield a session, its process, and the pid of the operating-system process that runs it."""
    async with node.interpreter(isolation=isolation, limits={"memory": memory, "deadline": 200}) as session:
        await session.run(PARENT, files={"program": program})
        root = node.find(node.ps()[0].pid)
        yield session, root, os.getpid() if isolation == "shared" else root.fiber.worker.pid


async def check_memory(node, program, isolation):
    async with sandbox(node, program, isolation, MEMORY_LIMIT_BYTES) as (session, _, pid):
        before = resident_bytes(pid)
        started = await session.run("start(150)")
        if not started.value:
            return [f"no subprocess holds memory: {started}"]
        if (grown := resident_bytes(pid) - before) > MEMORY_LIMIT_BYTES:
            return [f"{started.value} subprocesses take {grown} bytes under a limit of {MEMORY_LIMIT_BYTES}"]
        return []


async def check_kill(node, program, isolation):
    async with sandbox(node, program, isolation, 256 << 20) as (session, root, pid):
        if (started := await session.run("start(3)")).value != 3:
            return [f"not all subprocesses have reached the end of their recursion: {started}"]
        children = [node.find(each.pid) for each in node.ps() if each.pid != root.pid]
        begun = cpu_seconds(pid)
        release = asyncio.ensure_future(session.run("os.close(go)"))  # they may keep it from answering
        while (killed := cpu_seconds(pid)) < begun + 0.1:  # noqa: ASYNC110 - there is no event for this
            await asyncio.sleep(0.01)
        for child in children:  # not the root, whose worker the kernel would end
            child.kill()
        await asyncio.gather(release, *(child.monitor() for child in children))
        if root.reason is not None:
            return [f"killing its subprocesses has ended the sandbox: {root.reason}"]
        used = cpu_seconds(pid) - killed
        return [f"used {used:.1f} s of CPU time after a kill"] if used > MAX_SECONDS_AFTER_KILL else []


async def check_trees(node, trees, isolation):
    """Run the programs of `make_trees` on an idle node, and return the problems."""
    problems = await check_memory(node, trees["holder"], isolation)
    return problems + await check_kill(node, trees["worker"], isolation)
