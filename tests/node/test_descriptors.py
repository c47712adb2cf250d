"""Descriptors are numbered, renumbered and closed as on other hosts. A granted session is descriptor 3."""

import asyncio
import struct

import pytest
from node_guests import CAP, guest

from wetware import Dir
from wetware.process.reasons import Exited
from wetware.wasm.common import abi

CREATE = 1
FILE = '(data (i32.const 512) "file") (data (i32.const 528) "sub") (data (i32.const 544) "text")'


def calls(*steps):
    """Return a program that makes calls in order, and exits at the first unexpected errno.

    Each step is the expected errno, the function, and its arguments. "opened" is the last result of
    `path_open`. The exit code is 100 times the failed step's number (from 1), plus its errno.
    """
    body = []
    for number, (errno, name, *arguments) in enumerate(steps, 1):
        given = []
        for kind, value in zip(abi.SIGNATURES[name], arguments, strict=True):
            text = "(i32.load (i32.const 64))" if value == "opened" else f"({_TYPES[kind]}.const {value})"
            given.append(text)
        body.append(
            f"(local.set $e (call ${name} {' '.join(given)}))"
            f"(if (i32.ne (local.get $e) (i32.const {errno}))"
            f" (then (call $proc_exit (i32.add (i32.const {number * 100}) (local.get $e)))))"
        )
    names = sorted({name for _, name, *_ in steps})
    vector = struct.pack("<II", 544, 4)
    vectors = f'(data (i32.const 128) "{"".join(f"{chr(92)}{byte:02x}" for byte in vector)}")'
    return guest(f"(local $e i32) {' '.join(body)}", *names, "proc_exit", before=FILE + vectors)


_TYPES = {"i": "i32", "l": "i64"}


def opening(directory, name=(512, 4), flags=CREATE, rights=64):
    return 0, "path_open", directory, 0, *name, flags, rights, 0, 0, 64


def writing(descriptor, errno=0):
    return errno, "fd_write", descriptor, 128, 1, 80


def stat_of(descriptor, errno=0):
    return errno, "fd_fdstat_get", descriptor, 1024


@pytest.fixture
def run(node, tmp_path):
    async def running(*steps, dirs=True, **options):
        given = [Dir(tmp_path, "/", writable=True)] if dirs else []
        process = await node.spawn(calls(*steps), dirs=given, stdout="capture", **options)
        async with asyncio.timeout(CAP):
            return await process.monitor(), await process.stdout.read()

    return running


async def test_file_can_be_renumbered_onto_stdout(run, tmp_path):
    steps = [opening(3), (0, "fd_renumber", "opened", 1), writing(1), stat_of("opened", abi.EBADF)]
    assert await run(*steps) == (Exited(0), b"")
    assert (tmp_path / "file").read_text() == "text"


@pytest.mark.parametrize("stream", [0, 1, 2])
async def test_stream_can_be_renumbered_onto_a_file(run, stream):
    steps = [opening(3), (0, "fd_renumber", stream, "opened"), stat_of("opened"), stat_of(stream, abi.EBADF)]
    assert (await run(*steps))[0] == Exited(0)


async def test_renumbered_stdout_still_writes_to_stdout(run, tmp_path):
    steps = [opening(3), (0, "fd_renumber", 1, "opened"), writing("opened"), writing(1, abi.EBADF)]
    assert await run(*steps) == (Exited(0), b"text")
    assert (tmp_path / "file").read_text() == ""


@pytest.mark.parametrize(
    "steps",
    [
        [(0, "fd_renumber", 1, abi.ACCEPTED_CONNECTION), (0, "sock_accept", 3, 0, 64)],
        [
            opening(3, name=(528, 3), flags=2, rights=0),
            (0, "fd_close", 3),
            opening(4),
            (0, "fd_renumber", 1, 3),
        ],
    ],
)
async def test_stdout_reaches_its_end_if_the_session_takes_its_descriptor(run, tmp_path, steps):
    (tmp_path / "sub").mkdir()
    assert await run(writing(1), *steps) == (Exited(0), b"text")


async def test_directory_can_be_renumbered_onto_a_preopen(run):
    steps = [
        opening(3, name=(528, 3), flags=2, rights=0),
        (0, "fd_renumber", "opened", 3),
        stat_of(3),
        stat_of("opened", abi.EBADF),
        (0, "fd_close", 3),
        (abi.EBADF, "fd_close", 3),
    ]
    assert (await run((0, "path_create_directory", 3, 528, 3), *steps))[0] == Exited(0)


