"""Fuzzing of all decoders of untrusted bytes: only library errors are raised, and work is bounded.

Each run is a block of inputs from one seed. A failure reports the seed, which is enough to reproduce it.
"""

import contextlib
import random
from pathlib import Path

import everything_capnp
import pytest
from wire_values import Nodes, Values, structs_of

from wetware.capnp.errors import DecodeError, EncodeError, MessageLimitError, SchemaError
from wetware.capnp.generate.compiler import compile_schemas
from wetware.capnp.schema.decode import decode_request
from wetware.capnp.values import items
from wetware.capnp.wire.canonical import canonical
from wetware.capnp.wire.copying import copy_struct
from wetware.capnp.wire.framing import Framer, frame, read_message
from wetware.capnp.wire.lists import ListReader
from wetware.capnp.wire.message import Limits, MessageBuilder, MessageReader
from wetware.capnp.wire.message_reader import AnyPointerReader
from wetware.capnp.wire.packing import PackedFramer, pack, unpack
from wetware.capnp.wire.reader import StructReader

pytestmark = pytest.mark.search

SCHEMA = Path(__file__).parent / "everything.capnp"
# The only errors that untrusted bytes may cause.
OURS = (DecodeError, MessageLimitError)
WORDS = 2000
LIMITS = Limits(traversal_words=WORDS, message_bytes=1 << 16, segments=16)
EDGES = [0, 1, 2, 3, 4, 5, 6, 7, 0x7F, 0x80, 0xFC, 0xFD, 0xFE, 0xFF]
# Pointers that are invalid or claim huge sizes.
CLAIMS = [
    b"\xfc\xff\xff\xff\x00\x00\x00\x00",
    b"\x01\x00\x00\x00\xf8\xff\xff\xff",
    b"\x01\x00\x00\x00\x07\x00\x00\x00",
    b"\xfc\xff\xff\xff\x00\x00\xff\xff",
    b"\x00\x00\x00\x00\xff\xff\xff\xff",
    b"\xfd\xff\xff\xff\xff\xff\xff\xff",
    b"\x02\x00\x00\x00\x00\x00\x00\x00",
    b"\x06\x00\x00\x00\x01\x00\x00\x00",
    b"\x0a\x00\x00\x00\x01\x00\x00\x00",
    b"\x03\x00\x00\x00\x00\x00\x00\x00",
    b"\x01\x00\x00\x00\xff\xff\xff\x7f",
]


@pytest.fixture(scope="module")
def loader():
    return Nodes(SCHEMA)


@pytest.fixture(scope="module")
def corpus(loader):
    """Return well-formed messages of all types, with one segment and with several."""
    out = []
    for node in structs_of(loader):
        kind = getattr(everything_capnp, node.name, None)
        if kind is None or node.parameters or "$" in node.name or "." in node.display_name.rpartition(":")[2]:
            continue
        for seed in range(4):
            value = Values(loader, seed).struct(node)
            made = build(loader, node, value)
            out.append((node.id, bytes(frame(made))))
            split = MessageBuilder(segment_bytes=40)
            split.set_root(made)
            out.append((node.id, bytes(frame(split))))
    assert len(out) > 100
    return out


def build(loader, node, value):
    import common_capnp
    from wire_values import for_ours

    enums = {}
    for one in loader:
        flat = one.display_name.rpartition(":")[2].replace(".", "_")
        for module in (everything_capnp, common_capnp):
            if hasattr(module, flat) and hasattr(one, "enumerants"):
                enums[one.id] = getattr(module, flat)
    return getattr(everything_capnp, node.name).new(**for_ours(loader, node, value, enums))


