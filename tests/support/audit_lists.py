"""Read the lists and tables of AUDITING.md, wherever its lines are wrapped."""

import re
from pathlib import Path

PAGE = Path(__file__).parents[2] / "AUDITING.md"


def named_tests(text):
    """Return the names of the test functions and test files in a text."""
    return set(re.findall(r"\btest_\w+(?:\.py)?", text))


def is_named(item, names):
    """Return whether a case's function or file is among `names`."""
    return item.originalname in names or item.path.name in names


def guarantees(page=PAGE):
    """Return each guarantee as one line, without emphasis and link targets."""
    text, heading, _ = page.read_text(encoding="utf-8").partition("\n## Memory safety\n")
    items = re.findall(r"(?m)^- (.*(?:\n+  .*)*)", text)
    assert heading
    assert items
    lines = (" ".join(item.replace("**", "").split()) for item in items)
    return [re.sub(r"\[(.+?)\]\(.+?\)", r"\1", line) for line in lines]


def table(heading):
    """Return the cells of each row of the table under a heading."""
    section = PAGE.read_text(encoding="utf-8").partition(f"### {heading}\n")[2]
    rows = re.findall(r"(?m)^\|(.*)\|$", section.partition("\n#")[0])[2:]
    assert rows
    return [[cell.strip() for cell in row.split("|")] for row in rows]
