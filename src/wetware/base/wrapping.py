"""Wraps the methods of another package's classes, such as pip's."""

from __future__ import annotations

import functools
from typing import TYPE_CHECKING, TypeVar

if TYPE_CHECKING:
    from collections.abc import Callable

__all__ = ["wrap_method"]

_Result = TypeVar("_Result")


def wrap_method(owner: object, name: str, wrapper: Callable[..., _Result]) -> None:
    """Replace a method by a function that gets the bound original, the instance, and then the arguments."""
    original = getattr(owner, name)

    def call(instance: object, /, *more: object, **named: object) -> _Result:
        return wrapper(functools.partial(original, instance), instance, *more, **named)

    setattr(owner, name, call)
