"""Creates spans for a process's calls to its capabilities. Imported only if tracing is on."""

from __future__ import annotations

import contextlib
from functools import partial
from typing import TYPE_CHECKING, Any, Final
from urllib.parse import urlsplit

from opentelemetry.trace import SpanKind, set_span_in_context

from wetware.capnp.rpc.membrane import Membrane
from wetware.capnp.rpc.vat import method_name
from wetware.sandbox.tracing import set_error, start_current_span
from wetware.schema.host_object_capnp import HostObject, HostObject_Server
from wetware.schema.http_capnp import Requester
from wetware.services.outbound.grants import HTTP_GRANT, TCP_GRANT, granted_capabilities
from wetware.spawn.calls.handles import HAS_HANDLES
from wetware.spawn.calls.object_server import ExportedObject
from wetware.spawn.options import Options, changed

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from opentelemetry.context import Context
    from opentelemetry.trace import Span, Tracer

    from wetware.capnp.rpc.membrane import Crossing

__all__ = ["TracedCalls"]

MAX_CALL_SPANS: Final = 10_000
"""The maximum number of call spans per run or snippet. Further calls are only counted."""
MAX_NAME_LENGTH: Final = 100
_HTTP_METHODS: Final = frozenset(
    {"GET", "HEAD", "POST", "PUT", "DELETE", "CONNECT", "OPTIONS", "TRACE", "PATCH"}
)
_DEFAULT_PORTS: Final = {"http": 80, "https": 443}


class TracedCalls:
    """Traces capability calls, by replacing the capabilities in a spawn's options with wrappers.

    Attributes:
        tracer: The tracer that creates the spans.
        parent: The context of the current or most recent run or snippet.
    """

    def __init__(self, tracer: Tracer) -> None:
        self.tracer = tracer
        self.parent: Context | None = None
        self._open: dict[Crossing, Span] = {}
        self._count = 0

    def wrap(self, options: Options) -> Options:
        """Return options whose capabilities are traced."""
        wrapped: dict[str, object] = {}
        for name, given in granted_capabilities(options).items():
            if type(given) is ExportedObject:  # a subclass has further interfaces, which this would hide
                wrapped[name] = _TracedObject(self, name, given)
            else:
                wrapped[name] = Membrane(partial(self._start, name), done=self._end_call_span).wrap(given)
        http, tcp = wrapped.pop(HTTP_GRANT, None), wrapped.pop(TCP_GRANT, None)
        return changed(options, capabilities=wrapped, http=http, tcp=tcp)

    def enter_span(self, span: Span) -> None:
        """Make a tracing span the parent of the spans of all subsequent calls."""
        self.parent, self._count = set_span_in_context(span), 0

    def leave_span(self, span: Span) -> None:
        """Finish tracing calls under `span`.

        If there were too many calls to trace individually, record their total number on `span`.
        """
        if self._count > MAX_CALL_SPANS:
            span.set_attribute("wetware.calls", self._count)

    def end_open_calls(self) -> None:
        """End the spans of calls that were still in progress when the process exited."""
        while self._open:
            self._open.popitem()[1].end()

    def count_call(self) -> bool:
        """Count a call, and return whether a tracing span should be created for it."""
        self._count += 1
        return self._count <= MAX_CALL_SPANS

    def _start(self, granted_as: str, crossing: Crossing) -> None:
        if crossing.inward and self.count_call():
            name, kind, attributes = _describe_call_span(granted_as, crossing)
            self._open[crossing] = self.tracer.start_span(name, self.parent, kind, attributes)

    def _end_call_span(self, crossing: Crossing, error: BaseException | None) -> None:
        if (span := self._open.pop(crossing, None)) is None:
            return
        try:
            if error is not None:
                set_error(span, type(error).__name__)
            else:
                _record_results(span, crossing)
        finally:
            span.end()


class _TracedObject(HostObject_Server):
    """A wrapper that activates a call's tracing span while the host function runs.

    Spans that the function creates thus become children of the call's span.

    A membrane (a proxy that intercepts capability calls) cannot activate the span, because it forwards the
    call later, in another context.
    """

    __slots__ = ("_calls", "_name", "_target")

    def __init__(self, calls: TracedCalls, name: str, target: Any) -> None:
        self._calls = calls
        self._name = name
        self._target = target

    async def call(
        self,
        *,
        method: str,
        arguments: Any,
        number: str,
        handles: object,
        secret: int,  # noqa: ARG002 - only an actor reads it
        shapes: object,  # noqa: ARG002 - as above
        parts: memoryview,
        accepts_parts: bool,
        context: Any,
    ) -> Any:
        request = method, arguments, number, context, handles
        call = partial(self._target.invoke, *request, parts=parts, accepts_parts=accepts_parts)
        return await self._target.in_own_context(self._invoke_in_span(method, call))

    async def _invoke_in_span(self, method: str, call: Callable[[], Awaitable[Any]]) -> Any:
        if not self._calls.count_call():
            return await call()
        with start_current_span(
            self._calls.tracer, _call_name(self._name, method), context=self._calls.parent
        ) as span:
            reply = await call()
            if (raised := reply.get("raised")) and raised != HAS_HANDLES:
                set_error(span, raised)
            return reply


def _call_name(granted_as: str, method: str) -> str:
    return f"{granted_as}.{method[:MAX_NAME_LENGTH]}" if method else granted_as


def _http_method_schema(crossing: Crossing) -> Any:
    """Return the schema of the method if the call is an HTTP request, or else None."""
    info = Requester.METHODS.get((crossing.interface_id, crossing.method_id))
    return None if info is None or info.name == "narrowed" else info


def _describe_call_span(granted_as: str, crossing: Crossing) -> tuple[str, SpanKind, dict[str, Any]]:
    """Return the name, kind and attributes for the tracing span of a capability call."""
    info: Any = HostObject.METHODS.get((crossing.interface_id, crossing.method_id))
    if info is not None:
        return _call_name(granted_as, crossing.params.root(info.params).method), SpanKind.INTERNAL, {}
    if (info := _http_method_schema(crossing)) is None:
        return method_name(crossing.interface_id, crossing.method_id), SpanKind.INTERNAL, {}
    params: Any = crossing.params.root(info.params)
    request = params.request if info.name == "request" else params
    method = request.method if info.name == "request" else info.name.upper()
    known = method in _HTTP_METHODS  # the guest chooses it, and the number of span names must be bounded
    attributes: dict[str, Any] = {"http.request.method": method if known else "_OTHER"}
    with contextlib.suppress(ValueError):  # the request itself fails with a better message
        url = urlsplit(request.url)
        attributes["server.address"] = url.hostname or ""
        attributes["server.port"] = url.port or _DEFAULT_PORTS.get(url.scheme, 0)
    return method if known else "HTTP", SpanKind.CLIENT, attributes


def _record_results(span: Span, crossing: Crossing) -> None:
    if crossing.results is None:
        return
    info: Any = HostObject.METHODS.get((crossing.interface_id, crossing.method_id))
    if info is not None:
        if (raised := crossing.results.reader().root(info.results).raised) and raised != HAS_HANDLES:
            set_error(span, raised)
    elif (info := _http_method_schema(crossing)) is not None:
        status = crossing.results.reader().root(info.results).response.status
        if status:
            span.set_attribute("http.response.status_code", status)
        if not 0 < status < 400:  # 0 is a request that got no response
            set_error(span, str(status or "_OTHER"))
