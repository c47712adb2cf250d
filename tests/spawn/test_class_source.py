"""What is sent of an actor's modules. The reduced files run in a Python process of their own."""

import builtins
import importlib
import subprocess
import sys
import textwrap
from pathlib import Path

import pytest

from wetware import LocalError
from wetware.sandbox.function_source import source_of
from wetware.spawn.calls.typed import convert_value
from wetware.spawn.sent_source.class_source import files_for_classes


@pytest.fixture
def reduce(tmp_path, monkeypatch):
    """Return a function that writes modules, and returns the files for the class `shop_app.Room`."""

    def reduce(source, *, has_packages=False, **others):
        for name, text in {"shop_app": source, **others}.items():
            path = tmp_path / "original" / f"{name}.py"
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_text(textwrap.dedent(text))
        monkeypatch.syspath_prepend(tmp_path / "original")
        return files_for_classes([importlib.import_module("shop_app").Room], has_packages=has_packages)

    yield reduce
    for name in [each for each in sys.modules if each.startswith("shop_")]:
        del sys.modules[name]


@pytest.fixture
def evaluate(tmp_path):
    def evaluate(files, expression):
        for name, content in files.items():
            (tmp_path / "sent" / name).parent.mkdir(parents=True, exist_ok=True)
            (tmp_path / "sent" / name).write_bytes(content)
        command = [sys.executable, "-S", "-c", f"from shop_app import Room; print({expression})"]
        done = subprocess.run(command, cwd=tmp_path / "sent", capture_output=True, text=True, check=False)
        return done.stdout.strip() or done.stderr

    return evaluate


@pytest.mark.parametrize("future", ["", "from __future__ import annotations"])
def test_only_what_the_class_reaches_is_sent_and_keeps_its_lines(reduce, evaluate, future):
    source = f"""\
        {future}
        import logging, re, socket
        import xml.etree.ElementTree
        from dataclasses import dataclass
        from decimal import Decimal
        from math import *
        from typing import Literal, TypeVar
        try:
            import missing_module as json
        except ImportError:
            import json

        PASSWORD = "hunter2"
        LIMITS = {{"seats": (len(PASSWORD), float("inf")), "fee": Decimal("4.90")}}
        WORD = re.compile("[a-z]+")
        log = logging.getLogger(__name__)
        T = TypeVar("T")
        connection = socket.socket
        node = object()

        @dataclass
        class Guest:
            name: str

        def twice(function):
            return lambda text: 2 * function(text)

        def shout(text: T):
            return text.upper()

        shout = twice(shout)

        if PASSWORD:
            class Base:
                GREETING = '''a
          b'''

        class Room(Base):
            def join(self, guest: "list[Guest]", place: Literal["node"] = "node"):
                log.debug(xml.etree.ElementTree.Element("a"))
                return shout(WORD.match("ab1")[0]), json.dumps(floor(2.5)), LIMITS, self.GREETING

        print("the module has run")
        """
    files = reduce(source)
    (sent,) = files.values()
    assert not any(word in sent for word in (b"hunter2", b"socket", b"has run", b"missing_module"))
    assert b"class Guest" in sent
    room = sys.modules["shop_app"].Room
    shown = evaluate(files, "Room().join([]), Room.join.__code__.co_firstlineno")
    assert shown == f"{room().join([])} {room.join.__code__.co_firstlineno}"


def test_other_modules_of_the_user_are_reduced_too(reduce, evaluate):
    files = reduce(
        "from shop_lib import Base as Parent\nSIZE = 1\nclass Room(Parent):\n    size = SIZE",
        **{
            "shop_lib/__init__": "from .base import Base\nSECRET = 'hunter2'",
            "shop_lib/base": "SIZE = 2\nclass Base:\n    def own_size(self): return SIZE",
        },
    )
    assert b"hunter2" not in b"".join(files.values())
    assert evaluate(files, "Room.size, Room().own_size()") == "1 2"


