"""The module that snippets import as `IPython.display`."""

from __future__ import annotations

import base64
import html
import os
from functools import partial
from pathlib import Path
from typing import Final

from wetware.guest.display import display

__all__ = [
    "HTML",
    "JSON",
    "SVG",
    "Audio",
    "Code",
    "DisplayObject",
    "FileLink",
    "IFrame",
    "Image",
    "Javascript",
    "Latex",
    "Markdown",
    "Math",
    "Pretty",
    "Video",
    "clear_output",
    "display",
    "display_html",
    "display_json",
    "display_latex",
    "display_markdown",
    "display_png",
    "display_svg",
    "update_display",
]

_IMAGE_TYPES: Final = {b"\xff\xd8": "image/jpeg", b"GI": "image/gif", b"RI": "image/webp"}
"""The media types other than PNG, by the first two bytes of an image."""


class DisplayObject:
    """Content to display: given directly, as a file, or as a URL, which is only linked to."""

    media_type = "text/plain"

    def __init__(
        self,
        data: object = None,
        url: str | None = None,
        filename: str | os.PathLike[str] | None = None,
        **_options: object,
    ) -> None:
        if isinstance(data, str) and data.startswith(("http://", "https://")) and len(data.split()) == 1:
            data, url = None, data
        elif isinstance(data, os.PathLike) or (isinstance(data, str) and self._is_file_name(data)):
            filename = data
        self.url, self.filename = url, filename
        self.data = data if filename is None else self._read(Path(filename))

    def _is_file_name(self, text: str) -> bool:
        return os.path.isfile(text)  # noqa: PTH113 - `Path` may raise for a long text

    def _read(self, path: Path) -> object:
        return path.read_text(encoding="utf-8")

    def _repr_mimebundle_(self, **_options: object) -> dict[str, object]:
        if self.data is None and self.url:
            return {"text/html": '<a href="{0}">{0}</a>'.format(html.escape(self.url))}
        return self._forms()

    def _forms(self) -> dict[str, object]:
        return {self.media_type: self.data}

    def __repr__(self) -> str:
        if self.data is not None and self.media_type.endswith(("plain", "markdown", "latex", "json")):
            return str(self.data)
        return f"<IPython.display.{type(self).__name__} {self.filename or self.url or 'object'}>"


class HTML(DisplayObject):
    """An HTML fragment."""

    media_type = "text/html"


class Markdown(DisplayObject):
    """Markdown text."""

    media_type = "text/markdown"


class Latex(DisplayObject):
    """LaTeX text."""

    media_type = "text/latex"


class Math(Latex):
    """A LaTeX formula."""

    def _forms(self) -> dict[str, object]:
        return {self.media_type: f"$\\displaystyle {str(self.data).strip('$')}$"}


class SVG(DisplayObject):
    """An SVG image."""

    media_type = "image/svg+xml"


class JSON(DisplayObject):
    """A list or a dictionary."""

    media_type = "application/json"


class Javascript(DisplayObject):
    """JavaScript source."""

    media_type = "application/javascript"


class _Media(DisplayObject):
    """Binary content: bytes, base64 text or a file."""

    def _is_file_name(self, text: str) -> bool:
        return "." in text or super()._is_file_name(text)  # base64 has no dots; a missing file must raise

    def _read(self, path: Path) -> object:
        return path.read_bytes()

    def _content(self) -> bytes:
        if isinstance(self.data, bytes | bytearray | memoryview):
            return bytes(self.data)
        if isinstance(self.data, str):
            return base64.b64decode(self.data)
        raise TypeError(f"cannot display a {type(self.data).__name__}: pass bytes or a file name")

    def _forms(self) -> dict[str, object]:
        import mimetypes

        return {mimetypes.guess_type(self.filename or "")[0] or self.media_type: self._content()}


class Image(_Media):
    """A PNG, JPEG, GIF or WebP image."""

    media_type = "image/png"

    def _forms(self) -> dict[str, object]:
        content = self._content()
        return {_IMAGE_TYPES.get(content[:2], self.media_type): content}


class Audio(_Media):
    """An audio file."""

    media_type = "audio/wav"


class Video(_Media):
    """A video file."""

    media_type = "video/mp4"


class FileLink(DisplayObject):
    """A path or a URL, shown as text. A new file is returned with the result anyway."""

    def __init__(self, path: object = "", *_given: object, src: object = "", **_options: object) -> None:
        super().__init__()
        self.data = str(path or src)


def clear_output(wait: bool = False) -> None:
    """Do nothing: a result keeps all output."""


def _display_as(media_type: str, *values: object, raw: bool = False, **_options: object) -> None:
    display(*({media_type: value} if raw else value for value in values), raw=raw)


Code = Pretty = DisplayObject
IFrame = FileLink
update_display = display
display_html, display_json, display_latex, display_markdown, display_png, display_svg = (
    partial(_display_as, kind.media_type) for kind in (HTML, JSON, Latex, Markdown, Image, SVG)
)
