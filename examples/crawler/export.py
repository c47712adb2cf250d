"""Export the results as GraphML, for graph tools, and as JSON Lines with one page per line.

python examples/crawler/export.py build/crawl/crawl.sqlite
"""

import json
import sqlite3
import sys
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path
from xml.sax.saxutils import escape

__all__ = ["export"]

_FIELDS = {"url": "string", "status": "int", "depth": "int", "place": "string", "fetched_at": "double"}
_PAGES = """
SELECT pages.number, url, status, depth, place, fetched_at FROM pages JOIN workers ON worker = workers.number
ORDER BY pages.number
"""
_LINKS = """
SELECT source, target FROM links JOIN pages ON target = number
WHERE status IS NOT NULL ORDER BY source, target
"""


def graphml(database: sqlite3.Connection) -> Iterator[str]:
    """Yield GraphML for the requested pages and the links between them."""
    yield '<?xml version="1.0" encoding="UTF-8"?>\n<graphml xmlns="http://graphml.graphdrawing.org/xmlns">\n'
    for name, kind in _FIELDS.items():
        yield f'<key id="{name}" for="node" attr.name="{name}" attr.type="{kind}"/>\n'
    yield '<graph edgedefault="directed">\n'
    for number, *values in database.execute(_PAGES):
        data = "".join(
            f'<data key="{name}">{escape(str(value))}</data>'
            for name, value in zip(_FIELDS, values, strict=True)
        )
        yield f'<node id="{number}">{data}</node>\n'
    for source, target in database.execute(_LINKS):
        yield f'<edge source="{source}" target="{target}"/>\n'
    yield "</graph>\n</graphml>\n"


def json_lines(database: sqlite3.Connection) -> Iterator[str]:
    """Yield a JSON line for each requested page, with the URLs that it links to."""
    targets = "SELECT url FROM links JOIN pages ON target = number WHERE source = ? ORDER BY target"
    for number, *values in database.execute(_PAGES).fetchall():
        links = [url for (url,) in database.execute(targets, (number,))]
        page = dict(zip(_FIELDS, values, strict=True)) | {"links": links}
        yield json.dumps(page, ensure_ascii=False) + "\n"


def export(path: Path) -> list[Path]:
    """Write both exports next to a database, and return their paths."""
    written = []
    with closing(sqlite3.connect(path)) as database:
        for suffix, write in ((".graphml", graphml), (".jsonl", json_lines)):
            target = path.with_suffix(suffix)
            with target.open("w", encoding="utf-8") as file:
                file.writelines(write(database))
            written.append(target)
    return written


if __name__ == "__main__":
    for name in sys.argv[1:]:
        print(*export(Path(name)), sep="\n")
