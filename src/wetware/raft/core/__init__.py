"""The Raft consensus core: no clock, randomness or I/O.

It uses only the standard library, so it also runs in guests. Start reading at `RawNode`.
The rules for handling its output are in `ready`.
"""

from wetware.raft.core.config import NO_LIMIT, Config, ReadMode
from wetware.raft.core.messages import (
    APPEND_THREAD,
    APPLY_THREAD,
    EMPTY_CONF_STATE,
    EMPTY_HARD_STATE,
    FORWARDED_TYPES,
    NO_NODE,
    Change,
    ChangeType,
    ConfChange,
    ConfState,
    Entry,
    EntryType,
    HardState,
    Message,
    MessageType,
    ReadState,
    Role,
    Snapshot,
    SoftState,
    Transition,
    is_local_target,
)
from wetware.raft.core.rawnode import ProposalResult, RawNode, Status
from wetware.raft.core.ready import Ready
from wetware.raft.core.storage import MemoryStorage, Storage

__all__ = [
    "APPEND_THREAD",
    "APPLY_THREAD",
    "EMPTY_CONF_STATE",
    "EMPTY_HARD_STATE",
    "FORWARDED_TYPES",
    "NO_LIMIT",
    "NO_NODE",
    "Change",
    "ChangeType",
    "ConfChange",
    "ConfState",
    "Config",
    "Entry",
    "EntryType",
    "HardState",
    "MemoryStorage",
    "Message",
    "MessageType",
    "ProposalResult",
    "RawNode",
    "ReadMode",
    "ReadState",
    "Ready",
    "Role",
    "Snapshot",
    "SoftState",
    "Status",
    "Storage",
    "Transition",
    "is_local_target",
]
