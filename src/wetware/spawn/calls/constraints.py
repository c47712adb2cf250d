"""Leaves constraints such as `Annotated[int, Gt(0)]` to pydantic, if it can check them at a bounded cost."""

from __future__ import annotations

import contextlib
import logging
import re
import sys
import typing
from functools import lru_cache, partial
from typing import TYPE_CHECKING, Any, Final

from wetware.base.values.declared_fields import conversion_of

if TYPE_CHECKING:
    from collections.abc import Callable

__all__ = ["PYDANTIC_NOTES", "ConstraintError", "constraints_of", "is_listed", "validated", "validator_of"]

_PYDANTIC_SCALARS: Final = (
    r"pydantic(\.v1)?\.networks\.\w+|pydantic\.types\.(Aware|Naive|Past|Future)Date(time)?"
)
"""The classes that pydantic may build from a scalar. Others import modules, or take any time or memory."""
PYDANTIC_NOTES: Final = (
    r"annotated_types\..+|pydantic\.(v1\.)?(fields|_internal\._fields|functional_\w+|json_schema|networks)\..+"
    r"|pydantic\.types\.(Strict|AllowInfNan|StringConstraints|UuidVersion|PathType|Encoded(Str|Bytes)|Tag)"
)
"""The same for the metadata of `Annotated`."""


class ConstraintError(TypeError):
    """A value has its declared type, but pydantic refuses it."""


def is_listed(kind: type, pattern: str = _PYDANTIC_SCALARS) -> bool:
    """Return whether a class's module and name match a pattern."""
    return re.fullmatch(pattern, f"{kind.__module__}.{kind.__name__}") is not None


@lru_cache(1)
def _has_pydantic() -> bool:
    with contextlib.suppress(ImportError):
        if hasattr(__import__("pydantic"), "TypeAdapter"):
            return True
    logging.getLogger(__name__).warning("constraints in `Annotated` are not enforced: install pydantic 2")
    return False


def constraints_of(hint: object) -> list[object]:
    """Return the metadata of an `Annotated` hint that conversion leaves to pydantic, if that is installed."""
    notes = getattr(hint, "__metadata__", ())
    known = [each for each in notes if is_listed(each.__class__, r"(pydantic|annotated_types)\..+")]
    if not (known and _has_pydantic()):
        return []
    flat = [note for each in known for note in getattr(each, "metadata", [each])]
    return [each for each in flat if type(each).__name__ not in {"Discriminator", "FailFast", "InstanceOf"}]


@lru_cache(1024)
def validator_of(kind: Any, *notes: object) -> Callable[[object], object]:
    """Return pydantic's check of one value. It skips the items and fields, which are converted in steps."""
    pydantic = sys.modules["pydantic.v1" if kind.__module__.startswith("pydantic.v1") else "pydantic"]
    if not hasattr(pydantic, "TypeAdapter"):
        return partial(pydantic.parse_obj_as, kind)
    if conversion_of(kind) in {"model", "dataclass"} or hasattr(kind, "_fields"):
        kind = Any
    hint: object = typing.Annotated[str | None if kind is type(None) else kind, None, *notes]
    return partial(pydantic.TypeAdapter(hint, config={"arbitrary_types_allowed": True}).validate_python)


def validated(validate: Callable[[], object], name: str) -> object:
    """Return the result of a check by pydantic. Raises `ConstraintError`."""
    try:
        return validate()
    except ValueError as error:  # its whole text could show the defaults of hidden fields
        first: Any = error.errors()[0] if hasattr(error, "errors") else {"loc": (), "msg": error}
        where = ".".join(map(str, (name, *first["loc"])))
        raise ConstraintError(f"{where} is invalid: {first['msg']}") from None
