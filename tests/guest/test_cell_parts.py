"""Where a cell may pause for the native modules that it installs."""

import pytest

from wetware.guest.notebook.translation import split_after_pip


@pytest.mark.parametrize(
    "parts",
    [
        ["%pip install a\n", "\nimport a"],
        ["x = 1\n!uv pip install a \\\n  b\n", "\n\n\nimport a\npip install c\n", "\n\n\n\n\nimport c\n"],
        ["import a\n%pip install b\n"],
        ["if x:\n    !pip install a\nimport a"],
        ["text = '''\n!pip install a\n'''\nimport a"],
        ["%%capture\n!pip install a\nimport a"],
        ["!echo pipe\npip = 1\nimport a"],
    ],
)
def test_cell_is_split_only_after_top_level_lines_that_run_pip(parts):
    assert split_after_pip("".join(part.lstrip("\n") for part in parts)) == parts
