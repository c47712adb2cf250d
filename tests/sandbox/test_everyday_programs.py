"""Everyday Python with tasks, time, printing, text and numbers, and programs generated from such steps."""

import random

import everyday
import pytest
from guests_fixtures import PYTHON_GUESTS
from isolation_modes import OTHER_MODE_NIGHTLY

pytestmark = [*PYTHON_GUESTS, pytest.mark.slow, OTHER_MODE_NIGHTLY]

SNIPPETS = """
### a coroutine
import asyncio
async def main():
    await asyncio.sleep(0.01)
    return 'done'
print(asyncio.run(main()))
### tasks in the order of their delays
import asyncio
async def late(n, due):
    await due.wait()
    print(n)
async def main():
    loop = asyncio.get_running_loop()
    start, events = loop.time(), {n: asyncio.Event() for n in (3, 1, 2)}
    tasks = [asyncio.create_task(late(n, due)) for n, due in events.items()]
    await asyncio.sleep(0)
    for n, due in events.items(): loop.call_at(start + n / 50, due.set)
    await asyncio.gather(*tasks)
asyncio.run(main())
### a task group that fails
import asyncio
async def fails(): raise ValueError('no')
async def main():
    try:
        async with asyncio.TaskGroup() as group:
            group.create_task(fails())
            group.create_task(asyncio.sleep(9))
    except* ValueError as errors:
        print(errors.exceptions)
asyncio.run(main())
### a queue
import asyncio
async def main():
    queue = asyncio.Queue(2)
    async def produce():
        for n in range(5): await queue.put(n)
        await queue.put(None)
    task = asyncio.create_task(produce())
    while (n := await queue.get()) is not None: print(n)
    await task
asyncio.run(main())
### a timeout
import asyncio
async def main():
    try:
        async with asyncio.timeout(0.01): await asyncio.sleep(5)
    except TimeoutError: print('too late')
asyncio.run(main())
### a cancelled task
import asyncio
async def works():
    try: await asyncio.sleep(5)
    finally: print('tidied')
async def main():
    task = asyncio.create_task(works())
    await asyncio.sleep(0)
    task.cancel()
    print(await asyncio.gather(task, return_exceptions=True))
asyncio.run(main())
### an asynchronous generator
import asyncio
async def numbers():
    for n in range(3):
        await asyncio.sleep(0)
        yield n
async def main(): print([n async for n in numbers()])
asyncio.run(main())
### an error in a coroutine
import asyncio
async def main(): raise SystemExit(4)
asyncio.run(main())
### two event loops
import asyncio
print([asyncio.run(asyncio.sleep(0, n)) for n in range(2)])
### a lock and an event
import asyncio
async def main():
    lock, event = asyncio.Lock(), asyncio.Event()
    async def wait():
        await event.wait()
        async with lock: print('in')
    tasks = [asyncio.create_task(wait()) for _ in range(2)]
    await asyncio.sleep(0)
    event.set()
    await asyncio.gather(*tasks)
asyncio.run(main())
### dates
from datetime import UTC, date, datetime, timedelta
d = datetime(2024, 2, 28, 23, 30, tzinfo=UTC)
print(d + timedelta(hours=25), d.isoformat(), d.timestamp(), d.strftime('%A %d %B %Y %H:%M'))
print((date(2024, 3, 1) - date(2024, 2, 1)).days, date.fromisoformat('2024-12-30').isocalendar())
### time zones
from datetime import datetime
from zoneinfo import ZoneInfo
d = datetime(2024, 7, 1, 12, tzinfo=ZoneInfo('Europe/Berlin'))
print(d.astimezone(ZoneInfo('America/New_York')), d.utcoffset())
### clocks go forward
import time
a, b, c = time.monotonic(), time.perf_counter(), time.time()
time.sleep(0.02)
print(time.monotonic() - a >= 0.019, time.perf_counter() - b >= 0.019, time.time() - c >= 0.019)
### a calendar
import calendar
print(calendar.month(2024, 2))
### print's arguments
import sys
print(1, 'a', None, sep='-', end='!\\n')
print('x', file=sys.stderr)
print(*range(3), sep='\\n', flush=True)
### text without an end of line
print('no end', end='')
### writing to the streams
import sys
sys.stdout.write('a\\n')
sys.stdout.buffer.write(b'b\\n') if False else None
sys.stdout.flush()
print(sys.stdout.encoding.lower(), sys.stdout.errors in ('strict', 'surrogateescape'))
### bytes on stdout
import sys
print('a', flush=True)
sys.stdout.buffer.write('é\\n'.encode())
sys.stdout.buffer.flush()
print('b')
### other scripts
print('日本語', 'Ünïcödé', '🙂', 'עברית')
print(len('🙂'), '🙂'.encode(), 'ß'.upper(), 'İ'.lower() == 'i̇')
### formats
print(f'{3.14159:.2f} {255:#x} {1234567:,} {"a":>5}|{"b":^5}|{0.5:%} {42:08b}')
print('%05d %s %r' % (42, 'a', 'b'), '{0} {x}'.format(1, x=2))
### pprint and textwrap
import pprint, textwrap
pprint.pprint({'b': [1] * 30, 'a': {'c': 'x' * 50, 'd': ('y',) * 3}})
print(textwrap.fill('a few words ' * 12, 40))
### redirected output
import contextlib, io
out = io.StringIO()
with contextlib.redirect_stdout(out): print('inside')
print(repr(out.getvalue()))
### encodings
for name in 'utf-8 latin-1 cp1252 utf-16 utf-8-sig shift_jis gb18030 koi8-r iso8859-15'.split():
    try: print(name, 'äö'.encode(name))
    except UnicodeEncodeError as e: print(name, e.reason)
print(b'\\xff'.decode('utf-8', 'replace'), b'\\xe4'.decode('latin-1'))
### numbers
from decimal import Decimal, getcontext
from fractions import Fraction
import math, statistics
getcontext().prec = 30
print(Decimal(1) / 3, Fraction(3, 9), 2**200, math.isqrt(10**20), -7 // 2, -7 % 3, round(2.5), 0.1 + 0.2)
print(statistics.stdev([1, 2, 4]), math.comb(50, 25), float('inf') > 10**400, complex(1, 2) ** 2)
### random numbers with a seed
import random
r = random.Random(7)
print(r.random(), r.sample(range(100), 5), r.gauss(0, 1), r.choice('abc'))
### hashes
import hashlib, hmac, zlib, base64, binascii
for name in ('sha256', 'md5', 'sha1', 'blake2b', 'sha3_256'): print(hashlib.new(name, b'a').hexdigest())
print(hmac.digest(b'k', b'm', 'sha256').hex(), zlib.crc32(b'a'), base64.b64encode(b'\\x00\\xff'))
print(binascii.hexlify(b'ab'))
### regular expressions
import re
print(re.findall(r'(\\w+)@(\\w+)', 'ada@home bert@work'), re.sub(r'(?P<a>a+)', r'<\\g<a>>', 'caaat'))
print(re.split(r'[,;]\\s*', 'a, b;c'), bool(re.fullmatch('[é-ö]+', 'öé')))
### dataclasses and enums
from dataclasses import dataclass, field, replace
from enum import Enum, auto
class Colour(Enum):
    RED = auto()
    BLUE = auto()
@dataclass(order=True)
class P:
    x: int
    tags: list = field(default_factory=list)
print(sorted([P(2), P(1, ['a'])]), replace(P(1), x=5), list(Colour), Colour['RED'].value)
### pattern matching
for value in ({'a': 1}, [1, 2, 3], 'text', 5):
    match value:
        case {'a': x}: print('mapping', x)
        case [first, *rest]: print(first, rest)
        case str(): print('text')
        case _: print('else')
### itertools and functools
import functools, itertools
print(list(itertools.pairwise('abcd')), list(itertools.accumulate([1, 2, 3])))
print(functools.reduce(lambda a, b: a * b, range(1, 6)), list(itertools.permutations('ab')))
### an lru cache and a context manager
import contextlib, functools
@functools.lru_cache
def fib(n): return n if n < 2 else fib(n - 1) + fib(n - 2)
@contextlib.contextmanager
def around():
    print('in')
    yield fib(80)
    print('out')
with around() as n: print(n, fib.cache_info().hits)
### deep recursion
def depth(n): return 0 if n == 0 else 1 + depth(n - 1)
print(depth(900))
try: depth(10**6)
except RecursionError: print('too deep')
### generators that are closed
def g():
    try: yield 1
    finally: print('closed')
it = g()
print(next(it))
it.close()
### warnings
import warnings
with warnings.catch_warnings(record=True) as seen:
    warnings.simplefilter('always')
    warnings.warn('old', DeprecationWarning)
print([str(w.message) for w in seen])
### logging
import logging, sys
logging.basicConfig(stream=sys.stdout, level='INFO', format='%(levelname)s %(name)s %(message)s')
logging.getLogger('a').info('told %s', 1)
logging.debug('not told')
### arguments
import argparse
p = argparse.ArgumentParser(prog='p')
p.add_argument('--n', type=int, default=3)
print(p.parse_args([]), p.parse_args(['--n', '4']).n)
p.parse_args(['--wrong'])
### an exit code from a function
import sys
def main():
    print('begin')
    return 3
sys.exit(main())
### an exit with text
raise SystemExit('it has failed')
### an error below two functions
def a(): b()
def b(): raise LookupError('x')
try: a()
except LookupError as e: print(repr(e), e.__traceback__.tb_next.tb_frame.f_code.co_name)
a()
"""

