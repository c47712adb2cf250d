"""The pip of the shell package, on local projects. The host's index is a local folder."""

import contextlib
import re
from pathlib import Path

import coverage
import pytest
from guests_fixtures import PYTHON_GUESTS
from isolation_modes import OTHER_MODE_NIGHTLY
from memory_cluster import Cluster
from test_installing import fetched, index  # noqa: F401 - fixtures
from tiny_wheels import make_wheel

from wetware.wasm.python.command_files import shell_commands

needs_shell = pytest.mark.skipif(not shell_commands(), reason="the shell package is not installed")
pytestmark = [*PYTHON_GUESTS, needs_shell, pytest.mark.slow, OTHER_MODE_NIGHTLY]

BACK_ENDS = {
    "setuptools": "setuptools.build_meta",
    "flit_core": "flit_core.buildapi",
    "hatchling": "hatchling.build",
    "poetry-core": "poetry.core.masonry.api",
}
COMMAND = "[console_scripts]\nleaf = leaf:main\n"


def project(back_end, *dependencies, name="tea"):
    return {
        "w/pyproject.toml": f"""
[build-system]
requires = ["{back_end}"]
build-backend = "{BACK_ENDS[back_end]}"
[project]
name = "{name}"
version = "3.0"
description = "x"
dependencies = {list(dependencies)}
scripts = {{tea = "{name}:main"}}
""",
        f"w/src/{name}/__init__.py": "def main(): print('old')\n",
    }


async def sh(session, command, *, ok=True):
    result = await session.commands.run(command, merge_stderr=True, timeout=600)
    assert result.ok == ok, result.stdout
    return result.stdout


@pytest.fixture
def leaf(index):  # noqa: F811 - a fixture
    for version in ("1.0", "2.0"):
        code = f"N = 7\ndef main(): print('leaf {version}')"
        files = {"leaf/__init__.py": code, f"leaf-{version}.dist-info/entry_points.txt": COMMAND}
        make_wheel(index, "leaf", version, files=files)


@pytest.mark.parametrize(
    ("back_end", "option", "printed"),
    [
        *((each, "-e", "new") for each in BACK_ENDS),
        *(pytest.param(each, "", "old", marks=pytest.mark.nightly) for each in BACK_ENDS),
    ],
)
async def test_local_project_installs_without_a_grant(node, back_end, option, printed):
    async with node.interpreter(files=project(back_end)) as python:
        said = await sh(
            python, f"cd /w && pip install -q {option} . && sed -i s/old/new/ src/tea/*.py && tea"
        )
        assert said == f"{printed}\n"
        result = await python.run("import tea, importlib.metadata as m\ntea.main(); m.version('tea')")
        assert (result.stdout, result.value) == (said, "3.0"), result.stderr


@pytest.mark.usefixtures("leaf")
async def test_host_resolves_the_dependencies_of_a_project_in_a_venv(node):
    async with node.interpreter(files=project("flit_core", "leaf<2", "tree"), installable=["tree"]) as python:
        said = await sh(python, "python -m venv /v && . /v/bin/activate && pip install -q /w && tea && leaf")
        assert said == "old\nleaf 1.0\n"
        assert await sh(python, "which tea || ls /v/bin/tea") == "/v/bin/tea\n"
        assert not (await python.run("import tree")).ok


@pytest.mark.parametrize("where", ["process", pytest.param("remote", marks=pytest.mark.nightly)])
@pytest.mark.usefixtures("leaf")
async def test_script_installs_only_what_is_installable(node, fetched, where):  # noqa: F811 - a fixture
    async with contextlib.AsyncExitStack() as stack:
        host, spec = node, {"isolation": where}
        if where == "remote":
            host, spec = (await (await stack.enter_async_context(Cluster())).client()).node, {}
        async with host.interpreter(installable=["tree"], **spec) as python:
            said = await sh(python, "echo 'pip install leaf' > s && bash s", ok=False)
            assert "leaf is not installable here; these are: tree" in said
            assert not fetched
            assert await sh(python, "echo 'pip install -q tree' > s && bash s && leaf") == "leaf 1.0\n"


@pytest.mark.usefixtures("leaf")
async def test_granted_package_has_its_command_and_yields_to_another_version(node, index):  # noqa: F811 - a fixture
    async with node.interpreter(packages=["leaf==1.0", index], installable=["*"]) as python:
        assert await sh(python, "leaf") == "leaf 1.0\n"
        assert "read-only" in await sh(python, "pip uninstall -y leaf", ok=False)
        result = await python.run("%pip install -q leaf==2.0\nimport leaf; leaf.main()", timeout=600)
        assert "if leaf 1.0 is already imported" in result.stderr
        assert result.stdout == await sh(python, "leaf") == "leaf 2.0\n"


