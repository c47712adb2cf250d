"""An HTTPS proxy through which a network namespace reaches PyPI, and nothing else."""

import contextlib
import functools
import select
import socket
import socketserver
import threading

_HOSTS = ("pypi.org", "files.pythonhosted.org")
_HTTPS_PORT = 443
_CONNECT_SECONDS = 30


@functools.cache
def is_index_reachable():
    try:
        socket.create_connection((_HOSTS[0], _HTTPS_PORT), _CONNECT_SECONDS).close()
    except OSError:
        return False
    return True


class _Tunnel(socketserver.StreamRequestHandler):
    rbufsize = 0  # a buffer would keep the first bytes of the tunnel

    def handle(self):
        request = self.rfile.readline().decode("latin-1").split()[:2]
        while self.rfile.readline().strip():
            pass  # the headers
        hosts = [host for host in _HOSTS if request == ["CONNECT", f"{host}:{_HTTPS_PORT}"]]
        if not hosts:
            self.wfile.write(b"HTTP/1.1 403 Forbidden\r\nContent-Length: 0\r\n\r\n")
            return
        with contextlib.suppress(OSError), socket.create_connection((hosts[0], _HTTPS_PORT)) as index:
            self.wfile.write(b"HTTP/1.1 200 OK\r\n\r\n")
            _relay(self.connection, index)


def _relay(one, other):
    peers = {one: other, other: one}
    with select.epoll() as poll:
        by_number = {each.fileno(): each for each in peers}
        for number in by_number:
            poll.register(number, select.EPOLLIN)
        while True:
            for number, _ in poll.poll():
                data = by_number[number].recv(1 << 16)
                if not data:
                    return
                peers[by_number[number]].sendall(data)


@contextlib.contextmanager
def index_proxy(host):
    """Listen on the loopback address of a `network_namespaces.Host`, and yield the proxy's URL."""
    with host.entered():
        server = socketserver.ThreadingTCPServer(("127.0.0.1", 0), _Tunnel)
    # This thread, and so the tunnels' own connections, are in the machine's network.
    thread = threading.Thread(target=server.serve_forever, args=[0.05])
    with server:
        thread.start()
        try:
            yield f"http://127.0.0.1:{server.server_address[1]}"
        finally:
            server.shutdown()
            thread.join()
