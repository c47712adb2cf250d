"""A web server on loopback that records requests and sends configured responses.

    async with WebServer({"/": "hello", "/gone": (404, {}, b"")}) as server:
        ...

A response is text, bytes, (status, headers, body), or a coroutine function that takes the request and returns
one of these. A body may be an asynchronous iterator of bytes.
"""

import contextlib
import datetime as dt
import inspect
import ssl
from dataclasses import dataclass

import h11
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec
from stream_server import stream_server


@dataclass
class RecordedRequest:
    method: str
    target: str
    headers: dict
    body: bytes = b""


class WebServer:
    def __init__(self, answers, tls=None):
        self.answers = answers
        self.tls = tls
        self.asked = []
        self.connections = 0
        self.open = 0

    async def __aenter__(self):
        self._server = stream_server(self._serve, ssl=self.tls)
        self.port = await self._server.__aenter__()
        self.at = f"127.0.0.1:{self.port}"
        return self

    async def __aexit__(self, *error):
        await self._server.__aexit__(*error)

    async def _serve(self, reader, writer):
        self.connections += 1
        self.open += 1
        try:
            with contextlib.suppress(ConnectionError, h11.RemoteProtocolError):
                await self._serve_connection(reader, writer)
        finally:
            self.open -= 1
            writer.transport.abort()

    async def _serve_connection(self, reader, writer):
        connection = h11.Connection(h11.SERVER)
        while True:
            asked = None
            while True:
                event = connection.next_event()
                if event is h11.NEED_DATA:
                    connection.receive_data(await reader.read(65536))
                elif isinstance(event, h11.Request):
                    headers = {name.decode(): value.decode(errors="replace") for name, value in event.headers}
                    asked = RecordedRequest(event.method.decode(), event.target.decode(), headers)
                    self.asked.append(asked)
                elif isinstance(event, h11.Data):
                    asked.body += event.data
                else:
                    break
            if asked is None:
                return
            await self._answer(connection, writer, asked)
            if connection.our_state is h11.MUST_CLOSE:
                return
            connection.start_next_cycle()

    async def _answer(self, connection, writer, asked):
        answer = self.answers.get(asked.target, (404, {}, b"no such page"))
        if inspect.iscoroutinefunction(answer):
            answer = await answer(asked)
        status, headers, body = answer if isinstance(answer, tuple) else (200, {}, answer)
        if isinstance(body, str):
            body = body.encode()
        if isinstance(body, bytes):
            headers = {"Content-Length": str(len(body)), **headers}
        writer.write(connection.send(h11.Response(status_code=status, headers=list(headers.items()))))
        if isinstance(body, bytes):
            if asked.method != "HEAD":
                writer.write(connection.send(h11.Data(data=body)))
        else:
            async for piece in body:
                writer.write(connection.send(h11.Data(data=piece)))
                await writer.drain()
        writer.write(connection.send(h11.EndOfMessage()))
        await writer.drain()


def certificate(tmp_path, *names):
    """Return TLS contexts for a server with these names, and for clients that trust it."""
    key = ec.generate_private_key(ec.SECP256R1())
    name = x509.Name([x509.NameAttribute(x509.NameOID.COMMON_NAME, names[0])])
    now = dt.datetime.now(dt.UTC)
    made = (
        x509.CertificateBuilder()
        .subject_name(name)
        .issuer_name(name)
        .public_key(key.public_key())
        .serial_number(1)
        .not_valid_before(now - dt.timedelta(days=1))
        .not_valid_after(now + dt.timedelta(days=1))
        .add_extension(x509.SubjectAlternativeName([x509.DNSName(name) for name in names]), critical=False)
        .add_extension(x509.BasicConstraints(ca=True, path_length=None), critical=True)
        .sign(key, hashes.SHA256())
    )
    path = tmp_path / "server.pem"
    path.write_bytes(
        key.private_bytes(
            serialization.Encoding.PEM,
            serialization.PrivateFormat.PKCS8,
            serialization.NoEncryption(),
        )
        + made.public_bytes(serialization.Encoding.PEM)
    )
    server = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    server.load_cert_chain(path)
    return server, ssl.create_default_context(cadata=made.public_bytes(serialization.Encoding.PEM).decode())
