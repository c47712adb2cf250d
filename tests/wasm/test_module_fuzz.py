"""Fuzzing of the module parser: any input is parsed or raises a library error."""

import random

import pytest
import wasmtime
from hypothesis import given, settings
from hypothesis import strategies as st
from mutations import mutate_bytes
from test_module import EVERYTHING, SHAPES

from guests import build
from wetware.errors import WetwareError
from wetware.wasm.binary.instructions import GrowInstructionFinder, UnknownInstructionError
from wetware.wasm.binary.module import read_module
from wetware.wasm.compiling.runnable import PROVIDED_IMPORTS, check_runnable, module_requirements

pytestmark = pytest.mark.search

EMPTY = b"\0asm\1\0\0\0"


def corpus():
    texts = [EVERYTHING, *(text for text, _, _ in SHAPES.values())]
    texts += [build.wat_program(name).read_text() for name in build.names("wat")]
    return [wasmtime.wat2wasm(text) for text in texts]


CORPUS = corpus()


def read(binary):
    try:
        info = read_module(binary)
    except WetwareError as error:
        message = str(error)
    else:
        message = ""
    if message:
        assert len(message) < 500
        return False
    check_runnable(info, PROVIDED_IMPORTS)
    module_requirements(info)
    return True


def mutate(random_, binary):
    return mutate_bytes(random_, binary, CORPUS)


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(4))
def test_mutated_modules_parse_or_are_refused(seed):
    random_ = random.Random(seed)
    accepted = sum(read(mutate(random_, random_.choice(CORPUS))) for _ in range(3000))
    assert 30 < accepted < 2900  # the mutations are neither all harmless nor all fatal


@pytest.mark.soak
def test_many_mutated_modules_parse_or_are_refused():
    random_ = random.Random(99)
    for _ in range(100_000):
        read(mutate(random_, random_.choice(CORPUS)))


def test_every_truncation_parses_or_is_refused():
    for binary in CORPUS:
        for size in range(len(binary)):
            read(binary[:size])


@pytest.mark.slow
@settings(max_examples=300, deadline=None)
@given(st.binary(max_size=200))
def test_arbitrary_bytes_parse_or_are_refused(data):
    read(data)
    read(EMPTY + data)


@pytest.mark.slow
@settings(max_examples=300, deadline=None)
@given(st.binary(max_size=300))
def test_scan_for_grow_instructions_stays_in_bounds_on_arbitrary_bytes(data):
    try:
        found = GrowInstructionFinder().find(data, 0, len(data))
    except UnknownInstructionError:
        return
    for growth in found:
        assert 0 <= growth.start < growth.end <= len(data)


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(3))
def test_scan_for_grow_instructions_tolerates_mutated_code(seed):
    random_ = random.Random(seed)
    for _ in range(2000):
        code = bytes(
            random_.choice(b"\x40\xfc\x0f\x0e\x1c\x1f\xfb\xfd\xfe\x41\x28\x80\xff\0\1\x0b") for _ in range(60)
        )
        try:
            GrowInstructionFinder().find(code, 0, len(code))
        except UnknownInstructionError:
            continue


@pytest.mark.slow
def test_parser_accepts_every_mutated_module_that_wasmtime_accepts():
    """We accept every mutation that the engine accepts, with the same imports and exports."""
    config = wasmtime.Config()
    config.wasm_gc = config.wasm_function_references = config.wasm_exceptions = True
    config.wasm_custom_page_sizes = config.shared_memory = True
    engine = wasmtime.Engine(config)
    random_, agreed = random.Random(7), 0
    for _ in range(1500):
        binary = mutate(random_, random_.choice(CORPUS))
        try:
            theirs = wasmtime.Module(engine, binary)
        except wasmtime.WasmtimeError:
            continue
        info = read_module(binary)
        assert [(i.module, i.name) for i in info.imports] == [(i.module, i.name) for i in theirs.imports]
        assert [e.name for e in info.exports] == [e.name for e in theirs.exports]
        agreed += 1
    assert agreed > 30
