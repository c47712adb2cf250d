"""The wording check of the linter step."""

import runpy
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
def test_non_standard_forms_are_rejected(text):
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
def test_standard_forms_are_accepted(text):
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
