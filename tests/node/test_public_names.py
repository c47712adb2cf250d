"""The names that `import wetware` exports."""

import ast
import os
import subprocess
import sys
from pathlib import Path

import pytest

import wetware


@pytest.mark.parametrize("name", wetware.__all__)
def test_every_public_name_resolves_and_is_listed(name):
    assert getattr(wetware, name) is getattr(wetware, name)
    assert name in dir(wetware)


def test_type_stub_exports_the_same_objects_as_the_package():
    stub = {}
    exec(Path(wetware.__file__).with_suffix(".pyi").read_text(), stub)
    assert stub["__all__"] == wetware.__all__
    different = [name for name in wetware.__all__ if stub.get(name) is not getattr(wetware, name)]
    assert different == ["__version__"]  # the stub declares only its type


def test_unknown_name_raises_attribute_error():
    with pytest.raises(AttributeError, match="module 'wetware' has no attribute 'Nodes'"):
        wetware.Nodes  # noqa: B018 - asking for it is the test


def modules_after(statement):
    """Return the wetware modules that a statement loads in a new interpreter."""
    ask = f"import sys; {statement}; print([name for name in sys.modules if name.startswith('wetware')])"
    told = subprocess.run(
        [sys.executable, "-c", ask],
        env=os.environ | {"PYTHONPATH": str(Path(wetware.__file__).parent.parent)},
        capture_output=True,
        check=True,
        text=True,
    )
    return sorted(ast.literal_eval(told.stdout))


def test_importing_wetware_loads_only_the_package_and_its_table_of_moved_modules():
    assert modules_after("import wetware") == ["wetware", "wetware._moved"]


@pytest.mark.slow
def test_cluster_client_imports_neither_host_nor_engine():
    loaded = modules_after("from wetware import Limits, ProcessInfo, RemoteNode, RemoteProcess, connect")
    assert "wetware.client.remote" in loaded
    assert [name for name in loaded if name.startswith(("wetware.host", "wetware.wasm.runtime.engine"))] == []


@pytest.mark.slow
def test_node_that_only_spawns_a_program_does_not_import_capnp():
    """Importing Cap'n Proto would add a third to the start-up time of `ww run`."""
    statement = (
        "import asyncio, wetware\n"
        "async def main():\n"
        "    async with wetware.Node() as node:\n"
        "        await (await node.spawn(b'(module (func (export \"_start\")))')).wait()\n"
        "asyncio.run(main())"
    )
    loaded = modules_after(f"exec({statement!r})")
    assert "wetware.host.executor" in loaded
    assert [name for name in loaded if name.startswith(("wetware.capnp", "wetware.schema"))] == []
