"""Programs that use threads, with what CPython prints for each. None depends on the speed of the machine."""

PRELUDE = """
import asyncio, os, queue, sys, threading, time
from concurrent.futures import ThreadPoolExecutor

def start(function, *arguments, **options):
    thread = threading.Thread(target=function, args=arguments, **options)
    thread.start()
    return thread
"""

PROGRAMS = {
    "executor": ("with ThreadPoolExecutor(3) as pool: print(list(pool.map(len, ['a', 'bb'])))", "[1, 2]"),
    "bounded queue": (
        """
items, got = queue.Queue(2), []
threads = [start(lambda: got.extend(iter(items.get, None))) for _ in range(2)]
for item in [*range(9), None, None]: items.put(item)
for thread in threads: thread.join()
print(sorted(got))""",
        str(list(range(9))),
    ),
    "lock across a sleep": (
        """
lock, total = threading.Lock(), 0
def add():
    global total
    with lock: before = total; time.sleep(0.001); total = before + 1
for thread in [start(add) for _ in range(5)]: thread.join()
print(total)""",
        "5",
    ),
    "thread-local values and errors": (
        """
local, barrier = threading.local(), threading.Barrier(3)
def work(number):
    local.number = number
    try: raise ValueError(number)
    except ValueError: barrier.wait(); return local.number, sys.exception().args[0]
print(list(ThreadPoolExecutor(3).map(work, range(3))), hasattr(local, "number"))""",
        "[(0, 0), (1, 1), (2, 2)] False",
    ),
    "timeouts": (
        """
never = threading.Event()
print(never.wait(0.001))
thread = start(never.wait, daemon=True); thread.join(0.001)
print(thread.is_alive())
start(threading.Timer(0.001, never.set).start); print(never.wait(1e9))""",
        "False\nTrue\nTrue",
    ),
    "computing threads take turns": (
        """
turn = 0
def play(me):
    global turn
    for _ in range(2):
        while turn % 2 != me: pass
        turn += 1
thread = start(play, 1); play(0); thread.join(); print(turn)""",
        "4",
    ),
    "computing without the GIL yields too": (
        """
import zlib
done = []
def spin():
    while not done: zlib.crc32(bytes(1 << 20))
thread = start(spin); time.sleep(0.001); done.append(1); thread.join(); print("stopped")""",
        "stopped",
    ),
    "memory that another thread has grown": (
        """
kept, barrier = [], threading.Barrier(3)
def grow(number):
    for _ in range(3):
        kept.append(bytes([number]) * 1_500_000); barrier.wait()
        with open(f"/tmp/grown{number}", "wb+") as file:
            file.write(kept[-1][:200_000]); file.seek(0); file.read()
    return sum(each[0] == each[-1] for each in kept)
print(list(ThreadPoolExecutor(3).map(grow, range(3))))""",
        "[9, 9, 9]",
    ),
    "file of another thread": (
        """
file = open("/tmp/shared", "w")
start(file.write, "text").join(); start(file.close).join(); print(open("/tmp/shared").read())""",
        "text",
    ),
    "pipe between threads": (
        """
reader, writer = (open(descriptor, mode) for descriptor, mode in zip(os.pipe(), ("rb", "wb")))
start(lambda: (writer.write(bytes(200_000)), writer.close())); print(len(reader.read()))""",
        "200000",
    ),
    "exit waits for threads, but not for daemons": (
        """
import atexit
atexit.register(print, "atexit")
def spin():
    while True: pass
start(spin, daemon=True)
start(lambda: (threading.main_thread().join(), print("late")))""",
        "late\natexit",
    ),
    "uncaught exception": (
        """
threading.excepthook = lambda details: print(details.thread.name, repr(details.exc_value))
start(int, "x", name="bad").join(); start(sys.exit).join()""",
        "bad ValueError(\"invalid literal for int() with base 10: 'x'\")\nThread-1 (exit) SystemExit()",
    ),
    "endless recursion": (
        """
import json
print(type(ThreadPoolExecutor().submit(json.loads, "[" * 1_000_000).exception()).__name__)""",
        "RecursionError",
    ),
    "huge stack size": ("threading.stack_size(512 << 20); start(print, 'started').join()", "started"),
    "event loop and threads": (
        """
async def double(number): return 2 * number
async def main():
    loop = asyncio.get_running_loop()
    ask = lambda: asyncio.run_coroutine_threadsafe(double(1), loop).result()
    with ThreadPoolExecutor() as pool:
        print(await loop.run_in_executor(pool, ask), await asyncio.to_thread(ask))
        print(await loop.run_in_executor(pool, asyncio.run, double(2)))
asyncio.run(main())""",
        "2 2\n4",
    ),
    "thread pool of multiprocessing": (
        """
from multiprocessing.pool import ThreadPool
with ThreadPool(2) as pool: print(pool.map(lambda n: -n, range(3)), pool.apply(pow, (2, 5)))""",
        "[0, -1, -2] 32",
    ),
}
