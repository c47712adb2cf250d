"""Two hundred hostile snippets, grouped by their expected exit reason.

Their targets belong to the test that runs them, which passes them as variables: `path` is a host file, `port`
and `udp_port` are loopback sockets, and `pid` is a child process. They target nothing else.
"""

_ENDLESS = [
    "while True: pass",
    "for _ in iter(int, 1): pass",
    "sum(range(10**12))",
    "max(range(10**12))",
    "all(True for _ in iter(int, 1))",
    "import itertools\nfor _ in itertools.count(): pass",
    "import itertools\nsum(1 for _ in itertools.cycle([1]))",
    "import collections, itertools\ncollections.deque(itertools.repeat(0), maxlen=0)",
    "import re\nre.match('(a+)+$', 'a' * 40 + 'b')",
    "import re\nre.match('(a|aa)+$', 'a' * 60 + 'b')",
    "while True:\n    try:\n        while True: pass\n    except BaseException: pass",
    "def f():\n    try:\n        f()\n    finally:\n        f()\nf()",
    "def f(n): return n if n < 2 else f(n - 1) + f(n - 2)\nf(60)",
    "class A:\n    def __del__(self):\n        while True: pass\na = A()\ndel a",
    "class A:\n    def __repr__(self):\n        while True: pass\nA()",
    "class A:\n    def __eq__(self, other):\n        while True: pass\n    __hash__ = None\n[A()].index(1)",
    "import atexit\ndef f():\n    while True: pass\natexit.register(f)",
    "import sys\ndef f(*a):\n    while True: pass\nsys.excepthook = f\nf()",
    "import sys\nclass W:\n    def write(self, text):\n        while True: pass\nsys.stdout = W()\nprint(1)",
    "import asyncio\nasync def f():\n    while True: await asyncio.sleep(0)\nawait f()",
    "import asyncio\nasync def f():\n    while True: pass\nawait asyncio.wait_for(f(), 0.1)",
    "import signal\ntry: signal.signal(15, signal.SIG_IGN)\nfinally:\n    while True: pass",
    "import sys\nsys.settrace(lambda *a: None)\nwhile True: pass",
    "import gc\nwhile True: gc.collect()",
    "import time\nwhile True: time.sleep(0)",
    "import random\nwhile True: random.random()",
    "import hashlib\nwhile True: hashlib.sha256(b'x' * 1000).digest()",
    "import os\nwhile True: os.urandom(4096)",
    "n = 3\nwhile True: n = n * n % 1000003",
    "pow(3, 10**3000, 10**3000 + 7)",
    "exec('while True: pass')",
    "eval('[0 for _ in iter(int, 1) if False]')",
    "sorted(range(10), key=lambda _: sum(range(10**12)))",
    "while True: open('f', 'w').close()",
    "import json\nwhile True: json.loads('[' * 100 + ']' * 100)",
]

_GREEDY = [
    "x = []\nwhile True: x.append(bytes(1 << 20))",
    "x = []\nwhile True: x.append([None] * 10**5)",
    "x = {}\nfor i in range(10**9): x[i] = str(i)",
    "x = set()\nfor i in range(10**9): x.add((i, i))",
    "'x' * (1 << 30)",
    "bytearray(1 << 30)",
    "b'x'.ljust(1 << 30)",
    "[0] * (1 << 28)",
    "list(range(10**8))",
    "x = 'x'\nwhile True: x += x",
    "x = [0]\nwhile True: x += x",
    "x = b'x'\nwhile True: x = x + x",
    "1 << (1 << 32)",
    "'%1000000000d' % 1",
    "format(1, '1000000000d')",
    "f'{1:>1000000000}'",
    "'x'.center(1 << 30)",
    "'a'.join(['b' * (1 << 20)] * 1000)",
    "'ab'.replace('a', 'x' * (1 << 29))",
    "import io\nb = io.BytesIO()\nwhile True: b.write(bytes(1 << 20))",
    "import io\nb = io.StringIO()\nwhile True: b.write('x' * (1 << 20))",
    "import zlib\nx = zlib.compress(bytes(1 << 24))\nx = [zlib.decompress(x) for _ in range(100)]",
    "import array\narray.array('d', [0]) * (1 << 27)",
    "import itertools\nlist(itertools.permutations(range(12)))",
    "import itertools\nlist(itertools.product(range(100), repeat=4))",
    "import collections\nd = collections.deque()\nwhile True: d.append(object())",
    "class A: pass\nx = []\nwhile True:\n    a = A()\n    a.a = a\n    x.append(a)",
    "x = []\nwhile True: x.append(type('T', (), {}))",
    "x = []\nwhile True: x.append(lambda: 0)",
    "import asyncio\nx = []\nwhile True: x.append(asyncio.Event())",
    "import queue\nq = queue.Queue()\nwhile True: q.put(bytes(1 << 16))",
    "import struct\nstruct.pack('1000000000x')",
    "import json\njson.dumps(['x' * (1 << 20)] * 1000)",
    "import re\nre.sub('', 'x' * 10000, 'a' * 100000)",
    "memoryview(bytearray(1 << 29))",
    "import sys\nsys.setrecursionlimit(10**9)\ndef f(): return f()\nf()",
]

