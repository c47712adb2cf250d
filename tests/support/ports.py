"""Ports for servers that cannot listen on port 0 and report their port."""

import socket


def reserve_port():
    """Return a loopback port that the kernel gives to no other socket for about a minute.

    A port that is merely free could go to a parallel test before the server has started. This one is left in
    the state TIME_WAIT, so only a server that names it and sets SO_REUSEADDR can bind it.
    """
    with socket.create_server(("127.0.0.1", 0)) as server, socket.create_connection(server.getsockname()):
        server.accept()[0].close()  # the side that closes first enters TIME_WAIT
        return server.getsockname()[1]
