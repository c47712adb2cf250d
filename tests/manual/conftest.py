"""Fixtures for the tests of the manual's recipes.

A block that is marked `python run` is a whole program, which `test_runnable_blocks.py` runs. Any other Python
block of a tutorial or guide needs something that its page describes, such as a node or a file. A test with
the mark `recipe` names the block's page or section, prepares that, and runs the block as it is printed.
"""

import pytest
from manual_pages import blocks_at, needs_recipe
from manual_reader import namespace_problem, open_reader


@pytest.fixture
def reader(tmp_path):
    """Provide a `Reader` in a private network, where default ports and discovery disturb nothing."""
    if problem := namespace_problem():
        pytest.skip(problem)
    with open_reader(tmp_path) as reader:
        yield reader


@pytest.fixture
def blocks(request, reader):
    """Provide the Python blocks that the mark `recipe` names, in order, except those marked `run`."""
    links = request.node.get_closest_marker("recipe").args
    return [block for link in links for block in blocks_at(link) if needs_recipe(block)]


@pytest.hookimpl(wrapper=True)
def pytest_runtest_call(item):
    """Fail a recipe's test if its reader has not typed each of the blocks."""
    result = yield
    if item.get_closest_marker("recipe"):
        typed = item.funcargs["reader"].typed
        unused = [block.place for block in item.funcargs["blocks"] if not any(map(block.is_in, typed))]
        assert unused == []
    return result
