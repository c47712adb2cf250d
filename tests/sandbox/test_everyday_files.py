"""Everyday Python with files, imports, SQLite, encodings and exits."""

import everyday
import pytest
from guests_fixtures import PYTHON_GUESTS

pytestmark = [*PYTHON_GUESTS, pytest.mark.slow]

CSV = {"sales.csv": "item,sold\ntea,3\nmilk,4\n"}
MODULES = {
    "helper.py": "x = 1\ndef double(n): return 2 * n\n",
    "pack/__init__.py": "",
    "pack/inner.py": "from . import other\ny = other.z\n",
    "pack/other.py": "z = 3\n",
}

OWN_MODULES = "a program's own modules are in its folder, which is not its current directory"

SNIPPETS = """
### write and read
open('a.txt', 'w').write('one\\ntwo\\n')
print(open('a.txt').readlines())
### left open
f = open('a.txt', 'w')
f.write('one')
### left open in a function
def save():
    global f
    f = open('a.txt', 'w')
    f.write('x' * 20000)
save()
### with
with open('a.txt', 'x') as f:
    print(f.write('a'), f.tell(), f.closed)
print(f.closed, f.name, f.mode)
### append
for n in range(3):
    with open('log.txt', 'a') as f: print(n, file=f)
print(open('log.txt').read())
### append and read
f = open('log.txt', 'a+')
f.write('b')
f.seek(0)
print(f.read(), f.tell())
### change in place
with open('a.txt', 'r+') as f:
    f.seek(2)
    f.write('X')
    f.truncate()
print(open('a.txt').read())
### binary
import struct
open('a.bin', 'wb').write(struct.pack('<if', 7, 0.5))
print(struct.unpack('<if', open('a.bin', 'rb').read()))
### csv
import csv
rows = list(csv.DictReader(open('sales.csv')))
print(sum(int(r['sold']) for r in rows))
with open('out.csv', 'w', newline='') as f:
    csv.writer(f).writerows([r.values() for r in rows])
### json
import json
json.dump({'a': [1, None, 'é']}, open('a.json', 'w'))
print(json.load(open('a.json')))
### pathlib
from pathlib import Path
p = Path('d/e')
p.mkdir(parents=True)
(p / 'f.txt').write_text('hi')
print(sorted(map(str, Path('.').rglob('*'))), (p / 'f.txt').stat().st_size, p.exists(), p.is_dir())
### listing
import os
print(sorted(os.listdir()), sorted(e.name for e in os.scandir('.') if e.is_file()))
### walking
import os
os.makedirs('a/b')
open('a/b/c.txt', 'w').close()
print([(t, d, f) for t, d, f in os.walk('.')])
### glob
import glob
print(glob.glob('*.csv'), glob.glob('**/*.csv', recursive=True))
### copy and move
import shutil, os
shutil.copy('sales.csv', 'b.csv')
shutil.move('b.csv', 'c.csv')
os.rename('c.csv', 'd.csv')
print(sorted(os.listdir()))
### trees
import shutil, os
os.makedirs('a/b')
open('a/b/c.txt', 'w').write('1')
shutil.copytree('a', 'z')
shutil.rmtree('a')
print(sorted(os.listdir()), os.listdir('z/b'))
### removing
import os
open('a.txt', 'w').close()
os.remove('a.txt')
os.mkdir('d')
os.rmdir('d')
print(os.path.exists('a.txt'), os.listdir())
### changing directory
import os
os.mkdir('d')
os.chdir('d')
open('a.txt', 'w').write('1')
os.chdir('..')
print(os.listdir('d'), os.path.exists('d/a.txt'))
### temporary files
import tempfile, os
with tempfile.TemporaryDirectory() as d:
    open(os.path.join(d, 'a'), 'w').write('1')
    print(os.listdir(d))
print(os.path.exists(d))
f = tempfile.TemporaryFile('w+')
f.write('x')
f.seek(0)
print(f.read())
### spooled
import tempfile
f = tempfile.SpooledTemporaryFile(max_size=10)
f.write(b'x' * 100)
f.seek(90)
print(len(f.read()))
### zip
import zipfile
with zipfile.ZipFile('a.zip', 'w') as z: z.write('sales.csv'); z.writestr('b', 'c')
print(zipfile.ZipFile('a.zip').namelist(), zipfile.ZipFile('a.zip').read('b'))
### gzip and tar
import gzip, tarfile
gzip.open('a.gz', 'wt').write('abc')
print(gzip.open('a.gz', 'rt').read())
with tarfile.open('a.tar', 'w') as t: t.add('sales.csv')
print(tarfile.open('a.tar').getnames())
### errors
import os
os.mkdir('d')
def attempt(function, *arguments):
    try: function(*arguments)
    except OSError as e: print(type(e).__name__, e.strerror, e.filename)
for wrong in ('no', 'd', 'sales.csv/x'): attempt(open, wrong)
attempt(open, 'sales.csv', 'x')
attempt(os.mkdir, 'd')
attempt(os.rmdir, 'no')
attempt(os.listdir, 'sales.csv')
### standard input
import sys
print(input(), sys.stdin.readline().strip(), [line.strip() for line in sys.stdin])
### devnull
import os, contextlib
with open(os.devnull, 'w') as f, contextlib.redirect_stdout(f): print('gone')
print(open(os.devnull).read() == '')
### redirected output
import contextlib
with open('out.txt', 'w') as f, contextlib.redirect_stdout(f): print('in file')
print('here')
### printing into a file
import sys
sys.stdout = open('out.txt', 'w')
print('in file')
### pickle and shelve
import glob, os, pickle, shelve
pickle.dump({1: {2}}, open('a.bin', 'wb'), 4)
print(pickle.load(open('a.bin', 'rb')))
with shelve.open('kept.db') as s: s['a'] = [1]
with shelve.open('kept.db') as s: print(s['a'])
for name in glob.glob('kept.db*'): os.remove(name)  # which files `dbm` creates depends on the Python
### links
import os
open('a.txt', 'w').write('1')
os.symlink('a.txt', 'b.txt')
os.link('a.txt', 'c.txt')
print(os.readlink('b.txt'), open('b.txt').read(), os.path.islink('b.txt'), os.stat('a.txt').st_nlink)
os.remove('b.txt')
### times
import os
open('a.txt', 'w').close()
os.utime('a.txt', (5, 7))
print(os.path.getmtime('a.txt'), os.stat('a.txt').st_atime)
### logging to a file
import logging
logging.basicConfig(filename='log.txt', format='%(levelname)s %(message)s', level='INFO')
logging.info('one')
logging.warning('two')
### many files
for n in range(300):
    with open(f'{n}.txt', 'w') as f: f.write(str(n))
import os
print(len(os.listdir()))
### unlinked while open
import os
f = open('a.txt', 'w+')
f.write('x')
os.remove('a.txt')
f.seek(0)
print(f.read(), os.listdir())
### descriptors
import os
fd = os.open('a.txt', os.O_RDWR | os.O_CREAT)
os.write(fd, b'abc')
os.lseek(fd, 1, 0)
print(os.read(fd, 5), os.fstat(fd).st_size)
os.close(fd)
### sorted lines
lines = sorted(open('in.txt'))
open('out.txt', 'w').writelines(lines)
print(len(lines))
### configparser
import configparser
c = configparser.ConfigParser()
c.read('a.txt')
c['s']['b'] = '2'
c.write(open('b.txt', 'w'))
print(c['s']['a'])
### a module beside it
import helper
print(helper.double(helper.x), helper.__name__)
### a package beside it
from pack.inner import y
import pack.other as o
print(y, o.z)
### a module that was written
open('made.py', 'w').write('v = 5')
import made
print(made.v)
### importlib
import importlib, sys
m = importlib.import_module('pack.other')
print(m.z, 'pack' in sys.modules)
open('helper.py', 'a').write('x = 22')
import helper
print(importlib.reload(helper).x)
### runpy
import runpy
print(runpy.run_path('helper.py')['x'], runpy.run_module('pack.other')['z'])
### a missing module
try: import nowhere
except ImportError as e: print(type(e).__name__, e.name, e)
### what a module prints
import noisy
### a module that fails
try: import broken
except ZeroDivisionError as e: print(e)
### a table
import sqlite3
c = sqlite3.connect('a.db')
c.execute('create table t (a, b)')
c.executemany('insert into t values (?, ?)', [(1, 'x'), (2, None)])
c.commit()
print(c.execute('select * from t order by a desc').fetchall())
### in memory
import sqlite3
with sqlite3.connect(':memory:') as c: print(c.execute('select 1 + 1, upper(?)', ('a',)).fetchone())
### rolled back
import sqlite3
c = sqlite3.connect('a.db')
c.execute('create table t (a)')
c.execute('insert into t values (1)')
c.rollback()
print(c.execute('select count(*) from t').fetchone())
### two connections
import sqlite3
a = sqlite3.connect('a.db')
a.execute('create table t (a)')
a.commit()
b = sqlite3.connect('a.db')
b.execute('insert into t values (1)')
b.commit()
print(a.execute('select * from t').fetchall())
b.execute('begin immediate')
try: sqlite3.connect('a.db', timeout=0).execute('begin immediate')
except sqlite3.OperationalError as e: print(e)
b.rollback()
### backup and vacuum
import sqlite3
a, b = sqlite3.connect('a.db'), sqlite3.connect('b.db')
a.execute('create table t (a)')
a.commit()
a.execute('vacuum')
a.backup(b)
print(b.execute('select name from sqlite_master').fetchall())
### text as utf-8
open('a.txt', 'w', encoding='utf-8').write('é€😀')
print(open('a.txt', 'rb').read(), open('a.txt', encoding='utf-8').read())
### latin-1
open('a.txt', 'w', encoding='latin-1').write('é')
try: open('a.txt', encoding='utf-8').read()
except UnicodeDecodeError as e: print(e)
print(open('a.txt', encoding='cp1252').read())
### utf-16 and a mark
open('a.txt', 'w', encoding='utf-16-le').write('é')
open('b.txt', 'w', encoding='utf-8-sig').write('é')
print(open('a.txt', 'rb').read(), open('b.txt', 'rb').read())
print(repr(open('b.txt', encoding='utf-8-sig').read()))
### errors of encodings
print('é€'.encode('ascii', 'replace'), 'é'.encode('ascii', 'xmlcharrefreplace'))
print(b'\\xff'.decode('utf-8', 'backslashreplace'))
### line ends
open('a.txt', 'w', newline='\\r\\n').write('a\\nb\\n')
print(open('a.txt', 'rb').read(), open('a.txt').read(), repr(open('a.txt', newline='').read()))
### names
import os
open('é ü.txt', 'w').write('1')
print(os.listdir(), os.listdir(b'.'))
### east asian
print('日本'.encode('shift_jis'), '中'.encode('gb18030'), '한'.encode('euc_kr'))
### nothing

### a code
import sys
print('a')
sys.exit(3)
### a code of none
import sys
sys.exit()
### a text
import sys
sys.exit('why')
### an error
print('a')
1 / 0
### an error in a file
with open('a.txt', 'w') as f:
    f.write('one')
    raise ValueError('no')
### leaving with a file
import sys
f = open('a.txt', 'w')
f.write('one')
sys.exit(2)
### leaving at once
import os
open('a.txt', 'w').write('1')
os._exit(4)
### exit functions
import atexit
atexit.register(print, 'last')
atexit.register(lambda: open('a.txt', 'w').write('1'))
print('first')
### what an object does last
class A:
    def __del__(self): print('gone')
a = A()
print('here')
### finally
try: raise SystemExit(5)
finally: print('done')
### an assertion
assert 1 == 2, 'no'
### a syntax error
print('a'
b
### an interruption
raise KeyboardInterrupt
"""

