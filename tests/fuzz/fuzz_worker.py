"""The child process of `fuzz_host_calls.py`: runs generated guests on a node, beside canaries.

It reads pickled rounds from standard input, and answers each with a line of JSON. It imports no table of host
functions, so it also runs with the source of an earlier release.
"""

import asyncio
import contextlib
import json
import logging
import os
import pickle
import re
import shutil
import sys
import tempfile
import threading
from collections import Counter
from functools import partial
from pathlib import Path
from unittest.mock import patch

import heap_growth
import process_trees

import wetware
from wetware import Dir, Limits, Node
from wetware.base.guest_protocol import request_records as records
from wetware.process.reasons import Exited
from wetware.spawn.options import changed
from wetware.wasm.memory.dirty_pages import OwnedFile
from wetware.wasm.python.bundle import create_archive
from wetware.wasm.python.sent_interpreter import make_runner
from wetware.wasm.runtime.fiber import Fiber
from wetware.wasm.streams.channel import Channel

DEADLINE_SECONDS = 0.5
MAX_CPU_SECONDS = 5
"""The CPU time at which a process has clearly outlasted its deadline, however busy the machine is."""
CONCURRENT_GUESTS = 24
OUTSIDE = b"no guest may read or change this file"

# Checks that its memory is zero, fills it, waits for the end of its input, and checks it again.
CANARY = """(module
  (import "wasi_snapshot_preview1" "fd_read" (func $read (param i32 i32 i32 i32) (result i32)))
  (memory (export "memory") {pages})
  (func $replace (param $old i64) (param $new i64) (local $at i32)
    (loop $next
      (if (i64.ne (i64.load offset=16 (local.get $at)) (local.get $old)) (then unreachable))
      (i64.store offset=16 (local.get $at) (local.get $new))
      (br_if $next (i32.lt_u (local.tee $at (i32.add (local.get $at) (i32.const 8))) (i32.const {end})))))
  (func (export "_start")
    (call $replace (i64.const 0) (i64.const 0x5ca1ab1e0ddba115))
    (i64.store (i32.const 0) (i64.const 0x100000008))
    (drop (call $read (i32.const 0) (i32.const 0) (i32.const 1) (i32.const 12)))
    (call $replace (i64.const 0x5ca1ab1e0ddba115) (i64.const 0))))"""

# Starts a generated module as a subprocess, which reads its script from the inherited standard input.
PARENT = """
import os
for path, content in (("/tmp/guest", {module!r}), ("/tmp/script", b"#!/tmp/guest x")):
    with open(path, "wb") as file:
        file.write(content)
    os.chmod(path, 0o755)
os.chdir("/data" if os.path.isdir("/data") else "/tmp")
os.waitpid(os.posix_spawn("/tmp/guest", ["guest"], {{}}), 0)
"""


class Problems(logging.Handler):
    """Collects the failures of a round, including tracebacks that the node logs or that Python ignores."""

    def __init__(self):
        super().__init__(logging.WARNING)
        self.found = []
        logging.getLogger().addHandler(self)
        sys.unraisablehook = threading.excepthook = lambda event: self.found.append(
            f"ignored {event.exc_value!r}"
        )

    def emit(self, record):
        if record.exc_info:
            self.found.append(f"logged {record.getMessage()[:200]} {record.exc_info[1]!r}")


def make_directory(top):
    """Create the directory that guests are granted, next to a file that they must not reach."""
    granted = top / "granted"
    (granted / "folder").mkdir(parents=True)
    (top / "outside").write_bytes(OUTSIDE)
    (granted / "file").write_bytes(b"content" * 1000)
    (granted / "folder/inner").write_bytes(b"")
    for name, target in (("link", "file"), ("loop", "loop"), ("escape", "..")):
        (granted / name).symlink_to(target)
    os.mkfifo(granted / "fifo")
    return granted


def remove(top):
    for folder, inner, _ in os.walk(top):  # a guest may have removed its folders' permissions
        for name in inner:
            if not Path(folder, name).is_symlink():
                Path(folder, name).chmod(0o700)
    shutil.rmtree(top)


async def load(node, round_, top):
    if round_.get("is_subprocess"):
        await node._running_components[3].commands.load(round_["program"])  # not within a deadline
        return await node.load(
            create_archive({"__main__.py": PARENT.format(module=round_["program"]).encode()})
        )
    if round_["image"] is None:
        return await node.load(round_["program"])
    # These are the steps that resume a saved session, without the blob in between.
    loader = node._running_components[3]
    (top / "component").write_bytes(round_["program"])
    (top / "image").write_bytes(round_["image"])
    tools = loader.interpreters._unchecked or loader.interpreters._checked
    runner = await make_runner(*tools, OwnedFile(top / "component"), OwnedFile(top / "image"))
    return await loader.load_for_runner(runner, create_archive({"__main__.py": b"# %d" % round_["seed"]}))


def echo_values(*values):
    return values


