"""The pictures and tables of a snippet: what it shows as it would in a notebook.

Rules that hold here:

1. The class of a value says in which forms it shows itself (`_repr_html_` and others), as for IPython.
2. A form that fails is told on standard error, and the others are shown.
"""

from __future__ import annotations

import base64
import builtins
import json
import sys
from typing import Any, Final

from wetware.base import plain_data

__all__ = ["display", "install", "keep", "restore", "show", "taken"]

_FORMS: Final = {
    "_repr_html_": "text/html",
    "_repr_svg_": "image/svg+xml",
    "_repr_png_": "image/png",
    "_repr_jpeg_": "image/jpeg",
    "_repr_markdown_": "text/markdown",
    "_repr_latex_": "text/latex",
}
_BINARY: Final = ("image/png", "image/jpeg")
_shown: Final[list[dict[str, str | bytes]]] = []


def _as_sent(media_type: str, content: Any) -> str | bytes:
    """Text or bytes, whichever the type has: IPython takes images in base64, too, and JSON as data."""
    if media_type in _BINARY:
        return base64.b64decode(content) if isinstance(content, str) else bytes(content)
    return content if isinstance(content, str) else json.dumps(content)


def _forms(value: object) -> dict[str, str | bytes]:
    """The forms of a value besides plain text, by media type."""
    forms: dict[str, str | bytes] = {}
    for method in ("_repr_mimebundle_", *_FORMS):
        function = getattr(type(value), method, None)
        if not callable(function):
            continue
        try:
            found = function(value)
            if isinstance(found, tuple):  # its second part says how to show it
                found = found[0]
            if not isinstance(found, dict):
                found = {_FORMS.get(method, "text/plain"): found}
            for media_type, content in found.items():
                if content is not None and media_type != "text/plain":
                    forms.setdefault(str(media_type), _as_sent(media_type, content))
        except Exception as error:  # noqa: BLE001 - whatever a class of the snippet's raises
            said = f"{type(value).__name__}.{method} has failed: {type(error).__name__}: {error}"
            print(said, file=sys.stderr)  # noqa: T201 - for whoever runs the snippet
    return forms


def keep(value: object) -> bool:
    """Have a value shown in all forms that it has; whether there are any."""
    if forms := _forms(value):
        _shown.append(forms)
    return bool(forms)


def display(*values: object, **_options: object) -> None:
    """Print values, and show them in the result's `display`: the function of that name in notebooks."""
    for value in values:
        print(repr(value))  # noqa: T201 - as notebooks without pictures do
        keep(value)


def show(value: object, *_arguments: object, **_options: object) -> None:
    """Show a figure: what its own `show` does here."""
    if getattr(builtins, "display", None) is not display:
        said = "a program shows no figures: write it to a file"
        print(f"{type(value).__name__}.show: {said}", file=sys.stderr)  # noqa: T201 - for the program's user
    elif not keep(value):
        print(repr(value))  # noqa: T201 - as `display`


def taken(most: int) -> tuple[list[dict[str, str | bytes]], int]:
    """The values shown since the last call, up to so many bytes; and the size of all of them."""
    fitting, total = [], 0
    for forms in _shown:
        total += len(plain_data.encode(forms))
        if total <= most:
            fitting.append(forms)
    _shown.clear()
    return fitting, total


def restore(shown: list[dict[str, str | bytes]]) -> None:
    """Put back values that `taken` has returned, ahead of those shown since."""
    _shown[:0] = shown


def install() -> None:
    """Give snippets `display`, as notebooks have it."""
    builtins.display = display  # type: ignore[attr-defined]  # it is new
