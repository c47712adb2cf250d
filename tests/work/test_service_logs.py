"""The output of replicas: its order, its times, and `ww service logs`."""

import asyncio
import itertools
import json
import sys
from types import SimpleNamespace

import pytest

from wetware.cli.logs_command import _print_output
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


async def test_thinned_times_keep_the_rough_order_and_the_reader_says_so():
    process = Process()
    for number in range(3000):
        (process.out if number % 2 else process.err).write_all(b"%d\n" % number)
    reader = OutputReader(process, 1 << 20)
    assert (len(await reader.read(final=True)), reader.is_approximate) == (3000, False)
    for stream in process.out, process.err:  # as for an ended process
        stream._times = stream.tail_times(64 << 10)
        assert len(stream._times._offsets) <= 512
    reader = OutputReader(process, 1 << 20)
    numbers = [int(line.text) for line in await reader.read(final=True)]
    assert reader.is_approximate
    assert max(abs(number - place) for place, number in enumerate(numbers)) < 10
    assert numbers[-500:] == [*range(2500, 3000)]


@pytest.mark.parametrize(("is_terminal", "mark"), [(True, b"stderr: "), (False, b"")])
async def test_ww_logs_marks_stderr_only_on_a_terminal(is_terminal, mark, tmp_path, monkeypatch):
    process = Process()
    process.out.write_all(b"one\n")
    process.err.write_all(b"Traceback\n")
    with (tmp_path / "both").open("wb") as file, monkeypatch.context() as patch:
        file.isatty = lambda: is_terminal
        stream = SimpleNamespace(buffer=file)
        patch.setattr("wetware.cli.logs_command.sys", SimpleNamespace(stdout=stream, stderr=stream))
        await _print_output(process, follow=False, raw=True)
    assert (tmp_path / "both").read_bytes() == b"one\n" + mark + b"Traceback\n"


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