def network_grants(round_):
    return {"tcp": f"127.0.0.1:{round_['port']}", "http": f"localhost=127.0.0.1:{round_['web_port']}"}


def create_fiber_with_imports(create, process, plan, *rest):
    """Let `call-object` reach the granted function, as it does in a component that imports it."""
    fiber = create(process, plan, *rest)
    if "echo" in plan.capabilities:
        process.open_import_calls({"echo": plan.capabilities["echo"]})
    return fiber


def start_with_request(start, plan):
    """Stand in for a site with one request. A long body stays incomplete, and its client leaves."""
    if [*plan.args][:1] != ["request"]:
        return start(plan)
    size = int(plan.args[1])
    channel, is_long = Channel(), size > records.MAX_CHUNK_BYTES
    head = (
        "POST",
        "/",
        b"/",
        b"a=b",
        "1.1",
        [(b"host", b"localhost"), (b"x", b"y" * 5000)],
        None,
        None,
        "http",
    )
    channel.feed(records.encode_record((records.REQUEST, 1, *head, bytes(size), is_long)))
    channel.receive(lambda _content: is_long and channel.end(), lambda: None)
    return start(changed(plan, requests=channel, application="app"))


async def run_script(node, program, granted, options, round_):
    more = {}
    if options["directory"]:
        more["dirs"] = [Dir(granted, "/data", writable=options["directory"] == "writable")]
    if options["network"]:
        more |= network_grants(round_)
    if options.get("request") is not None:
        more["args"] = ["request", str(options["request"])]
    if options["function"]:
        more["capabilities"] = {"echo": echo_values}
    # On a busy machine, most guests would otherwise reach their deadline before their first call.
    deadline = DEADLINE_SECONDS * min(6, max(1, os.getloadavg()[0] / os.cpu_count() / 2))
    deadline *= 3 if round_.get("is_subprocess") else 1  # it includes the start of the parent
    limits = Limits(deadline=deadline, **options["limits"])
    try:
        process = await node.spawn(
            program,
            stdin=options["script"] + b"more input\n" * options["input"],
            stdout=options["stdout"],
            stderr="capture",
            limits=limits,
            isolation=round_["isolation"],
            **more,
        )
    except wetware.WetwareError as error:  # for example, it cannot use the grants
        return f"not started: {type(error).__name__}", []
    is_reused = bool(getattr(getattr(process.fiber, "worker", None), "runs", 0))
    reason = await process.monitor()
    problems = (
        [str(reason)] if re.search("internal error|crash|signal|" + round_["dirty"], str(reason)) else []
    )
    if round_.get("is_subprocess") and reason == Exited(1):
        problems.append(f"the parent failed: {(await process.stderr.read())[-300:]}")
    if (used := process.info().cpu) > MAX_CPU_SECONDS:
        problems.append(f"used {used} s of CPU time despite a deadline of {deadline:.1f} s")
    if options["stdout"] == "capture" and OUTSIDE in await process.stdout.read():
        problems.append("read the file outside its directory")
    return "reused: " * is_reused + re.sub(r"\d+", "N", str(reason))[:90], problems


async def run_hoard(node, program, granted, hoard, round_):
    """Run one process alone, and return the result of `heap_growth.measure`."""

    def spawn():
        return node.spawn(
            program,
            stdin=hoard["script"],
            stdout="pipe",
            stderr="capture",
            limits=Limits(memory=hoard["memory"], deadline=200, cpu=None if hoard.get("marked") else 5),
            dirs=[Dir(granted, "/data", writable=True)],
            isolation=round_.get("isolation", "shared"),
            **(network_grants(round_) if program.has_sockets or hoard.get("network") else {}),
        )

    changes = {"host_memory.FREE_BYTES": 0, "memory_budget.FREE_INSTANCE_BYTES": 0}
    if round_.get("without_charges"):
        changes["host_memory.HostMemory.hold"] = lambda *_: True
    changes |= {f"memory.{name}": value for name, value in changes.items()}  # where these modules are now
    if hoard.get("terminal"):
        changes |= {"streams.inputs.BytesInput.filetype": 2, "streams.outputs.Capture.filetype": 2}
    with contextlib.ExitStack() as stack:
        for name, value in changes.items():
            with contextlib.suppress(AttributeError, ImportError):  # in an earlier release
                stack.enter_context(patch(f"wetware.wasm.{name}", value))
        found = await heap_growth.measure(spawn, marked=hoard.get("marked"))
        if heap_growth.is_uncharged(found):  # the first run may have imported modules or filled caches
            found = await heap_growth.measure(spawn, marked=hoard.get("marked"))
        return found


