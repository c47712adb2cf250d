"""Terminals on pipes, and the features that are refused by name, through E2B's client."""

import asyncio
import shlex
import signal

import pytest
from gateways import client_environment

from wetware import AsyncSandbox
from wetware.wasm.posix.sandbox_access import TERMINAL_COMMAND
from wetware.wasm.python.command_files import shell_commands

pytestmark = [
    pytest.mark.slow,
    pytest.mark.skipif(not shell_commands(), reason="the shell package is not installed"),
]

START = r"""
import sys, time
from unittest import TestCase
from e2b import CommandExitException, PtySize
from e2b_code_interpreter import Sandbox

same, raises = TestCase().assertEqual, TestCase().assertRaisesRegex
box = Sandbox.create(sys.argv[1], timeout=3000, request_timeout=250)
"""

TERMINAL = r"""
def expect(text):
    "Return the output up to this text."
    global unread
    while text not in unread:
        try:
            unread += next(events)[2].decode()
        except Exception as error:
            raise AssertionError(f"{text!r} is not in {unread!r}") from error
    before, _, unread = unread.partition(text)
    return before

def enter(keys, *expected):
    box.pty.send_stdin(shell.pid, keys.encode())
    return [expect(each) for each in expected]

box.files.write(".profile", "PS1='ready> '")
box.files.write("mine.py", "N = 6")
shell = box.pty.create(PtySize(rows=24, cols=200), envs={"A": "1"}, timeout=200)
events, unread = iter(shell), ""
assert "bash" not in expect("ready> ")
same([(each.cmd, each.args) for each in box.commands.list()], [("/bin/bash", ["-i", "-l"])])
enter("echo =$A$COLUMNS >&2; [ -t 0 ] || echo no$A\r", "=1200\r\n", "no1\r\n", "ready> ")
box.pty.resize(shell.pid, PtySize(rows=50, cols=100))

# A prompt, and lines that are typed ahead.
enter('''python -c "print('hi', input('na' 'me? '))"\n''', "name? ")
enter("ada\necho =$((A+1))\n", "hi ada\r\n", "=2\r\n", "ready> ")

# Ctrl-D ends only what is reading.
enter("wc -c\nabc\n\x04echo =$((A+2))\n", "4\r\n", "=3\r\n", "ready> ")
enter("wc -c\nab\x04cde\x04\x04echo =$((A+3))\n", "5\r\n", "=4\r\n", "ready> ")
enter("read x; echo =$?\n\x04", "=1\r\n", "ready> ")

# Python has a prompt only if it reads the keys.
enter("python\n", "Python 3", ">>> ")
enter("import mine, sys; mine.N * 7, sys.stdin.isatty()\n", "(42, False)\r\n>>> ")
enter("\x03", "KeyboardInterrupt", ">>> ")
enter("def f():\n  return 5\n\nf()\n", "... ", "5\r\n>>> ")
enter("\x04", "ready> ")
enter("python3 -u\nexit(7)\necho =$?\n", "=7\r\n", "ready> ")
assert ">>>" not in "".join(enter("echo 'print(8 * 8)' | python\n", "64\r\n", "ready> "))

# Ctrl-C spares a background job with a handler of its own, and discards what was typed ahead.
box.files.write("server.py", "import signal, sys, time\nsignal.signal(2, lambda *_: sys.exit(9))\n"
                "print('serv' 'ing')\ntime.sleep(1000)")
enter("python server.py &\n", "serving")
enter("python -c 'import time; print(11 * 11); time.sleep(1000)'\n", "121\r\n")
enter("touch first\n")
enter("touch second\n")
enter("\x03", "KeyboardInterrupt", "ready> ")
enter("kill $!; wait $!; echo =$?\n", "=143\r\n", "ready> ")
same([box.files.exists("first"), box.files.exists("second")], [False, False])
enter("echo =$((A+4)); sleep 1000\n", "=5\r\n")
enter("\x03echo =$((A+5))\n", "=6\r\n", "ready> ")
enter("(echo =$((A+7)); exec sleep 1000)\n", "=8\r\n")
enter("touch third_one\n" * (16 << 10))  # exactly what the input holds
enter("\x03echo =$((A+8))\n", "=9\r\n", "ready> ")
assert not box.files.exists("third_one")
enter("half a line", "half a line")
enter("\x03echo =$((A+6))\n", "=7\r\n", "ready> ")

shell.disconnect()
enter("B=8\n")
shell = box.pty.connect(shell.pid, timeout=200)
events, unread = iter(shell), ""
enter("echo =$B\n", "=8\r\n", "ready> ")
enter("\x04")
same(shell.wait().exit_code, 0)

cat = box.commands.run("cat", background=True, stdin=True, timeout=0)
with raises(Exception, "to a terminal"):
    box.pty.send_stdin(cat.pid, b"\x03")
assert box.pty.kill(box.pty.create(PtySize(rows=24, cols=80)).pid)
"""

REFUSALS = r"""
import urllib.error, urllib.request
from e2b.api.client.api.sandboxes import get_sandboxes_sandbox_id_logs as logs
from e2b.api.client_sync import get_api_client

for name, call in [
    ("contexts", box.create_code_context),
    ("contexts", box.list_code_contexts),
    ("Watch", lambda: box.files.watch_dir(".")),
    ("metrics", box.get_metrics),
]:
    with raises(Exception, f"{name}.* not supported"):
        call()
answer = logs.sync_detailed(box.sandbox_id, client=get_api_client(box.connection_config))
assert answer.status_code == 501 and b"logs is not supported" in answer.content, answer
for url, body in (box.download_url("a"), None), (box.upload_url("a"), b"x"):
    assert url.startswith("http://127.0.0.1:"), url
    try:
        urllib.request.urlopen(url, body)
    except urllib.error.HTTPError as error:
        assert b"signed URLs are not supported" in error.read()
    else:
        raise AssertionError(url)
"""


async def run(gateway, script, template):
    python = await asyncio.to_thread(
        client_environment, "e2b", "e2b==2.68.0", "e2b-code-interpreter==2.11.15"
    )
    await gateway.run_client(python, "-c", START + script, template)


@pytest.mark.parametrize("template", ["default", "isolated"])
async def test_terminal_has_prompts_keys_and_reconnection(gateway, template):
    await run(gateway, TERMINAL, template)


async def test_signal_without_a_key_discards_no_input():
    async with AsyncSandbox() as box:
        script = "trap 'echo caught; exit' INT; echo ready; read line"
        inner = f"trap : INT; bash -c {shlex.quote(script)}; read line; echo $line"
        command = await box.commands.start([TERMINAL_COMMAND, "bash", "-c", inner])
        output = aiter(command)
        assert (await anext(output))[0] == b"ready\n"
        await command.signal(signal.SIGINT)
        assert (await anext(output))[0] == b"caught\n"
        await command.write(b"kept\n")
        assert (await anext(output))[0] == b"kept\n"


async def test_client_learns_the_name_of_each_missing_feature(gateway):
    await run(gateway, REFUSALS, "default")
