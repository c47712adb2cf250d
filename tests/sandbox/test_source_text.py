"""A file name passed as Python source is rejected with advice."""

import pytest
from isolation_modes import ISOLATED_TOO, OTHER_MODE_NIGHTLY

from wetware.errors import LocalError
from wetware.sandbox.source_text import reject_file_name

pytestmark = OTHER_MODE_NIGHTLY


@pytest.mark.parametrize(
    "name",
    [
        "helo.wat",
        "my prog.wasm",
        "examples/helo.wasm",
        "./app.py",
        "/srv/my-app.pyz",
        "~/APP.PY",
        " app.py\r\n",
    ],
)
def test_source_string_that_looks_like_a_file_name_is_rejected_even_if_no_such_file_exists(name):
    with pytest.raises(LocalError, match=r"looks like a file name.*no such file.*pathlib\.Path"):
        reject_file_name(name)


def test_source_that_is_the_path_of_an_existing_file_is_rejected_even_with_spaces(tmp_path):
    (path := tmp_path / "my app (1).py").touch()
    with pytest.raises(LocalError, match=r"to run the file$"):
        reject_file_name(str(path))


@ISOLATED_TOO
@pytest.mark.parametrize(
    "source",
    [
        "",
        "1 + 1",
        "a + b.py",
        "not b.py",
        "import pkg.py",
        "'app.py'",
        "x = 1  # app.py",
        "x = 1\nx.py",
        "math.pi",
        "\0.py",
    ],
)
def test_real_source_code_is_not_mistaken_for_a_file_name(source):
    reject_file_name(source)


async def test_node_run_and_pool_map_reject_a_file_name_given_as_source_code(node):
    with pytest.raises(LocalError, match="looks like a file name"):
        await node.run("hello.wat")
    with pytest.raises(LocalError, match=r"looks like a file name.*read_text"):
        node.pool().map("hello.py", [1])


def test_advice_is_to_read_the_file_if_the_caller_accepts_no_path():
    with pytest.raises(LocalError, match=r"Path\('flow\.py'\)\.read_text\(\)"):
        reject_file_name("flow.py", accepts_path=False)
    with pytest.raises(LocalError, match="takes only Python source"):
        reject_file_name("flow.wasm", accepts_path=False)
