"""Sessions are saved despite idle daemon threads, and, if forced, despite any thread or subprocess."""

import pytest

from wetware.errors import LocalError

pytestmark = pytest.mark.parametrize("isolation", ["shared", pytest.param("process", marks=pytest.mark.slow)])

PRELUDE = """
import os, queue, subprocess, sys, threading, time
from concurrent.futures import ThreadPoolExecutor
from multiprocessing.pool import ThreadPool
def start(target, *args, **options):
    (thread := threading.Thread(target=target, args=args, name="one", **options)).start()
    return thread
lock, inbox, executor, pool = threading.Lock(), queue.Queue(), ThreadPoolExecutor(1), ThreadPool(1)
use_pools = lambda: executor.submit(abs, -1).result() + pool.apply(abs, [-2])
def locked(work):
    with lock:
        while True: work()
def stubborn():
    while True:
        try: locked(int)
        except BaseException: time.sleep(900)
use_pools()
"""
SETTLE = "\nfor turn in range(20): time.sleep(0.001)\n42"
SLEEPER = "[sys.executable, '-c', 'import time; time.sleep(900)']"
WORK = {
    "waits": ("t = start(locked, inbox.get)", "not t.is_alive() and not lock.locked()"),
    "computes": ("t = start(locked, int, daemon=True)", "not t.is_alive() and not lock.locked()"),
    "prints": ("t = start(locked, lambda: print(end='.', flush=True))", "not print(1) and not t.is_alive()"),
    "sleeps": ("t = start(time.sleep, 900)", "not t.join() and not t.is_alive()"),
    "resists": ("t = start(stubborn)", "not t.is_alive()"),
    "reads": ("r, w = os.pipe(); start(os.read, r, 1)", "os.write(w, b'x') and os.read(r, 1) == b'x'"),
    "timer": ("t = threading.Timer(900, lock.acquire); t.daemon = True; t.start()", "not lock.locked()"),
    "unnamed": ("import _thread; _thread.start_new_thread(time.sleep, (900,))", "True"),
    "pools": (
        "fs = [executor.submit(time.sleep, 900) for n in (1, 2)]; pool.apply_async(time.sleep, [900])",
        "all('to save the session' in str(f.exception()) for f in fs)",
    ),
    "child": (
        f"child = subprocess.Popen({SLEEPER}, stdout=-1)",
        "child.communicate() and child.wait() == -9",
    ),
    "awaited child": (f"t = start(subprocess.run, {SLEEPER})", "not t.is_alive()"),
}


@pytest.mark.parametrize(
    "kind", [each if each == "waits" else pytest.param(each, marks=pytest.mark.slow) for each in WORK]
)
async def test_running_work_is_refused_unless_forced(node, isolation, kind):
    source, check = WORK[kind]
    async with node.interpreter(isolation=isolation) as python:
        assert (await python.run(PRELUDE + source + SETTLE)).value == 42
        with pytest.raises(LocalError, match="still running"):
            await python.save()
        saved = await python.save(force=True)
        assert ("subprocesses" if "child" in kind else "the thread") in python.notice
        assert (await python.run("_")).value == 42
    async with node.interpreter(start=saved, isolation=isolation) as resumed:
        result = await resumed.run(f"[_, threading.active_count(), {check}, use_pools()]")
        assert (result.value, result.stderr, resumed.notice) == ([42, 1, True, 3], "", python.notice)
        saved = await resumed.save()
    async with node.interpreter(start=saved, isolation=isolation) as again:
        assert ((await again.run("use_pools(); exit(7)")).reason.code, again.notice) == (7, "")


async def test_idle_daemon_thread_continues_only_in_the_original(node, isolation):
    async with node.interpreter(isolation=isolation) as python:
        await python.run(PRELUDE + "t = start(inbox.get, daemon=True)" + SETTLE)
        (fork,) = await python.fork()
        assert ((await python.run("[t.is_alive(), use_pools()]")).value, python.notice) == ([True, 3], "")
    async with fork:
        source = f"new = start(inbox.get){SETTLE}; inbox.put(1); new.join(); [t.is_alive(), use_pools()]"
        result = await fork.run(source)
        assert (result.value, result.stdout) == ([False, 3], "")
        assert fork.notice == "Saving the session ended the thread one."
