"""The word layouts of the RPC messages that this library writes.

1. The structs are those of rpc.capnp. Offsets are in words from the start of the segment, excluding the frame
   header.
2. Each layout is contiguous, in the order in which a builder of the C++ implementation allocates.
3. Constant words are written and compared as bytes.
"""

from __future__ import annotations

from struct import Struct, pack
from typing import Final


def struct(at: int, to: int, data: int, pointers: int) -> int:
    """Return a struct pointer that is located at word index `at` and points to word index `to`."""
    return (to - at - 1) << 2 & 0xFFFFFFFF | data << 32 | pointers << 48


def composite_pointer(at: int, to: int, words: int) -> int:
    """Return a pointer that is located at word index `at` and points to a struct list at word index `to`.

    `words` is the size of the list in words, excluding its tag word.
    """
    return (to - at - 1) << 2 & 0xFFFFFFFF | 1 | 7 << 32 | words << 35


def byte_list_pointer(at: int, to: int, count: int) -> int:
    """Encode a pointer from word index `at` to a byte list that starts at word index `to`.

    The list has `count` bytes.
    """
    return (to - at - 1) << 2 & 0xFFFFFFFF | 1 | 2 << 32 | count << 35


def pack_words(*values: int) -> bytes:
    """Pack 64-bit words into little-endian bytes."""
    return pack(f"<{len(values)}Q", *values)


# Every message: 0 the root pointer; 1, 2 Message (which; its pointer); 3… the struct of its kind.
ROOT_POINTER: Final = struct(0, 1, 1, 1)

UNIMPLEMENTED, ABORT, CALL, RETURN, FINISH, RESOLVE, RELEASE = range(7)
BOOTSTRAP, PROVIDE, ACCEPT, DISEMBARGO = 8, 10, 11, 13

# Call: 3-5 data, 6-8 target, params, thirdParty; 9, 10 MessageTarget; 11, 12 Payload; 13… content
POINTER_TO_CALL: Final = struct(2, 3, 3, 3)
CALL_HEAD: Final = pack_words(ROOT_POINTER, CALL, POINTER_TO_CALL)
POINTER_TO_TARGET: Final = struct(6, 9, 1, 1)
IMPORT_CALL_FORMAT: Final = Struct("<4xI24sIHHQQ24sI12xQQ")
POINTER_TO_IMPORT: Final = pack_words(POINTER_TO_TARGET, struct(7, 11, 0, 2), 0)
# Call of a promised answer: 11, 12 PromisedAnswer; 13 the list's tag, 14… its steps; then Payload and content
ANSWER_CALL_FORMAT: Final = Struct("<4xI24sIHHQQQQ24sI4xQ")
POINTER_TO_ANSWER: Final = struct(10, 11, 1, 1)
ANSWER_TARGET_WORDS: Final = pack_words(0, 1 << 32, POINTER_TO_ANSWER)
# … with a path of one step, the usual case
CALL_ON_RESULT_FIELD_FORMAT: Final = Struct("<4xI24sIHHQQ40sI4x16sQQQ")
POINTER_TO_FIELD: Final = pack_words(POINTER_TO_TARGET, struct(7, 15, 0, 2), 0, 1 << 32, POINTER_TO_ANSWER)
SINGLE_FIELD_TRANSFORM: Final = pack_words(composite_pointer(12, 13, 1), 1 << 2 | 1 << 32)
# Return: 3, 4 data, 5 its pointer; 6, 7 Payload; 8… content
POINTER_TO_RETURN: Final = struct(2, 3, 2, 1)
RETURN_HEAD: Final = pack_words(ROOT_POINTER, RETURN, POINTER_TO_RETURN)
POINTER_TO_RETURN_PAYLOAD: Final = struct(5, 6, 0, 2)
RESULTS_FORMAT: Final = Struct("<4xI24sIHHQQQQ")
OTHER_RETURN_FORMAT: Final = Struct("<4xI24sIHHQQ")
# Return with an exception, Resolve with one, Abort: the exception is 1 data word, 2 pointers, then its text
EXCEPTION_RETURN_FORMAT: Final = Struct("<4xI24sIHHQQ")
POINTER_TO_EXCEPTION: Final = struct(5, 6, 1, 2)
EXCEPTION_FORMAT: Final = Struct("<QQQ")
# a list of one capability: its tag; kind, number; no path
ONE_CAPABILITY_FORMAT: Final = Struct("<8sHHIQ")
ONE_CAPABILITY_TAG: Final = pack_words(1 << 2 | 1 << 32 | 1 << 48)
# Not in the standard: the last padding bit beside a CapDescriptor's kind, which other readers ignore
TRANSFERABLE_FLAG: Final = 0x8000
# Provide, Accept, Disembargo of an Accept: 3 data, 4 and 5 pointers; 6… what they point to
POINTER_TO_HANDOFF: Final = struct(2, 3, 1, 2)
HANDOFF_HEAD_FORMAT: Final = Struct("<4xIQQQQQQ")
DISEMBARGO_ACCEPT: Final = 2
# Finish, Release: 3 data
FINISH_HEAD: Final = pack_words(ROOT_POINTER, FINISH, struct(2, 3, 1, 0))
RELEASE_HEAD: Final = pack_words(ROOT_POINTER, RELEASE, struct(2, 3, 1, 0))
SHORT_MESSAGE_FORMAT: Final = Struct("<4xI24sII")
POINTER_TO_BOOTSTRAP: Final = struct(2, 3, 1, 1)
BOOTSTRAP_MESSAGE_FORMAT: Final = Struct("<IIQQQQQ")
POINTER_TO_RESOLVE: Final = struct(2, 3, 1, 1)
RESOLVE_HEAD_FORMAT: Final = Struct("<IIQQQIHHQ")
DISEMBARGO_HEAD_FORMAT: Final = Struct("<IIQQQIHHQ")
ABORT_HEAD_FORMAT: Final = Struct("<IIQQQ")
UNIMPLEMENTED_HEAD_FORMAT: Final = Struct("<IIQQQ")
PING_MESSAGE: Final = UNIMPLEMENTED_HEAD_FORMAT.pack(0, 3, ROOT_POINTER, 7, 0)
FRAMES_HEAD: Final = pack_words(ROOT_POINTER, 7 | int.from_bytes(b"frames", "little") << 16, 0)
"""A ping that asks for frames (`frames.py`). Peers that do not know them echo it, like any ping."""
