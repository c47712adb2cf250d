"""The distributions behind the extras: how they are packed, and how wetware uses them."""

import importlib
import json
import random
import re
import tomllib
import zipfile
from pathlib import Path

import data_package as packing
import pytest
from builder.recipe import read_recipes
from builder.system import BuildError
from tiny_wheels import make_wheel

from wetware.base.distribution.package_extras import COMPRESSION, EXTRAS
from wetware.packages import fetch
from wetware.packages.build import build
from wetware.packages.findings import Finding, Kind
from wetware.sandbox.packages import program_with_packages, script_with_packages
from wetware.wasm.python import command_files, data_package, module_code
from wetware.wasm.python.bundle import BundleError, unbundle
from wetware.wasm.python.compression import mentions_compression, with_compression

NATIVE = "cp314-cp314-wasi_0_0_0_wasm32"
MODULE = {"fast/_c.cpython-314-wasm32-wasi.so": b"\0asm"}


@pytest.fixture
def uninstalled(monkeypatch, tmp_path):
    """Hide the real extras, and fail if pip runs."""
    monkeypatch.setattr(data_package, "PACKAGE_NAME", "wetware_data_of_a_test")
    monkeypatch.setattr(fetch, "_pip", lambda *_: pytest.fail("pip was run"))
    monkeypatch.setenv("WW_CACHE", str(tmp_path / "cache"))
    module_code._packaged_entries.cache_clear()
    yield
    module_code._packaged_entries.cache_clear()


@pytest.fixture
def installed(uninstalled, monkeypatch, tmp_path):
    """Install two groups in different locations, and return the first one's folder."""
    first, second = (tmp_path / site / data_package.PACKAGE_NAME for site in ("first", "second"))
    wheels = [
        make_wheel(first / "wheels", "fast", "2.0", files=MODULE, tag=NATIVE),
        make_wheel(first / "wheels", "early", "3.0rc1", files={"early.py": ""}),
        make_wheel(first / "wheels", "wetware_compression", files={"_bz2.py": ""}, tag=NATIVE),
        make_wheel(first / "wheels", "lacking", files={}, requires=["fast>=3"]),
    ]
    needs = ["Fast>=1", 'other; sys_platform == "linux"', 'more; extra == "all"']
    top = [make_wheel(second / "wheels", "top", files={"top.py": ""}, requires=needs)]
    for root, own in ((first, wheels), (second, top)):
        (root / "index").mkdir()
        (root / "index/group.json").write_text(json.dumps(packing.dependency_index(own, wheels + top)))
        monkeypatch.syspath_prepend(root.parent)
    return first


def program(folder, requirements, source=""):
    path = folder / "app.py"
    path.write_text(f"# /// script\n# dependencies = {json.dumps(requirements)}\n# ///\n{source}")
    return [wheel.name for wheel in build(path).wheels]


def test_every_recipe_group_is_a_package_extra_and_install_hints_name_that_extra():
    recipes = [each for each in read_recipes().values() if each.group]
    compiled = {each.name: each.group for each in recipes if each.kind not in {"wheel", "programs"}}
    assert {name: EXTRAS.get(name) for name in compiled} == compiled
    project = tomllib.loads((Path(__file__).parents[2] / "pyproject.toml").read_text())["project"]
    for group in {each.group for each in recipes}:
        assert project["optional-dependencies"][group] == [f"wetware-{group}>=0.1"]


def test_recipes_ship_every_package_of_the_e2b_interpreter():
    recipes = [each for each in read_recipes().values() if each.group not in {"", "shell"}]
    wheels = [
        source.pypi.partition("-")[0] for each in recipes if each.kind == "wheel" for source in each.source
    ]
    shipped = {*map(data_package.package_name_of, wheels), *(each.name for each in recipes)}
    assert data_package.INTERPRETER_PACKAGES.keys() <= shipped


def test_the_base_group_is_always_built_and_unknown_groups_are_rejected():
    recipes = read_recipes()
    assert packing.chosen_groups([], recipes) == ["data"]
    assert set(packing.chosen_groups(["all"], recipes)) == {each.group for each in recipes.values()} - {""}
    with pytest.raises(BuildError, match="unknown group 'plot': choose from crypto, data"):
        packing.chosen_groups(["plot"], recipes)


def test_the_shell_is_built_without_the_base_group():
    assert packing.chosen_groups(["shell"], read_recipes()) == ["shell"]


def test_split_shell_requires_only_its_parts_which_all_have_the_licences(tmp_path):
    files = {f"wetware_data/shell/{number}": random.Random(number).randbytes(60_000) for number in range(2)}
    paths = packing.write_group(tmp_path, "shell", files, 110_000, {"licenses/git/COPYING": b"GPL"})
    required = []
    for path in paths:
        with zipfile.ZipFile(path) as wheel:
            info = {name.partition(".dist-info/")[2]: wheel.read(name) for name in wheel.namelist()}
        assert info["licenses/git/COPYING"] == b"GPL"
        required.append(re.findall(r"Requires-Dist: (.*)==", info["METADATA"].decode()))
    assert required == [["wetware", "wetware-shell-2"], ["wetware"]]