async def test_closed_descriptor_number_is_reused(run, tmp_path):
    steps = [(0, "fd_close", 1), opening(3), writing(1)]
    assert await run(*steps) == (Exited(0), b"")
    assert (tmp_path / "file").read_text() == "text"


async def test_renumbering_onto_an_unused_descriptor_returns_ebadf(run):
    for dirs in (False, True):
        steps = [(abi.EBADF, "fd_renumber", 1, 40), (0, "fd_renumber", 1, 1), writing(1)]
        assert await run(*steps, dirs=dirs) == (Exited(0), b"text")


# --- descriptor 3 ---


async def test_calls_on_descriptor_3_return_ebadf_if_nothing_is_granted(run):
    steps = [
        (abi.EBADF, "fd_prestat_get", 3, 1024),
        stat_of(3, abi.EBADF),
        (abi.EBADF, "sock_shutdown", 3, 1),
        (abi.EBADF, "fd_close", 3),
    ]
    assert (await run(*steps, dirs=False))[0] == Exited(0)


async def test_first_granted_directory_is_descriptor_3(run):
    steps = [
        (0, "fd_prestat_get", 3, 1024),
        (0, "fd_prestat_dir_name", 3, 1024, 1),
        (0, "fd_readdir", 3, 1024, 1024, 0, 80),
        (abi.EBADF, "fd_prestat_get", 4, 1024),
    ]
    assert (await run(*steps))[0] == Exited(0)


@pytest.mark.parametrize("dirs", [False, True])
async def test_write_to_descriptor_3_reaches_the_session(run, dirs):
    steps = [writing(3), stat_of(3), (0, "fd_close", 3)]
    if dirs:  # The directory keeps its descriptor.
        steps[2:2] = [opening(3), (0, "fd_prestat_get", 3, 1024)]
        steps += [opening(3), (0, "fd_close", 3), (abi.EBADF, "fd_close", 3)]
    assert (await run(*steps, dirs=dirs))[0] == Exited(0)


async def test_sock_accept_succeeds_on_descriptor_3(run):
    for dirs in (False, True):
        steps = [(0, "sock_accept", 3, 0, 64), writing("opened"), (0, "fd_close", 3)]
        if dirs:
            steps.append(opening(3))
        assert (await run(*steps, dirs=dirs))[0] == Exited(0)


async def test_sock_accept_succeeds_on_descriptor_3_after_its_flags_were_read_and_set(run):
    """Go guests do this with descriptor 3."""
    for dirs in (False, True):
        steps = [stat_of(3), (0, "fd_fdstat_set_flags", 3, 0), (0, "sock_accept", 3, 0, 64)]
        assert (await run(*steps, dirs=dirs))[0] == Exited(0)


async def test_file_opened_as_descriptor_3_is_not_the_session(run, tmp_path):
    """This holds even for a guest that could have had a session on it."""
    steps = [
        opening(3, name=(528, 3), flags=2, rights=0),
        (0, "fd_close", 3),
        (0, "path_open", 4, 0, 512, 4, CREATE, 64, 0, 0, 64),
        writing(3),
    ]
    (tmp_path / "sub").mkdir()
    assert (await run(*steps))[0] == Exited(0)
    assert (tmp_path / "sub" / "file").read_text() == "text"


async def test_session_descriptor_has_a_preopen_name_only_if_directories_are_granted(run):
    """Every descriptor that `fd_prestat_get` knows needs a name, or Zig programs exit."""
    steps = [
        (0, "fd_prestat_get", 3, 1024),
        (0, "fd_prestat_dir_name", 3, 1024, 7),
        (0, "fd_prestat_get", 4, 1024),
        (0, "fd_prestat_dir_name", 4, 1024, 1),
        (abi.EBADF, "fd_prestat_get", 5, 1024),
        writing(3),
    ]
    assert (await run(*steps, executor=True))[0] == Exited(0)
    steps = [(abi.EBADF, "fd_prestat_get", 3, 1024), stat_of(3), writing(3)]
    assert (await run(*steps, executor=True, dirs=False))[0] == Exited(0)