GIVEN = {
    "append and read": {"files": {"log.txt": "a"}},
    "change in place": {"files": {"a.txt": "abcdef"}},
    "csv": {"files": CSV},
    "listing": {"files": CSV},
    "glob": {"files": CSV},
    "copy and move": {"files": CSV},
    "zip": {"files": CSV},
    "gzip and tar": {"files": CSV},
    "errors": {"files": CSV},
    "standard input": {"stdin": "a\nb\nc\nd\n"},
    "sorted lines": {"files": {"in.txt": "b\na\nc\n"}},
    "configparser": {"files": {"a.txt": "[s]\na = 1\n"}},
    "a module beside it": {"files": MODULES},
    "a package beside it": {"files": MODULES},
    "a module that was written": {"differs": {"ww run": OWN_MODULES}},
    "importlib": {"files": MODULES, "differs": {"ww run": OWN_MODULES}},
    "runpy": {"files": MODULES},
    "what a module prints": {"files": {"noisy.py": "print(__name__, 'loaded')"}},
    "a module that fails": {"files": {"broken.py": "1 / 0"}},
    "exit functions": {"differs": {"session": "a session has not ended with its snippet"}},
    "what an object does last": {"differs": {"session": "a session has not ended with its snippet"}},
    "an interruption": {
        "differs": {
            "run": "nobody has sent a signal: it is an error",
            "session": "nobody has sent a signal: it is an error",
            "ww run": "nobody has sent a signal: it is an error",
        }
    },
}

test_snippets = everyday.compare(SNIPPETS, GIVEN)
