"""The numeric ids of the WASI resource types, such as streams and sockets."""

from __future__ import annotations

from typing import Final

__all__ = [
    "DESCRIPTOR",
    "DIRECTORY_ENTRY_STREAM",
    "ERROR",
    "INPUT_STREAM",
    "NETWORK",
    "OUTPUT_STREAM",
    "POLLABLE",
    "RESOLVE_ADDRESS_STREAM",
    "TCP_SOCKET",
    "TERMINAL_INPUT",
    "TERMINAL_OUTPUT",
    "UNOBTAINABLE_RESOURCE",
]

UNOBTAINABLE_RESOURCE: Final = 0
"""The type of resources that a component can import, but never obtain."""
POLLABLE: Final = 1
ERROR: Final = 2
INPUT_STREAM: Final = 3
OUTPUT_STREAM: Final = 4
TERMINAL_INPUT: Final = 5
TERMINAL_OUTPUT: Final = 6
NETWORK: Final = 7
DESCRIPTOR: Final = 8
DIRECTORY_ENTRY_STREAM: Final = 9
TCP_SOCKET: Final = 10
RESOLVE_ADDRESS_STREAM: Final = 11
