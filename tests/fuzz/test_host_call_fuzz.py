"""Generated guests cannot crash their node, change another guest's memory, or outlast their deadline."""

import subprocess
import sys
from collections import Counter

import pytest
from fuzz_host_calls import CONFIGURATIONS, GUESTS, ROUNDS_PER_CHILD, configuration_of, run_rounds
from heap_growth import mallinfo2

pytestmark = pytest.mark.search

FIRST_SEEDS = {name: index * ROUNDS_PER_CHILD for index, name in enumerate(CONFIGURATIONS)}


def check(seeds, scripts=None):
    rounds = list(run_rounds(seeds, scripts=scripts))
    assert {seed: problems for seed, _, problems in rounds if problems} == {}
    ended = sum((Counter(outcomes) for _, outcomes, _ in rounds), Counter())
    assert ended.total() > len(rounds)  # not all were refused
    return ended


def test_generated_guests_of_each_kind_are_contained():
    check(range(len(GUESTS)), scripts=16)


@pytest.mark.slow
@pytest.mark.parametrize(
    "configuration",
    [
        name if name in ("isolated", "isolated subprocess") else pytest.param(name, marks=pytest.mark.nightly)
        for name in list(CONFIGURATIONS)[1:]
        if "reused" not in name
    ],
)
def test_generated_guests_are_contained_in_every_other_configuration(configuration):
    first = FIRST_SEEDS[configuration]
    assert configuration_of(first) == configuration
    ended = check(range(first, first + len(GUESTS)), scripts=8)
    assert ended["hoard"] or not mallinfo2
    assert ended["tree"] or "subprocess" not in configuration


@pytest.mark.slow
@pytest.mark.parametrize(
    "configuration", ["reused", pytest.param("reused subprocess", marks=pytest.mark.nightly)]
)
def test_generated_guests_are_contained_in_reused_workers(configuration):
    first = FIRST_SEEDS[configuration]
    ended = check(range(first, first + len(GUESTS)), scripts=24)
    assert any(outcome.startswith("reused: ") for outcome in ended)


@pytest.mark.slow
def test_worker_loads_the_subprocess_calls_for_a_plain_component():
    """A spare worker can be older than the fork server's imports, and cannot import once it is confined."""
    program = """
import sys
from unittest.mock import Mock, patch
from wetware.wasm.isolation.recipes import ComponentRecipe, Engines
with patch("wetware.wasm.runtime.engine.Engine.load_component"):
    with patch("wetware.wasm.component.program.ComponentProgram"):
        ComponentRecipe(Mock(), command=False).build_program(Engines(interpreted=False), None, 0, "")
print("wetware.wasm.posix.python.calls" in sys.modules)
"""
    assert subprocess.check_output([sys.executable, "-c", program]) == b"True\n"


@pytest.mark.soak
@pytest.mark.parametrize("seed", range(60))
def test_many_generated_guests_are_contained(seed):
    check(range(seed * ROUNDS_PER_CHILD, (seed + 1) * ROUNDS_PER_CHILD))
