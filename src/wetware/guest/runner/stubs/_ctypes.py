"""A stub for the C layer of `ctypes`: simple values work, but nothing that needs an address does.

It defines the names that `ctypes/__init__.py` of Python 3.14 imports.
"""

from __future__ import annotations

import struct
from io import UnsupportedOperation  # an OSError, like the error for a missing library
from typing import Any, ClassVar

__version__ = "1.1.0"

_UNSUPPORTED_MESSAGE = "a guest loads no native code and has no C memory: use pure Python"
_POINTER_TYPE_CODES = "OzZPX"
_SIZE_BY_TYPE_CODE = {
    "u": 4,
    "g": 16,
    "c": 1,
    "v": 2,
    **dict.fromkeys(_POINTER_TYPE_CODES, struct.calcsize("P")),
}
_INTEGER_TYPE_CODES = "bBhHiIlLqQ"

FUNCFLAG_CDECL, FUNCFLAG_PYTHONAPI, FUNCFLAG_USE_ERRNO, FUNCFLAG_USE_LASTERROR = 1, 4, 8, 16
RTLD_LOCAL, RTLD_GLOBAL = 0, 256
SIZEOF_TIME_T = 8
CTYPES_MAX_ARGCOUNT = 1024
_memmove_addr = _memset_addr = _string_at_addr = _cast_addr = _wstring_at_addr = _memoryview_at_addr = 0


class ArgumentError(Exception):
    """The error that `ctypes` raises for invalid arguments."""


class CField:
    """A field of a structure."""


def _raise_unsupported(*_arguments: Any, **_options: Any) -> Any:
    raise UnsupportedOperation(_UNSUPPORTED_MESSAGE)


class _Type(type):
    """The metaclass of C types, which makes `c_char * 8` an array type."""

    def __mul__(cls, length: int) -> type:
        return _Type(f"{cls.__name__}_Array_{length}", (Array,), {"_type_": cls, "_length_": length})

    __rmul__ = __mul__


class _Data(metaclass=_Type):
    """The abstract base class of values in C memory."""

    _type_: ClassVar[Any]
    _length_: ClassVar[int]

    def __init__(self, *_arguments: Any, **_options: Any) -> None:
        _raise_unsupported()

    from_buffer = from_buffer_copy = from_address = from_param = in_dll = staticmethod(_raise_unsupported)


class Array(_Data):
    """An array."""


class Structure(_Data):
    """A structure type. It can be declared, but not instantiated."""


class Union(_Data):
    """A union type. It can be declared, but not instantiated."""


class _Pointer(_Data):
    """A pointer."""


class CFuncPtr(_Data):
    """A C function pointer, which fails when it is called."""

    def __init__(self, *_arguments: Any, **_options: Any) -> None:
        pass

    def __call__(self, *_arguments: Any, **_options: Any) -> Any:
        return _raise_unsupported()


class _SimpleCData(_Data):
    """A number, a character or a boolean."""

    def __init_subclass__(cls) -> None:
        if (
            "_type_" in vars(cls)
            and cls._type_ not in f"{_INTEGER_TYPE_CODES}fd?{''.join(_SIZE_BY_TYPE_CODE)}"
        ):
            raise AttributeError(f"{cls._type_!r} is not a supported C type")

    def __init__(self, value: Any = None) -> None:
        code = self._type_
        if code in _POINTER_TYPE_CODES and value is not None and code != "O":
            _raise_unsupported()
        if value is None:
            value = {"c": b"\0", "u": "\0", "?": False, "v": False}.get(
                code, None if code in _POINTER_TYPE_CODES else 0
            )
        self.value = value

    @property
    def value(self) -> Any:
        """The value, with C semantics: integers wrap around."""
        return self._value

    @value.setter
    def value(self, value: Any) -> None:
        code = self._type_
        if code in _INTEGER_TYPE_CODES:
            if not hasattr(value, "__index__"):
                raise TypeError(f"an integer is required, not {type(value).__name__}")
            size = struct.calcsize(code)
            value = int.from_bytes(
                (value.__index__() % (1 << 8 * size)).to_bytes(size, "little"),
                "little",
                signed=code.islower(),
            )
        elif code in "fd":
            value = struct.unpack(code, struct.pack(code, value))[0]
        elif code in "?v":
            value = bool(value)
        self._value = value

    def __repr__(self) -> str:
        return f"{type(self).__name__}({self._value!r})"

    def __bool__(self) -> bool:
        return self._value not in {0, None, b"\0", "\0"}


def sizeof(kind: Any) -> int:
    """Return the size of a type or value in bytes."""
    kind = kind if isinstance(kind, type) else type(kind)
    if issubclass(kind, Array):
        return int(sizeof(kind._type_) * kind._length_)
    if issubclass(kind, _SimpleCData):
        return _SIZE_BY_TYPE_CODE.get(kind._type_) or struct.calcsize(kind._type_)
    if issubclass(kind, _Pointer | CFuncPtr):
        return struct.calcsize("P")
    return int(_raise_unsupported())


alignment = sizeof


def dlopen(name: str | None, _mode: int = 0) -> int:
    """Return a handle for the program itself. Loading any library fails."""
    if name is not None:
        raise UnsupportedOperation(f"{name} cannot be loaded: {_UNSUPPORTED_MESSAGE}")
    return 0


def get_errno() -> int:
    """Return 0: no C function has been called."""
    return 0


byref = addressof = resize = set_errno = buffer_info = dlsym = dlclose = _raise_unsupported