@pytest.mark.parametrize("names", ["*", "json"])
def test_module_that_another_module_of_the_user_has_imported_is_available(reduce, evaluate, names):
    source = f"from shop_lib import {names}\nclass Room:\n    def get(self): return json.dumps([1])"
    assert evaluate(reduce(source, shop_lib="import json"), "Room().get()") == "[1]"


def test_definition_that_has_run_is_sent(reduce, evaluate):
    source = """
        if True:
            def pick(): return "first"
        else:
            def pick(): return "second"
        class Room:
            picked = pick()
        """
    assert evaluate(reduce(source), "Room.picked") == "first"


def test_later_statements_that_amend_a_definition_are_sent(reduce, evaluate):
    source = """
        from functools import singledispatch
        from shop_lib import SEEN, remember
        @singledispatch
        def describe(value): return "other"
        @describe.register(int)
        def _(value): return "number"
        describe.register(str, lambda value: "text")
        class Room:
            limit = 1
            def get(self):
                remember()
                return self.limit, describe(1), describe(""), SEEN
        Room.limit = 5
        """
    files = reduce(source, shop_lib="SEEN = []\ndef remember(): SEEN.append(1)")
    assert evaluate(files, "Room().get()") == "(5, 'number', 'text', [1])"


def test_constant_set_has_one_order(reduce):
    (sent,) = reduce("NAMES = set('hgfedcba')\nclass Room:\n    names = NAMES").values()
    assert repr(sorted("abcdefgh")).encode() in sent


@pytest.mark.parametrize(
    ("line", "problem"),
    [
        ("import threading; thing = threading.Lock()", "a lock is not a plain constant"),
        ("thing = [object()]", "a list is not a plain constant"),
        ("thing = []; thing.append(thing)", "a list is not a plain constant"),
        ("class thing: pass\nif False:\n    thing.limit = 1", "a block changes it"),
        ("class thing: pass\nif False:\n    class thing(int): pass", "a block changes it"),
        ("import shop_lib as thing", "it is a whole module"),
        ("from blake3 import blake3 as thing", "it needs the package 'blake3'"),
        ("exec('def thing(): pass')", "its source cannot be found"),
    ],
)
def test_what_cannot_be_sent_is_named_with_its_user(reduce, line, problem):
    source = f"{line}\ndef helper(): return thing\nclass Room:\n    def get(self): return helper()"
    with pytest.raises(LocalError, match=f"cannot send 'thing', which helper uses, because {problem}"):
        reduce(source, shop_lib="")


@pytest.mark.parametrize(
    "source",
    [
        "N = []\ndef register(kind): N.append(kind.__name__); return kind\n@register\nclass Room: pass",
        "N = []\ndef tag(x):\n def add(c): N.append(x); return c\n return add\n@tag('a')\nclass Room: pass",
        "N = []\ndef into(x):\n def add(c): x.append(1); return c\n return add\n@into(N)\nclass Room: pass",
        "N = 0\nclass Base:\n def __init_subclass__(cls):\n  global N\n  N += 1\nclass Room(Base): pass",
        "from shop_lib import N\ndef register(kind): N.append(1); return kind\n@register\nclass Room: pass",
        "N = 5\nclass Room: limit = N\nN = 10",
        "N = 5\nclass Room:\n def get(self, limit=N): pass\nglobals()['N'] = 10",
        "N = int('5')\nclass Room: limit = N\ndef main():\n global N\n N = 10\nmain()",
        "N = [1]\ndef count(): return len(N)\nclass Room: limit = count()\nN.append(2)",
        "N = [1]\nclass Room: names = N\nN = [2]",
    ],
)
def test_constant_that_would_give_a_definition_another_meaning_is_refused(reduce, source):
    with pytest.raises(LocalError, match=r"cannot send 'N', which Room uses, because .* change"):
        reduce(source, shop_lib="N = []")


