"""The README's examples that need a cluster."""

import pytest
from guests_fixtures import PYTHON_GUESTS
from manual_pages import blocks_at

pytestmark = [*PYTHON_GUESTS, pytest.mark.slow]


@pytest.mark.recipe("../README.md#actors-on-a-cluster")
def test_actor_on_one_node_calls_an_actor_on_the_other(reader, blocks):
    console = blocks_at("../README.md#actors-on-a-cluster")[0]
    reader.sh(console.commands)
    assert reader.python(blocks[0].code) == "42\n"
