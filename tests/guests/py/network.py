"""What a guest does with the network that it was granted; its first argument names the role."""

import asyncio
import http.client
import socket
import ssl
import sys
import urllib.error
import urllib.request


def web():
    """The standard library's clients, `https:` included."""
    for url in sys.argv[2:]:
        try:
            with urllib.request.urlopen(url) as answer:
                print(answer.status, answer.read().decode(), answer.url)
        except urllib.error.HTTPError as error:
            print(error.code, error.reason)


def post():
    """A long body, by `http.client`, over one connection."""
    connection = http.client.HTTPSConnection("secure.test")
    for _ in range(2):
        connection.request("POST", "/length", body=b"x" * 3_000_000)
        print(connection.getresponse().read().decode())


def sockets():
    """A client socket, as C programs have it."""
    with socket.create_connection(("echo.test", 7), timeout=20) as connection:
        connection.sendall(b"ping" * 100_000)
        connection.shutdown(socket.SHUT_WR)
        received = b""
        while piece := connection.recv(65_536):
            received += piece
        print(received == b"ping" * 100_000, connection.getpeername()[1])
    for place in (("echo.test", 8), ("127.0.0.1", 7), ("closed.test", 9)):
        try:
            socket.create_connection(place, timeout=20)
        except OSError as error:
            print(type(error).__name__)


async def tls():
    """`ssl` over sockets and asyncio's streams: to the web, and to a server that is none."""
    asked = b"GET / HTTP/1.1\r\nHost: secure.test\r\nConnection: close\r\n\r\n"
    context = ssl.create_default_context()
    plain = socket.create_connection(("secure.test", 443))
    with context.wrap_socket(plain, server_hostname="secure.test") as connection:
        connection.sendall(asked)
        received = b""
        while piece := connection.recv(7):
            received += piece
        print(received.split(b"\r\n\r\n")[1].decode(), connection.version())
    reader, writer = await asyncio.open_connection("secure.test", 443, ssl=context)
    writer.write(asked)
    print((await reader.read()).split(b"\r\n\r\n")[1].decode())
    writer.close()
    await writer.wait_closed()
    try:
        await asyncio.open_connection("echo.test", 7, ssl=context)
    except ssl.SSLError as error:
        print(type(error).__name__)


async def streams():
    """asyncio's streams beside a timer and the session."""
    from wetware.guest import connect
    from wetware.schema.http_capnp import Requester

    async with connect() as host:
        reader, writer = await asyncio.open_connection("echo.test", 7)
        try:
            await asyncio.wait_for(reader.read(1), 0.05)
        except TimeoutError:
            print("nothing came")
        writer.write(b"ping")
        pages = host.capability("http", Requester)
        content, page = await asyncio.gather(reader.readexactly(4), pages.get(url="http://site.test/"))
        print(content.decode(), bytes(page.response.body).decode())
        writer.write(bytes(1_000_000))
        writer.write_eof()
        print(len(await reader.read()))
        writer.close()
        await writer.wait_closed()


role = {
    "web": web,
    "post": post,
    "sockets": sockets,
    "tls": lambda: asyncio.run(tls()),
    "streams": lambda: asyncio.run(streams()),
}
role[sys.argv[1]]()
