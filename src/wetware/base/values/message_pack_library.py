"""The library `msgpack`, for hosts and guests. `message_pack_library.pyi` has its types.

The interpreter's build adds the library as `own_msgpack` (`wasm/python/runner.py`). Under this name, it
neither hides a program's own `msgpack`, nor makes it look installed.
"""

from wetware.base.in_guest import IS_GUEST

if IS_GUEST:
    from wetware.base.values.own_msgpack._own_cmsgpack import Packer, Unpacker, unpackb
    from wetware.base.values.own_msgpack.exceptions import (
        BufferFull,
        ExtraData,
        FormatError,
        OutOfData,
        StackError,
        UnpackException,
    )
    from wetware.base.values.own_msgpack.ext import ExtType, Timestamp
else:
    from msgpack import (
        BufferFull,
        ExtraData,
        ExtType,
        FormatError,
        OutOfData,
        Packer,
        StackError,
        Timestamp,
        Unpacker,
        UnpackException,
        unpackb,
    )

__all__ = [
    "BufferFull",
    "ExtType",
    "ExtraData",
    "FormatError",
    "OutOfData",
    "Packer",
    "StackError",
    "Timestamp",
    "UnpackException",
    "Unpacker",
    "unpackb",
]
