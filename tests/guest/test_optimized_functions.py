"""The interpreter's zlib and memory functions, compared with those of the host."""

import contextlib
import io
import itertools
import platform
import random
import zlib

import pytest
import wasmtime
from guests_fixtures import PYTHON_GUESTS

from wetware.wasm.python.patches.core_module import CoreModule
from wetware.wasm.python.runner import OPTIMIZED_LIBRARY

pytestmark = PYTHON_GUESTS

END = 1 << 16
SIZES = (0, 1, 15, 16, 17, 63, 64, 65, 128, 211)
GAPS = (0, 1, 15, 16, 63)
"""The distances from the end of a buffer to the end of the memory."""


# With an explicit target, the engine uses no optional CPU feature.
@pytest.fixture(scope="module", params=[f"{platform.machine()}-unknown-linux-gnu", "pulley64"])
def call(request):
    """Provide a function that writes chunks into the library's memory, and calls one of its exports."""
    config = wasmtime.Config()
    config.target = request.param
    store = wasmtime.Store(wasmtime.Engine(config))
    module = wasmtime.Module(store.engine, OPTIMIZED_LIBRARY.read_bytes())
    memory = wasmtime.Memory(store, wasmtime.MemoryType(wasmtime.Limits(1, 1)))
    makers = {
        wasmtime.MemoryType: lambda _: memory,
        wasmtime.TableType: lambda kind: wasmtime.Table(store, kind, None),
        wasmtime.GlobalType: lambda kind: wasmtime.Global(store, kind, 0),
        wasmtime.FuncType: lambda kind: wasmtime.Func(store, kind, pytest.fail),
    }
    imports = [makers[type(each.type)](each.type) for each in module.imports]
    exports = wasmtime.Instance(store, module, imports).exports(store)

    def call(name, chunks, *arguments):
        for address, chunk in chunks.items():
            if chunk:
                memory.write(store, chunk, address)
        return exports[f"optimized_{name}"](store, *arguments)

    return call


def cases():
    """Yield a buffer's address and size, and a position in it or just after it."""
    for size, gap in itertools.product(SIZES, GAPS):
        for position in {*range(0, size, 15), max(size - 1, 0), size}:
            yield END - gap - size, size, position


def test_memcmp_finds_the_first_difference_up_to_the_end_of_memory(call):
    for start, size, position in cases():
        low, high = (bytes(range(position)) + rest + bytes(300) for rest in (b"\x01\xff", b"\xf1\x00"))
        chunks, expected = {3: low, start: high[: END - start]}, 0xF0 if position < size else 0
        assert call("memcmp", chunks, start, 3, size) == expected, (start, size, position)
        assert call("memcmp", {}, 3, start, size) == -expected, (start, size, position)


def test_memchr_finds_the_first_match_up_to_the_end_of_memory(call):
    for start, size, position in cases():
        chunks = {start - 1: (b"\xf1" + bytes(position) + b"\xf1\xf1" + bytes(300))[: END - start + 1]}
        expected = start + position if position < size else 0
        assert call("memchr", chunks, start, 0xF1, size) == expected, (start, size, position)
        if expected:  # a signed character, and the largest size
            assert call("memchr", {}, start, 0xF1 - 256, -1) == expected, (start, position)


def test_memrchr_finds_the_last_match_inside_its_buffer(call):
    for start, size, position in cases():
        chunks = {start - 1: (b"\xf1" * (position + 1) + bytes(size - position) + b"\xf1")[: END - start + 1]}
        expected = start + position - 1 if position else 0
        assert call("memrchr", chunks, start, 0xF1 - 256, size) == expected, (start, size, position)


def test_wmemchr_finds_the_first_whole_character_up_to_the_end_of_memory(call):
    for start, size, position in cases():
        address, text = END - 4 * (END - start), "\uf600" * position + "\U0001f600" + "a" * 300
        chunks = {address: text[: END - start].encode("utf-32-le")}
        expected = address + 4 * position if position < size else 0
        assert call("wmemchr", chunks, address, 0x1F600, size) == expected, (start, size, position)


def test_adler32_matches_that_of_the_host(call):
    for size, start in itertools.product((5551, 5552, 5553, 3 * 5552), (1, 0xFFF0FFF0)):  # zlib's block size
        for data in (b"\xff" * size, random.Random(size).randbytes(size)):
            found = call("adler32", {END - size: data}, start, END - size, size)
            assert found % 2**32 == zlib.adler32(data, start), (size, start)


ZLIB = """
import random, zlib
dice = random.Random(1)
data = b"".join(
    (dice.randbytes(distance) * 600)[: distance + length]
    for distance in (*range(1, 35), 300)
    for length in (3, 15, 16, 17, 256, 257, 258, 600)
)
for size in (0, 1, 47, 5553, len(data)):
    print([(zlib.crc32(part), zlib.adler32(part)) for part in (memoryview(data)[at:size] for at in range(9))])
for level, strategy in ((0, 0), (1, 0), (6, 0), (9, 1), (6, 2), (6, 3), (6, 4)):
    packer = zlib.compressobj(level, strategy=strategy, zdict=data[:999])
    packed = packer.compress(data) + packer.copy().flush()
    for limit in (0, 258, 273, 274, 300, 1000):
        reader = zlib.decompressobj(zdict=data[:999])
        found = reader.decompress(packed, limit)
        reader = reader.copy()
        while not reader.eof:
            found += reader.decompress(reader.unconsumed_tail, limit)
        print(found == data)
packed = zlib.compress(data)
for damaged in (packed[1:], packed[:-9], packed[:-4] + bytes(4), packed[:2] + bytes([7])):
    try:
        zlib.decompress(damaged)
    except zlib.error as error:
        print(error)
"""


@pytest.mark.slow
async def test_zlib_matches_that_of_the_host(run_python):
    with contextlib.redirect_stdout(io.StringIO()) as expected:
        exec(ZLIB, {})
    assert (await run_python(ZLIB))[1:] == (expected.getvalue(), "")


@pytest.mark.slow
async def test_interpreter_has_the_optimized_bodies(node, tmp_path):
    (tmp_path / "app.py").write_text("pass")
    module = CoreModule((await node.load(tmp_path / "app.py")).runner.parts.source.read())
    bodies = {name: index - module.first for name, index in module.function_indices().items()}
    for name in ("memcmp", "memchr", "memrchr", "wmemchr", "inflate", "deflate", "crc32"):
        assert module.bodies[bodies[name]] == module.bodies[bodies[f"optimized_{name}"]], name
