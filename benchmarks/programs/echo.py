"""An echo server for one client, with the same TLS as nodes use. It prints its port and its peer id."""

import asyncio
import sys

from wetware.cluster.keys.identity import PeerId
from wetware.cluster.keys.key_file import ephemeral_key
from wetware.cluster.net.tls import Tls
from wetware.cluster.net.tls_transport import TlsTransport


class Echo(asyncio.BufferedProtocol):
    def __init__(self, transport):
        self.transport = transport
        self.buffer = bytearray(1 << 16)

    def get_buffer(self, sizehint):
        return memoryview(self.buffer)

    def buffer_updated(self, nbytes):
        self.transport.write(self.buffer[:nbytes])


async def main():
    key, caller = ephemeral_key(), PeerId.parse(sys.argv[1])
    raw = asyncio.get_running_loop().create_future()

    class Accepted(asyncio.BufferedProtocol):
        def connection_made(self, transport):
            transport.pause_reading()
            raw.set_result(transport)

    server = await asyncio.get_running_loop().create_server(Accepted, "127.0.0.1", 0)
    print(server.sockets[0].getsockname()[1], key.peer, flush=True)
    transport = TlsTransport(await raw, Tls(key).context(caller, server=True), server=True)
    await transport.handshake(lambda step, _: asyncio.to_thread(step), 1 << 16)
    transport.set_protocol(Echo(transport))
    await asyncio.Event().wait()


asyncio.run(main())
