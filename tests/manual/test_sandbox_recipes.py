"""The recipes of the guides on sandboxes."""

import pytest
from guests_fixtures import PYTHON_GUESTS

pytestmark = [*PYTHON_GUESTS, pytest.mark.slow]


@pytest.mark.recipe("guides/kept-sandboxes.md")
def test_kept_sandbox_is_opened_again_by_its_name(reader, blocks):
    reader.write("analysis.toml", 'accounts = "all"\npackages = ["jinja2"]\n')
    reader.allow_index()
    reader.sh("ww start --detach --data node1; ww template set analysis analysis.toml")
    assert reader.python(blocks[0].code) == "2\n"
