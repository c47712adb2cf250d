"""The crawler tutorial prints its example. `tests/manual/test_crawler_recipes.py` follows the tutorial."""

import re

from manual_pages import DOCS, ROOT

CENTRAL = ROOT / "examples" / "crawler_central"
TEXT = (DOCS / "tutorials/tutorial.md").read_text(encoding="utf-8")
FILES = dict(re.findall(r"`(\w+\.py)`[^`]*:\n\n```python\n(.*?)^```$", TEXT, re.MULTILINE | re.DOTALL))


def test_tutorial_files_match_the_example():
    assert {path.name for path in CENTRAL.glob("*.py")} == FILES.keys()
    for name, content in FILES.items():
        assert content == (CENTRAL / name).read_text(encoding="utf-8"), name
