"""One cluster for this folder's tests, and every form of a sandbox behind blocking calls."""

import asyncio
import contextlib
import inspect
import threading
from functools import partial
from types import SimpleNamespace

import pytest
from kept_cluster import kept_cluster
from tenant_cluster import TENANT

import wetware
from wetware.api.handles import AsyncCommand, AsyncCommands
from wetware.sandbox.files import Files


class Awaited:
    """Makes each call of an async object on an event loop that stands for the user's."""

    def __init__(self, target, wait):
        self._target, self._wait = target, wait

    def _wrap(self, value):
        is_async = isinstance(value, wetware.AsyncSandbox | Files | AsyncCommands | AsyncCommand)
        return Awaited(value, self._wait) if is_async else value

    def __getattr__(self, name):
        if inspect.iscoroutinefunction(found := getattr(self._target, name)):
            return lambda *args, **kwargs: self._wrap(self._wait(found(*args, **kwargs)))
        return self._wrap(found)

    def __iter__(self):
        items = aiter(self._target)
        return iter(lambda: self._wait(anext(items, None)), None)

    def __enter__(self):
        return self

    def __exit__(self, *error):
        self._wait(self._target.__aexit__(*error))


@contextlib.contextmanager
def loop_in_a_thread():
    """Yield a function that awaits something on a new event loop."""
    loop, stopped = asyncio.new_event_loop(), asyncio.Event()

    def serve():
        with asyncio.Runner(loop_factory=lambda: loop) as runner:
            runner.run(stopped.wait())

    async def awaiting(work):
        return await work

    (thread := threading.Thread(target=serve)).start()
    try:
        yield lambda work: asyncio.run_coroutine_threadsafe(awaiting(work), loop).result()
    finally:
        loop.call_soon_threadsafe(stopped.set)
        thread.join()


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    """`client(name)` returns a blocking client of an account, and `wait` awaits on the cluster's loop."""
    stack = contextlib.AsyncExitStack()
    with loop_in_a_thread() as wait:
        path = tmp_path_factory.mktemp("cluster")
        nodes = wait(stack.enter_async_context(kept_cluster(path, ada=TENANT, bob=TENANT)))
        address, runtime = nodes.clusters[0].address, nodes.place.runtime
        try:
            yield SimpleNamespace(
                wait=wait,
                nodes=nodes,
                ada=wait(nodes.login("ada")).client,
                client=lambda name: wetware.BlockingClient(
                    [address], runtime=runtime, key=nodes.keys[name], timeout=60
                ),
            )
        finally:
            wait(stack.aclose())


@pytest.fixture(params=["blocking", "async"])
def form(request):
    return request.param


@pytest.fixture(params=["local", "session", "template"])
def place(request):
    return request.param


@pytest.fixture
def sandbox(request, form, place):
    """Return a function that opens a sandbox."""
    cluster = None if place == "local" else request.getfixturevalue("cluster")
    options = {"template": ""} if place == "template" else {}
    with contextlib.ExitStack() as stack:
        if cluster is not None:
            options["cluster"] = (
                cluster.ada if form == "async" else stack.enter_context(cluster.client("ada"))
            )
        if form == "blocking":
            yield partial(wetware.Sandbox, **options)
            return
        wait = cluster.wait if cluster else stack.enter_context(loop_in_a_thread())
        yield lambda **more: Awaited(wait(wetware.AsyncSandbox(**options | more).__aenter__()), wait)
