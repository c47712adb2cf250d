"""Each block that is marked `run` succeeds, and every other Python block of a lesson has a test."""

import ast
import shlex
from pathlib import Path

import pytest
from guests_fixtures import PYTHON_GUESTS
from manual_pages import DOCS, ROOT, all_blocks, blocks_at, needs_recipe
from manual_reader import open_reader


def marks_of(block):
    return PYTHON_GUESTS if block.document.name == "README.md" else [*PYTHON_GUESTS, pytest.mark.slow]


RUNNABLE = [block for block in all_blocks() if block.is_runnable]


@pytest.mark.parametrize(
    "block", [pytest.param(each, id=each.place, marks=marks_of(each)) for each in RUNNABLE]
)
def test_runnable_block_succeeds(block):
    with open_reader(ROOT) as reader:
        if block.language == "python":
            reader.python(block.code)
        else:
            reader.sh(f"sh -euc {shlex.quote(block.code)}")


def test_documentation_has_runnable_blocks_in_python_and_shell_only():
    assert {block.language for block in RUNNABLE} == {"python", "sh"}


def recipe_links():
    """Return the arguments of all `recipe` marks in this folder."""
    return [
        argument.value
        for path in Path(__file__).parent.glob("test_*.py")
        for node in ast.walk(ast.parse(path.read_text(encoding="utf-8")))
        if isinstance(node, ast.Call) and ast.unparse(node.func) == "pytest.mark.recipe"
        for argument in node.args
    ]


def test_every_python_block_of_the_tutorials_and_guides_has_a_test():
    lessons = {ROOT / "README.md", *DOCS.glob("tutorials/*.md"), *DOCS.glob("guides/*.md")}
    tested = {block for link in recipe_links() for block in blocks_at(link)}
    wanted = [block for block in all_blocks() if block.document in lessons and needs_recipe(block)]
    assert [block.place for block in wanted if block not in tested] == []


def test_every_recipe_names_a_section_with_a_python_block():
    assert [link for link in recipe_links() if not any(map(needs_recipe, blocks_at(link)))] == []
