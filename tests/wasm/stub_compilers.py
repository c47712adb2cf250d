"""Stub compilers for testing the child process, which loads them as `stub_compilers:NAME`."""

import os
import signal
import sys
import time


def reverse(bytecode):
    return bytecode[::-1]


def wasmtime(bytecode):
    import wasmtime

    return bytes(wasmtime.Module(wasmtime.Engine(), bytecode).serialize())


def refuse(bytecode):
    raise ValueError("the first line\n\nCaused by:\n    0: between\n    1: the innermost cause\n")


def refuse_without_reason(bytecode):
    raise ValueError


def wait_forever(bytecode):
    """Signal on standard error that it is running, then block."""
    os.write(2, b"started")
    while True:
        time.sleep(60)


def who(bytecode):
    return str(os.getpid()).encode()


def leave(bytecode):
    """Exit successfully without a reply."""
    os._exit(0)


def compute_a_little(bytecode):
    until = time.process_time() + 0.5
    while time.process_time() < until:
        pass
    return b""


def limits(bytecode):
    import resource

    return repr(tuple(resource.getrlimit(w)[0] for w in (resource.RLIMIT_AS, resource.RLIMIT_CPU))).encode()


def compute_forever(bytecode):
    while True:
        pass


def take_memory(bytecode):
    return bytes(1 << 40)


def abort(bytecode):
    sys.stderr.write("memory allocation of 123 bytes failed\n")
    sys.stderr.flush()
    os.abort()


def crash(bytecode):
    signal.raise_signal(signal.SIGSEGV)


def chatter(bytecode):
    sys.stderr.write("x" * 1_000_000)
    raise ValueError("talked too much")


def where(bytecode):
    """Return the import path."""
    return repr(sys.path).encode()
