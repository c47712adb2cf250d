"""Lets matplotlib and pillow find the fonts that a sandbox was given, since it has no system fonts.

Invariants:

1. Fonts are searched only if a character or a font is missing, so other pictures keep their exact pixels.
2. The search happens when text is drawn, because a session can get a font after it has imported matplotlib.
"""

from __future__ import annotations

import contextlib
import functools
import importlib.util
import os
import sys
import weakref
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

if TYPE_CHECKING:
    from collections.abc import Iterator
    from logging import LogRecord
    from types import ModuleType

__all__ = ["MODULE_PATCHES"]

_FONT_PACKAGE: Final = "noto-cjk-sans-jp-regular"
_SUFFIXES: Final = frozenset({".ttf", ".otf", ".ttc"})
_PILLOW_HINT: Final = (
    "hint: the sandbox has no system fonts: use ImageFont.load_default(size), a font file that was given, "
    'or "DejaVuSans.ttf" if matplotlib is granted'
)

_fallbacks: Final[list[str]] = []
_checked: Final[weakref.WeakKeyDictionary[object, set[str]]] = weakref.WeakKeyDictionary()
"""For each figure, the characters that no font has."""


def _package_fonts(name: str, folder: str = "") -> Iterator[Path]:
    """Yield the fonts of a package, without running its code."""
    spec = importlib.util.find_spec(name)
    for place in (spec.submodule_search_locations if spec else None) or ():
        yield from _fonts_in(Path(place, folder), "*")


def _fonts_in(folder: Path, pattern: str) -> list[Path]:
    found = [path.absolute() for path in folder.glob(pattern) if path.suffix.lower() in _SUFFIXES]
    return sorted(found, key=lambda path: ("Regular" not in path.name, path))


def _given_fonts() -> Iterator[Path]:
    for folder in (".", "/", "/mnt/data"):  # not below them, where granted directories may be huge
        yield from _fonts_in(Path(folder), "*")
    for folder in ("/fonts", "/usr/share/fonts"):
        yield from _fonts_in(Path(folder), "**/*")
    yield from _package_fonts(_FONT_PACKAGE.replace("-", "_"))


def _missing_from(path: str, characters: set[str]) -> set[str]:
    with contextlib.suppress(OSError, RuntimeError, ValueError):  # a damaged font has no characters
        font = sys.modules["matplotlib.font_manager"].get_font(path)
        return {each for each in characters if not font.get_char_index(ord(each), _fallback=False)}
    return characters


def _add_fallbacks(text: Any) -> None:
    """Find fonts for the characters that a `Text` cannot draw, or else print a hint."""
    from unicodedata import east_asian_width

    manager = sys.modules["matplotlib.font_manager"].fontManager
    lacking = _checked.setdefault(text.get_figure(root=True) or text, set())
    missing = {each for each in text.get_text() if not each.isascii()}
    for path in manager._find_fonts_by_props(text.get_fontproperties()):  # noqa: SLF001 - as its backends do
        missing = _missing_from(path, missing)
    if not missing:
        return
    bundled = sys.modules["matplotlib"].get_data_path()
    registered = [each.fname for each in manager.ttflist if not each.fname.startswith(bundled)]
    for path in dict.fromkeys([*registered, *map(str, _given_fonts())]):
        if missing and (left := _missing_from(path, missing)) != missing:
            _fallbacks.append(path)
            missing = left
    asian = {each for each in missing | lacking if each.isalpha() and east_asian_width(each) in {"W", "H"}}
    if asian and not asian & lacking:  # not a warning, because plotting code often silences those
        sys.stderr.write(
            f"hint: no font has {min(asian)!r}, so it is drawn as a box: write the labels in English, or ask "
            f"for a font file in the current directory, or for the package {_FONT_PACKAGE}\n"
        )
    lacking |= missing


def _patch_text(module: ModuleType) -> None:
    original = module.Text._preprocess_math  # noqa: SLF001 - it precedes all measuring and drawing

    @functools.wraps(original)
    def preprocess(text: Any, *arguments: object, **options: object) -> object:
        if not text.get_text().replace("\u2212", "").isascii():  # the minus sign of most axes
            _add_fallbacks(text)
        return original(text, *arguments, **options)

    module.Text._preprocess_math = preprocess  # noqa: SLF001 - as above


def _patch_font_manager(module: ModuleType) -> None:
    original = module.FontManager._find_fonts_by_props  # noqa: SLF001 - styles would reset `rcParams`
    logged: set[str] = set()

    @functools.wraps(original)
    def find(manager: object, prop: object, fontext: str = "ttf", *more: object, **options: object) -> object:
        found = original(manager, prop, fontext, *more, **options)
        usable = [module.FontPath(path, 0) for path in _fallbacks if fontext == "ttf" and Path(path).exists()]
        return found + [path for path in usable if path not in found]

    def is_new(record: LogRecord) -> bool:
        """Report a missing family such as SimHei once, instead of a hundred times for each figure."""
        count = len(logged)
        logged.add(record.getMessage())
        return len(logged) > count

    module.FontManager._find_fonts_by_props = find  # noqa: SLF001 - as above
    vars(module)["_log"].addFilter(is_new)


def _patch_pillow(module: ModuleType) -> None:
    """Make `truetype` search by file name, as it does on Linux."""
    original = module.truetype

    @functools.wraps(original)
    def truetype(font: object, *arguments: object, **options: object) -> object:
        try:
            return original(font, *arguments, **options)
        except OSError as error:
            if (
                not isinstance(font, str | bytes | os.PathLike)
                or (wanted := Path(os.fsdecode(font))).exists()
            ):
                raise
            for path in (*_given_fonts(), *_package_fonts("matplotlib", "mpl-data/fonts/ttf")):
                if wanted.name in {path.name, path.stem}:
                    return original(str(path), *arguments, **options)
            error.add_note(_PILLOW_HINT)
            raise

    vars(module)["truetype"] = truetype


MODULE_PATCHES: Final = {
    "matplotlib.font_manager": _patch_font_manager,
    "matplotlib.text": _patch_text,
    "PIL.ImageFont": _patch_pillow,
}
"""The patch for each module, by name."""
