"""Arbitrary arguments to the host calls for subprocesses give a result or an errno, and leave nothing behind.

The generated guests of `tests/fuzz/` are not Python programs, so these calls refuse them at once.
"""

import pytest
from guests_fixtures import PYTHON_GUESTS

from wetware import Node

pytestmark = PYTHON_GUESTS

CALLS = r"""
import contextlib, os, random, socket, sys
from wetware.base.guest_protocol.process_calls import PASSED_PORT, Operation
from wetware.guest import host
from wetware.guest.runner.file_control import open_descriptor_by_command, run_command
pick = random.Random(sys.argv[1]).choice
numbers = [*range(-2, 6), 42, 43, 44, 64, 65, 1023, 1024, 2**31 - 1, 2**63 - 1, 1 - 2**63]
texts = [b"", b"/", b"\0", b"\xff\0", b"/\xff", b"a" * 5000 + b"\0", b"/usr/bin/python\0", b"=\0-V\0"]
files = [*os.pipe(), 3, os.open("/tmp/f", os.O_RDWR | os.O_CREAT), os.open("/dev/stdout", os.O_WRONLY)]
files += [open_descriptor_by_command("lost")]
def unsigned():
    return [pick(numbers) % 2**64 for _ in range(pick([0, 1, 1, 2, 2, 3]))]
def control():
    operation = pick([*{*range(20)} - {Operation.ALARM, Operation.KILL_JOB}])  # these could end the program
    harmless = {Operation.WAIT: 1, Operation.ACQUIRE: 0, Operation.KILL: pick([0, -1, 65, 2**40])}
    host.control_process(operation, pick(numbers), harmless.get(operation, pick(numbers)))
server = socket.create_server(("0.0.0.0", 0))
def pass_port():
    port = PASSED_PORT.pack(pick([0, 0, 1]), server.getsockname()[1], pick([0, 0, 1]), pick([0, 1]))
    host.control_process(Operation.PASS_PORT, int.from_bytes(port), pick(numbers))
def spawn():
    given = [pick(texts), pick(texts), pick(texts), pick([b"/", pick(texts)])]
    host.spawn_process(given, pick(numbers[:-2]), pick(numbers[:-2]), pick(numbers) % 2**64)
    host.spawn_hint()
def send():
    run_command(pick(files), pick(["pass", "offer", "seek"]), *unsigned())
def receive():
    words = [pick(["inherit", "take", "copy", "exit"]), *(f"{each:x}" for each in unsigned())]
    files.append(open_descriptor_by_command(" ".join(words)))
for _ in range(600):
    with contextlib.suppress(OSError):
        pick([control, control, pass_port, spawn, send, receive, host.process_start])()
"""
IN_CHILD = f"import subprocess, sys\nsubprocess.run(['python', '-c', {CALLS!r}, sys.argv[1]], check=True)"


@pytest.mark.slow
@pytest.mark.seeds(range(100))
@pytest.mark.parametrize("source", [CALLS, IN_CHILD], ids=["root", "child"])
async def test_arbitrary_process_calls_harm_nothing(source, seed):
    async with Node() as node:
        result = await node.run(source, args=[str(seed)])
        assert result.ok, f"{result.reason}\n{result.stderr}"
