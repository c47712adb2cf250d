"""A build of guest packages reports all missing prerequisites before it starts."""

import dataclasses

import build as build_command
import data_package as packing
import pytest
from builder import download, prerequisites, steps
from builder.recipe import read_recipes
from builder.system import BuildError, write_if_changed
from builder.workspace import Workspace


@pytest.fixture
def workspace(monkeypatch, tmp_path):
    """Return an empty workspace on a machine without programs, other Pythons or a Debian mirror."""
    for name in ("PATH", "WW_BUILD_DIR", "WW_BUILD_WHEELS"):
        monkeypatch.setenv(name, str(tmp_path / name))
    for name in ("WW_DEBIAN_MIRROR", "WW_BUILD_PYTHON"):
        monkeypatch.delenv(name, raising=False)
    monkeypatch.setattr(download, "APT", tmp_path / "apt")
    monkeypatch.setattr("sys.executable", str(program(tmp_path / "python", "echo 3.11")))
    for command in (packing, build_command):
        monkeypatch.setattr(command, "build", lambda recipe, *_: pytest.fail(f"{recipe.name} was started"))
    return Workspace.from_environment()


def program(path, script=""):
    write_if_changed(path, f"#!/bin/sh\n{script}\n", 0o755)
    return path


@pytest.mark.parametrize(("command", "name"), [(packing, "science"), (build_command, "scipy")])
def test_all_missing_prerequisites_are_reported_before_the_first_recipe(workspace, command, name):
    with pytest.raises(BuildError) as raised:
        command.main([name])
    for part in (
        "the program f2c, for lapack",
        "sudo apt install f2c patch pkg-config ",
        "uv python install 3.14",
        "export WW_DEBIAN_MIRROR=",
    ):
        assert part in str(raised.value)


def test_check_passes_once_everything_is_installed(workspace, tmp_path, monkeypatch):
    for name in ("f2c", "gcc", "make", "patch", "pkg-config", "python3.14"):
        program(tmp_path / "PATH" / name, "echo 3.14")
    monkeypatch.setenv("WW_DEBIAN_MIRROR", "mirror")
    prerequisites.check_prerequisites(list(read_recipes().values()), workspace)


def test_python_without_ensurepip_is_reported(workspace, tmp_path):
    program(tmp_path / "python", "exit 1")
    with pytest.raises(BuildError, match="sudo apt install python3-venv"):
        prerequisites.check_prerequisites([read_recipes()["regex"]], workspace)


def test_existing_downloads_and_tools_need_no_mirror_and_no_python(workspace):
    recipe = dataclasses.replace(read_recipes()["zlib"], python="3.14")
    program(workspace.tools("3.14") / "pip")
    write_if_changed(workspace.root / "downloads" / recipe.source[0].file_name, "")
    prerequisites.check_prerequisites([recipe], workspace)


def test_recipe_that_is_up_to_date_needs_nothing(workspace, monkeypatch):
    recipes = read_recipes()
    stamp = steps._build_fingerprint(recipes["lapack"], recipes)
    write_if_changed(workspace.root / "lapack" / steps.DONE_STAMP, stamp)
    monkeypatch.setattr(build_command, "build", steps.build)
    build_command.main(["--no-deps", "lapack"])


def test_shell_needs_no_debian_mirror(workspace, tmp_path):
    for name in ("gcc", "make", "patch"):
        program(tmp_path / "PATH" / name)
    prerequisites.main("shell")
    with pytest.raises(BuildError, match="Debian mirror"):
        prerequisites.main("data")