@pytest.mark.parametrize(
    "source",
    [
        "N = 5\nclass Room:\n def get(self): return N\nN = 10",
        "N = 5\nif N:\n N = 10\nclass Room:\n def get(self, limit=N): return limit",
        "N = 5\ndef load():\n global N\n N = 10\nload()\nclass Room:\n def get(self, limit=N): return limit",
        "N = 5\nclass Room:\n def get(self, limit=N): return limit\nif not N:\n N = 10",
        "N = []\nclass Room:\n names = N\n def get(self): return self.names\nN.append(1)",
        "N = []\ndef log(f):\n return lambda _: N.append(1) or N\nclass Room:\n @log\n def get(_): return N",
        "N = []\nclass Base:\n def __init__(_): N.append(1)\nclass Room(Base):\n def get(_): return N",
    ],
)
def test_changed_constant_is_sent_if_the_definitions_keep_their_meaning(reduce, evaluate, source):
    assert evaluate(reduce(source), "Room().get()") == str(sys.modules["shop_app"].Room().get())


def test_edit_has_no_effect_until_the_module_is_reloaded(reduce, evaluate):
    before = reduce("class Room:\n    def get(self): return 1")
    assert reduce("class Room:\n    def get(self): return 200") == before
    reloaded = importlib.reload(sys.modules["shop_app"])
    assert evaluate(files_for_classes([reloaded.Room], has_packages=False), "Room().get()") == "200"


def test_source_that_does_not_match_the_loaded_class_is_refused(reduce):
    source = "class Other:\n    def get(self): return 1"
    reduce("from shop_lib import Other\nclass Room: pass", shop_lib=source)
    Path(sys.modules["shop_lib"].__file__).write_text("\n\n\n" + source)
    with pytest.raises(LocalError, match=r"cannot send 'Other', .* differs from the loaded code"):
        files_for_classes([sys.modules["shop_lib"].Other], has_packages=False)


def test_installed_package_is_imported_if_there_are_packages(reduce):
    files = reduce("import blake3\nclass Room:\n    hash = blake3.blake3", has_packages=True)
    assert list(files) == ["shop_app.py"]
    assert files["shop_app.py"].startswith(b"import blake3\n")


NEWER_PYTHON = pytest.mark.skipif(sys.version_info < (3, 15), reason="needs a newer Python than guests have")


@NEWER_PYTHON
def test_lazy_imports_and_a_frozendict_are_sent_in_their_older_form(reduce, evaluate):
    source = """
        lazy import json, xml.dom.pulldom, xml.sax.xmlreader
        lazy from shop_parts import double
        lazy import shop_missing
        RATES = frozendict(tea=3)
        class Room:
            def show(self):
                return json.dumps([double(RATES["tea"]), RATES, xml.dom.pulldom.COMMENT])
    """
    files = reduce(source, shop_parts="def double(number): return 2 * number")
    assert not any(word in b"".join(files.values()) for word in (b"lazy", b"frozendict", b"missing"))
    assert evaluate(files, "Room().show()") == '[6, {"tea": 3}, "COMMENT"]'


@NEWER_PYTHON
@pytest.mark.parametrize(
    "line",
    [
        "return [*row for row in rows]",
        "return {**row for row in rows}",
        "return frozendict(rows)",
        "return MISSING",
        "match rows:\n   case +1: pass",
    ],
)
def test_what_only_a_newer_python_has_is_refused_with_both_versions(reduce, line):
    source = f"MISSING = sentinel('MISSING')\nclass Room:\n def show(self, rows):\n  {line}\n"
    with pytest.raises(LocalError, match=r"needs Python 3\.\d+, and guests have 3\.14"):
        reduce(source)
    if "MISSING" not in line:
        with pytest.raises(LocalError, match=r"needs Python 3\.\d+, and guests have 3\.14"):
            source_of(sys.modules["shop_app"].Room.show)


@NEWER_PYTHON
def test_lazy_import_that_fails_is_refused(reduce):
    with pytest.raises(LocalError, match=r"lazy import fails .*shop_missing"):
        reduce("lazy import shop_missing\nclass Room:\n def show(self): shop_missing.go()")


@NEWER_PYTHON
def test_parameter_that_declares_a_frozendict_gets_one():
    frozen = builtins.frozendict
    assert type(convert_value({"tea": 3}, frozen[str, int], "rates")) is frozen
    with pytest.raises(TypeError, match="rates must be int"):
        convert_value({"tea": "3"}, frozen[str, int], "rates")
