"""A build of guest packages reports all missing prerequisites before it starts."""

import dataclasses
import re

import build as build_command
import data_package as packing
import pytest
from builder import download, prerequisites, steps
from builder.recipe import read_recipes
from builder.system import BuildError, write_if_changed
from builder.workspace import BASE_TOOLS, MESON, Workspace


@pytest.fixture
def workspace(monkeypatch, tmp_path):
    """Return an empty workspace on a machine without programs, other Pythons or a Debian mirror."""
    for name in ("PATH", "WW_BUILD_DIR", "WW_BUILD_WHEELS"):
        monkeypatch.setenv(name, str(tmp_path / name))
    for name in ("WW_DEBIAN_MIRROR", "WW_BUILD_PYTHON"):
        monkeypatch.delenv(name, raising=False)
    monkeypatch.setattr(download, "APT", tmp_path / "apt")
    monkeypatch.setattr("sys.executable", str(program(tmp_path / "python", "echo 3.15")))
    for command in (packing, build_command):
        monkeypatch.setattr(command, "build", lambda recipe, *_: pytest.fail(f"{recipe.name} was started"))
    return Workspace.from_environment()


def program(path, script=""):
    write_if_changed(path, f"#!/bin/sh\n{script}\n", 0o755)
    return path


@pytest.mark.slow
@pytest.mark.parametrize(("command", "name"), [(packing, "science"), (build_command, "scipy")])
def test_all_missing_prerequisites_are_reported_before_the_first_recipe(workspace, command, name):
    with pytest.raises(BuildError) as raised:
        command.main([name])
    for part in (
        "the program f2c, for lapack",
        "sudo apt install f2c patch pkg-config ",
        "uv python install 3.14",
    ):
        assert part in str(raised.value)


@pytest.mark.slow
def test_check_passes_once_everything_is_installed(workspace, tmp_path):
    for name in ("f2c", "gcc", "make", "patch", "perl", "pkg-config", "python3.14", "cargo"):
        program(tmp_path / "PATH" / name, "echo 3.14")
    program(
        tmp_path / "PATH" / "rustc", f'case $1 in --version) echo rustc 1.95.0;; *) echo "{tmp_path}";; esac'
    )
    prerequisites.check_prerequisites(list(read_recipes().values()), workspace)


@pytest.mark.parametrize(("version", "library"), [("1.92.0", "."), ("1.93.1", "missing")])
def test_old_rust_or_its_missing_target_is_reported(workspace, tmp_path, version, library):
    script = f'case $1 in --version) echo rustc {version};; *) echo "{tmp_path / library}";; esac'
    for name in ("cargo", "rustc"):
        program(tmp_path / "PATH" / name, script)
    with pytest.raises(
        BuildError, match=r"rustup toolchain install 1\.93 --target wasm32-unknown-emscripten"
    ):
        prerequisites.check_prerequisites([read_recipes()["bcrypt"]], workspace)


def test_python_without_ensurepip_is_reported(workspace, tmp_path):
    program(tmp_path / "python", "exit 1")
    with pytest.raises(BuildError, match="sudo apt install python3-venv"):
        prerequisites.check_prerequisites([read_recipes()["regex"]], workspace)


def test_existing_tools_need_no_python(workspace):
    recipe = dataclasses.replace(read_recipes()["zlib"], python="3.14")
    program(workspace.tools("3.14") / "pip")
    prerequisites.check_prerequisites([recipe], workspace)


@pytest.mark.slow
def test_recipe_that_is_up_to_date_needs_nothing(workspace, monkeypatch):
    recipes = read_recipes()
    stamp = steps._build_fingerprint(recipes["lapack"], recipes)
    write_if_changed(workspace.root / "lapack" / steps.DONE_STAMP, stamp)
    monkeypatch.setattr(build_command, "build", steps.build)
    build_command.main(["--no-deps", "lapack"])


def test_every_source_and_tool_is_pinned_and_outlasts_the_mirrors():
    recipes = read_recipes().values()
    sources = [each for recipe in recipes for each in recipe.source if not each.local]
    assert [each for each in sources if len(each.sha256) != 64] == []
    assert [each for each in sources if each.debian and len(each.snapshot) != 40] == []
    tools = [*BASE_TOOLS, MESON, *(each for recipe in recipes for each in recipe.tools)]
    assert [each for each in tools if not re.fullmatch(r"[\w-]+==[\w.]+(; python_version .*)?", each)] == []
