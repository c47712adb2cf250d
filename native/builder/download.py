"""Downloads pinned files from pip's package index and from a Debian mirror."""

from __future__ import annotations

import functools
import html
import os
import re
from pathlib import Path
from typing import TYPE_CHECKING, Any
from urllib.parse import unquote, urljoin, urlsplit

from builder.system import BuildError, locked, say, sha256_of

if TYPE_CHECKING:
    from builder.recipe import Source

APT = Path("/etc/apt")
DEBIAN_MIRROR = "https://deb.debian.org/debian"
DEBIAN_SNAPSHOTS = "https://snapshot.debian.org"
"""Keeps every file that Debian has published, by its SHA-1. Mirrors drop a version when it is replaced."""
CHUNK_BYTES = 1 << 20


@functools.cache
def _pip() -> tuple[Any, list[str]]:
    """Return pip's HTTP session and index URLs, so that its proxy, certificates and credentials apply."""
    try:
        from pip._internal.commands import create_command
    except ImportError as error:
        raise BuildError("sources are downloaded with pip, which is missing: python -m ensurepip") from error
    command: Any = create_command("download")
    options, _ = command.parse_args([])
    options.cache_dir = None  # the downloads folder is the cache
    indexes = [] if options.no_index else [options.index_url, *options.extra_index_urls]
    return command._build_session(options), indexes  # noqa: SLF001 - pip has no public API


def _pypi_url(file_name: str) -> str:
    session, indexes = _pip()
    project = re.sub(r"[-_.]+", "-", re.split(r"-(?=\d)", file_name)[0]).lower()
    for index in indexes:
        page = session.get(f"{index.rstrip('/')}/{project}/", headers={"Accept": "text/html"})
        for link in re.findall(r"""href=["']([^"']+)""", page.text if page.ok else ""):
            url = urljoin(page.url, html.unescape(link))
            if unquote(urlsplit(url).path).endswith(f"/{file_name}"):
                return url
    raise BuildError(f"pip's package index has no file {file_name}")


def debian_mirror() -> str:
    """Return the URL of a Debian mirror: `WW_DEBIAN_MIRROR`, else apt's first one, else the main one."""
    if mirror := os.environ.get("WW_DEBIAN_MIRROR"):
        return mirror.rstrip("/")
    for path in [APT / "sources.list", *sorted(APT.glob("sources.list.d/*"))]:
        text = path.read_text(encoding="utf-8", errors="replace") if path.is_file() else ""
        if found := re.search(r"(?m)^(?:deb|URIs:)[^#\n]*?(https?://[^/\s]+/debian)/?(?:\s|$)", text):
            return found[1]
    return DEBIAN_MIRROR


def _fetch(url: str, path: Path) -> None:
    # Otherwise a server could label a .tar.gz as gzip-encoded, and it would be decompressed.
    with _pip()[0].get(url, stream=True, headers={"Accept-Encoding": "identity"}) as response:
        response.raise_for_status()
        with path.open("wb") as file:
            file.writelines(response.iter_content(CHUNK_BYTES))


def _fetch_source(source: Source, path: Path) -> None:
    try:
        _fetch(
            _pypi_url(source.pypi) if source.pypi else f"{debian_mirror()}/pool/main/{source.debian}", path
        )
    except (OSError, BuildError) as error:
        if not source.snapshot:
            raise
        say(f"{error}; trying {DEBIAN_SNAPSHOTS}")
        _fetch(f"{DEBIAN_SNAPSHOTS}/file/{source.snapshot}", path)


def download(source: Source, folder: Path, *, verify: bool = True) -> Path:
    """Return the path of a source's file in `folder`, downloading it if necessary.

    Raises:
        BuildError: The download failed, or the file does not have the pinned hash.
    """
    path = folder / source.file_name
    with locked(folder / f".{path.name}.lock", path.name):
        if not path.exists():
            say(f"downloading {path.name}")
            partial = path.with_name(f".{path.name}.part")
            try:
                _fetch_source(source, partial)
            except (OSError, BuildError) as error:
                raise BuildError(
                    f"cannot download {path.name}: {error}\ntry again, or put the file into {folder}"
                ) from error
            partial.replace(path)
        if verify and (found := sha256_of(path)) != source.sha256:
            if not source.sha256:
                raise BuildError(f'{path.name} is not pinned: check it, then add sha256 = "{found}"')
            path.unlink()  # otherwise a damaged download would fail every later build
            raise BuildError(
                f"{path.name} has the SHA-256 {found}, but the recipe pins {source.sha256}; "
                "the file was deleted, so try again"
            )
    return path
