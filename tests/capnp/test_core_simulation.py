"""The simulation of three vats (see `simulation.py`): some seeds always, ten thousand in the slow suite."""

import gc
import random

import pytest
import simulation

pytestmark = [pytest.mark.slow, pytest.mark.search]


@pytest.fixture(autouse=True)
def _no_collector():
    gc.collect()
    gc.disable()
    yield
    gc.enable()


def run(seeds, steps):
    for count, seed in enumerate(seeds):
        try:
            simulation.run(seed, steps)
        except BaseException:
            print(f"seed {seed}, {steps} steps")
            raise
        if count % 50 == 0:
            gc.collect()  # the simulation's own rings


def test_simulation_passes_with_forty_seeds():
    run(range(40), 120)


def test_simulation_passes_with_seeds_that_once_found_bugs():
    # results that came by a tail call to their own caller named an object before its embargo was lifted
    run([9034], 150)


def test_simulation_passes_with_1500_steps():
    run([0], 1500)


@pytest.mark.nightly
@pytest.mark.seeds(range(1_000, 11_000, 250))
def test_simulation_passes_with_ten_thousand_seeds(first):
    run(range(first, first + 250), 150)


@pytest.mark.soak
@pytest.mark.timeout(600)
def test_simulation_passes_with_random_seeds():
    run(random.SystemRandom().sample(range(1 << 60), 500), 200)
