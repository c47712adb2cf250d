"""OpenTelemetry spans for runs, snippets, jobs and durable functions, and for their capability calls.

Invariants:

1. Unless the program has set up a tracer provider, nothing is imported or wrapped
   (test_tracing_is_off_without_a_tracer_provider).
2. Capabilities are wrapped where they are granted, so their calls are traced from whichever node they come.
3. Spans name the method that was called, and the host of a request. They never contain arguments, paths,
   results or the messages of exceptions.

The named test is in `tests/sandbox/test_tracing.py`.
"""

from __future__ import annotations

import sys
from contextlib import contextmanager, nullcontext
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping
    from contextlib import AbstractContextManager

    from opentelemetry.trace import Span, Tracer

    from wetware.sandbox.spawner import Spawner
    from wetware.sandbox.traced_calls import TracedCalls
    from wetware.spawn.options import Options

__all__ = ["TracedSpan", "is_enabled", "set_error", "start_current_span", "trace_calls"]
__all__ += ["traced_run", "traced_snippet", "traced_submission", "traced_task"]


def _tracer() -> Tracer | None:
    """Return the program's tracer, or None if it has not set up a provider."""
    api = sys.modules.get("opentelemetry.trace")
    if api is None or isinstance(api.get_tracer_provider(), api.ProxyTracerProvider | api.NoOpTracerProvider):
        return None
    tracer: Tracer = api.get_tracer("wetware")
    return tracer


def is_enabled() -> bool:
    """Return whether this program records traces."""
    return _tracer() is not None


def set_error(span: Span, error_type: str, description: str = "") -> None:
    """Mark a span as failed. `error_type` must come from a small set of values (low cardinality)."""
    from opentelemetry.trace import StatusCode

    span.set_attribute("error.type", error_type)
    span.set_status(StatusCode.ERROR, description or error_type)


class TracedSpan:
    """The span of a run, snippet or task."""

    def __init__(self, span: Span) -> None:
        self.span = span

    def ended(self, reason: object, *, ok: bool) -> None:
        """Record the exit reason."""
        self.span.set_attribute("wetware.end", str(reason))
        if not ok:
            set_error(self.span, getattr(reason, "kind", "_OTHER"), str(reason))


@contextmanager
def start_current_span(tracer: Tracer, name: str, **options: Any) -> Iterator[Span]:
    """Start a span and make it current.

    If an exception occurs, mark the span as failed, and record only the exception's type.
    """
    with tracer.start_as_current_span(
        name, record_exception=False, set_status_on_exception=False, **options
    ) as span:
        try:
            yield span
        except BaseException as error:
            set_error(span, type(error).__name__)
            raise


def trace_calls(options: Options) -> tuple[TracedCalls | None, Options]:
    """Return options whose capabilities trace their calls, and their tracer; None if tracing is off."""
    if (tracer := _tracer()) is None:
        return None, options
    from wetware.sandbox.traced_calls import TracedCalls

    calls = TracedCalls(tracer)
    return calls, calls.wrap(options)


@contextmanager
def _code_execution_span(name: str, node: Spawner, calls: TracedCalls, *, last: bool) -> Iterator[TracedSpan]:
    node_name = node.name_in_traces
    with start_current_span(
        calls.tracer, name, attributes={"wetware.node": node_name} if node_name else {}
    ) as span:
        calls.enter_span(span)
        try:
            yield TracedSpan(span)
        finally:
            calls.leave_span(span)
            if last:
                calls.end_open_calls()


def traced_run(node: Spawner, calls: TracedCalls | None) -> AbstractContextManager[TracedSpan | None]:
    """Return a context manager that traces a run. `calls` is from `trace_calls`."""
    return nullcontext() if calls is None else _code_execution_span("run", node, calls, last=True)


def traced_snippet(node: Spawner, calls: TracedCalls | None) -> AbstractContextManager[TracedSpan | None]:
    """Return a context manager that traces one snippet. `calls` is from `trace_calls`."""
    return nullcontext() if calls is None else _code_execution_span("snippet", node, calls, last=False)


def _messaging_attributes(operation: str, queue: str) -> dict[str, str]:
    return {
        "messaging.system": "wetware",
        "messaging.operation.name": operation,
        "messaging.operation.type": operation,
        "messaging.destination.name": queue,
    }


@contextmanager
def traced_submission(queue: str, count: int) -> Iterator[str]:
    """Trace the submission of work. Yield the span's W3C `traceparent`, or "" if it is not recorded."""
    if (tracer := _tracer()) is None:
        yield ""
        return
    from opentelemetry.trace import SpanKind
    from opentelemetry.trace.propagation.tracecontext import TraceContextTextMapPropagator

    attributes = {**_messaging_attributes("send", queue), "messaging.batch.message_count": count}
    with start_current_span(tracer, f"send {queue}", kind=SpanKind.PRODUCER, attributes=attributes) as span:
        carrier: dict[str, str] = {}
        if span.is_recording():
            TraceContextTextMapPropagator().inject(carrier)
        yield carrier.get("traceparent", "")


@contextmanager
def traced_task(queue: str, traceparent: str, attributes: Mapping[str, Any]) -> Iterator[TracedSpan | None]:
    """Trace one attempt of a job, or one period of execution of a durable function.

    The new span links to the span from `traced_submission`.
    """
    if (tracer := _tracer()) is None:
        yield None
        return
    from opentelemetry.context import Context
    from opentelemetry.trace import Link, SpanKind, get_current_span
    from opentelemetry.trace.propagation.tracecontext import TraceContextTextMapPropagator

    extracted = TraceContextTextMapPropagator().extract({"traceparent": traceparent}, Context())
    sender = get_current_span(extracted).get_span_context()
    with start_current_span(
        tracer,
        f"process {queue}",
        context=Context(),  # or all work would be a child of the span in which the node was started
        kind=SpanKind.CONSUMER,
        links=[Link(sender)] if sender.is_valid else [],
        attributes={**_messaging_attributes("process", queue), **attributes},
    ) as span:
        yield TracedSpan(span)
