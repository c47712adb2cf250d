"""trio's substitutes stay out of other code. `test_python_packages.py` runs the real trio."""

import pytest
from guests_fixtures import PYTHON_GUESTS

pytestmark = PYTHON_GUESTS

MODULES = {
    "__init__": "from . import _core, _socket",
    "_core/__init__": "from ._run import wait_kevent",
    "_core/_run": "import select\nassert hasattr(select, 'epoll')\nfrom . import _io_epoll",
    "_core/_io_epoll": "import select",
    "_socket": "import socket\nclass SocketType: sendmsg = socket.socket.sendmsg\n_SocketType = SocketType",
}
"""The lines of trio that depend on the platform."""
FILES = {f"site-packages/trio/{name}.py": source for name, source in MODULES.items()}
SOURCE = """
import os, select, selectors, socket, sys
sys.path.append("/site-packages")
import trio
assert not hasattr(select, "epoll") and not hasattr(trio._core, "wait_kevent")
assert not hasattr(socket.socket, "sendmsg") and not hasattr(trio._socket.SocketType, "sendmsg")
assert (sys.platform, selectors.DefaultSelector) == ("wasi", selectors.PollSelector)

own = trio._core._io_epoll.select
epoll, (one, other), (reader, writer) = own.epoll(), socket.socketpair(), os.pipe()
epoll.register(one, own.EPOLLIN)
epoll.modify(reader, own.EPOLLIN | own.EPOLLONESHOT)
assert epoll.poll(0.001, 2) == []
other.send(b"x"), os.write(writer, b"x")
assert dict(epoll.poll(60, 2)).keys() == {one.fileno(), reader}
assert dict(epoll.poll(60, 2)).keys() == {one.fileno()}
epoll.modify(reader, own.EPOLLIN | own.EPOLLONESHOT)
os.close(reader)
assert epoll.poll(60, 2) == [(reader, select.POLLNVAL)]
"""


@pytest.mark.parametrize("where", ["snippet", pytest.param("command", marks=pytest.mark.slow)])
async def test_only_trio_sees_epoll_and_sendmsg(node, where):
    in_child = f"import subprocess; subprocess.run(['python', '-c', {SOURCE!r}], check=True)"
    result = await node.run(SOURCE if where == "snippet" else in_child, files=FILES)
    assert result.ok, result.stderr


async def test_timeout_of_a_snippet_reaches_trio_while_it_waits(node):
    wait = """
from types import SimpleNamespace
trio._core._run.GLOBAL_RUN_CONTEXT = SimpleNamespace(runner=SimpleNamespace(deliver_ki=lambda: print("told")))
epoll.unregister(one.fileno())
epoll.register(other, own.EPOLLIN)"""
    async with node.interpreter(files=FILES) as python:
        assert (await python.run(SOURCE + wait)).ok
        for seconds in 1, 3, 9:  # on a busy machine, the interruption can come before the wait
            if printed := (await python.run("epoll.poll(86400, 1)", timeout=seconds)).stdout:
                break
        assert printed == "told\n"
