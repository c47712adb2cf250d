"""Rich output of snippets: images, tables and charts, as in a notebook.

Invariants:

1. As in IPython, a value's class defines its representations (`_repr_html_` and others).
2. A representation that fails is reported on standard error, and the others are still shown.
"""

from __future__ import annotations

import base64
import builtins
import contextlib
import json
import sys
from typing import TYPE_CHECKING, Any, Final

from wetware.base.values import plain_data

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Mapping

__all__ = [
    "display",
    "has_queued_values",
    "install",
    "queue_display",
    "requeue_values",
    "show",
    "take_queued_values",
]

_REPR_METHODS: Final = {
    "_repr_html_": "text/html",
    "_repr_svg_": "image/svg+xml",
    "_repr_png_": "image/png",
    "_repr_jpeg_": "image/jpeg",
    "_repr_markdown_": "text/markdown",
    "_repr_latex_": "text/latex",
    "_repr_json_": "application/json",
    "_repr_javascript_": "application/javascript",
    "_repr_pdf_": "application/pdf",
}
_MIME_BUNDLE_METHOD: Final = "_repr_mimebundle_"
_BINARY_MEDIA_TYPES: Final = ("image/png", "image/jpeg", "image/gif", "image/webp", "application/pdf")
_display_queue: Final[list[dict[str, str | bytes]]] = []


def _to_text_or_bytes(media_type: str, content: Any) -> str | bytes:
    """Convert content to text or bytes, by media type.

    IPython also accepts base64 images and JSON objects.
    """
    if media_type in _BINARY_MEDIA_TYPES:
        return base64.b64decode(content) if isinstance(content, str) else bytes(content)
    if isinstance(content, bytes | bytearray | memoryview):
        is_text = media_type.startswith("text/") or media_type.endswith(("xml", "json"))
        return bytes(content).decode() if is_text else bytes(content)
    return content if isinstance(content, str) else json.dumps(content)


@contextlib.contextmanager
def _print_and_suppress_errors(origin: str) -> Iterator[None]:
    """Print any exception to standard error and continue, so that other representations are still shown."""
    try:
        yield
    except NotImplementedError:  # IPython's convention for a missing representation
        pass
    except Exception as error:  # noqa: BLE001 - user code may raise anything
        print(f"{origin} has failed: {type(error).__name__}: {error}", file=sys.stderr)  # noqa: T201 - as above


def _add_representations(forms: dict[str, str | bytes], bundle: Mapping[str, Any], origin: str) -> None:
    for media_type, content in bundle.items():
        if content is not None and media_type != "text/plain":
            with _print_and_suppress_errors(origin):
                forms.setdefault(str(media_type), _to_text_or_bytes(str(media_type), content))


def _representations(value: Any) -> dict[str, str | bytes]:
    """Return the representations of a value other than plain text, by media type."""
    forms: dict[str, str | bytes] = {}
    for method in (_MIME_BUNDLE_METHOD, *_REPR_METHODS):
        if not callable(getattr(type(value), method, None)) or _REPR_METHODS.get(method) in forms:
            continue
        origin = f"{type(value).__name__}.{method}"
        with _print_and_suppress_errors(origin):
            function = getattr(value, method)
            found = _call_mime_bundle_method(function) if method == _MIME_BUNDLE_METHOD else function()
            if isinstance(found, tuple):  # the second item is display metadata
                found = found[0]
            _add_representations(
                forms,
                (found or {}) if method == _MIME_BUNDLE_METHOD else {_REPR_METHODS[method]: found},
                origin,
            )
    return forms


def _call_mime_bundle_method(method: Callable[..., Any]) -> Any:
    """Call `_repr_mimebundle_` with IPython's keywords, or without them if it does not take them."""
    try:
        return method(include=None, exclude=None)
    except TypeError as error:
        if "unexpected keyword argument" not in str(error):
            raise
    return method()


def queue_display(value: object) -> bool:
    """Queue all rich representations of a value for display. Return True if it has any."""
    if forms := _representations(value):
        _display_queue.append(forms)
    return bool(forms)


def display(*values: Any, raw: bool = False, **_options: object) -> None:
    """Print values and add them to the result's `display`, like `display` in a notebook.

    With `raw`, each value is a mapping from media types to content.
    """
    for value in values:
        if not raw:
            print(repr(value))  # noqa: T201 - as notebooks without pictures do
            queue_display(value)
            continue
        if "text/plain" in value:
            print(value["text/plain"])  # noqa: T201 - as above
        forms: dict[str, str | bytes] = {}
        _add_representations(forms, value, "display")
        if forms:
            _display_queue.append(forms)


def show(value: object, *_arguments: object, **_options: object) -> None:
    """Display a figure. This replaces the `show` functions of plotting libraries."""
    if getattr(builtins, "display", None) is not display:
        message = "a program cannot display figures: write the figure to a file"
        print(f"{type(value).__name__}.show: {message}", file=sys.stderr)  # noqa: T201 - for the program's user
    elif not queue_display(value):
        print(repr(value))  # noqa: T201 - as `display`


def has_queued_values() -> bool:
    """Return whether the display queue has any value."""
    return bool(_display_queue)


def take_queued_values(max_bytes: int) -> tuple[list[dict[str, str | bytes]], int]:
    """Empty the display queue. Return the values that fit in `max_bytes`, and the total queued size."""
    fitting, total = [], 0
    for forms in _display_queue:
        total += len(plain_data.encode(forms))
        if total <= max_bytes:
            fitting.append(forms)
    _display_queue.clear()
    return fitting, total


def requeue_values(shown: list[dict[str, str | bytes]]) -> None:
    """Put values that `take_queued_values` returned back at the front of the display queue."""
    _display_queue[:0] = shown


def install() -> None:
    """Add `display` to the builtins, as notebooks do."""
    builtins.display = display  # type: ignore[attr-defined]  # a new builtin
