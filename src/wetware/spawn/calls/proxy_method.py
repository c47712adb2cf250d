"""The methods of the proxies that have no schema, in the host and in guests."""

from __future__ import annotations

import opcode
import sys
import warnings
from collections.abc import Awaitable, Callable
from functools import partial
from typing import TYPE_CHECKING, Final, NoReturn, TypeVar, cast

if TYPE_CHECKING:
    from types import CodeType

__all__ = ["ProxyMethod", "method_of"]

_Proxy = TypeVar("_Proxy")

_NOT_A_FIELD: Final = "cannot read {!r}, because a capability has only methods: call one, and await it"


class ProxyMethod(partial[Awaitable[object]]):
    """A method of a proxy. Any name gives one, so a field such as `order.paid` must not pass for a value."""

    _read_at: tuple[CodeType | None, int] = None, 0

    def _refuse_as_value(self) -> None:
        """Raise in the line that has read it. Elsewhere it may be a callback, which a program may test."""
        (code, offset), frame = self._read_at, sys._getframe(2)  # noqa: SLF001 - as `inspect` does
        if code is None or code.co_code[offset] != opcode.opmap["LOAD_ATTR"]:
            return
        # By name, because a snippet's last line is compiled separately.
        if (frame.f_code.co_filename, frame.f_code.co_name) == (code.co_filename, code.co_name):
            if any(start <= offset < end and line == frame.f_lineno for start, end, line in code.co_lines()):
                raise TypeError(_NOT_A_FIELD.format(self.args[1]))
            warnings.warn(_NOT_A_FIELD.format(self.args[1]), RuntimeWarning, stacklevel=3)

    def __bool__(self) -> bool:
        self._refuse_as_value()
        return True

    def __eq__(self, other: object) -> bool:
        if not callable(other):
            self._refuse_as_value()
        return self is other

    def __format__(self, _spec: str) -> str:
        self._refuse_as_value()
        return repr(self)

    def _refuse(self, _other: object) -> NoReturn:
        raise TypeError(_NOT_A_FIELD.format(self.args[1]))

    __lt__ = __le__ = __gt__ = __ge__ = _refuse
    __hash__ = object.__hash__

    def __getattr__(self, name: str) -> NoReturn:
        raise AttributeError(name if name.startswith("_") else _NOT_A_FIELD.format(self.args[1]))

    def __reduce__(self) -> tuple[object, ...]:
        return getattr, self.args

    def __repr__(self) -> str:
        return f"<method {self.args[1]} of a capability, which must be called>"


def method_of(
    call: Callable[[_Proxy, str], object], proxy: _Proxy, name: str, kind: type[ProxyMethod] | None = None
) -> ProxyMethod:
    """Return the result of a proxy's `__getattr__`, which must call this directly."""
    method = (kind or ProxyMethod)(cast("Callable[..., Awaitable[object]]", call), proxy, name)
    reader = sys._getframe(2)  # noqa: SLF001 - as above
    method._read_at = reader.f_code, reader.f_lasti  # noqa: SLF001 - of this file
    return method
