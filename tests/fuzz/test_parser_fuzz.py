"""Runs `fuzz_parsers.py`, which describes what counts as a failure."""

import re
import subprocess
import sys
from pathlib import Path

import parser_seeds as seeds
import pytest
from parser_targets import TARGETS, link, validation_error

from wetware.wasm.component.fast_calls import rewrite_with_fast_calls
from wetware.wasm.runtime.engine import wat_to_wasm

pytestmark = pytest.mark.search


@pytest.mark.slow
@pytest.mark.parametrize("inputs_per_target", [60, pytest.param(20_000, marks=pytest.mark.soak)])
def test_mutated_inputs_are_accepted_or_refused_with_a_library_error(inputs_per_target):
    driver, inputs = Path(__file__).with_name("fuzz_parsers.py"), inputs_per_target * len(TARGETS)
    done = subprocess.run(
        [sys.executable, driver, "--inputs", str(inputs)], capture_output=True, text=True, check=False
    )
    assert done.returncode == 0, done.stdout + done.stderr
    accepted = [int(count) for count in re.findall(r"(\d+) accepted", done.stdout)]
    assert len(accepted) == len(TARGETS)
    assert min(accepted) > inputs_per_target // 20, f"most inputs end in the first checks:\n{done.stdout}"


def test_seeds_are_valid_before_and_after_they_are_rewritten():
    for text in (*seeds.MODULES, *seeds.COMPONENTS, seeds.INTERPRETER):
        assert not validation_error(wat_to_wasm(text.encode()))
    for text in seeds.COMPONENTS:
        assert b"ww-read" in rewrite_with_fast_calls(wat_to_wasm(text.encode()))
    for text in seeds.LIBRARIES:
        assert not validation_error(link(wat_to_wasm(text.encode())).component)


@pytest.mark.parametrize(
    "text", ["(component (core instance (instantiate 0)))", "(component (core module (func (result i32))))"]
)
def test_validation_finds_errors_in_definitions_and_in_code(text):
    assert validation_error(wat_to_wasm(text.encode()))
