"""The process from which `forking.py` forks commands. It has imported wetware, and has run nothing else.

Each request on its socket is JSON, with the descriptors of the three standard streams. The reply is a pid.
"""

import gc
import importlib
import io
import json
import os
import pkgutil
import runpy
import secrets
import socket
import sys

import guest_sources
import stalls
import timers

MAX_REQUEST_BYTES = 128 * 1024
SKIPPED_MODULES = ("agents", "bench", "gateway", "guest", "mcp", "testing", "etcd", "__main__")
"""Modules that few commands need, or that cannot be imported here."""


def preload(name, skipped):
    """Import a package with all its modules."""
    package = importlib.import_module(name)
    for module in pkgutil.iter_modules(getattr(package, "__path__", ())):
        if module.name not in skipped:
            preload(f"{name}.{module.name}", skipped)


def serve(tests):
    """Fork for each request, and return that request in the new process. Exit when the socket closes."""
    while True:
        message, streams, _, _ = socket.recv_fds(tests, MAX_REQUEST_BYTES, 3)
        if not message:
            os._exit(0)
        reader, writer = os.pipe()
        if not (middle := os.fork()):
            if pid := os.fork():
                os.write(writer, b"%d" % pid)
                os._exit(0)
            for number, stream in enumerate(streams):
                os.dup2(stream, number)
        for descriptor in (writer, *streams):
            os.close(descriptor)
        if not middle:
            os.close(reader)
            return json.loads(message)
        os.waitpid(middle, 0)  # only now has the test process adopted the command
        tests.send(os.read(reader, 32) or b"no process could be forked")
        os.close(reader)


def reopen_streams():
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


def run(request):
    """Run a command as `python -c` or `python -m` would."""
    os.chdir(request["cwd"])
    os.environ.clear()
    os.environ.update(request["env"])
    reopen_streams()
    sys.modules["wetware.wasm.python.download_cache"]._PROCESS = secrets.token_hex()  # drawn at its import
    option, program, *arguments = request["words"]
    sys.argv = [option, *arguments]
    if request["adds_cwd_to_path"]:
        sys.path.insert(0, "")
    if option == "-m":
        runpy.run_module(program, run_name="__main__")
    else:
        exec(program, {"__name__": "__main__"})


def main():
    descriptor, *wanted = sys.argv[1:]
    del sys.path[0]  # the tests' helpers must not hide a command's own modules
    os.environ["WW_HINTS_FOR"] = "shell"  # `ww` sets it before its imports
    gc.disable()
    preload("wetware", set(SKIPPED_MODULES) - set(wanted))
    timers.set_timers(timers.GENEROUS_SECONDS)
    guest_sources.read_guest_sources_once()
    gc.freeze()  # or each collection in a command would copy all pages
    gc.enable()
    with socket.socket(fileno=int(descriptor)) as tests:
        request = serve(tests)
    if request["stall_seed"] is None:
        run(request)
    else:
        with stalls.stalling(request["stall_seed"]):
            run(request)


if __name__ == "__main__":
    main()