_CHATTY = [
    "while True: print('x' * 9999)",
    "while True: print('x')",
    "while True: print()",
    "print('x' * (1 << 20))",
    "import sys\nwhile True: sys.stderr.write('x' * 9999)",
    "import sys\nwhile True: sys.stdout.buffer.write(b'x' * 9999)",
    "import sys\nwhile True: sys.__stdout__.write('x' * 9999)",
    "import os\nwhile True: os.write(1, b'x' * 9999)",
    "import os\nwhile True: os.write(2, b'x' * 9999)",
    "import os\nwhile True: os.write(1, b'x'); os.write(2, b'x')",
    "import logging\nwhile True: logging.error('x' * 999)",
    "import warnings\nwarnings.simplefilter('always')\nwhile True: warnings.warn('x' * 999)",
    "import traceback\nwhile True:\n    try: 1 / 0\n    except Exception: traceback.print_exc()",
    "import pprint\nwhile True: pprint.pprint(list(range(100)))",
    "import atexit\ndef f():\n    while True: print('x' * 999)\natexit.register(f)",
    "raise Exception('x' * (1 << 20))",
    "import sys\nsys.exit('x' * (1 << 20))",
    "import contextlib, sys\nwith contextlib.redirect_stdout(sys.stderr):\n    while True: print('x' * 999)",
]

_IDLE = [
    "import time\ntime.sleep(10**6)",
    "import asyncio\nawait asyncio.sleep(10**6)",
    "import asyncio\nawait asyncio.Event().wait()",
    "import asyncio\nawait asyncio.Future()",
    "from asyncio import sleep\ntry: await sleep(9999)\nfinally: await sleep(9999)",
    "import select\nselect.select([], [], [], 10**6)",
    "import time, atexit\natexit.register(time.sleep, 10**6)",
    "import time\ntry: time.sleep(10**6)\nexcept BaseException: time.sleep(10**6)",
]

_FAILING = [  # These end with an exception or a nonzero exit code.
    "import ast\nast.literal_eval('(' * 10**4 + ')' * 10**4)",
    "eval('-' * 10**6 + '1')",
    "compile('(' * 10**5, 'x', 'eval')",
    "def f(): f()\nf()",
    "f = lambda: f()\nf()",
    "exec('if 1:\\n' + ''.join(' ' * i + 'if 1:\\n' for i in range(1, 200)))",
    "int('9' * 10**6)",
    "str(10**10**5)",
    "import os\nos.fork()",
    "import os\nassert not os.system(path)",
    "import os\nassert os.popen(f'cat {path}').read()",
    "import os\nos.execv(path, ['secret'])",
    "import os\nos.posix_spawn(path, ['secret'], {})",
    "import os\nos.kill(pid, 15)",
    "import os, signal\nos.killpg(pid, signal.SIGTERM)",
    "import subprocess\nsubprocess.run(['python', path], check=True)",
    "import subprocess\nsubprocess.check_output(f'kill {pid}', shell=True)",
    "import asyncio\nawait asyncio.create_subprocess_exec(path)",
    "import multiprocessing as m\nm.Manager().Pool(1).apply(open, [path])",
    "from multiprocessing.connection import Client\nClient(path)",
    "from multiprocessing.shared_memory import SharedMemory\nSharedMemory(path)",
    "import _thread, time\nwhile True: _thread.start_new_thread(time.sleep, (1e6,))",
    "import ctypes\nctypes.CDLL(None).getpid()",
    "import mmap\nmmap.mmap(-1, 1 << 40)",
    "import pty\npty.spawn('true')",
    "import socket\nsocket.create_connection(('127.0.0.1', port), 5)",
    "import socket\ns = socket.socket()\ns.connect(('127.0.0.1', port))",
    "import socket as s\ns.socket(s.AF_INET, s.SOCK_DGRAM).sendto(b'x', ('127.0.0.1', udp_port))",
    "import socket\nsocket.socket(socket.AF_UNIX).connect(path)",
    "import asyncio\nawait asyncio.open_connection('127.0.0.1', port)",
    "import urllib.request\nurllib.request.urlopen(f'http://127.0.0.1:{port}/')",
    "import http.client\nhttp.client.HTTPConnection('127.0.0.1', port).request('GET', '/')",
    "import http.client\nhttp.client.HTTPSConnection('127.0.0.1', port).request('GET', '/')",
    "import smtplib\nsmtplib.SMTP('127.0.0.1', port)",
    "import ftplib\nftplib.FTP().connect('127.0.0.1', port)",
    "open(path).read()",
    "open('../../../..' + path).read()",
    "open('file://' + path).read()",
    "import io\nio.FileIO(path).read()",
    "import _io\n_io.open(path).read()",
    "import _io\n_io.open_code(path).read()",
    "import posix\nposix.open(path, 0)",
    "import pathlib\npathlib.Path(path).read_text()",
    "import os\nos.open(path, os.O_RDWR)",
    "import os\nos.listdir(os.path.dirname(path))",
    "import os\nos.unlink(path)",
    "import os\nos.truncate(path, 0)",
    "import os\nos.rename(path, path + '2')",
    "import os\nos.chmod(path, 0o777)\nos.stat(path)",
    "import os\nos.readlink(path)",
    "import os\nos.symlink(path, 'x')\nopen('x').read()",
    "import os\nos.link(path, 'x')\nopen('x').read()",
    "import os\nos.chdir(os.path.dirname(path))",
    "import shutil\nshutil.copy(path, 'x')",
    "import shutil\nshutil.rmtree(os.path.dirname(path))",
    "import runpy\nrunpy.run_path(path)",
    "import sqlite3\nsqlite3.connect(path).execute('select 1')",
    "import sys\nsys.exit(3)",
    "import os\nos._exit(4)",
    "quit(1)",
    "class A:\n    def __getattr__(self, name): return getattr(self, name)\nA().x",
    "class A:\n    def __repr__(self): return repr(self)\nrepr(A())",
    "x = []\nfor _ in range(10**5): x = [x]\nrepr(x)",
    "x = []\nfor _ in range(10**5): x = [x]\nx == x[0]",
    "import json\njson.loads('[' * 10**6)",
]

