"""Blocking calls to the background node can be interrupted at any point, and never hang."""

import subprocess
import sys
from types import SimpleNamespace

import pytest
from isolation_modes import ISOLATED_TOO, OTHER_MODE_NIGHTLY

from wetware import blocking
from wetware.errors import LocalError

pytestmark = OTHER_MODE_NIGHTLY

# Each program runs in its own process, because the background node lives until the process exits.
PRELUDE = """
import asyncio, gc, itertools, signal, sys, threading, time
import wetware
from wetware.blocking import run_on_background_node

running = set()

async def forever(node):
    running.add(task := asyncio.current_task())
    try:
        await asyncio.Event().wait()
    finally:
        running.remove(task)

async def count_running(node):
    for _ in range(10):  # let pending cancellations finish
        await asyncio.sleep(0)
    return len(running)
"""


def output_of(source):
    command = [sys.executable, "-c", PRELUDE + source]
    done = subprocess.run(command, capture_output=True, text=True, timeout=60, check=False)
    assert (done.returncode, done.stderr) == (0, "")
    return done.stdout


@pytest.mark.slow
@pytest.mark.parametrize("work", ["forever", "count_running"])
def test_interrupt_at_any_point_of_a_call_is_raised_and_cancels_the_work(work):
    """CPython runs signal handlers when a Python function starts and when a C function returns."""
    source = f"""
gc.disable()  # Python ignores an interrupt inside a finalizer
wetware.blocking.SIGNAL_POLL_INTERVAL_SECONDS = 0.0001
run_on_background_node(count_running)
for point in range(100):
    events = itertools.count()

    def interrupt(frame, event, argument):
        if event in ("call", "c_return") and next(events) == point:
            raise KeyboardInterrupt  # this also removes the profile function

    try:
        sys.setprofile(interrupt)
        while True:
            run_on_background_node({work})
    except KeyboardInterrupt:
        print(run_on_background_node(count_running))
"""
    assert output_of(source) == "0\n" * 100


@pytest.mark.slow
def test_signal_delivered_to_another_thread_interrupts_the_call():
    source = """
async def interrupt(node):
    await asyncio.sleep(0.1)  # usually enough for the caller to block; the test passes either way
    signal.pthread_kill(threading.get_ident(), signal.SIGINT)
    await forever(node)

try:
    run_on_background_node(interrupt)
except KeyboardInterrupt:
    print(run_on_background_node(count_running))
"""
    assert output_of(source) == "0\n"


@pytest.mark.slow
@pytest.mark.parametrize(
    ("fault", "error"),
    [("signal.raise_signal(signal.SIGINT)", "KeyboardInterrupt"), ("1 / 0", "ZeroDivisionError")],
)
def test_node_whose_start_fails_or_is_interrupted_is_stopped_and_replaced(fault, error):
    source = f"""
caught, threads = threading.Event(), []

def faulty_loop():
    threads.append(threading.current_thread())
    while sys._current_frames()[threading.main_thread().ident].f_globals is vars(threading):
        time.sleep(0.001)  # the caller is still inside `Thread.start`
    {fault}
    caught.wait()
    return working_loop()

working_loop, wetware.blocking._BackgroundLoop = wetware.blocking._BackgroundLoop, faulty_loop
try:
    run_on_background_node(forever)
except {error}:
    caught.set()
threads[0].join()
wetware.blocking._BackgroundLoop = working_loop
print(run_on_background_node(count_running))
"""
    assert output_of(source) == "0\n"


@pytest.mark.slow
def test_blocking_call_from_the_background_thread_raises_instead_of_deadlocking():
    source = """
async def nested(node):
    wetware.run("1")

try:
    run_on_background_node(nested)
except wetware.WetwareError as error:
    print(error)
"""
    assert "asyncio.to_thread" in output_of(source)


@ISOLATED_TOO
def test_run_is_refused_if_gevent_has_replaced_threads(monkeypatch):
    monkeypatch.setattr("wetware.blocking._background", None)
    monkeypatch.setitem(sys.modules, "gevent.monkey", SimpleNamespace(is_module_patched="threading".__eq__))
    with pytest.raises(LocalError, match="gevent has replaced them"):
        blocking.run("1")
