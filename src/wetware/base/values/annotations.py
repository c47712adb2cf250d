"""Reads signatures and annotations alike on all versions of Python.

Since 3.14, an annotation is evaluated on first use, so reading one can raise `NameError`. `functools.wraps`
also no longer copies annotations in all cases. Either would leave a guest's arguments unchecked.
"""

from __future__ import annotations

import inspect
import sys
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping

__all__ = ["annotations_of", "holder_of_annotations", "signature_of"]


def signature_of(function: Callable[..., object], *, follow_wrapped: bool = True) -> inspect.Signature:
    """Like `inspect.signature`, but an annotation that names something undefined stays unresolved."""
    try:
        return inspect.signature(function, follow_wrapped=follow_wrapped)
    except NameError:
        if sys.version_info >= (3, 14):
            from annotationlib import Format

            return inspect.signature(
                function, follow_wrapped=follow_wrapped, annotation_format=Format.FORWARDREF
            )
        else:  # noqa: RET505 - the type checker skips only a branch
            raise


def holder_of_annotations(owner: object) -> object:
    """Return `owner`, or what it wraps if `functools.wraps` has given it no annotations."""
    if sys.version_info >= (3, 14) and callable(owner) and not _is_holder(owner):
        return inspect.unwrap(owner, stop=_is_holder)
    return owner


def _is_holder(owner: object) -> bool:
    # `__dict__`, because a proxy has any attribute.
    if isinstance(owner, type) or "__wrapped__" not in getattr(owner, "__dict__", ()):
        return True
    try:
        return bool(getattr(owner, "__annotations__", None))
    except NameError:
        return True


def annotations_of(owner: object) -> Mapping[str, object]:
    """Return the annotations of a function, or of a class without its bases, as they were written."""
    if isinstance(owner, type) and sys.version_info < (3, 14):  # the attribute could be that of a base
        return dict(vars(owner).get("__annotations__", {}))
    owner = holder_of_annotations(owner)
    try:
        return getattr(owner, "__annotations__", {})
    except NameError:
        library = __import__("annotationlib")
        return dict(library.get_annotations(owner, format=library.Format.FORWARDREF))