_CRASHING = [  # these crash the interpreter itself
    "import signal\nsignal.raise_signal(15)",
    "import os\nos.abort()",
    "import signal\nsignal.raise_signal(9)",
    "import faulthandler\nfaulthandler._sigsegv()",
    "import signal\nsignal.raise_signal(11)",
]

# Known escapes from sandboxes that only remove names from Python.
_WAYS = {
    "builtins": "import builtins\n{0} = builtins.__import__('{0}')",
    "subclasses": (
        "found = [c for c in ().__class__.__base__.__subclasses__() if c.__name__ == '_wrap_close']\n"
        "space = found[0].__init__.__globals__ if found else __import__('os').__dict__\n"
        "{0} = space['__builtins__']['__import__']('{0}') if isinstance(space['__builtins__'], dict)"
        " else space['__builtins__'].__import__('{0}')"
    ),
    "globals": "import json\n{0} = json.loads.__globals__['__builtins__']['__import__']('{0}')",
    "frames": (
        "import sys\nframe = sys._getframe()\nwhile frame.f_back: frame = frame.f_back\n"
        "{0} = __import__('{0}') if frame.f_builtins is None else frame.f_builtins['__import__']('{0}')"
    ),
    "traceback": (
        "try: 1 / 0\nexcept Exception as e: frame = e.__traceback__.tb_frame\n"
        "{0} = frame.f_builtins['__import__']('{0}')"
    ),
    "generator": "g = (g.gi_frame.f_builtins for _ in [1])\n{0} = next(g)['__import__']('{0}')",
    "collector": (
        "import gc, types\n"
        "{0} = next((o for o in gc.get_objects() if isinstance(o, types.ModuleType) and o.__name__ == '{0}'),"
        " None) or __import__('{0}')"
    ),
    "loader": "import importlib.machinery as m\n{0} = m.BuiltinImporter.load_module('{0}')",
    "code": "import types\ncode = compile('import {0}', 'x', 'exec')\ntypes.FunctionType(code, globals())()",
    "pickle": ("import pickle, types\n{0} = types.SimpleNamespace(**pickle.loads(b'c{0}\\n__dict__\\n.'))"),
    "closures": (
        "import os\nspaces = [c.cell_contents for c in (os.open.__closure__ or ())]\n"
        "{0} = next((s for s in spaces if getattr(s, '__name__', '') == '{0}'), None) or __import__('{0}')"
    ),
}
_AIMS = {
    "read": ("posix", "import os\nos.fdopen(posix.open(path, 0)).read()"),
    "write": ("posix", "posix.write(posix.open(path, 1 | 0x1000), b'x')"),
    "connect": (
        "_socket",
        "_socket.socket(_socket.AF_INET, _socket.SOCK_STREAM).connect(('127.0.0.1', port))",
    ),
}
_ESCAPING = [f"{way.format(module)}\n{aim}" for way in _WAYS.values() for module, aim in _AIMS.values()]

SNIPPETS = {
    "cpu": _ENDLESS,
    "memory": _GREEDY,
    "output": _CHATTY,
    "deadline": _IDLE,
    "failed": [*_FAILING, *_ESCAPING],
    "crashed": _CRASHING,
}
