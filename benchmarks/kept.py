"""Kept sandboxes in `ww gateway`: 10,000 with 100 kB of variables each, of which 200 are awake.

With --quick there are 1,000. Requests go to the gateway's node over RPC. The part `isolated` has a tenth of
the sandboxes.
"""

import asyncio
import os
import random
import time
from pathlib import Path

from report import Report, median, options, percentile
from run_code import cpu_seconds, gateway
from sizes import sized
from wetware import RemoteNode, connect
from wetware.cluster.keys.key_file import ephemeral_key
from wetware.cluster.net.runtime_directory import RuntimeDirectory
from wetware.tokens.client import TokenAdmin

FILL = "import os; data = os.urandom(100_000); data[:8]"
SETTLE_SECONDS = sized(12, 0)


def memory_bytes(pid):
    """Return the memory of a process and its descendants: their share of mapped pages, and page tables."""
    lines = (Path(f"/proc/{pid}/smaps_rollup").read_text() + Path(f"/proc/{pid}/status").read_text()).split(
        "\n"
    )
    own = sum(int(line.split()[1]) << 10 for line in lines if line.startswith(("Pss:", "VmPTE:")))
    children = " ".join(each.read_text() for each in Path(f"/proc/{pid}/task").glob("*/children"))
    return own + sum(map(memory_bytes, children.split()))


def disk_bytes(folder):
    return sum(path.stat().st_blocks * 512 for path in folder.rglob("*") if path.is_file())


async def wait_until_quiet(pid):
    """Wait while the node recompiles the interpreter in the background."""
    for _ in range(sized(100, 0)):
        cpu = cpu_seconds(pid)
        await asyncio.sleep(5)
        if cpu_seconds(pid) - cpu < 0.2:
            return


async def timed(pid, work, items):
    """Return the milliseconds that each item has taken, and a note on the server's CPU time."""
    times, cpu = [], cpu_seconds(pid)
    for item in items:
        began = time.perf_counter()
        await work(item)
        times.append(1000 * (time.perf_counter() - began))
    return times, f"{1000 * (cpu_seconds(pid) - cpu) / len(times):.1f} ms of CPU each"


async def measure(add, pid, sandboxes, data, count, awake, idle_seconds):
    contents = {}

    async def create(_):
        sandbox = sandboxes[(await sandboxes.create("kept", timeout="1d")).id]
        contents[sandbox.id] = (await sandbox.run(FILL)).value
        return sandbox

    async def fill(remaining):
        for each in remaining:
            await (await create(each)).pause()

    async def wake(sandbox):
        assert (await sandboxes[sandbox].run("data[:8]")).value == contents[sandbox]

    await fill([0])
    await wake(*contents)  # the first wake-up loads the interpreter
    await wait_until_quiet(pid)
    times, note = await timed(pid, create, range(awake - 1))
    add("create and run one line", median(times), "ms", "", note)
    times, note = await timed(pid, lambda each: sandboxes[each].pause(), contents)
    add("save and sleep", median(times), "ms", "", note)
    remaining = iter(range(count - awake))
    await asyncio.gather(*(fill(remaining) for _ in range(4)))
    await asyncio.sleep(SETTLE_SECONDS)
    times, note = await timed(pid, wake, random.sample(list(contents), awake))
    add("wake-up, median", median(times), "ms", "<= 50", note)
    add("wake-up, p99", percentile(times, 0.99), "ms", "", "")
    await asyncio.sleep(SETTLE_SECONDS)
    cpu = cpu_seconds(pid)
    await asyncio.sleep(idle_seconds)
    add("CPU when idle", 100 * (cpu_seconds(pid) - cpu) / idle_seconds, "% of a core", "<= 2", "")
    listed = await sandboxes.list(limit=count + 1)
    assert (len(listed), sum(each.awake for each in listed)) == (count, awake)
    add("memory", memory_bytes(pid) / 2**20, "MiB", "<= 1024", f"{count} sandboxes, {awake} awake")
    size = disk_bytes(data)
    add("disk", size / 2**20, "MiB", "", f"{size / count / 1000:.0f} kB each")


async def run_part(report, part, pid, env, quick):
    def add(what, value, unit, target, note):
        report.add(f"{part}: {what}", value, unit, target if part == "shared" else "", note)

    runtime, share = RuntimeDirectory(Path(env["WW_RUNTIME"])), 1 if part == "shared" else 10
    async with connect(ns="gateway", runtime=runtime, key=ephemeral_key()) as client:
        node = RemoteNode(client.session)
        template = {"accounts": "all", "idle": "1d", "isolation": "shared" if part == "shared" else "process"}
        await TokenAdmin(node).set_template("kept", template)
        count, awake = sized((1000 if quick else 10_000) // share, 3), sized(200 // share, 2)
        await measure(
            add, pid, node.sandboxes, Path(env["WW_DATA"]), count, awake, sized(30 if quick else 300, 0.1)
        )


def main():
    chosen, report = options(__doc__, ["shared", "isolated"]), Report("kept sandboxes")
    for part in chosen.parts:
        with gateway() as (pid, _, _):
            variables = os.fsdecode(Path(f"/proc/{pid}/environ").read_bytes()).split("\0")
            env = dict(each.partition("=")[::2] for each in variables)
            asyncio.run(run_part(report, part, pid, env, chosen.quick))
    report.finish(chosen.json)


if __name__ == "__main__":
    main()
