"""Commands wait for non-blocking standard streams, and never take a read error for the end of input."""

import contextlib
import json
import os
import subprocess
import sys
import time
from pathlib import Path

import pytest
from guests_fixtures import NEEDS_PYTHON_GUESTS
from node_fleet import START, WAIT_SECONDS, JsonLinesProcess, environment, finish
from waiting import block_until, can_read, can_write

from wetware.wasm.streams.inputs import InheritedInput

pytestmark = pytest.mark.usefixtures("real_processes")

CAT = Path(__file__).parents[1] / "guests" / "wat" / "cat.wat"
WW = ["-c", START]
PREPARED = "import sys\nfrom wetware.cli.main import prepare_streams\nprepare_streams()\n"
PAUSE_SECONDS = 0.1
"""Lets a command meet the empty or full pipe. A command that is slower passes too."""
WASI_EIO = 29


@pytest.fixture(scope="module")
def env(tmp_path_factory):
    """Provide the environment of a user with a running node."""
    folder = tmp_path_factory.mktemp("node")
    words = ["start", "--json", "--listen", "127.0.0.1:0", "--no-multicast", "--data", folder / "node"]
    with contextlib.closing(JsonLinesProcess([sys.executable, *WW, *words], environment(folder))) as node:
        node.event("started")
        yield environment(folder)


@contextlib.contextmanager
def started(env, words, **streams):
    streams = {"stdout": subprocess.PIPE, "stderr": subprocess.PIPE, **streams}
    with subprocess.Popen([sys.executable, *words], env=env, **streams) as process:
        try:
            yield process
        finally:
            process.kill()


@contextlib.contextmanager
def pipe():
    reading, writing = os.pipe()
    with os.fdopen(reading, "rb", 0) as reader, os.fdopen(writing, "wb", 0) as writer:
        yield reader, writer


def first_line_after_slow_input(env, words, first, second, *, close_first=True):
    with pipe() as (reader, writer):
        os.set_blocking(reader.fileno(), False)
        writer.write(first)
        with started(env, words, stdin=reader) as process:
            block_until(lambda: not can_read(reader))
            time.sleep(PAUSE_SECONDS)
            writer.write(second)
            if close_first:
                writer.close()
            line = process.stdout.readline()
            writer.close()
            assert process.wait(WAIT_SECONDS) == 0, process.stderr.read()
        assert not os.get_blocking(reader.fileno())
        return line


def with_unreadable_input(env, *words):
    with Path(os.devnull).open("wb") as write_only, started(env, [*WW, *words], stdin=write_only) as process:
        return finish(process)


@pytest.mark.parametrize("read", ["read()", "buffer.read(100).decode()"])
def test_non_blocking_stdin_is_read_to_its_end(tmp_path, read):
    words = ["-c", f"{PREPARED}print(sys.stdin.{read})"]
    assert first_line_after_slow_input(environment(tmp_path), words, b"a", b"b") == b"ab\n"


@pytest.mark.slow
@pytest.mark.parametrize(("name", "unbuffered"), [("stdout", ""), ("stderr", "1")])
def test_non_blocking_output_arrives_whole(tmp_path, name, unbuffered):
    source = f"{PREPARED}print(list(range(50_000)), *range(20_000), file=sys.{name})"
    with pipe() as (reader, writer):
        os.set_blocking(writer.fileno(), False)
        with started(environment(tmp_path, PYTHONUNBUFFERED=unbuffered), ["-c", source], **{name: writer}):
            block_until(lambda: not can_write(writer))
            time.sleep(PAUSE_SECONDS)
            writer.close()
            expected = f"{list(range(50_000))} {' '.join(map(str, range(20_000)))}"
            assert reader.readall().decode().split() == expected.split()


async def test_guest_waits_if_another_reader_has_emptied_its_stdin(monkeypatch):
    waiting = []
    monkeypatch.setattr(InheritedInput, "_is_readable", lambda _: True)
    monkeypatch.setattr(InheritedInput, "_wake_when_readable", lambda _, waker: waiting.append(waker))
    with pipe() as (reader, _):
        os.set_blocking(reader.fileno(), False)
        assert InheritedInput(reader.fileno()).read("guest", 10) is None
    assert waiting == ["guest"]


@pytest.mark.slow
@pytest.mark.parametrize("command", [["run"], ["cluster", "run"]], ids=" ".join)
def test_program_gets_all_of_a_non_blocking_stdin(env, command):
    assert first_line_after_slow_input(env, [*WW, *command, "--stdin", CAT], b"a", b"b") == b"ab"


@pytest.mark.slow
def test_value_from_a_non_blocking_stdin_is_stored_whole(env):
    first_line_after_slow_input(env, [*WW, "kv", "put", "key", "-"], b"a", b"b")
    with started(env, [*WW, "kv", "get", "key"]) as process:
        assert finish(process)[1].strip() == "ab"


@pytest.mark.slow
@NEEDS_PYTHON_GUESTS
def test_mcp_server_waits_for_a_non_blocking_stdin(env):
    parts = b'{"jsonrpc": "2.0", "id": 7,', b'"method": "ping"}\n'
    assert json.loads(first_line_after_slow_input(env, [*WW, "mcp"], *parts, close_first=False))["id"] == 7


@pytest.mark.slow
@pytest.mark.parametrize(
    "words",
    [
        ["cluster", "run", "--stdin", CAT],
        ["cluster", "publish", "news"],
        ["kv", "put", "key", "-"],
        pytest.param(["mcp"], marks=[pytest.mark.nightly, NEEDS_PYTHON_GUESTS]),
    ],
    ids=lambda words: " ".join(words[:2]),
)
def test_command_fails_if_stdin_cannot_be_read(env, words):
    code, _, errors = with_unreadable_input(env, *words)
    assert code == 1
    assert "Bad file descriptor" in errors
    assert "stdin" in errors


@pytest.mark.slow
@pytest.mark.parametrize("words", [[], ["--isolated"]], ids=["shared", "isolated"])
def test_guest_gets_the_error_of_an_unreadable_stdin(env, words):
    assert with_unreadable_input(env, "run", *words, "--stdin", CAT)[0] == WASI_EIO


@pytest.mark.slow
@pytest.mark.parametrize(("answer", "is_purged"), [(b"y\n", True), (b"\n", False)])
def test_prompt_waits_for_a_non_blocking_terminal(env, answer, is_purged):
    keyboard, terminal = os.openpty()
    with os.fdopen(keyboard, "wb", 0) as keys, os.fdopen(terminal):
        os.set_blocking(terminal, False)
        words = [*WW, "account", "purge", "12D3KooWSzd1CNWihN6LQhzrzSd3WSjtuagHiXpjMATdZhKS5L7o"]
        with started(env, words, stdin=terminal, stdout=terminal) as process:
            assert process.stderr.read(6) == b"Delete"
            time.sleep(PAUSE_SECONDS)
            keys.write(answer)
            assert (process.wait(WAIT_SECONDS) == 0) == is_purged