GIVEN = {
    "bytes on stdout": {},
}

test_snippets = everyday.compare(SNIPPETS, GIVEN)

# --- generated programs
STEPS = (
    "a = [{i}, {j}, {k}]\nprint(a, sum(a), sorted(a, reverse=True), a[::-1])",
    "d = {{'{w}': {i}, '{v}': {j}}}\nprint(d, d.get('{v}'), sorted(d.items()))",
    "print('{w}'.upper(), '{w}{v}'.find('{v}'), '{w} {v}'.split(), '-'.join(['{w}', '{v}']))",
    "print({i} / ({j} or 1), {i} // ({j} or 1), {i} % ({j} or 1), {i} ** 2, {i} & {j}, {i} ^ {k})",
    "print(f'{{{i} / 7:.{n}f}} {{{j}:>8}} {{{k}:,}}', '%.{n}e' % {i})",
    "with open('{w}.txt', 'w') as f: print({i}, '{v}', file=f)\nprint(open('{w}.txt').read())",
    "with open('log.txt', 'a') as f: f.write('{w}\\n' * {n})",
    "left{i} = open('{v}.txt', 'w')\nleft{i}.write('{w}' * {j})",
    "import json\nprint(json.dumps({{'{w}': [{i}, None, {j} / 4]}}, indent={n}), json.loads('[{k}]'))",
    "try: print([1, 2, 3][{i}])\nexcept IndexError as e: print(type(e).__name__)",
    "try: print(int('{w}'))\nexcept ValueError: print('no number')\nfinally: print('after')",
    "print([x * {n} for x in range({n}) if x % 2], {{x % {n} or 0 for x in range({i} % 9)}})",
    "class C{i}:\n    v = {j}\n    def __repr__(self): return f'C({{self.v}})'\nprint(C{i}())",
    "from datetime import date, timedelta\nprint(date(2024, 1 + {n}, 1) + timedelta({i}))",
    "from collections import Counter\nprint(Counter('{w}{w}{v}').most_common({n}))",
    "import re\nprint(re.findall('[aeiou]', '{w}{v}'), re.sub('a', '{n}', '{w}'))",
    "import asyncio\nasync def f(x): return await asyncio.sleep(0, x + {j})\nprint(asyncio.run(f({k})))",
    "import sqlite3\nprint(sqlite3.connect(':memory:').execute('select ? + ?', ({i}, {j})).fetchall())",
    "print('{w}ü'.encode('utf-16-le').hex(), bytes([{i} % 256, {j} % 256]), '{v}é'.encode())",
    (
        "from pathlib import Path\np = Path('{v}')\np.mkdir(exist_ok=True)\n(p / 'n{i}').write_text('{w}')\n"
        "print(sorted(each.name for each in p.iterdir()))"
    ),
    "import struct\nprint(struct.pack('<hI', {i} % 999, {j} + 99), struct.unpack('>H', b'{w}'[:2]))",
    "from decimal import Decimal\nprint(Decimal('{i}.{k}') * {n}, Decimal({j}) / 8)",
)
ENDS = ("", "", "", "raise SystemExit({n})", "1 / 0", "import sys\nsys.exit('{w}')", "assert {i} == {i}")
WORDS = ("alpha", "beta", "gamma", "delta", "omega")


def program(seed):
    """Generate a program from everyday steps."""
    rng = random.Random(seed)

    def filled(step):
        numbers = {name: rng.randint(0, 60) for name in "ijk"}
        word, other = rng.sample(WORDS, 2)
        return step.format(**numbers, n=rng.randint(1, 6), w=word, v=other)

    return "\n".join(map(filled, [*rng.choices(STEPS, k=rng.randint(3, 9)), rng.choice(ENDS)])) + "\n"


@pytest.mark.seeds(range(300))
async def test_generated_programs_match_native_python(seed, node, tmp_path):
    snippet = everyday.Snippet(f"seed {seed}", program(seed))
    expected, _ = everyday.in_python(snippet, tmp_path / "python")
    # Starting `ww` is the slowest part, so only a third of the programs use it.
    for way in ("run", "session", *(["ww run"] if seed % 3 == 0 else [])):
        found, said = await everyday.WAYS[way](snippet, tmp_path / way, node)
        assert found == expected, f"{way}\n{snippet.source}\n{said}"
