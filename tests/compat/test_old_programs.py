"""Programs built with earlier versions still run, as do their generated schema modules.

`make_data.py` built them from the sources in `programs`. Those of the previous release that are too large to
commit are built from a checkout (`test_old_documents.py`).
"""

import importlib.util
import os
import subprocess
import sys
import zipimport
from pathlib import Path

import pytest
from versions import FORMATS, PREVIOUS_RELEASE, ROOT, recorded

from wetware import Node

pytestmark = pytest.mark.slow

SCHEMA = Path(__file__).parent / "programs" / "shapes.capnp"
MINUTES = pytest.mark.timeout(1200)
"""The first test that runs a Python or C guest has to build its prerequisites."""


@pytest.fixture(params=FORMATS)
def written(request):
    """Provide the folder with the programs and messages of an earlier version."""
    return recorded(request.param)


async def test_old_c_program_calls_its_host(written):
    async with Node() as node:
        process = await node.spawn(
            written / "programs" / "guest.wasm", args=["Ada"], stdout="capture", executor=True
        )
        assert await process.stdout.read() == b"hello, Ada\nprocesses: 1\n"
        assert await process.wait() == 7


@MINUTES
@pytest.mark.skipif(importlib.util.find_spec("componentize_py") is None, reason="pip install componentize-py")
async def test_old_python_program_finds_its_imports(written):
    async with Node() as node:
        process = await node.spawn(
            written / "programs" / "app.pyz", args=["Ada"], stdout="capture", stderr="capture", executor=True
        )
        said, errors = await process.stdout.read(), await process.stderr.read()
        assert said.decode().splitlines() == [
            "kept 1",
            "found disc BLUE 2.5",
            "refused: it is over",
            "child said hello from Ada and exited with code 0",
        ], errors.decode()
        assert await process.wait() == 0


@pytest.fixture
def shapes(written, monkeypatch):
    """Provide the module that the earlier generator wrote from `shapes.capnp`."""
    archive = zipimport.zipimporter(str(written / "programs" / "app.pyz"))
    spec = archive.find_spec("shapes_capnp")
    module = importlib.util.module_from_spec(spec)
    monkeypatch.setitem(sys.modules, "shapes_capnp", module)
    archive.exec_module(module)
    return module


def test_old_generated_module_reads_its_old_messages(written, shapes):
    check_shape(written, shapes)


@pytest.mark.parametrize("written", [PREVIOUS_RELEASE], indirect=True)
def test_regenerated_module_keeps_its_names_and_reads_old_messages(written, shapes, tmp_path, monkeypatch):
    command = [sys.executable, "-m", "wetware.capnp.generate", "-o", tmp_path, SCHEMA]
    subprocess.run(command, env={**os.environ, "PYTHONPATH": str(ROOT / "src")}, timeout=60, check=True)
    spec = importlib.util.spec_from_file_location("shapes_today", tmp_path / "shapes_capnp.py")
    today = importlib.util.module_from_spec(spec)
    monkeypatch.setitem(sys.modules, "shapes_today", today)
    spec.loader.exec_module(today)
    for name, was in vars(shapes).items():
        if name.startswith("_"):
            continue
        assert hasattr(today, name), f"the generator writes no {name}"
        lost = {member for member in dir(was) if not member.startswith("_")} - set(dir(getattr(today, name)))
        assert not lost, f"what it writes for {name} lacks {sorted(lost)}"
    check_shape(written, today)


def check_shape(written, shapes):
    """Assert that a generated module reads the message that an earlier one wrote."""
    shape = shapes.Shape.read((written / "sent" / "shape").read_bytes())
    assert (shape.name, shape.colour, shape.which) == ("star", shapes.Colour.BLUE, "sides")
    assert [(point.x, point.y) for point in shape.points] == [(1, -1), (2, 3)]
    assert (list(shape.weights), list(shape.flags)) == ([0.5, -1.0], [True, False, True])
    assert (list(shape.names), bytes(shape.raw), list(shape.sides)) == (["a", "ü"], b"raw", [1, 2, 65535])
    assert (shape.place.at.x, shape.place.layer) == (7, 9)
    assert (shape.boxed.content.y, shape.boxed.label) == (5, "box")
    assert (shapes.LIMIT, shapes.ORIGIN.x) == (12, 0)
