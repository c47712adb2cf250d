"""Lets the examples import their sibling modules, as they do when run as programs."""

import sys
from pathlib import Path

EXAMPLES = Path(__file__).parents[2] / "examples"
for folder in ("actors", "site", "crawler", "crawler/crawler_worker"):
    sys.path.append(str(EXAMPLES / folder))
