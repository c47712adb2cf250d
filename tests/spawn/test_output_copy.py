"""The copying of a remote process's inherited output, with a fake process."""

import asyncio
import errno
import io
import sys
import threading

import pytest
from waiting import until

from wetware.capnp.rpc.exceptions import OverloadedError
from wetware.errors import BrokenError, RemoteError
from wetware.spawn import output_copy
from wetware.spawn.options import Options
from wetware.spawn.output_copy import copy_inherited_output, finish_copying


class FakeProcess:
    """A process whose stdout yields the chunks, or raises the errors, that it is given."""

    output_copies = ()

    def __init__(self, *items, owner=None):
        self.stdout = self
        self.items = asyncio.Queue()
        self.written = 0
        self.reads = 0
        self.log_calls = 0
        self.give(*items)
        copy_inherited_output(self, Options(stdout="inherit"), owner)

    def give(self, *items):
        for item in items:
            self.written += len(item) if isinstance(item, bytes) else 0
            self.items.put_nowait(item)

    async def read(self, _limit):
        self.reads += 1
        item = await self.items.get()
        if isinstance(item, Exception):
            raise item
        return item

    async def log(self, **_options):
        self.log_calls += 1
        return self.written, b"", False

    async def end(self, *items):
        self.give(*items, b"")
        await asyncio.gather(*self.output_copies)


def replace_stdout(monkeypatch, **methods):
    """Replace stdout, and return its buffer, which has these methods."""
    buffer = type("Buffer", (io.BytesIO,), methods)()
    monkeypatch.setattr(sys, "stdout", io.TextIOWrapper(buffer, encoding="utf-8"))
    return buffer


async def test_refused_read_is_repeated(capsys):
    await FakeProcess().end(b"one\n", OverloadedError("busy"), b"two\n")
    assert capsys.readouterr().out == "one\ntwo\n"


@pytest.mark.parametrize(("error", "warnings"), [(BrokenError("lost"), 0), (RemoteError("revoked"), 1)])
async def test_failed_read_is_reported_unless_the_node_is_lost(capsys, caplog, error, warnings):
    await FakeProcess().end(b"last", error)
    assert capsys.readouterr().out == "last"
    assert caplog.text.count("no longer copied") == warnings


@pytest.mark.guarantee("terminals")
@pytest.mark.parametrize("is_terminal", [True, False])
async def test_inherited_escape_sequences_do_not_reach_a_terminal(monkeypatch, is_terminal):
    buffer = replace_stdout(monkeypatch, isatty=lambda _: is_terminal)
    await FakeProcess().end(b"a\x1b]52;c;", b"eA==\x07b\n")
    assert buffer.getvalue() == (b"ab\n" if is_terminal else b"a\x1b]52;c;eA==\x07b\n")


async def test_write_happens_off_the_event_loop(monkeypatch):
    threads = []
    replace_stdout(monkeypatch, write=lambda *_: threads.append(threading.current_thread()))
    await FakeProcess().end(b"line\n")
    assert threads
    assert threading.current_thread() not in threads


@pytest.mark.parametrize(("number", "warnings"), [(errno.EPIPE, 0), (errno.ENOSPC, 1), (errno.EAGAIN, 1)])
async def test_failed_writes_are_reported_once_unless_the_reader_has_left(
    monkeypatch, caplog, number, warnings
):
    def fail(*_):
        raise OSError(number, "failed")

    replace_stdout(monkeypatch, write=fail)
    process = FakeProcess()
    await process.end(b"one\n", b"two\n")
    assert process.items.empty()
    assert caplog.text.count("is lost") == warnings


async def test_lines_of_two_processes_stay_whole(capsys, monkeypatch):
    monkeypatch.setattr(output_copy, "LINE_WAIT_SECONDS", 3600)
    first = FakeProcess(b"one\ntw")
    await until(lambda: first.reads == 2)
    await FakeProcess().end(b"other\n")
    await first.end(b"o\n")
    assert capsys.readouterr().out == "one\nother\ntwo\n"


async def test_unfinished_line_appears_with_whole_characters_and_is_not_shared(monkeypatch):
    monkeypatch.setattr(sys, "stdout", notebook := io.StringIO())
    first = FakeProcess(b"caf\xc3")
    await until(lambda: notebook.getvalue() == "caf")
    first.give(b"\xa9")
    await until(lambda: notebook.getvalue() == "café")
    await FakeProcess().end(b"other\n")
    await first.end()
    assert notebook.getvalue() == "café\nother\n"


async def test_closing_client_waits_only_for_its_own_processes(capsys, monkeypatch):
    monkeypatch.setattr(output_copy, "LINE_WAIT_SECONDS", 3600)
    own = FakeProcess(b"last", owner="closing")
    other = FakeProcess(owner="staying")
    await finish_copying("closing")
    assert capsys.readouterr().out == "last"
    assert other.log_calls == 0
    await own.end()
    await other.end()