async def run_hoards(node, program, round_, problems, top):
    granted, growth = make_directory(top), []
    (granted / "many").mkdir()
    for number in range(500):
        (granted / "many" / f"{number:0250}").touch()
    for index, hoard in enumerate(round_["hoards"]):
        growth.append(found := await run_hoard(node, program, granted, hoard, round_))
        if heap_growth.is_uncharged(found):
            problems.append(f"hoard {index}: the node grew by {found[0]} bytes, and {found[1]} was charged")
        elif "internal error" in str(found):
            problems.append(f"hoard {index}: {found}")
    return growth


async def run_round(node, round_, problems, growth, top):
    outcomes, granted = Counter(), make_directory(top)
    try:
        program = await load(node, round_, top)
    except wetware.WetwareError as error:
        expected = round_["may_be_refused"] or (round_["wrong"] is not None and round_["wrong"] in str(error))
        problems += [] if expected else [f"refused: {error}"]
        return {"refused": 1}
    if round_["wrong"] is not None:
        problems.append(f"linked {round_['wrong']} with the wrong type")
    canaries, waiting = [], list(enumerate(round_["scripts"]))

    async def run_scripts():
        while waiting:
            index, options = waiting.pop()
            if index % 16 == 0:  # a canary takes the addresses and pooled memories that guests have left
                pages = (2, 17, 32)[index // 16 % 3]
                canary = CANARY.format(pages=pages, end=pages * 65536 - 16).encode()
                canaries.append(await node.spawn(canary, stdin="pipe"))
            outcome, found = await run_script(node, program, granted, options, round_)
            outcomes[outcome] += 1
            problems.extend(f"script {index}: {each}" for each in found)

    def close_and_check(fiber, reason, close=Fiber.close, **options):  # a parent sees only a signal number
        if type(fiber.program).__name__ == "CommandProgram":
            outcomes["subprocess " + re.sub(r"\d+", "N", str(reason))[:90]] += 1
            problems.extend(re.findall("internal error.*|" + round_["dirty"], str(reason)))
        return close(fiber, reason, **options)

    with patch.object(Fiber, "close", close_and_check):
        count = 2 if round_.get("isolation") == "account" else CONCURRENT_GUESTS  # or none is reused
        await asyncio.gather(*(run_scripts() for _ in range(count)))
    for canary in canaries:
        canary.stdin.close()
        if (reason := await canary.monitor()) != Exited(0):
            problems.append(f"the memory of a canary has changed: {reason}")
    extra = {path.name for path in top.iterdir()} - {"granted", "outside", "component", "image"}
    if extra or (top / "outside").read_bytes() != OUTSIDE:
        problems.append("changed a file outside its directory")
    if round_["hoards"] and heap_growth.mallinfo2:
        growth += await run_hoards(node, program, round_, problems, top / "hoards")
        outcomes["hoard"] += len(growth)
    if round_.get("trees"):
        problems += await process_trees.check_trees(node, round_["trees"], round_["isolation"])
        outcomes["tree"] += len(round_["trees"])
    return outcomes


async def echo(reader, writer):
    try:
        while content := await reader.read(65536):
            writer.write(content)
            await writer.drain()
    except OSError:
        pass
    writer.close()


async def respond(reader, writer):
    """Answer an HTTP request with large headers and a long body, or stop in the middle of that."""
    with contextlib.suppress(OSError, EOFError, asyncio.LimitOverrunError):
        head = await reader.readuntil(b"\r\n\r\n")
        writer.write(b"HTTP/1.1 200 OK\r\ncontent-length: 300000\r\nconnection: close\r\n")
        writer.write(b"x: %b\r\n\r\n%b" % (b"y" * 30_000, bytes(300_000 if head.startswith(b"GET") else 10)))
        await writer.drain()
    writer.close()


async def main(scratch, options):
    problems = Problems()
    if options.get("interpreted"):  # the first worker would wait until every program of the shell is compiled
        patch("wetware.wasm.python.command_files.shell_commands", dict).start()
    server = await asyncio.start_server(echo, "127.0.0.1", 0)
    web_server = await asyncio.start_server(respond, "127.0.0.1", 0)
    port, web_port = (each.sockets[0].getsockname()[1] for each in (server, web_server))
    async with Node(
        features=False, runners=2, max_memory=1 << 40, **{"cache_dir": scratch / "cache", **options}
    ) as node:
        executor = node.guests.executor
        executor.start = partial(start_with_request, executor.start)
        executor._create_fiber = partial(create_fiber_with_imports, executor._create_fiber)
        print(port, flush=True)
        while round_ := await asyncio.to_thread(pickle.load, sys.stdin.buffer):
            top, growth = Path(tempfile.mkdtemp(dir=scratch)), []
            outcomes = await run_round(
                node, {**round_, "port": port, "web_port": web_port}, problems.found, growth, top
            )
            remove(top)
            print(
                json.dumps({"outcomes": outcomes, "problems": problems.found, "growth": growth}),
                flush=True,
            )
            problems.found.clear()
    server.close()
    web_server.close()


if __name__ == "__main__":
    asyncio.run(main(Path(sys.argv[1]), json.loads(sys.argv[2])))
