"""The interpreter's own `msgpack`, compared with that of the host."""

import pytest
from guests_fixtures import PYTHON_GUESTS

from wetware import AsyncSandbox

pytestmark = [*PYTHON_GUESTS, pytest.mark.slow]

CHECKS = r"""
from wetware.base.values import message_pack_library as library

def outcome(function, *arguments, **options):
    try:
        return function(*arguments, **options)
    except Exception as error:
        return type(error).__name__

def stream(data):
    unpacker = library.Unpacker()
    unpacker.feed(data)
    return unpacker.unpack()

def nested(depth):
    value = []
    for _ in range(depth):
        value = [value]
    return value

text = {"unicode_errors": "surrogatepass"}
strict = library.Packer(strict_types=True, use_bin_type=True, **text)
extended = library.Packer(strict_types=True, default=lambda value: library.ExtType(7, repr(value).encode()))
plain = {"a": [None, True, -(2**63), 2**64 - 1, 0.1, b"\xff", "\ud800é"]}
found = [
    strict.pack(plain),
    library.unpackb(strict.pack(plain), **text) == plain,
    outcome(strict.pack, (1,)),
    library.unpackb(extended.pack([(1,), 2**70]), ext_hook=lambda code, data: [code, data]),
    library.unpackb(strict.pack(library.Timestamp(2**40, 5))).seconds,
    outcome(stream, b"\x92\x01"),
    outcome(library.unpackb, b"\xc1"),
    len(strict.pack(library.unpackb(strict.pack(nested(1000))))),
    outcome(strict.pack, nested(2000)),
    outcome(library.unpackb, b"\x91" * 100_000),
    outcome(stream, b"\x91" * 100_000),
]
"""
EXPECTED = [
    (
        b"\x81\xa1a\x97\xc0\xc3\xd3\x80\0\0\0\0\0\0\0\xcf\xff\xff\xff\xff\xff\xff\xff\xff"
        b"\xcb?\xb9\x99\x99\x99\x99\x99\x9a\xc4\x01\xff\xa5\xed\xa0\x80\xc3\xa9"
    ),
    True,
    "TypeError",
    [[7, b"(1,)"], [7, b"1180591620717411303424"]],
    2**40,
    "OutOfData",
    "FormatError",
    1001,
    "ValueError",
    "StackError",
    "StackError",
]
NAMES = """
import importlib.util, sys
[
    "wetware.base.values.message_pack_library" in sys.modules,
    importlib.util.find_spec("msgpack"),
    [name for name in sys.modules if name.startswith(("msgpack", "cython", "_cython"))],
]
"""


def test_host_packs_and_refuses_the_expected_values():
    variables = {}
    exec(CHECKS, variables)
    assert variables["found"] == EXPECTED


async def test_guest_has_the_same_library_under_a_private_name_also_after_a_fork():
    async with AsyncSandbox() as box:
        assert (await box.run(NAMES)).value == [True, None, []]
        assert (await box.run(f"{CHECKS}found")).value == EXPECTED
        async with await box.fork() as fork:
            assert (await fork.run("library.unpackb(strict.pack([1]))")).value == [1]
