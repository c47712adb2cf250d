"""A region gives access to its own bytes and to no others, whatever happens to its mapping."""

import os

import pytest

from wetware.wasm.unsafe.memory import (
    PAGE_BYTES,
    Buffer,
    CopyPlan,
    FilePart,
    Mapping,
    MemoryFaultError,
    Region,
    loan_at,
    write_to_file,
)

SIZE = 2 * PAGE_BYTES


@pytest.fixture
def mapping():
    made = Mapping(4 * SIZE, before=PAGE_BYTES, after=PAGE_BYTES)
    made.resize(2 * SIZE)
    return made


@pytest.fixture
def file(tmp_path):
    (tmp_path / "file").write_bytes(b"f" * SIZE)
    with (tmp_path / "file").open("r+b") as opened:
        yield opened.fileno()


@pytest.mark.guarantee("regions")
@pytest.mark.parametrize(
    ("offset", "length"), [(-1, 1), (0, -1), (8, -4), (SIZE, 1), (SIZE - 1, 2), (2**64, 1), (0, 2**64)]
)
def test_every_access_outside_a_region_is_refused(mapping, file, offset, length):
    region, other = mapping.lend(SIZE), Buffer(SIZE)
    accesses = [
        lambda: region.read(offset, length),
        lambda: region.zero(offset, length),
        lambda: region.differs(offset, other, 0, length),
        lambda: other.differs(0, region, offset, length),
        lambda: region.fill_from_file(offset, length, file, 0),
        lambda: write_to_file(file, [(region, offset, length)]),
        lambda: CopyPlan(region, other, [(offset, 0, length)]),
        lambda: CopyPlan(other, region, [(0, offset, length)]),
    ]
    if 0 < length < 10:
        accesses += [
            lambda: region.write(offset, b"x" * length),
            lambda: region.set_bits(offset + length - 1, 1),
            lambda: region.read_u32(offset if offset < 0 else offset + length - 4),
            lambda: region.write_u32(offset if offset < 0 else offset + length - 4, 1),
        ]
    for access in accesses:
        with pytest.raises(MemoryFaultError):
            access()
    assert not any(mapping.read(0, mapping.size))


def test_new_region_is_empty():
    assert Region().read(0, 0) == b""
    with pytest.raises(MemoryFaultError):
        Region().read(0, 1)


def test_loan_follows_its_mapping_when_it_moves(mapping):
    loan, address = mapping.lend(SIZE), mapping.address
    loan.write(SIZE - 4, b"last")
    mapping.move(100 * SIZE)
    assert mapping.address != address
    assert (loan.read(SIZE - 4, 4), loan_at(address).size) == (b"last", 0)
    assert loan_at(mapping.address) is loan


def test_loan_shrinks_with_its_mapping_and_never_exceeds_it(mapping):
    loan = mapping.lend(2 * SIZE)
    mapping.resize(SIZE)
    assert loan.size == SIZE
    with pytest.raises(MemoryFaultError):
        mapping.lend(SIZE + 1)


@pytest.mark.guarantee("offsets")
@pytest.mark.parametrize("end", [Mapping.end_loan, Mapping.unmap])
def test_holder_of_an_ended_loan_reaches_nothing(mapping, end):
    loan = mapping.lend(SIZE)
    end(mapping)
    if mapping.size:
        mapping.lend(SIZE).write(0, b"the next guest's")
    with pytest.raises(MemoryFaultError):
        loan.read(0, 1)


@pytest.mark.parametrize(
    "change", [lambda m: m.resize(PAGE_BYTES), lambda m: m.move(100 * SIZE), Mapping.unmap]
)
def test_planned_copies_are_refused_after_their_region_has_changed(mapping, change):
    plan = CopyPlan(mapping, Buffer(b"x" * SIZE), [(PAGE_BYTES, 0, 10)])
    plan.run()
    assert mapping.read(PAGE_BYTES - 1, 12) == b"\0xxxxxxxxxx\0"
    change(mapping)
    with pytest.raises(MemoryFaultError):
        plan.run()


def test_mapping_changes_only_its_own_pages(mapping, file):
    for change in (
        lambda: mapping.resize(mapping.room + 1),
        lambda: mapping.resize(-PAGE_BYTES),
        lambda: mapping.discard(mapping.room, PAGE_BYTES),
        lambda: mapping.discard(-PAGE_BYTES, PAGE_BYTES),
        lambda: Mapping(PAGE_BYTES).map_file(0, FilePart(file, 0, SIZE)),
        lambda: Mapping(2**64 + PAGE_BYTES),
    ):
        with pytest.raises(OSError, match="memory"):
            change()
    assert mapping.read(0, 2 * SIZE) == bytes(2 * SIZE)


def test_file_is_never_mapped_beyond_its_end_or_written_through_a_mapping(mapping, file):
    with pytest.raises(OSError, match="truncated"):
        FilePart(file, PAGE_BYTES, SIZE)
    mapping.map_file(0, FilePart(file, 0, SIZE))
    mapping.write(0, b"private")
    shared = Mapping(SIZE)
    shared.map_file(0, FilePart(file, 0, SIZE), shared=True)
    with pytest.raises(MemoryFaultError, match="read-only"):
        shared.zero(0, 1)
    assert shared.read(0, 7) == os.pread(file, 7, 0) == b"fffffff"
