"""Read the keys and tables of AUDITING.md, wherever its lines are wrapped."""

import re
from pathlib import Path

PAGE = Path(__file__).parents[2] / "AUDITING.md"


def guarantees(page: Path = PAGE) -> list[tuple[str | None, str]]:
    """Return the key of each guarantee, or None if it has none, and its text as one line."""
    text, heading, _ = page.read_text(encoding="utf-8").partition("\n## Memory safety\n")
    items = [" ".join(item.split()) for item in re.findall(r"(?m)^- (.*(?:\n+  .*)*)", text)]
    assert heading
    assert items
    return [(found[1] if (found := re.search(r" Key: `(\S+)`\.$", item)) else None, item) for item in items]


def invariants(page: Path = PAGE) -> list[tuple[str | None, str]]:
    """Return the key of each invariant of memory safety, or None if it has none, and its text."""
    return [(key.strip("`") or None, text) for text, key in table("Invariants", page)]


def table(heading: str, page: Path = PAGE) -> list[list[str]]:
    """Return the cells of each row of the table under a heading."""
    section = page.read_text(encoding="utf-8").partition(f"### {heading}\n")[2]
    rows = re.findall(r"(?m)^\|(.*)\|$", section.partition("\n#")[0])[2:]
    assert rows
    return [[cell.strip() for cell in row.split("|")] for row in rows]
