"""A pytest plugin with which the tests of a file share a node, and so its interpreter and its fork server.

    @pytest.fixture
    async def node(shared_node):
        async with shared_node(Node, runners=2) as node:
            yield node

A test fails if it leaves a process or a task behind, and the next test then gets a new node. A test gets a
node of its own if it uses `fresh_node`, or a fixture whose changes a running node would miss or remember.
"""

import asyncio
import contextlib
from pathlib import Path

import pytest
from waiting import until

FIXTURES_FOR_A_FRESH_NODE = {"fresh_node", "monkeypatch", "real_processes", "capfd", "capfdbinary"}
EXIT_SECONDS = 20.0
"""The time that a test's processes and tasks get to end."""

_TESTS = str(Path(__file__).parents[1])
_HAS_FAILED = pytest.StashKey[bool]()


def _shares_a_node(request):
    names = set(request.fixturenames)
    return "shared_node" in names and not names & FIXTURES_FOR_A_FRESH_NODE


def _tasks_of_tests():
    """Return the tasks that run a test's code. The node has others of its own."""
    codes = {task: getattr(task.get_coro(), "cr_code", None) for task in asyncio.all_tasks()}
    return {task for task, code in codes.items() if code and code.co_filename.startswith(_TESTS)}


def kill_processes(node):
    """End what a test has started, in a file whose programs serve until they are killed."""
    for row in node.ps():
        if process := node.find(row.pid):  # a child may have ended with its parent
            process.kill()


class FileNodes:
    """The running nodes of one file, by their class and options, and their event loop."""

    def __init__(self):
        self.runner = asyncio.Runner(loop_factory=asyncio.new_event_loop)
        self._idle = {}

    @contextlib.asynccontextmanager
    async def lend(self, item, kind, options):
        key = (kind, *sorted(options.items()))
        node = self._idle.pop(key, None) or await kind(**options).__aenter__()
        try:
            yield node
            if not item.stash.get(_HAS_FAILED, False):
                await until(
                    lambda: [*node.ps(), *_tasks_of_tests()],
                    lambda leftovers: not leftovers,  # end them, or use the fixture `fresh_node`
                    seconds=EXIT_SECONDS,
                )
                if node._guests is None or not len(node._guests.cap_store.table):  # or it keeps their names
                    self._idle[key] = node
        finally:
            if key not in self._idle:
                for task in _tasks_of_tests():
                    task.cancel()
                await node.__aexit__(None, None, None)

    async def close(self):
        async with contextlib.AsyncExitStack() as stack:
            while self._idle:
                stack.push_async_exit(self._idle.popitem()[1])


@pytest.fixture(scope="module")
def file_nodes():
    nodes = FileNodes()
    with nodes.runner:
        yield nodes
        nodes.runner.run(nodes.close())


@pytest.fixture
def fresh_node():
    """Make `shared_node` start a node for this test alone."""


@pytest.fixture
def shared_node(request, file_nodes):
    """Provide a function that takes a node's class and options, and returns a context manager for it."""
    if _shares_a_node(request):
        return lambda kind, **options: file_nodes.lend(request.node, kind, options)
    return lambda kind, **options: kind(**options)


@pytest.fixture
def _function_scoped_runner(request):
    """Replace the event loop of pytest-asyncio, whose `loop_scope` would be needed on every async fixture."""
    if not _shares_a_node(request):
        with asyncio.Runner() as runner:
            yield runner
        return
    runner = request.getfixturevalue("file_nodes").runner
    loop = runner.get_loop()
    asyncio.set_event_loop(loop)
    yield runner
    loop.set_exception_handler(None)
    asyncio.set_event_loop(None)


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(item):
    report = yield
    if report.failed:
        item.stash[_HAS_FAILED] = True
    return report
