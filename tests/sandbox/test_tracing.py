"""Traces of runs with OpenTelemetry."""

import asyncio
import subprocess
import sys

import pytest
from guests_fixtures import PYTHON_GUESTS
from isolation_modes import OTHER_MODE_NIGHTLY
from memory_cluster import Cluster
from web_server import WebServer

pytest.importorskip("opentelemetry.sdk")

from opentelemetry import trace
from opentelemetry.sdk.trace import TracerProvider
from opentelemetry.sdk.trace.export import SimpleSpanProcessor
from opentelemetry.sdk.trace.export.in_memory_span_exporter import InMemorySpanExporter

from wetware import Cluster as NodeCluster
from wetware import Node
from wetware.capnp.client import hook_of
from wetware.cluster.net.runtime_directory import RuntimeDirectory
from wetware.sandbox.tracing import trace_calls, traced_run
from wetware.schema.host_object_capnp import HostObject
from wetware.schema.http_capnp import Requester
from wetware.spawn.options import Options

pytestmark = OTHER_MODE_NIGHTLY


@pytest.fixture
def spans(monkeypatch):
    """Return a function that lists the finished spans, in the order in which they ended."""
    kept = InMemorySpanExporter()
    provider = TracerProvider()
    provider.add_span_processor(SimpleSpanProcessor(kept))
    monkeypatch.setattr(trace, "get_tracer_provider", lambda: provider)
    return kept.get_finished_spans


async def test_trace_of_a_run_includes_its_host_calls_and_http_requests(spans):
    async with WebServer({"/secret": "hello"}) as web:
        calls, options = trace_calls(
            Options(capabilities={"price": lambda item: 2.5}, http=f"site.test={web.at}")
        )
        with traced_run(Node(), calls):
            price, http = options.capabilities["price"], Requester(hook_of(options.http))
            for arguments in (b'[["tea"],{}]', b"[[],{}]"):
                await HostObject(hook_of(price)).call(method="", arguments=arguments)
            await http.get(url="http://site.test/secret")
            with pytest.raises(Exception, match="not granted"):
                await http.get(url="http://other.test/")
    *calls, run = spans()
    assert [each.name for each in (*calls, run)] == ["price", "price", "GET", "GET", "run"]
    assert {each.parent.span_id for each in calls} == {run.context.span_id}
    _, wrong, request, refused = calls
    assert (wrong.status.is_ok, wrong.status.description) == (False, "TypeError")
    assert request.attributes == {
        "http.request.method": "GET",
        "server.address": "site.test",
        "server.port": 80,
        "http.response.status_code": 200,
    }
    assert [each.status.is_ok for each in (request, refused)] == [True, False]


async def test_http_error_status_marks_the_client_span_as_failed(spans):
    async with WebServer({}) as web:
        calls, options = trace_calls(Options(http=f"site.test={web.at}"))
        with traced_run(Node(), calls):
            await Requester(hook_of(options.http)).get(url="http://site.test/missing")
    request = spans()[0]
    assert (request.kind, request.status.is_ok) == (trace.SpanKind.CLIENT, False)
    assert (request.attributes["http.response.status_code"], request.attributes["error.type"]) == (404, "404")


async def test_span_started_in_a_host_function_is_a_child_of_the_right_call_when_calls_overlap(spans):
    both = asyncio.Barrier(2)

    async def lookup():
        await both.wait()
        trace.get_tracer("shop").start_span("SELECT").end()
        raise KeyError("a secret")

    calls, options = trace_calls(Options(capabilities={"lookup": lookup}))
    with traced_run(Node(), calls):
        function = HostObject(hook_of(options.capabilities["lookup"]))
        await asyncio.gather(*(function.call(method="", arguments=b"[[],{}]") for _ in range(2)))
    calls = {each.context.span_id for each in spans() if each.name == "lookup"}
    assert ({each.parent.span_id for each in spans() if each.name == "SELECT"}, len(calls)) == (calls, 2)
    assert "secret" not in "".join(each.to_json() for each in spans())


def test_tracing_is_off_without_a_tracer_provider():
    script = (
        "import sys; from wetware.sandbox.tracing import trace_calls\n"
        "assert trace_calls(None) == (None, None)\n"
        "assert 'opentelemetry' not in sys.modules\n"
        "import opentelemetry.trace\n"
        "assert trace_calls(None) == (None, None)"
    )
    subprocess.run([sys.executable, "-c", script], check=True)


class TestInside:
    pytestmark = PYTHON_GUESTS

    async def test_run_on_another_node_is_traced(self, spans):
        async with Cluster() as cluster:
            there = (await cluster.client()).node
            result = await there.run("await price('tea')", capabilities={"price": lambda item: 2.5})
        assert result.value == 2.5
        assert [each.name for each in spans()] == ["price", "run"]
        assert spans()[1].attributes["wetware.end"] == "exited with code 0"

    async def test_each_snippet_has_a_span_that_is_the_parent_of_its_host_calls(self, spans):
        async with Node() as node, node.interpreter(capabilities={"price": lambda: 2.5}) as python:
            for source in ("await price()", "await price() / 0"):
                await python.run(source)
        first_call, first, second_call, second = spans()
        assert [(each.name, each.status.is_ok) for each in (first, second)] == [
            ("snippet", True),
            ("snippet", False),
        ]
        assert (first_call.parent, second_call.parent) == (first.context, second.context)

    @pytest.mark.slow
    async def test_job_and_function_spans_link_to_the_span_that_submitted_them(self, spans, tmp_path):
        async with (
            Node(data=tmp_path / "data") as node,
            NodeCluster(node, runtime=RuntimeDirectory(tmp_path / "run")),
        ):
            jobs = await node.jobs("mail")
            await jobs.use("1 / 0", max_attempts=2)
            with trace.get_tracer("shop").start_as_current_span("request") as request:
                await jobs.add(["ada"])
                await node.functions.start("async def f(): await sleep(3)", name="f")
            assert [result.begun async for result in jobs.results()] == [2]
            assert (await node.functions.wait("f")).ok
            assert await jobs.retry() == 1
            assert [result.begun async for result in jobs.results()] == [2]

        def named(name):
            return [each for each in spans() if each.name == name]

        (added, retried), (started,) = named("send mail"), named("send functions")
        assert added.parent == started.parent == request.get_span_context()
        attempts, turns = named("process mail"), named("process functions")
        links = [added.context.span_id] * 2 + [retried.context.span_id] * 2
        assert [each.links[0].context.span_id for each in attempts] == links
        assert [(each.attributes["wetware.attempt"], each.status.is_ok) for each in attempts[:2]] == [
            (1, False),
            (2, False),
        ]
        assert {(each.links[0].context.span_id, each.status.is_ok) for each in turns} == {
            (started.context.span_id, True)
        }
        assert {each.parent.span_id for each in named("run")} == {each.context.span_id for each in attempts}
