"""Servers that run in a sandbox, for the tests of its ports."""

SCRIPTED = r"""
import contextlib, hashlib, os, socket, sys, threading, time

def serve(link):
    with link, link.makefile("rb") as stream, contextlib.suppress(OSError):
        head = stream.readline()
        path = head.split()[1].decode() if head else "/silent"
        while head and (line := stream.readline()).strip():
            head += line
        if path == "/early":
            return link.sendall(b"HTTP/1.1 413 Too Large\r\ncontent-length: 2\r\n\r\nno")
        if path == "/deaf":
            threading.Event().wait()
        body = stream.read(int(head.partition(b"content-length: ")[2].partition(b"\r")[0] or 0))
        if path == "/say":
            link.sendall(body)
        elif path == "/socket":
            link.sendall(b"HTTP/1.1 101 OK\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\nhello")
            while part := stream.read1(1 << 16):
                link.sendall(part)
        elif path == "/later":
            link.sendall(b"HTTP/1.1 101 OK\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n")
            link.sendall(bytes(50_000))
            while not os.path.exists("/tmp/go"):
                time.sleep(0.05)
            while True:
                link.sendall(bytes(1 << 16))
        elif path == "/endless":
            link.sendall(b"HTTP/1.0 200 OK\r\n\r\n")
            while True:
                link.sendall(bytes(1 << 16))
        elif path in ("/hold", "/silent"):
            if path == "/hold":
                link.sendall(b"HTTP/1.0 200 OK\r\n\r\nfirst")
            stream.read()
            open("/tmp/left", "a").write("x")
        else:
            link.sendall(b"HTTP/1.0 200 OK\r\n\r\n" + head + hashlib.md5(body).hexdigest().encode())

listener = socket.create_server(("127.0.0.1", 8000))
print("up", flush=True)
while True:
    threading.Thread(target=serve, args=[listener.accept()[0]]).start()
"""
"""Serves port 8000. `/say` sends the request's body as the whole response, and `/` describes the request."""

ECHO = """
import socket
listener = socket.create_server(("::1", 7000), family=socket.AF_INET6)
print("up", flush=True)
while True:
    with listener.accept()[0] as link:
        while part := link.recv(1 << 16):
            link.sendall(part)
"""
"""Serves one connection at a time, at port 7000 of IPv6's loopback."""

SITE = r"""
import base64, hashlib, http.server, os

class Handler(http.server.SimpleHTTPRequestHandler):
    def do_GET(self):
        if not (key := self.headers["sec-websocket-key"]):
            return super().do_GET()
        digest = hashlib.sha1(f"{key}258EAFA5-E914-47DA-95CA-C5AB0DC85B11".encode()).digest()
        self.wfile.write(b"HTTP/1.1 101 OK\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n")
        self.wfile.write(b"Sec-WebSocket-Accept: " + base64.b64encode(digest) + b"\r\n\r\n")
        size, mask = self.rfile.read(2)[1] & 127, self.rfile.read(4)
        text = bytes(each ^ mask[at % 4] for at, each in enumerate(self.rfile.read(size))).upper()
        self.wfile.write(bytes([0x81, size]) + text)
        self.rfile.read(1)

os.chdir("/tmp")
server = http.server.ThreadingHTTPServer(("", 8000), Handler)
print("up", flush=True)
server.serve_forever()
"""
"""Serves /tmp at port 8000, and answers a WebSocket's first message in upper case."""


async def start_server(box, source):
    """Start a server in a kept sandbox or an `AsyncSandbox`, and return its command once it listens."""
    command = await box.commands.start(["python", "-c", source])
    output = await anext(aiter(command))
    assert output[0] == b"up\n", output
    return command
