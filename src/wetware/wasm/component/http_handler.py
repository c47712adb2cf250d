"""The phases of a process that serves a request with a component's `wasi:http/incoming-handler`."""

from __future__ import annotations

from typing import TYPE_CHECKING

from wetware.wasm.common.abi import REQUEST_STREAM_KEY
from wetware.wasm.unsafe.component import Export
from wetware.wasm.wasi2.http.incoming import ServedRequest
from wetware.wasm.wasi2.http.signatures import HANDLE_REQUEST

if TYPE_CHECKING:
    from wetware.wasm.runtime.caller import Caller
    from wetware.wasm.unsafe.store import Store

__all__ = ["HttpHandler", "served_request_of"]


def served_request_of(fiber: Caller) -> ServedRequest | None:
    """Return the request of a process that a site has started."""
    served = fiber.outputs.get(REQUEST_STREAM_KEY)
    return served if isinstance(served, ServedRequest) else None


class HttpHandler:
    """A component's handler, which it exports under the name `interface`."""

    def __init__(self, interface: str) -> None:
        self._handle = Export([interface, "handle"], HANDLE_REQUEST)

    def await_request(self, fiber: Caller, store: Store, served: ServedRequest) -> None:
        """Make an instantiated process wait for its request, as if in a host call, and then handle it."""
        served.announce()
        fiber.attempt, fiber.arguments = self._begin, (store, served)

    def _begin(self, _fiber: Caller, store: Store, served: ServedRequest) -> int | None:
        if (request := served.take_request()) is None:
            return None
        self._handle.begin(store, request, served)
        return 0
