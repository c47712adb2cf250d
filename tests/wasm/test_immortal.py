"""Marking objects in a memory image as immortal: only those that a note lists."""

import struct

from wetware.wasm.python.patches.immortal import IMMORTAL_REFCOUNT, OBJECT_LIST_MARKER, make_immortal


def references(memory, place):
    return struct.unpack_from("<I", memory, place)[0]


LOAD, LOAD_IMMORTAL = 191, 190


def noted(objects, instructions):
    numbers = len(objects), len(instructions), LOAD, LOAD_IMMORTAL, *objects, *instructions
    return OBJECT_LIST_MARKER + struct.pack(f"<{len(numbers)}I", *numbers)


def test_listed_objects_get_the_immortal_reference_count():
    memory = bytearray(4096)
    counts = {64: 1, 128: 7, 192: IMMORTAL_REFCOUNT + 5, 256: 0, 320: 3}
    for place, count in counts.items():
        struct.pack_into("<I", memory, place, count)
    memory[400:406] = bytes((LOAD, LOAD, LOAD, 0, 1, 2))
    note = noted([64, 128, 192, 256], [400, 402])
    memory[1001 : 1001 + len(note)] = note
    assert make_immortal(memory) == 2
    changed = {64: IMMORTAL_REFCOUNT, 128: IMMORTAL_REFCOUNT}
    assert {place: references(memory, place) for place in counts} == counts | changed
    assert memory[400:406] == bytes((LOAD_IMMORTAL, LOAD, LOAD_IMMORTAL, 0, 1, 2))


def test_memory_is_unchanged_if_a_listed_offset_holds_an_unexpected_instruction():
    """This happens if the recorded offsets belong to a different Python build."""
    memory = bytearray(b"\1\0\0\0" * 100) + noted([16], [8])
    before = bytes(memory)
    assert make_immortal(memory) == 0
    assert memory == before


def test_memory_is_unchanged_if_it_has_no_list_of_objects_to_make_immortal():
    memory = bytearray(b"\1\0\0\0" * 100)
    assert make_immortal(memory) == 0
    assert memory == b"\1\0\0\0" * 100
