"""`ww new` creates projects and never overwrites files. `test_projects.py` runs the projects."""

import ast
import json
import re
import subprocess
import sys

import pytest

from wetware.admin.command_error import CommandError
from wetware.cli import new as new_module
from wetware.cli.new import go_sdk_directory, project_files, project_name

LANGUAGES = ["python", "go", "c"]


@pytest.mark.slow
@pytest.mark.parametrize("language", LANGUAGES)
def test_ww_new_creates_a_project_from_a_template(ww, tmp_path, language):
    done = ww("new", language, "first try", cwd=tmp_path)
    assert (done.returncode, done.stderr) == (0, b"")
    said = done.stdout.decode()
    assert said.startswith(f"created a {language} project in first try\n")
    for step in ("cd 'first try'", "ww run", "ww build", "--grant executor"):
        assert step in said
    project = tmp_path / "first try"
    assert len((project / "README.md").read_text().splitlines()) == 3
    for path in project.rglob("*"):
        assert "@NAME@" not in (path.read_text() if path.is_file() else "")


@pytest.mark.slow
@pytest.mark.parametrize("language", LANGUAGES)
def test_json_output_of_ww_new_lists_the_files_and_the_next_steps(ww, tmp_path, language):
    done = ww("new", "--json", language, tmp_path / "x")
    made = json.loads(done.stdout)
    assert made["path"] == str(tmp_path / "x")
    assert all((tmp_path / "x" / name).is_file() for name in made["files"])
    assert any(step.startswith("ww run") for step in made["steps"])


@pytest.mark.slow
@pytest.mark.parametrize(
    ("words", "offers"),
    [("ww n", "new"), ("ww new p", "python"), ("ww build --f", "--find-links"), ("ww build -", "--output")],
)
def test_shell_completion_offers_the_arguments_of_ww_new(ww, words, offers):
    variables = {"_WW_COMPLETE": "bash_complete", "COMP_WORDS": words, "COMP_CWORD": str(words.count(" "))}
    assert offers in ww(env=variables).stdout.decode()


@pytest.mark.slow
def test_existing_files_are_never_overwritten(ww, tmp_path):
    (tmp_path / "x").mkdir()
    (tmp_path / "x" / "notes").write_text("mine")
    done = ww("new", "python", tmp_path / "x")
    assert done.returncode == 1
    assert "is not empty; existing files are never overwritten" in done.stderr.decode()
    assert [path.name for path in (tmp_path / "x").iterdir()] == ["notes"]
    done = ww("new", "python", tmp_path / "x" / "notes")
    assert done.returncode == 2
    assert "is a file" in done.stderr.decode()


def test_project_created_in_an_existing_empty_folder_is_named_after_the_folder(ww, tmp_path):
    (tmp_path / "here").mkdir()
    done = ww("new", "c", ".", cwd=tmp_path / "here")
    assert done.returncode == 0
    assert "here.wasm" in (tmp_path / "here" / "README.md").read_text()
    assert b"cd " not in done.stdout


def test_missing_parent_folders_are_created(ww, tmp_path):
    assert ww("new", "python", tmp_path / "a" / "b").returncode == 0
    assert (tmp_path / "a" / "b" / "__main__.py").is_file()


def test_folder_without_a_usable_name_is_rejected(ww, tmp_path):
    done = ww("new", "go", tmp_path / "--")
    assert done.returncode == 2
    assert "cannot derive a project name" in done.stderr.decode()


@pytest.mark.parametrize(
    ("folder", "name"), [("a", "a"), ("My App!", "My-App"), ("x.y", "x-y"), ("_a_", "a")]
)
def test_project_name_is_derived_from_the_folder(tmp_path, folder, name):
    assert project_name(tmp_path / folder) == name


def test_python_templates_pass_lint(tmp_path):
    files = project_files("python", "x") | {
        f"c/{name}": text for name, text in project_files("c", "x").items()
    }
    sources = {name: text for name, text in files.items() if name.endswith(".py")}
    assert len(sources) == 4
    for name, text in sources.items():
        ast.parse(text)
        (tmp_path / name.replace("/", "_")).write_bytes(text)
    checked = subprocess.run(
        [sys.executable, "-m", "ruff", "check", "-q", "--isolated", "--line-length=110", str(tmp_path)],
        capture_output=True,
        text=True,
        timeout=60,
        check=False,
    )
    if "No module named ruff" not in checked.stderr:
        assert checked.returncode == 0, checked.stdout


def test_go_project_includes_the_sdk_and_its_requirements():
    files = project_files("go", "x")
    own = files["go.mod"].decode()
    assert own.startswith("module x\n")
    assert "replace ww => ./ww" in own
    required = re.findall(
        r"^\s*(?:require )?([\w./]+ v\S+)", (go_sdk_directory() / "go.mod").read_text(), re.MULTILINE
    )
    assert required
    assert all(each in own for each in required)
    assert files["go.sum"] == (go_sdk_directory() / "go.sum").read_bytes()
    assert {"ww/session.go", "ww/api/core.capnp.go"} <= set(files)


def test_missing_go_compiler_gives_a_warning(ww, tmp_path, monkeypatch):
    monkeypatch.setattr(new_module, "find_go", lambda: None)
    made = new_module.new.callback(language="go", directory=str(tmp_path / "x"))
    assert "no Go compiler was found: install Go" in made.warning
    assert made.output_blocks()[1].text == made.warning


def test_missing_sdk_is_reported(tmp_path, monkeypatch):
    monkeypatch.setattr(new_module.wetware, "__file__", str(tmp_path / "a" / "b" / "__init__.py"))
    with pytest.raises(CommandError, match="SDK is missing"):
        go_sdk_directory()


def test_wheel_includes_the_sdk_at_the_expected_path():
    import tomllib
    from pathlib import Path

    root = Path(__file__).parents[2]
    wheel = tomllib.loads((root / "pyproject.toml").read_text())["tool"]["hatch"]["build"]["targets"]["wheel"]
    assert {"src/wetware", "sdk/go"} <= set(wheel["only-include"])
    assert wheel["sources"].items() >= {"src": "", "sdk": "wetware/sdk"}.items()
