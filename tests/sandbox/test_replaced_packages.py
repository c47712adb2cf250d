"""Snippets import the version that pip has installed in front of a granted package."""

import pytest
from guests_fixtures import PYTHON_GUESTS
from isolation_modes import OTHER_MODE_NIGHTLY
from tiny_wheels import make_wheel

from wetware.sandbox import installer
from wetware.wasm.python.wheels import read_wheel

pytestmark = [*PYTHON_GUESTS, pytest.mark.slow, OTHER_MODE_NIGHTLY]

INSTALL = "from wetware.guest.pip_command import run; run(['install', 'leaf==2'])[0]"
VERSIONS = "import leaf.part, importlib.metadata as m; [leaf.N, leaf.part.N, int(m.version('leaf'))]"


@pytest.fixture
def options(tmp_path, monkeypatch):
    def leaf(number):
        files = {f"leaf/{name}.py": f"N = {number}" for name in ("__init__", "part", f"only_{number}")}
        files |= {f"space/inner/{name}.py": f"N = {number}" for name in ("__init__", "part")}
        return make_wheel(tmp_path / str(number), "leaf", str(number), files=files)

    wheels = leaf(2), make_wheel(tmp_path, "tree", files={"tree.py": ""}, requires=["leaf>1"])
    monkeypatch.setattr(installer, "fetch_index_wheels", lambda *_, **__: [*map(read_wheel, wheels)])
    return {"packages": [leaf(1).parent], "installable": ["*"], "step_limits": {"deadline": 300}}


@pytest.mark.parametrize("wanted", ["leaf==2", "tree"])
async def test_first_import_gets_the_installed_version_and_nothing_of_the_granted_one(node, options, wanted):
    async with node.interpreter(**options) as python:
        assert (await python.run(INSTALL.replace("leaf==2", wanted))).value == 0
        assert (await python.run("from space.inner import N, part; [N, part.N]")).value == [2, 2]
        assert (await python.run(VERSIONS)).value == [2, 2, 2]
        assert (await python.run("import leaf.only_1")).error.name == "ModuleNotFoundError"


@pytest.mark.parametrize("imports", [[], ["leaf"]])
async def test_imported_version_stays_whole_until_a_restart(node, options, imports):
    async with node.interpreter(imports=imports, **options) as python:
        assert (await python.run(f"import leaf; {INSTALL}")).value == 0
        assert (await python.run(VERSIONS)).value[:2] == [1, 1]
        await python.run("%restart")
        assert (await python.run(VERSIONS)).value == [2, 2, 2]


async def test_other_files_do_not_replace_a_package_that_the_caller_has_granted(node, options):
    async with node.interpreter(files={"leaf.py": "N = 3"}, **options) as python:
        assert (await python.run(VERSIONS)).value == [1, 1, 1]
