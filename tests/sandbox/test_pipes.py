"""`os.pipe` in the sandbox, compared with Linux."""

import asyncio

import pytest
from guests_fixtures import PYTHON_GUESTS
from isolation_modes import OTHER_MODE_NIGHTLY

pytestmark = [*PYTHON_GUESTS, OTHER_MODE_NIGHTLY]

PRELUDE = """
import asyncio, errno, os, select, selectors, stat

def attempt(function, *arguments):
    try:
        return function(*arguments)
    except OSError as error:
        names = "EAGAIN", "EBADF", "EPIPE", "ESPIPE"
        return next(name for name in names if getattr(errno, name) == error.errno)

def ready():
    return [bool(each) for each in select.select([reader], [writer], [], 0)[:2]]

reader, writer = os.pipe()
"""
PROGRAMS = {
    "end of file": """
copy = os.dup(writer)
with open(writer, "w") as file:
    file.write("one\\ntwo\\n")
os.write(copy, b"three")
os.close(copy)
with open(reader) as file:
    seen = [stat.filemode(os.fstat(reader).st_mode), file.seekable(), list(file), os.read(reader, 1)]
""",
    "errors": """
seen = [attempt(os.write, reader, b"x"), attempt(os.read, writer, 1), attempt(os.lseek, reader, 0, 1)]
os.close(reader)
seen += [attempt(os.write, writer, b"x"), attempt(os.write, writer, b"x")]
os.close(writer)
""",
    "without blocking": """
os.set_blocking(reader, False)
os.set_blocking(writer, False)
seen = [ready(), attempt(os.read, reader, 1), 0 < os.write(writer, bytes(1 << 20)) < 1 << 20]
seen += [ready(), attempt(os.write, writer, bytes(4096)), bool(os.read(reader, 1 << 20)), ready()]
with selectors.DefaultSelector() as selector:
    selector.register(reader, selectors.EVENT_READ)
    seen.append(len(selector.select(0)))
    os.close(writer)
    seen.append(len(selector.select(60)))
os.close(reader)
""",
    "asyncio": """
async def main():
    loop, stream = asyncio.get_running_loop(), asyncio.StreamReader()
    await loop.connect_read_pipe(lambda: asyncio.StreamReaderProtocol(stream), open(reader, "rb", 0))
    transport, _ = await loop.connect_write_pipe(asyncio.Protocol, open(writer, "wb", 0))
    transport.write(b"ab" * 100_000)
    transport.close()
    return await stream.read() == b"ab" * 100_000

seen = asyncio.run(main())
""",
}


@pytest.mark.slow
@pytest.mark.parametrize("name", PROGRAMS)
async def test_pipe_behaves_as_on_linux(node, name):
    source, native = PRELUDE + PROGRAMS[name], {}
    await asyncio.to_thread(exec, source, native)
    result = await node.run(f"{source}\nseen")
    assert (result.ok, result.value) == (True, native["seen"]), result.stderr


async def test_interrupted_read_leaves_the_pipe_usable(node):
    async with node.interpreter() as python:
        await python.run(PRELUDE)
        assert not (await python.run("os.read(reader, 1)", timeout=0.1)).ok
        result = await python.run("os.write(writer, b'x')\nos.read(reader, 1)")
        assert result.value == b"x", result.stderr


@pytest.mark.slow
async def test_unread_bytes_in_pipes_count_toward_the_memory_limit(node):
    source = f"{PRELUDE}\nfor _ in range(500):\n    os.write(os.pipe()[1], bytes(1 << 16))"
    result = await node.run(source, limits={"memory": "64MiB"})
    assert "No space left" in result.stderr or result.reason.kind == "limit"


async def test_thread_blocked_on_a_pipe_lets_other_threads_run(node):
    source = f"""{PRELUDE}
import threading

def send():
    with open(writer, "wb") as file:
        file.write(bytes(300_000))

threading.Thread(target=send).start()
len(open(reader, "rb").read())
"""
    result = await node.run(source)
    assert result.value == 300_000, result.stderr
