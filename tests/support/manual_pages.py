"""Finds the documents, and the code blocks in them."""

import re
import textwrap
from dataclasses import dataclass
from pathlib import Path

ROOT = Path(__file__).parents[2]
DOCS = ROOT / "docs"
DOCUMENTS = sorted([*ROOT.glob("*.md"), *DOCS.glob("**/*.md")])
FENCE = re.compile(r"^```(\S*)( run)?\n(.*?)^```$", re.MULTILINE | re.DOTALL)
_HEADING_OR_FENCE = re.compile(rf"{FENCE.pattern}|^#+ ([^\n]+)$", FENCE.flags)


@dataclass(frozen=True)
class Block:
    """A code block.

    Attributes:
        section: the anchor of the heading above it.
        is_runnable: whether it is marked `run`, and so needs no preparation.
    """

    document: Path
    section: str
    line: int
    language: str
    is_runnable: bool
    code: str

    @property
    def place(self):
        return f"{self.document.relative_to(ROOT)}:{self.line}"

    @property
    def commands(self):
        """The script that a `console` block shows after its prompts, without the output."""
        return "".join(re.findall(r"(?m)^\$ ((?:.*\\\n)*.*\n)", self.code))

    def inside(self, program):
        """Return a program in which this block replaces the line `BLOCK`, with that line's indentation."""
        filled, count = re.subn(
            r"(?m)^( *)BLOCK\n",
            lambda found: textwrap.indent(self.code, found[1]),
            textwrap.dedent(program),
            count=1,
        )
        assert count == 1, "the program has no line BLOCK"
        return filled

    def is_in(self, text):
        """Return True if the text contains this block unchanged, except for its indentation."""
        return _without_indentation(self.code) in _without_indentation(text)


def _without_indentation(text):
    return "".join(f"\n{line.strip()}" for line in text.splitlines() if line.strip()) + "\n"


def anchor_of(heading):
    """Return the anchor that GitHub and the site derive from a heading."""
    return re.sub(r"[^\w -]", "", heading.lower()).replace(" ", "-")


def blocks_of(document):
    text = document.read_text(encoding="utf-8")
    section = ""
    for found in _HEADING_OR_FENCE.finditer(text):
        if found[4]:
            section = anchor_of(found[4])
        else:
            line = text.count("\n", 0, found.start()) + 1
            yield Block(document, section, line, found[1], bool(found[2]), found[3])


def all_blocks():
    return [block for document in DOCUMENTS for block in blocks_of(document)]


def blocks_at(link):
    """Return the blocks of a page, such as "guides/jobs.md", or of the section that follows a `#`."""
    page, _, section = link.partition("#")
    return [block for block in blocks_of((DOCS / page).resolve()) if section in {"", block.section}]


def needs_recipe(block):
    """Return True for a Python block that a test must prepare for: see `tests/manual/conftest.py`."""
    return block.language == "python" and not block.is_runnable
