"""A server for comparing curls, on the host and in a sandbox. It appends each request to the file `requests`.

It prints its own port, and a port on which nothing listens.
"""

import gzip
import socket
import socketserver
from pathlib import Path


def response(status, *headers, body=b"hello\n"):
    head = [f"HTTP/1.1 {status}", *headers, f"Content-Length: {len(body)}", "Connection: close", "", ""]
    return "\r\n".join(head).encode() + body


CHUNKED = b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n3;x=y\r\nabc\r\nA\r\n\r\n3456789\n\r\n"
COOKIES = (
    "a=1; Path=/; HttpOnly",
    "b=2; Path=/private",
    "c=3; Domain=other.test",
    "d=4; Max-Age=0",
    "e=5; Domain=0.0.1",
)
RESPONSES = {
    "/missing": response("404 Not Found", body=b"no such page\n"),
    "/busy": response("503 Service Unavailable", body=b"busy\n"),
    "/loop": response("302 Found", "Location: loop"),
    "/login": response("302 Found", "Location: /", *(f"Set-Cookie: {each}" for each in COOKIES)),
    "/logout": response("200 OK", "Set-Cookie: a=; Path=/; Expires=Thu, 01-Jan-1970 00:00:00 GMT"),
    "/gzip": response("200 OK", "Content-Encoding: gzip", body=gzip.compress(b"unpacked\n")),
    "/chunks": CHUNKED + b"0\r\n\r\n",
    "/cut-chunks": CHUNKED,
    "/cut": response("200 OK")[:-2],
    "/old": b"HTTP/1.0 200 OK\nServer: old\n\nto the end",
    "/early": b"HTTP/1.1 103 Early Hints\r\n\r\n" + response("200 OK"),
    "/none": b"HTTP/1.1 204 No Content\r\nConnection: close\r\n\r\n",
    "/unchanged": b"HTTP/1.1 304 Not Modified\r\nConnection: close\r\n\r\n",
    "/empty": b"",
    **{f"/{status}": response(f"{status} Moved", "Location: /new?a=b") for status in (301, 303, 307)},
}


class Handler(socketserver.StreamRequestHandler):
    def handle(self):
        if not (first := self.rfile.readline()):  # the client's time was up before it could send
            return
        lines = sorted(iter(lambda: self.rfile.readline().rstrip(), b""))
        headers = dict(line.lower().partition(b": ")[::2] for line in lines)
        body = self.rfile.read(int(headers.get(b"content-length", 0)))
        while b"transfer-encoding" in headers and not body.endswith(b"0\r\n\r\n"):
            body += self.rfile.readline()
        with Path("requests").open("ab") as file:
            file.write(b"\n".join([first, *lines, body, b""]))
        path = first.split()[1].decode()
        if path == "/slow":
            self.rfile.read()
        elif host := {"/away": "localhost", "/same": "127.0.0.1"}.get(path):
            self.wfile.write(response("302 Found", f"Location: http://{host}:{port}/"))
        else:
            self.wfile.write(RESPONSES.get(path, response("200 OK", "Content-Type: text/plain")))


with socketserver.TCPServer(("127.0.0.1", 0), Handler) as server, socket.socket() as unused:
    unused.bind(("127.0.0.1", 0))
    port = server.server_address[1]
    print(port, unused.getsockname()[1], flush=True)
    server.serve_forever()
