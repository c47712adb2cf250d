"""A subprocess inherits a server's socket, as the reloaders of web frameworks expect."""

import subprocess
import sys

import pytest
from guests_fixtures import PYTHON_GUESTS
from test_loopback import PRELUDE, isolations, needs_shell, value_of

from wetware import Node

pytestmark = [*PYTHON_GUESTS, pytest.mark.slow]

HELPERS = """
SERVE = '''
import os, socket, sys
number = int(sys.argv[1])
server = socket.fromfd(number, socket.AF_INET, socket.SOCK_STREAM)
os.close(number)
server.listen()
print(server.getblocking(), flush=True)
with server.accept()[0] as connection:
    connection.sendall(sys.argv[2].encode() + connection.recv(1))
'''
def start(server, name, source=SERVE, before=(), **options):
    words = [*before, sys.executable, "-c", source, str(server.fileno()), name]
    child = subprocess.Popen(words, stdout=subprocess.PIPE, **options or {"pass_fds": [server.fileno()]})
    assert child.stdout.readline() == b"True\\n"
    return child
def ask(client):
    with client:
        client.send(b"!")
        return client.recv(100)
def is_free(address):
    return error_of(lambda: listener(*address[:2])[0].close()) is None
"""
LIKE_LINUX = f"""{HELPERS}
# As Flask's reloader does. A connection waits while there is no child.
server, address = listener()
server.set_inheritable(True)
for name in "ab":
    client = socket.create_connection(address)
    child = start(server, name, close_fds=False)
    assert (ask(client), child.wait()) == (name.encode() + b"!", 0)
client = socket.create_connection(address)
server.accept()[0].send(b"parent")
assert client.recv(6) == b"parent"

# The next socket with that number is not inheritable.
number = server.fileno()
server.close()
others = [listener()[0] for _ in range(8)]
assert not any(each.get_inheritable() for each in others) and number in [each.fileno() for each in others]

# As uvicorn does with two workers: only they listen, and they outlive the parent's socket.
server = socket.socket()
server.bind(("0.0.0.0", 0))
address = "127.0.0.1", server.getsockname()[1]
children = [start(server, name) for name in "ab"]
server.close()
assert not is_free(address)
assert sorted(ask(socket.create_connection(address)) for _ in children) == [b"a!", b"b!"]
assert [each.wait() for each in children] == [0, 0]
assert error_of(socket.create_connection, address) == "ECONNREFUSED"

# Neither a killed child nor one that has failed to start keeps the port.
server, address = listener()
child = start(server, "a")
assert error_of(lambda: subprocess.run(["/missing"], pass_fds=[server.fileno()])) == "ENOENT"
server.close()
child.kill(), child.wait()
assert is_free(address)

# A child cannot bind the address a second time, and a socket stays non-blocking.
server, address = listener()
server.setblocking(False)
source = '''
import os, socket, sys
server = socket.socket(fileno=int(sys.argv[1]))
try:
    socket.socket().bind(server.getsockname())
except OSError:
    print(not os.get_blocking(server.fileno()) and server.get_inheritable())'''
assert start(server, "", source).wait() == 0
"""


@pytest.fixture
async def node(shared_node):
    async with shared_node(Node) as node:
        yield node


def test_expectations_of_inheriting_hold_on_linux():
    subprocess.run([sys.executable, "-c", PRELUDE + LIKE_LINUX], check=True, timeout=120)


@isolations
async def test_listener_is_inherited_as_on_linux(node, isolation):
    await value_of(node, LIKE_LINUX, isolation=isolation)


@needs_shell
async def test_listener_passes_through_a_shell(node):
    source = """
server, address = listener()
child = start(server, "a", before=["bash", "-c", '"$@"; true', "bash"])
server.close()
[ask(socket.create_connection(address)), child.wait(), is_free(address)]"""
    assert await value_of(node, HELPERS + source) == [b"a!", 0, True]


@isolations
async def test_event_loop_of_a_spawned_process_serves_its_parents_socket(node, isolation):
    source = """
import multiprocessing
def serve(server, pipe):
    async def main():
        await asyncio.start_server(lambda _, writer: writer.write(b"child"), sock=server)
        pipe.send(None)
        await asyncio.Event().wait()
    asyncio.run(main())
server = socket.socket(socket.AF_INET6)
server.bind(("::1", 8000))
own, other = multiprocessing.Pipe()
child = multiprocessing.get_context("spawn").Process(target=serve, args=(server, other))
child.start()
own.recv()
answer = socket.create_connection(("::1", 8000)).recv(5)
child.terminate(), child.join()
[answer, error_of(own.send, server)]"""
    assert await value_of(node, source, isolation=isolation) == [b"child", "ENOTSUP"]


async def test_only_a_bound_socket_of_the_process_itself_is_passed_on(node):
    source = """
from wetware.base.guest_protocol.process_calls import PASSED_PORT, Operation
from wetware.guest import host
def passing(**options):
    return error_of(lambda: subprocess.run(["python", "-V"], **options))
server, address = listener()
client, accepted, unbound = socket.create_connection(address), server.accept()[0], socket.socket()
errors = [passing(pass_fds=[each.fileno()]) for each in (client, accepted, unbound)] + [passing(stdin=server)]
child = start(server, "a")
server.close()
port = int.from_bytes(PASSED_PORT.pack(0x7F000001, address[1], False, True))
errors += [error_of(host.control_process, Operation.PASS_PORT, port, 5)]
errors + [error_of(host.control_process, Operation.JOIN_PORT, 5)]"""
    assert await value_of(node, HELPERS + source) == [*["ENOTSUP"] * 4, "EBADF", "EBADF"]


async def test_ports_on_their_way_to_a_child_are_limited_and_released(node):
    source = """
from wetware.base.guest_protocol.process_calls import Operation
from wetware.guest import host
from wetware.guest.processes.listeners import pass_listener
server, address = listener()
pipes = [os.pipe() for _ in range(5)]  # they count towards the same limit
full = error_of(lambda: [pass_listener(server.fileno(), max(3, each)) for each in range(1024)])
host.control_process(Operation.CLEAR_PASSED)
server.close()
[full, is_free(address)]"""
    assert await value_of(node, HELPERS + source) == ["EMFILE", True]


async def test_saved_session_keeps_a_duplicated_listener_and_shares_it_with_no_other(node):
    async with node.interpreter() as python:
        source = "server, address = listener(); copy = server.dup(); child = start(server, 'original')"
        await value_of(python, HELPERS + source)
        [fork] = await python.fork(force=True)
        source = """
server.close()
child = start(copy, "a")
copy.close()
[ask(socket.create_connection(address)), child.wait(), is_free(address)]"""
        async with fork:
            assert await value_of(fork, source) == [b"a!", 0, True]
        assert await value_of(python, source) == [b"a!", 0, True]
