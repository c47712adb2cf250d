"""A worker that fetches pages, and returns their links."""

import contextlib
import sys
from html.parser import HTMLParser
from http.client import HTTPException
from urllib.parse import urldefrag, urljoin
from urllib.request import urlopen


class Links(HTMLParser):
    """An HTML parser that collects links."""

    def __init__(self, url: str, text: str) -> None:
        super().__init__()
        self.url = url
        self.found: list[str] = []
        self.feed(text)

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        target = dict(reversed(attrs)).get("href")  # if href is repeated, the first one wins
        if tag == "a" and target:
            with contextlib.suppress(ValueError):  # skip invalid URLs
                self.found.append(urldefrag(urljoin(self.url, target.strip())).url)


class Worker:
    def links(self, url: str) -> list[str]:
        try:
            with urlopen(url, timeout=5) as page:
                return Links(page.url, page.read(1_000_000).decode("utf-8", "replace")).found
        except (OSError, ValueError, HTTPException) as error:
            print(f"{url}: {error}")
            return []


if __name__ == "__main__":
    print(len(Worker().links(sys.argv[1])), "links")