def mutate(source, data):
    data = bytearray(data)
    for _ in range(source.choice([1, 1, 2, 3, 8])):
        at = source.randrange(len(data) or 1) if data else 0
        match source.randrange(7):
            case 0 if data:
                data[at] ^= 1 << source.randrange(8)
            case 1 if data:
                data[at] = source.choice(EDGES)
            case 2 if len(data) >= 16:
                word = source.randrange(len(data) // 8) * 8
                data[word : word + 8] = source.choice(CLAIMS)
            case 3 if len(data) >= 16:
                one, two = (source.randrange(len(data) // 8) * 8 for _ in range(2))
                data[one : one + 8], data[two : two + 8] = data[two : two + 8], data[one : one + 8]
            case 4:
                del data[at:]
            case 5:
                data[at:at] = source.randbytes(source.choice([1, 8, 16]))
            case 6 if len(data) >= 8:
                data[4:8] = (max(0, len(data) - 8) // 8).to_bytes(4, "little")
    return bytes(data)


def invented(source):
    """Return a message of random pointers, most of which are in bounds."""
    size = source.randrange(1, 40)
    words = []
    for at in range(size):
        kind = source.choice([0, 0, 1, 1, 1, 2, 3, None])
        if kind is None:
            words.append(source.randbytes(8))
        elif kind == 2:
            far = source.randrange(size) << 3 | source.choice([2, 6])
            words.append(far.to_bytes(4, "little") + source.choice([0, 0, 1]).to_bytes(4, "little"))
        else:
            low = (source.randrange(size) - at - 1) << 2 | kind
            high = (
                source.randrange(4) | source.randrange(4) << 16
                if kind == 0
                else source.randrange(8) | source.choice([0, 1, 2, 9, size, 1 << 20, (1 << 29) - 1]) << 3
            )
            words.append(low.to_bytes(4, "little", signed=True) + high.to_bytes(4, "little"))
    split = source.randrange(size + 1)
    body = b"".join(words)
    if split in (0, size):
        return (0).to_bytes(4, "little") + size.to_bytes(4, "little") + body
    table = (1).to_bytes(4, "little") + split.to_bytes(4, "little") + (size - split).to_bytes(4, "little")
    return table + bytes(4) + body


class Steps:
    """Counts the steps of a traversal, so that the bound is the message's budget and not the clock."""

    def __init__(self):
        self.left = 60 * WORDS

    def take(self):
        self.left -= 1
        assert self.left > 0, "the walk is not bounded by the traversal limit"


def walk(value, steps):
    """Read every field of a generated reader, and of the structs and lists in it."""
    steps.take()
    if isinstance(value, ListReader):
        for element in value:
            walk(element, steps)
    elif isinstance(value, StructReader):
        for _, inner in items(value):
            walk(inner, steps)
    elif isinstance(value, AnyPointerReader) and value.kind == "struct":
        value.as_struct(StructReader)


def use(source, loader, node_id, message):
    node = loader.struct(node_id)
    before = message.budget
    match source.randrange(6):
        case 0 | 1 | 2:
            walk(message.root(getattr(everything_capnp, node.name)), Steps())
        case 3:
            assert len(canonical(message.root(StructReader))) <= 8 * (before + 64)
        case 4:
            out = MessageBuilder()
            copy_struct(out, out.segment, 8, message.root(StructReader))
            assert out.size() <= 8 * (before + 64)
        case 5:
            repr(message.root(getattr(everything_capnp, node.name)))


def one_input(source, loader, corpus):
    node_id, data = source.choice(corpus)
    match source.randrange(10):
        case 0 | 1:
            data = invented(source)
        case 2:
            framer = Framer(LIMITS)
            stream = mutate(source, data + source.choice(corpus)[1])
            cut = source.randrange(len(stream) + 1)
            for message in [*framer.feed(stream[:cut]), *framer.feed(stream[cut:])]:
                use(source, loader, node_id, message)
            return
        case 3:
            packed = mutate(source, pack(data))
            if source.random() < 0.5:
                for message in PackedFramer(LIMITS).feed(packed):
                    use(source, loader, node_id, message)
            else:
                use(source, loader, node_id, read_message(unpack(packed, limits=LIMITS), limits=LIMITS))
            return
        case _:
            data = mutate(source, data)
    message = read_message(data, limits=LIMITS)
    if source.random() < 0.2:
        message.caps = [object()]
    use(source, loader, node_id, message)


def run_block(seed, count, loader, corpus):
    source = random.Random(seed)
    refused = 0
    for number in range(count):
        state = source.getstate()
        try:
            one_input(source, loader, corpus)
        except OURS:
            refused += 1
        except BaseException:
            print(f"seed {seed}, input {number}, state {hash(state)}")
            raise
    # The inputs are neither all invalid nor all valid.
    assert count * 0.1 < refused < count * 0.95


@pytest.mark.slow
@pytest.mark.seeds(range(10), quick=2)
def test_fuzzed_messages_raise_only_library_errors(seed, loader, corpus):
    run_block(seed, 2000, loader, corpus)


@pytest.mark.nightly
@pytest.mark.seeds(range(1000, 1020))
def test_long_fuzz_run_raises_only_library_errors(seed, loader, corpus):
    run_block(seed, 50_000, loader, corpus)


@pytest.mark.slow
def test_mutated_schemas_raise_only_library_errors():
    request = compile_schemas([Path(__file__).parent / "common.capnp"])
    source = random.Random(7)
    decoded = 0
    for _ in range(1500):
        with contextlib.suppress(*OURS, SchemaError):
            decode_request(mutate(source, request))
            decoded += 1
    assert 100 < decoded < 1400


def test_random_bytes_raise_only_library_errors():
    source = random.Random(3)
    for _ in range(3000):
        data = source.randbytes(source.choice([0, 1, 7, 8, 9, 16, 24, 64]))
        for read in (read_message, unpack, Framer(LIMITS).feed, PackedFramer(LIMITS).feed):
            try:
                read(data)
            except OURS:
                continue
    for size in range(0, 64, 8):
        MessageReader([bytes(size)]).root(everything_capnp.Person)


def test_assigning_a_corrupt_value_raises_and_leaves_the_field_null():
    """Values read from a corrupt message raise the same errors when they are assigned elsewhere."""
    broken = read_message(
        (0).to_bytes(4, "little") + (1).to_bytes(4, "little") + b"\x00\x00\x00\x00\x00\x00\xff\x00"
    )
    made = everything_capnp.Pointers.new()
    with pytest.raises((DecodeError, EncodeError)):
        made.any = broken.get_root()
    assert made.any.is_null
