"""One interface to all agent adapters. A new adapter in `ADAPTERS` gets the tests of the others."""

import asyncio
import base64
import json
from contextlib import asynccontextmanager
from dataclasses import dataclass
from typing import NamedTuple
from unittest import mock

import pytest
from memory_cluster import Cluster

from wetware import Node
from wetware.agents.answers import attachments_of, format_result
from wetware.agents.async_session import AsyncSession
from wetware.agents.session import Session


class Answer(NamedTuple):
    """What the model reads, and the contents of the files and pictures that its program gets."""

    text: str
    contents: list[bytes]


@dataclass
class Agent:
    """An open adapter. `before_tool` is what code must write before the call of a tool."""

    ask: object
    description: str
    before_tool: str = ""


def _answer(result):
    return Answer(format_result(result), [each.content for each in attachments_of(result)])


@asynccontextmanager
async def async_session(tools=None, **options):
    async with Node() as node, _session_on(node, tools, options) as agent:
        yield agent


@asynccontextmanager
async def remote_session(tools=None, **options):
    if options.keys() & {"keep", "dirs", "http"}:
        pytest.skip("these options need a local node")
    async with Cluster() as cluster, _session_on((await cluster.client()).node, tools, options) as agent:
        yield agent


@asynccontextmanager
async def _session_on(node, tools, options):
    async with AsyncSession(node, **options) as session:
        if tools:
            await session.define(tools)

        async def ask(source):
            return _answer((await session.run(source)).result_with_notice())

        yield Agent(ask, session.description)


@asynccontextmanager
async def blocking_session(tools=None, **options):
    with Session(**options) as session:
        if tools:
            session.define(tools)

        async def ask(source):
            return _answer(await session.run_async(source))

        yield Agent(ask, session.description)


@asynccontextmanager
async def mcp(tools=None, keep=None, **options):
    connect = pytest.importorskip("mcp").Client
    from wetware.mcp.server import server

    async with (
        Node() as node,
        connect(server(node, keep=bool(keep), capabilities=tools, **options)) as client,
    ):

        async def read(uri):
            (found,) = (await client.read_resource(uri)).contents
            return found.text.encode() if hasattr(found, "text") else base64.b64decode(found.blob)

        async def ask(source):
            result = await client.call_tool("run_python", {"source": source, "session": keep or "a"})
            result.model_dump_json()  # as a transport does
            fields = json.loads(result.content[0].text)
            linked = fields.get("resources", {})
            if more := fields.get("more_resources"):
                linked |= json.loads(await read(more["uri"]))
            contents = [base64.b64decode(each.data) for each in result.content if each.type == "image"]
            contents += [each.encode() for each in fields.get("files", {}).values()]
            contents += map(base64.b64decode, fields.get("files_base64", {}).values())
            contents += [await read(each["uri"]) for each in linked.values()]
            return Answer(result.content[0].text, contents)

        yield Agent(ask, (await client.list_tools()).tools[0].description, "await ")


@asynccontextmanager
async def langchain(tools=None, **options):
    pytest.importorskip("langchain_core", reason="needs langchain, which `make.py integration` installs")
    from wetware.agents.langchain import python_tool

    opened = []

    def open_session(**given):
        opened.append(Session(**given))
        return opened[0]

    with mock.patch("wetware.agents.langchain.Session", open_session):
        tool = python_tool(functions=tools, **options)

    async def ask(source):
        call = {"type": "tool_call", "id": "1", "name": tool.name, "args": {"source": source}}
        message = await tool.ainvoke(call)
        message.model_dump_json()  # as a checkpoint does
        return Answer(message.content, [base64.b64decode(each["base64"]) for each in message.artifact or ()])

    with opened[0]:
        yield Agent(ask, tool.description)


@asynccontextmanager
async def smolagents(tools=None, **options):
    pytest.importorskip("smolagents", reason="needs smolagents, which `make.py integration` installs")
    from smolagents.local_python_executor import InterpreterError
    from smolagents.utils import truncate_content

    from wetware.agents.smolagents import SandboxExecutor

    executor = SandboxExecutor(**options)

    async def ask(source):
        try:
            step = await asyncio.to_thread(executor, source)
            text = step.logs + truncate_content(str(step.output))  # as `CodeAgent` does
        except InterpreterError as error:
            text = f"{executor.state['_print_outputs']}{error}"
        return Answer(text, [each.content for each in executor.attachments])

    try:
        executor.send_tools(tools or {})
        yield Agent(ask, executor.description)
    finally:
        executor.cleanup()


_SLOW = [pytest.mark.slow, pytest.mark.filterwarnings("ignore::DeprecationWarning")]
ASYNC_ADAPTERS = [
    blocking_session,
    *(pytest.param(each, marks=_SLOW) for each in (async_session, remote_session, mcp, langchain)),
]
ADAPTERS = [*ASYNC_ADAPTERS, pytest.param(smolagents, marks=_SLOW)]