def test_upgrade_keeps_the_files_that_move_to_another_part(uninstalled, monkeypatch, tmp_path):
    root, site = data_package.PACKAGE_NAME, tmp_path / "site"
    monkeypatch.setattr(packing, "PACKAGE_NAME", root)
    monkeypatch.syspath_prepend(site)
    installed_paths = {}
    for commands in ("cde", "bcd"):  # the new file pushes `d` into the second part
        files = {f"{root}/shell/z{name}": random.Random(name).randbytes(40_000) for name in commands}
        files[f"{root}/shell/commands.json"] = json.dumps({name: f"z{name}" for name in commands}).encode()
        parts = packing.write_group(tmp_path, "shell", files, 110_000)
        assert len(parts) == 2
        for path in reversed(parts):  # as pip does it: dependencies first, and each after its uninstallation
            for name in installed_paths.get(path.name, ()):
                (site / name).unlink(missing_ok=True)
            with zipfile.ZipFile(path) as wheel:
                wheel.extractall(site)
                installed_paths[path.name] = wheel.namelist()
    importlib.invalidate_caches()
    found = {name: path.read_bytes() for name, path in command_files.shell_commands.__wrapped__().items()}
    assert found == {name: files[f"{root}/shell/z{name}"] for name in "bcd"}


def test_large_package_group_is_split_into_several_wheels_below_the_size_limit(tmp_path):
    files = {f"wetware_data/code/{number}": random.Random(number).randbytes(40_000) for number in range(5)}
    paths = packing.write_group(tmp_path, "science", files, max_bytes=110_000)
    assert [path.name.split("-")[0] for path in paths] == [
        f"wetware_science{end}" for end in ("", "_2", "_3")
    ]
    assert max(path.stat().st_size for path in paths) <= 110_000
    found = {}
    for path in paths:
        with zipfile.ZipFile(path) as wheel:
            found |= {re.sub(r"parts/[^/]+/", "", name): wheel.read(name) for name in wheel.namelist()}
    assert found.items() >= files.items()
    metadata = next(content for name, content in found.items() if name.endswith("METADATA")).decode()
    for name in ("wetware", "wetware-data", "wetware-science-2", "wetware-science-3"):
        assert f"Requires-Dist: {name}==" in metadata
    assert packing.write_group(tmp_path, "science", files) == list(tmp_path.iterdir())


@pytest.mark.parametrize(
    ("requirements", "expected"),
    [
        (["TOP"], ["fast", "top"]),
        (["fast >= 2", "early>=2.9"], ["early", "fast"]),
        (["fast>=2.0.1"], None),
        (["early>=3"], None),
        (["fast<3"], None),
        (["top[all]"], None),
        (["top", "jinja2"], None),
        (["lacking"], None),
    ],
)
def test_requirements_are_resolved_without_pip_only_if_the_installed_extras_satisfy_them(
    installed, requirements, expected
):
    found = data_package.resolve_to_installed_wheels(requirements)
    assert (found and [path.name.split("-")[0] for path in found]) == expected


def test_compression_package_is_added_if_a_program_has_native_code_or_uses_compression(installed, tmp_path):
    assert program(tmp_path, ["early"]) == ["early"]
    assert program(tmp_path, ["early"], "import lzma") == ["early", "wetware_compression"]
    assert program(tmp_path, ["top"]) == ["fast", "top", "wetware_compression"]
    assert program(tmp_path, [COMPRESSION]) == ["wetware_compression"]
    assert "_bz2.py" in unbundle(script_with_packages(b"import bz2", print))
    assert with_compression(["early"]) == ["early", COMPRESSION]
    assert with_compression(["fast"]) == ["fast"]
    assert [mentions_compression(text) for text in ("open('a.tar.xz')", "xz_plane = bzz")] == [True, False]


def test_missing_compression_package_is_an_error_only_if_explicitly_required(uninstalled, tmp_path):
    assert script_with_packages(b"import bz2", print) is None
    with pytest.raises(BundleError, match=r"not installed; wetware can build it.*make.py data data"):
        program(tmp_path, [COMPRESSION])


def test_error_for_a_native_package_names_the_extra_that_provides_it(uninstalled, tmp_path):
    error = fetch._error_for_pip_failure("", [], [Finding(Kind.NATIVE, "pandas", ">=2")])
    assert str(error).startswith("pandas>=2 has native code: wetware can build it for the sandbox: ")


def test_error_for_the_requirement_sklearn_suggests_scikit_learn(uninstalled, tmp_path):
    error = fetch._error_for_pip_failure("", [], [Finding(Kind.SOURCE, "sklearn")])
    assert "ask for the package scikit-learn" in str(error)


async def test_installing_an_extra_rebuilds_cached_programs(installed, monkeypatch):
    before = await program_with_packages(["early"])
    make_wheel(installed / "wheels", "later", files={})
    monkeypatch.setattr("wetware.sandbox.packages._program_paths", {})
    assert await program_with_packages(["early"]) != before


def test_packaged_bytecode_is_used_only_if_the_source_is_identical(installed):
    source = "é = 1".encode()
    (installed / "bytecode").mkdir()
    (installed / "bytecode/a.code").write_bytes(module_code.encode_packaged_bytecode({source: b"code"}))
    (installed / "bytecode/damaged.code").write_bytes(b"")
    files = {"same.py": source.decode("latin-1").encode(), "other.py": b"e = 1"}
    modules = module_code.ModuleBytecodeCache(None, "", None, set(), files)

    class Process:
        def call_on_loop(self, _request):
            pass

    assert [modules.request_code(Process(), name) for name in files] == [b"code", None]
