"""The output of replicas: its order, its times, and `ww service logs`."""

import asyncio
import itertools
import json
import sys
from types import SimpleNamespace

import pytest

from wetware.cli.work.service_logs import ReplicaLogs
from wetware.testing.cluster import LocalCluster
from wetware.wasm.streams.outputs import Capture
from wetware.wasm.streams.write_times import WriteTimes
from wetware.work.node.last_output import OutputReader, last_output, text_of
from wetware.work.services import CopyState


class Process:
    """Two real captures, read in small chunks."""

    def __init__(self, capacity=1 << 20):
        self.out, self.err = Capture(capacity), Capture(capacity)

    async def log(self, *, stderr, offset):
        return await (self.err if stderr else self.out).peek(offset, 48, wait=False)


@pytest.fixture(autouse=True)
def _counting_clock(monkeypatch):
    clock = SimpleNamespace(time_ns=itertools.count(1).__next__)
    monkeypatch.setattr("wetware.wasm.streams.outputs.time", clock)


async def test_lines_keep_their_order_although_the_process_writes_during_reads():
    process, numbers = Process(), iter(range(300))
    log = process.log

    async def write_and_log(**arguments):
        for number in itertools.islice(numbers, 2):
            (process.out if number % 3 else process.err).write_all(b"%d\n" % number)
        return await log(**arguments)

    process.log, expected = write_and_log, "".join(f"{number}\n" for number in range(300))
    reader = OutputReader(process, 1 << 20)
    assert "".join([text_of(await reader.read(final=False)) for _ in range(50)]) == expected
    assert await last_output(process, 1 << 20) == expected
    for size in range(40, 44):  # no line is cut
        note, *lines = (await last_output(process, size)).splitlines()
        assert {*lines} < {*expected.splitlines()}
        missing = len(expected) - sum(len(line) + 1 for line in lines)
        assert note == f"[{missing} bytes of older output were discarded]"


async def test_unfinished_line_waits_and_discarded_bytes_are_counted():
    process = Process(capacity=8)
    reader = OutputReader(process, 100)
    process.out.write_all(b"caf\xc3")
    assert await reader.read(final=False) == []
    process.out.write_all(b"\xa9\n")
    assert await reader.read(final=False) == [(1, "café\n", False, "café\n".encode())]
    process.out.write_all(b"lost\nthe rest")
    process.out.close()
    assert (await reader.read(final=False), reader.skipped) == ([(2, "the rest", False, b"the rest")], 5)


async def test_output_without_times_is_stdout_and_then_stderr():
    process = Process()
    process.err.write_all(b"error\n")
    process.out.write_all(b"output")
    process.out._times = process.err._times = None  # as on an older node
    assert await last_output(process, 100) == "output\nerror\n"


def test_times_are_bounded_and_exact_for_recent_lines():
    times = WriteTimes(1 << 14)
    for offset in range(5000):
        times.add(offset, offset + 1)
    assert len(times.encode(0, 1 << 20)) <= 1 << 11
    assert all(times.at(offset) == offset + 1 for offset in range(5000 - 64, 5000))


async def test_following_shows_the_output_of_each_exit_once():
    process = Process()
    logs = ReplicaLogs(SimpleNamespace(process=lambda _: asyncio.sleep(0, process)), follow=True)

    async def read(address, ends, said):
        return text_of((await logs.read([CopyState(0, "ready", 1, address, "", 1, ends, "", said)]))[0])

    assert await read("2@node", 0, "") == ""
    process.err.write_all(b"crash\n")
    process.err.close()
    process.out.close()
    assert [await read("", ends, "crash\n") for ends in (1, 1, 2, 2)] == ["crash\n", "", "crash\n", ""]


@pytest.mark.slow
async def test_command_merges_filters_and_follows_across_an_update(tmp_path):
    program = tmp_path / "app.py"
    program.write_text(
        "import sys, time\nprint('one')\nprint('two', file=sys.stderr)\nprint(sys.argv[1])\ntime.sleep(999)"
    )

    async def start(*options):
        command = [sys.executable, "-m", "wetware", "service", "logs", "talk", *options]
        return await asyncio.create_subprocess_exec(
            *command, env=cluster.environment, stdout=asyncio.subprocess.PIPE
        )

    async with asyncio.timeout(300), LocalCluster(tmp_path / "cluster", ["anna"]) as cluster:
        service = await cluster.client.service("talk")
        await service.run(program, args=["old"])
        follower = await start("--follow", "--timestamps", "--since", "1h")
        try:
            lines = [(await follower.stdout.readline()).decode().split() for _ in range(3)]
            await service.update(program, args=["new"])
            lines += [(await follower.stdout.readline()).decode().split() for _ in range(3)]
        finally:
            follower.kill()
            await follower.communicate()
        assert [text for _, text in lines] == ["one", "two", "old", "one", "two", "new"]
        printed, _ = await (await start("--json", "--since", lines[4][0])).communicate()
        assert json.loads(printed) == {"copies": {"0": "two\nnew\n"}}
