"""Short workloads for `libraries.py`. Each returns a small result that is the same on every platform."""

import ast
import base64
import collections
import csv
import datetime as dt
import decimal
import hashlib
import heapq
import io
import json
import math
import pickle
import random
import re
import sqlite3
import struct
import tempfile
import unicodedata
import xml.etree.ElementTree as ET
import zlib
from contextlib import closing
from pathlib import Path

DICE = random.Random(1)
ROWS = [(n, DICE.choice(["north", "south", "süd"]), round(DICE.random(), 4)) for n in range(5000)]
RECORDS = [{"id": n, "region": region, "price": price} for n, region, price in ROWS]
TEXT = "".join(f"{n},{region},{price}\n" for n, region, price in ROWS)
XML = "<a>" + "".join(f'<b id="{n}">{region}</b>' for n, region, _ in ROWS) + "</a>"
CODE = "".join(f"def f{n}(a):\n    return [b + {n} for b in a if b]\n" for n in range(200))
DATA, JSON, PICKLE, TREE = TEXT.encode(), json.dumps(RECORDS), pickle.dumps(RECORDS), ET.fromstring(XML)
PACKED, LONG, EQUAL, WIDE, INTEGER = zlib.compress(DATA), DATA * 30, DATA * 30, TEXT * 10 + "€", 7**5000


def query(sql):
    with closing(sqlite3.connect(":memory:")) as database:
        database.execute("create table t (id primary key, region, price)")
        database.executemany("insert into t values (?, ?, ?)", ROWS)
        return len(database.execute(sql).fetchall())


def files(place, count, content):
    with tempfile.TemporaryDirectory(dir=place) as folder:
        for number in range(count):
            Path(folder, str(number)).write_bytes(content)
        return sum(path.stat().st_size + len(path.read_bytes()) for path in Path(folder).iterdir())


WORKLOADS = {
    "json.dumps": lambda: len(json.dumps(RECORDS)),
    "json.loads": lambda: len(json.loads(JSON)),
    "re.findall": lambda: len(re.findall(r"(\d+),(north|south)", TEXT)),
    "re.sub": lambda: len(re.sub(r"(?i)\b[a-z]+\b", "x", TEXT)),
    "sqlite3.insert": lambda: query("select 1"),
    "sqlite3.join": lambda: query(
        "select sum(a.id) from t a join t b using (price) group by a.price, b.region"
    ),
    "decimal.sum": lambda: sum(decimal.Decimal(n) / 7 for n in range(5000)),
    "decimal.sqrt": lambda: decimal.Context(prec=3000).sqrt(2).as_tuple().digits[-9:],
    "pickle.dumps": lambda: len(pickle.dumps(RECORDS)),
    "pickle.loads": lambda: len(pickle.loads(PICKLE)),
    "csv.read": lambda: len(list(csv.reader(io.StringIO(TEXT)))),
    "csv.write": lambda: csv.writer(io.StringIO()).writerows(ROWS),
    "xml.parse": lambda: len(ET.fromstring(XML)),
    "xml.write": lambda: len(ET.tostring(TREE)),
    "hashlib.md5": lambda: hashlib.md5(DATA).hexdigest(),
    "hashlib.sha256": lambda: hashlib.sha256(DATA).hexdigest(),
    "hashlib.blake2b": lambda: hashlib.blake2b(DATA).hexdigest(),
    "zlib.compress": lambda: zlib.compress(DATA)[-4:],
    "zlib.decompress": lambda: len(zlib.decompress(PACKED)),
    "zlib.crc32": lambda: zlib.crc32(DATA),
    "base64": lambda: len(base64.b64decode(base64.b64encode(DATA))),
    "int.multiply": lambda: INTEGER**8 & 0xFFFF,
    "int.pow": lambda: pow(3, 7**300, 11**300) % 1000,
    "int.str": lambda: int(str(INTEGER)) == INTEGER,
    "bytes.compare": lambda: LONG == EQUAL,
    "bytes.find": lambda: LONG.find(b"!"),
    "bytes.rfind": lambda: LONG.rfind(b"!"),
    "str.find": lambda: WIDE.find("northwest"),
    "str.split": lambda: len(";".join(TEXT.split(","))),
    "str.replace": lambda: len(WIDE.replace("north", "up")),
    "str.utf8": lambda: len(WIDE.encode().decode()),
    "unicodedata": lambda: len(unicodedata.normalize("NFD", TEXT)),
    "struct": lambda: len([struct.pack("<id", n, price) for n, _, price in ROWS]),
    "datetime": lambda: max(dt.date.fromordinal(730_000 + n).strftime("%Y-%m-%d") for n in range(2000)),
    "math": lambda: round(sum(math.sin(n) * math.log(n) for n in range(1, 5000)), 6),
    "collections": lambda: heapq.nlargest(3, collections.Counter(TEXT).values()),
    "compile": lambda: len(compile(ast.parse(CODE), "code", "exec").co_names),
}


def add_file_workloads(place, folder):
    WORKLOADS[f"files.small.{place}"] = lambda: files(folder, 50, b"small")
    WORKLOADS[f"files.large.{place}"] = lambda: files(folder, 1, LONG)


def run(name, repetitions):
    return [WORKLOADS[name]() for _ in range(repetitions)][-1:]
