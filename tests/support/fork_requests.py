"""Serves the requests of `forking.py` in a preloaded process.

A request is JSON, with descriptors and the numbers that they get in the new process. The reply is a pid.
"""

import fcntl
import gc
import io
import json
import os
import socket
import sys

MAX_REQUEST_BYTES = 128 * 1024
MAX_DESCRIPTORS = 8


def serve(descriptor):
    """Fork for each request, and return that request in the new process. Exit when the socket closes."""
    gc.freeze()  # or each collection in a new process would copy all pages
    with socket.socket(fileno=descriptor) as tests:
        while True:
            message, files, _, _ = socket.recv_fds(tests, MAX_REQUEST_BYTES, MAX_DESCRIPTORS)
            if not message:
                os._exit(0)
            request = json.loads(message)
            reply = _fork_orphan(new_session=request["new_session"])
            if reply is None:
                break
            for file in files:
                os.close(file)
            tests.send(reply)
    _renumber(files, request["numbers"])
    _reopen_streams()
    os.chdir(request["cwd"])
    os.environ.clear()
    os.environ.update(request["env"])
    return request


def _fork_orphan(*, new_session):
    """Fork a process that the test process adopts. Return the reply here, and None in that process."""
    server, orphan = socket.socketpair()
    with server, orphan:
        if middle := os.fork():
            orphan.close()
            os.waitpid(middle, 0)  # only now has the test process adopted it
            return server.recv(32) or b"no process could be forked"
        if os.fork():
            os._exit(0)
        server.close()
        if new_session:
            os.setsid()  # before the reply, or killing its group could fail
        orphan.send(b"%d" % os.getpid())
        orphan.recv(1)  # waits for the adoption: a helper with another parent would exit
        return None


def _renumber(files, numbers):
    """Move descriptors to other numbers, which may overlap with their present ones."""
    copies = [fcntl.fcntl(file, fcntl.F_DUPFD, max(numbers) + 1) for file in files]
    for file in files:
        os.close(file)
    for copy, number in zip(copies, numbers, strict=True):
        os.dup2(copy, number)
        os.close(copy)


def _reopen_streams():
    """Replace the stream objects, which remember what kind of file they had."""
    for number, name in enumerate(("stdin", "stdout", "stderr")):
        old = getattr(sys, name)
        buffering = 0 if isinstance(old.buffer, io.RawIOBase) else -1
        new = io.TextIOWrapper(
            os.fdopen(number, old.buffer.mode, buffering, closefd=False),
            encoding=old.encoding,
            errors=old.errors,
            newline="\n",
            line_buffering=old.line_buffering,
            write_through=old.write_through,
        )
        setattr(sys, name, new)
        setattr(sys, f"__{name}__", new)
