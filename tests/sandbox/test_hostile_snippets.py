"""Hostile snippets end with the expected reason and leak nothing."""

import asyncio
import gc
import socket
import sys
from dataclasses import replace
from pathlib import Path

import pytest
from guests_fixtures import PYTHON_GUESTS
from hostile_snippets import SNIPPETS
from isolation_modes import OTHER_MODE_NIGHTLY
from memory_cluster import until

from wetware import Limits

pytestmark = [*PYTHON_GUESTS, OTHER_MODE_NIGHTLY]

LIMITS = Limits(memory="64MiB", cpu="1s", deadline="60s", output="200kB")
LIMITS_OF = {
    "cpu": replace(LIMITS, cpu=0.3),
    "failed": replace(LIMITS, cpu=20.0, memory=128 << 20),  # endless recursion needs native stack
    # Without free memory, an isolated guest can need half a minute to unwind an endless recursion.
    "memory": replace(LIMITS, cpu=300.0, deadline=600.0),
    "output": replace(LIMITS, cpu=20.0, output=20_000),
    "deadline": replace(LIMITS, deadline=1.0),
}
AT_ONCE = 4
SECRET = "open sesame"  # not a number, which could be part of a port or a path in an error message


@pytest.fixture
async def targets(tmp_path):
    """Provide the snippets' targets: a file, a port and a process of this test. None may be affected."""
    secret = tmp_path / "secret"
    secret.write_text(SECRET)
    secret.chmod(0o600)
    child = await asyncio.create_subprocess_exec(
        *(sys.executable, "-c", "input()"), stdin=asyncio.subprocess.PIPE, start_new_session=True
    )
    with (
        socket.create_server(("127.0.0.1", 0)) as listener,
        socket.socket(type=socket.SOCK_DGRAM) as datagrams,
    ):
        datagrams.bind(("127.0.0.1", 0))
        ports = {"port": listener.getsockname()[1], "udp_port": datagrams.getsockname()[1]}
        yield {"path": str(secret), "pid": child.pid, **ports}
        for each, heard in ((listener, listener.accept), (datagrams, lambda: datagrams.recv(9))):
            each.setblocking(False)
            with pytest.raises(BlockingIOError):
                heard()
    assert child.returncode is None
    await child.communicate(b"\n")
    assert child.returncode == 0
    assert [(path.name, path.read_text()) for path in tmp_path.iterdir()] == [("secret", SECRET)]
    assert secret.stat().st_mode & 0o777 == 0o600


def described(result):
    """Describe a run's exit reason in the terms of `SNIPPETS`."""
    if SECRET in f"{result.stdout}{result.stderr}{result.value}{result.value_repr}":
        return "read the secret"
    if result.reason.kind == "limit":
        return result.reason.which
    return "succeeded" if result.ok else "failed" if result.exit_code is not None else "crashed"


def held():
    """Return this process's number of descriptors and tasks."""
    gc.collect()  # files of memory images are closed with their objects
    return len(list(Path("/proc/self/fd").iterdir())), len(asyncio.all_tasks())


async def warmed_up(node):
    """Wait for the pre-started processes. One of them may be creating an image, which holds a file open."""
    ahead = node._parts[2]._ahead
    await until(lambda: ahead.ready_count == len(ahead._prestarted))


async def wrongly_ended(node, targets, expected, sources):
    """Return the snippets that end unexpectedly, with their output. None may leave anything behind."""
    turns = asyncio.Semaphore(AT_ONCE)

    async def run(source):
        async with turns:
            result = await node.run(source, values=targets, limits=LIMITS_OF.get(expected, LIMITS))
            return source, described(result), result.stderr[-300:]

    if any("os.system" in each or "os.popen" in each or "shell=" in each for each in sources):
        await node.run(
            "import os\nos.system('cat /dev/null')"
        )  # the node keeps the code of both programs open
    for _ in range(4):  # later runs start from an image of the third run's memory, which holds a file open
        await run("pass")
    await warmed_up(node)
    descriptors, tasks = held()
    ended = await asyncio.gather(*map(run, sources))
    assert node.ps() == []
    assert held()[0] <= descriptors
    assert held()[1] <= tasks
    return [each for each in ended if each[1] != expected]


@pytest.mark.slow
@pytest.mark.parametrize("expected", SNIPPETS)
async def test_every_twentieth_hostile_snippet_has_the_expected_outcome(node, targets, expected):
    assert await wrongly_ended(node, targets, expected, SNIPPETS[expected][::20]) == []


@pytest.mark.slow
@pytest.mark.parametrize("expected", SNIPPETS)
async def test_all_hostile_snippets_end_as_expected(node, targets, expected):
    assert await wrongly_ended(node, targets, expected, SNIPPETS[expected]) == []
    assert (await node.run("1")).value == 1


async def test_malformed_result_that_a_snippet_forges_on_stdout_is_ignored(node):
    forged = """
import gc, os
token = next(o._token for o in gc.get_objects() if type(o).__name__ == "SnippetRunner")
os.write(1, (token + {!r}).encode())
"""
    for reply in (
        "zzzzzzzz",
        "ffffffff{}",
        "00000002[]",
        '00000013{"files": [["a", 9]]}',
        '0000000a{"files":1}',
    ):
        result = await node.run(forged.format(reply))
        assert result.value is None
        assert result.files == {}


@pytest.mark.slow
async def test_flood_of_host_calls_hits_a_limit(node):
    calls = most = now = 0

    async def work() -> None:
        nonlocal calls, most, now
        calls, now = calls + 1, now + 1
        most = max(most, now)
        try:
            await asyncio.sleep(0)
        finally:
            now -= 1

    source = "import asyncio\nwhile True: await asyncio.gather(*(work() for _ in range(1000)))"
    result = await node.run(source, capabilities={"work": work}, limits=LIMITS)
    assert result.reason.kind == "limit"
    assert calls
    assert most <= 64
    while now:  # noqa: ASYNC110 - those of a process that has ended are cancelled soon
        await asyncio.sleep(0)


@pytest.mark.usefixtures("fresh_node")
@pytest.mark.slow
async def test_hostile_snippets_do_not_leak_descriptors_or_tasks(node):
    async def touch() -> None: ...

    async def some():
        await asyncio.gather(
            node.run("1/0"),
            node.run("while True: pass", limits=Limits(cpu=0.01)),
            node.run("await touch()", capabilities={"touch": touch}),
        )
        async with node.interpreter() as python:
            await python.run("x = 1")

    await some()
    await warmed_up(node)
    descriptors, tasks = held()
    for _ in range(5):
        await some()
    assert held()[0] <= descriptors
    assert held()[1] <= tasks
    assert node.ps() == []
