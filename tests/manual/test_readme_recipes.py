"""The README's examples that need a cluster."""

import pytest
from guests_fixtures import PYTHON_GUESTS
from manual_pages import blocks_at

pytestmark = [*PYTHON_GUESTS, pytest.mark.slow]


@pytest.mark.recipe("../README.md#state-that-survives-the-loss-of-a-node")
def test_cart_keeps_its_items_when_a_node_stops(reader, blocks):
    reader.write("cart.py", blocks[0].code)
    console = blocks_at("../README.md#state-that-survives-the-loss-of-a-node")[1]
    lines = reader.sh(console.commands).splitlines()
    assert [line for line in lines if "tea" in line] == ["['tea']", "['tea', 'tea']"]
