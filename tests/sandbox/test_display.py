"""Rich display output from snippets, such as images and tables, as in a notebook."""

import pytest
from guests_fixtures import PYTHON_GUESTS
from isolation_modes import ISOLATED_TOO, OTHER_MODE_NIGHTLY
from tiny_wheels import make_wheel

from wetware import TypedValueError
from wetware.errors import LocalError
from wetware.process.reasons import Exited
from wetware.sandbox.replies import result_fields
from wetware.wasm.python import data_package
from wetware.work import results

PNG = b"\x89PNG\r\n"
PICTURE = """
class Picture:
    def _repr_png_(self): return bytes.fromhex("89504e470d0a")
    def _repr_mimebundle_(self, include=None, exclude=None): return {"text/plain": "", "a/json": {"b": 1}}, {}
    def _repr_svg_(self): return None
    def _repr_html_(self): return 1 / 0
    def __repr__(self): return "a picture"
"""

pytestmark = [*PYTHON_GUESTS, OTHER_MODE_NIGHTLY]


async def test_last_expression_is_displayed(node):
    result = await node.run(f"{PICTURE}\nPicture()")
    assert result.display == ({"a/json": '{"b": 1}', "image/png": PNG},)
    assert (result.value_repr, result.stdout) == ("a picture", "")
    with pytest.raises(TypedValueError, match="of type Picture"):
        _ = result.value
    assert result.stderr == "Picture._repr_html_ has failed: ZeroDivisionError: division by zero\n"


async def test_display_output_survives_an_exception(node):
    """A class is not displayed through its instances' methods."""
    result = await node.run(f"{PICTURE}\ndisplay(Picture(), 7, Picture)\nraise SystemExit(3)")
    assert [shown["image/png"] for shown in result.display] == [PNG]
    assert (result.exit_code, result.stdout.splitlines()[:2]) == (3, ["a picture", "7"])


@ISOLATED_TOO
async def test_each_snippet_returns_only_its_own_display_output(node):
    async with node.interpreter() as python:
        assert len((await python.run(f"{PICTURE}\ndisplay(Picture())\n1 / 0")).display) == 1
        assert (await python.run("x = Picture()")).display == ()
        assert len((await python.run("x")).display) == 1


@pytest.mark.slow
async def test_oversized_display_hits_the_value_limit(node):
    source = (
        "class Large:\n    def _repr_html_(self): return 'a' * 3_000_000\nfor _ in range(2): display(Large())"
    )
    result = await node.run(source)
    assert (result.reason.kind, result.reason.which, len(result.display)) == ("limit", "value", 1)


@pytest.mark.slow
async def test_plotly_show_displays_html(node, tmp_path):
    """The plotly package is faked, except for the `show` function that the sandbox replaces."""
    renderers = "def show(figure, *given): raise OSError('no browser')"
    figures = "class Figure:\n    def _repr_html_(self): return '<div>'"
    files = {"plotly/__init__.py": figures, "plotly/io/__init__.py": "from plotly.io._renderers import show"}
    make_wheel(tmp_path, "plotly", files={**files, "plotly/io/_renderers.py": renderers})
    source = "import plotly, plotly.io\nplotly.io.show(plotly.Figure(), 'browser')"
    result = await node.run(source, packages=["plotly", tmp_path])
    assert (result.display, result.stderr) == (({"text/html": "<div>"},), "")


@pytest.mark.nightly
@pytest.mark.timeout(1800)
async def test_csv_is_displayed_as_a_table_and_a_chart(node):
    """A typical first session, with the real packages."""
    if data_package.package_directory() is None:
        pytest.skip("wetware-data is not installed: python3 make.py data")
    source = """
import pandas as pd
sold = pd.read_csv("sales.csv").groupby("item").sum()
display(sold)
sold.plot.bar(backend="plotly").show()
sold.plot.bar()
"""
    files = {"sales.csv": "item,sold\ntea,3\nmilk,4\ntea,5\n"}
    result = await node.run(source, packages=["pandas", "plotly"], files=files, limits={"deadline": "10m"})
    table, chart = result.display
    assert "<td>8</td>" in table["text/html"]
    assert "Plotly.newPlot" in chart["text/html"]
    assert result.stderr.endswith('pass packages=["matplotlib"]\n')


def test_malformed_display_output_is_left_out_of_the_result():
    shown = [{"text/html": "a"}, {"text/html": 1}, 7, {1: "a"}]
    assert result_fields({"display": shown})["display"] == ({"text/html": "a"},)
    assert result_fields({"display": 7})["display"] == ()


def test_display_output_is_stored_in_the_result_of_a_job():
    shown = ({"image/png": PNG},)
    kept = results.pack(Exited(0), 1, begun=1, display=shown)
    assert results.unpack(kept)["display"] == list(shown)
    assert b'"form":1' in results.pack(Exited(0), 1, begun=1)  # which earlier versions can read
    large = results.unpack(
        results.pack(Exited(0), 1, begun=1, value="a", display=[{"a": "b" * results.MAX_INLINE_BYTES}])
    )
    assert (large["reason"].which, large["value"], "display" in large) == ("value", "a", False)
    with pytest.raises(LocalError, match="a later version"):
        results.unpack(kept.replace(b'"form":2', b'"form":9'))


async def test_mime_bundles_follow_ipython_conventions(node):
    source = """class Film:
    def _repr_mimebundle_(self, include, exclude): return {"image/gif": b"GIF", "a/b": {1}, "text/html": "b"}
    def _repr_json_(self): return {"a": 1}
display({"text/html": "raw"}, raw=True)
Film()"""
    shown = {"image/gif": b"GIF", "text/html": "b", "application/json": '{"a": 1}'}
    assert (await node.run(source)).display == ({"text/html": "raw"}, shown)