@pytest.mark.parametrize("isolation", ["process", pytest.param("shared", marks=pytest.mark.nightly)])
async def test_isolated_build_uses_the_operators_version_of_a_back_end(node, index, isolation):  # noqa: F811 - a fixture
    files = {"flit_core/__init__.py": "", "flit_core/buildapi.py": "raise SystemExit('the old back end')"}
    make_wheel(index, "flit_core", "3.0", files=files)
    options = {"files": project("flit_core"), "installable": ["Flit_Core<4"], "isolation": isolation}
    async with node.interpreter(**options) as python:
        assert "the old back end" in await sh(python, "pip install /w", ok=False)


@pytest.mark.nightly
async def test_operators_version_beats_a_shipped_wheel_and_pip_says_what_it_leaves(node, index):  # noqa: F811 - a fixture
    for version in ("0.5", "0.6"):
        make_wheel(index, "pluggy", version, files={"pluggy.py": ""})
    make_wheel(index, "tree", "3.0rc1", files={"tree.py": ""}, requires=["twig"])
    for version in ("1.0", "2.0rc1"):
        make_wheel(index, "twig", version, files={"twig.py": ""})
    async with node.interpreter(packages=["leaf", index], installable=["pluggy<0.6", "tree"]) as python:
        assert "tree-3.0rc1 twig-2.0rc1" in await sh(python, "pip install --pre tree")
        said = await sh(python, "pip install -U editables pluggy leaf")
        assert re.search(r"(?s)leaf 1.0 is not upgraded.*installed editables-\S+ pluggy-0.5\n", said), said
        assert "does not list its versions" in await sh(python, "pip list --outdated", ok=False)


@pytest.mark.nightly
@pytest.mark.parametrize("back_end", ["setuptools", "hatchling"])
async def test_checkout_replaces_the_granted_copy_for_commands(node, index, back_end):  # noqa: F811 - a fixture
    async with node.interpreter(files=project(back_end, name="leaf"), packages=["tree", index]) as python:
        assert await sh(python, "pip install -q -e /w && tea") == "old\n"
        await sh(python, "python -m venv /v && pip --python /v/bin/python install -q /w && /v/bin/tea")


@pytest.mark.usefixtures("leaf", "fetched")
async def test_snippet_uses_the_real_pip(node):
    async with node.interpreter(installable=["tree"], step_limits={"deadline": 600}) as python:
        await python.run("%pip install tree")
        assert await sh(python, "leaf") == "leaf 1.0\n"
        assert "Successfully uninstalled leaf-1.0" in (await python.run("%pip uninstall -y leaf")).stdout
        assert "not found" in await sh(python, "leaf", ok=False)
        assert await sh(python, "pip install -q tree && leaf") == "leaf 1.0\n"


@pytest.mark.parametrize("isolation", ["shared", pytest.param("process", marks=pytest.mark.nightly)])
async def test_pip_fails_if_nothing_is_installable(node, isolation):
    async with node.interpreter(isolation=isolation) as python:
        assert "tree is not installable here" in await sh(python, "pip install tree", ok=False)


@pytest.mark.nightly
async def test_coverage_reports_only_the_projects_files(node, index):  # noqa: F811 - a fixture
    package = Path(coverage.__file__).parent
    files = {str(path.relative_to(package.parent)): path.read_text() for path in package.glob("*.py")}
    make_wheel(index, "coverage", files=files)
    async with node.interpreter(installable=["coverage"]) as session:
        await sh(
            session, "pip install coverage; mkdir /w; echo 'import b, csv, venv' >/w/a.py; touch /w/b.py"
        )
        report = await sh(session, "cd /w && python -m coverage run a.py && python -m coverage report")
    assert re.findall(r"(?m)^(\S+\.py) ", report) == ["a.py", "b.py"]


async def test_dependency_that_is_left_out_is_no_error(node, index):  # noqa: F811 - a fixture
    make_wheel(index, "pdfplumber", files={}, requires=["pypdfium2"])
    async with node.interpreter(installable=["pdfplumber"]) as session:
        said = await sh(session, "pip install pdfplumber")
    assert ("left out" in said, "ERROR" in said) == (True, False)
