"""A minimal web server that returns one small page for every request. It prints its port."""

import asyncio

PAGE = b"HTTP/1.1 200 OK\r\nContent-Length: 100\r\n\r\n" + b"x" * 100


class Web(asyncio.Protocol):
    def connection_made(self, transport):
        self.transport = transport

    def data_received(self, data):
        self.transport.write(PAGE * data.count(b"\r\n\r\n"))


async def main():
    server = await asyncio.get_running_loop().create_server(Web, "127.0.0.1", 0)
    print(server.sockets[0].getsockname()[1], flush=True)
    await server.serve_forever()


asyncio.run(main())
