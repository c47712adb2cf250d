"""The resource limits of a connection.

Each limit bounds a resource that the peer, or careless local code, could otherwise exhaust. Beyond a
limit a call fails with `overloaded`; if there is no call to fail, the peer is disconnected
(`tests/capnp/test_core_limits.py`). Outgoing calls wait before they reach the peer's limits
(`flow_control.py`), so `calls_out` and `call_bytes_out` are a little below its `calls_in` and
`call_bytes_in`.
"""

from __future__ import annotations

from dataclasses import dataclass

__all__ = ["NODE_COPIED_POINTERS", "Limits"]

NODE_COPIED_POINTERS = 1 << 18
"""A node's `copied_pointers`: about a second of copying, and twice the largest batch of a topic."""


@dataclass(frozen=True, slots=True)
class Limits:
    """The limits of one connection.

    Attributes:
        message_bytes: the maximum size of a message.
        segments: the maximum number of segments in an incoming message.
        calls_in: the maximum number of incoming calls in progress.
        call_bytes_in: the maximum total size of the parameters of incoming calls in progress.
        questions: the maximum number of outgoing calls in progress.
        exports: the maximum number of exported capabilities.
        imports: the maximum number of imported capabilities.
        caps_in_message: the maximum number of capabilities in one message.
        path: the maximum length of a pipelined capability's path.
        send_bytes: the number of unsent bytes above which calls wait.
        pause_bytes: the number of unsent bytes above which the peer's messages are not handled.
        answer_bytes: the maximum size of the results for which the peer has not sent a `Finish` message yet.
        copied_pointers: the maximum number of pointers in received content that is forwarded or otherwise
            copied, and of list elements that are read from an incoming call; 0 for no limit.
        error_details: whether to accept the codes and fields of the peer's errors.
        calls_out: the number of outgoing calls in progress above which further ones wait.
        call_bytes_out: the same for the total size of their parameters, without those of small calls.
        patient_interface: an interface whose calls wait for `calls_out` for any time; 0 for none.
            They leave a part of `calls_out` to other calls.
        reply_bytes: the number of unsent bytes above which results are replaced by errors.
        shares_room: whether one capability's unread calls may take only a share of `calls_out` and
            `call_bytes_out`. That is pointless if one program reads them all.
    """

    message_bytes: int = 64 << 20
    segments: int = 512
    calls_in: int = 8192
    call_bytes_in: int = 128 << 20
    questions: int = 65536
    exports: int = 65536
    imports: int = 65536
    caps_in_message: int = 4096
    path: int = 64
    send_bytes: int = 96 << 20
    pause_bytes: int = 4 << 20
    answer_bytes: int = 128 << 20
    copied_pointers: int = 0
    error_details: bool = True
    calls_out: int = 8192 - 256
    call_bytes_out: int = 104 << 20
    patient_interface: int = 0
    reply_bytes: int = 512 << 20
    shares_room: bool = True
