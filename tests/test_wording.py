"""The wording check of the linter step."""

import runpy
import shutil
from pathlib import Path

import pytest

CHECK = runpy.run_path(str(Path(__file__).parent.parent / "check_wording.py"))


@pytest.mark.parametrize(
    "text",
    [
        "Whoever holds the key answers.",
        "def test_it_is_built_anew():",
        "the size; None where it is unknown",
        "# returns False\n    # where it is closed",
        "{name!r} is no name of a volume",
        "`x` is\n    no pid",
        "MOST = 3",
        "sleep(_LOOK)",
        "timeout=PATIENCE",
    ],
)
def test_wording_check_rejects_non_standard_wording(text):
    assert len(CHECK["find_problems"](text)) == 1


@pytest.mark.parametrize(
    "text",
    [
        "There is no file, and there are no nodes.",
        "if there\n    is no parent",
        "The lease is no longer valid.",
        "The result is no larger than the input.",
        "The pid is not a number.",
        "None if it is unknown",
        "MAX_CALLS, LOOKUP_SECONDS, LEFTMOST",
    ],
)
def test_wording_check_accepts_standard_wording(text):
    assert CHECK["find_problems"](text) == []


def test_problems_in_a_folder_are_reported_with_file_and_line(tmp_path, capsys):
    (tmp_path / "clean.py").write_text("MAX_CALLS = 3\n")
    assert CHECK["main"]([str(tmp_path)]) == 0
    (tmp_path / "page.md").write_text("# Title\n\nIt starts anew.\n")
    assert CHECK["main"]([str(tmp_path)]) == 1
    assert capsys.readouterr().out.startswith(f"{tmp_path / 'page.md'}:3: 'anew'")


def test_a_missing_path_fails_the_check(tmp_path, capsys):
    assert CHECK["main"]([str(tmp_path / "moved")]) == 1
    assert "no such file or folder" in capsys.readouterr().out


def reported_files(root, names):
    """Check a copy of the script in a tree without git, in which each named file has a problem."""
    for name in names:
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).write_text("It starts anew.\n")
    script = runpy.run_path(str(shutil.copy(CHECK["__file__"], root)))
    return {Path(line.split(":")[0]).relative_to(root).as_posix() for line in script["check_path"](root)}


def test_every_kind_of_text_file_is_checked(tmp_path):
    names = {"a/b.py", "b.capnp", "sdk/c.go", "d.c.txt", "e.toml", "NOTICE", ".ci/run", ".github/f.yml"}
    assert reported_files(tmp_path, names) == names


def test_generated_folders_and_exempt_files_are_skipped(tmp_path):
    skipped = [".venv/a.py", "build/a.py", "dist/a.md", "env/pyvenv.cfg", "env/a.py", "a.wasm"]
    exempt = ["tests/test_wording.py", "tests/compat/data_v1/home/a.txt", "tests/capnp/version1.capnp"]
    checked = {"tests/compat/test_data.py", "docs/check_wording.py"}
    assert reported_files(tmp_path, [*skipped, *exempt, *checked]) == checked


def test_binary_files_are_skipped_and_other_encodings_are_checked(tmp_path):
    (tmp_path / "program").write_bytes(b"\0\xff anew")
    (tmp_path / "latin1.txt").write_bytes(b"caf\xe9 anew")
    (problem,) = CHECK["check_path"](tmp_path)
    assert problem.startswith(f"{tmp_path / 'latin1.txt'}:1:")


def test_without_arguments_the_whole_repository_is_checked(tmp_path, capsys):
    reported_files(tmp_path, ["new/package.py"])
    assert runpy.run_path(str(tmp_path / "check_wording.py"))["main"]([]) == 1
    assert "package.py:1: 'anew'" in capsys.readouterr().out
