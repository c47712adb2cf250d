"""Common standard modules are ready in the interpreter's snapshot, and a program cannot tell."""

import zipfile
from io import BytesIO

import pytest
from isolation_modes import ISOLATED_TOO, OTHER_MODE_NIGHTLY

pytestmark = OTHER_MODE_NIGHTLY

READY = "import sys\nfrom wetware.guest.runner import ready_modules as ready\n"
DESCRIBE = """
import atexit
before = set(sys.modules)
__import__(name)
added = set(sys.modules) - before
names = {each: sorted(map(str, vars(sys.modules[each]))) for each in added}
name in ready._used, names, atexit._ncallbacks()
"""


async def value(node, source, **options):
    result = await node.run(READY + source, **options)
    assert result.ok, result.stderr
    return result.value


async def test_preloaded_standard_modules_are_absent_from_sys_modules_until_they_are_imported(node):
    source = "[*ready._ready.keys() & sys.modules], len(ready._ready) - len(ready.COMMON_MODULES)"
    visible, dependencies = await value(node, source)
    assert visible == []
    assert dependencies > 0


async def test_every_common_standard_module_is_imported_from_its_preloaded_copy(node):
    source = "for name in ready.COMMON_MODULES: __import__(name)\nsorted(ready._ready.keys() - ready._used)"
    assert await value(node, source) == []


@pytest.mark.slow
@pytest.mark.parametrize(
    "chosen", ["['statistics', 'doctest']", pytest.param("ready.COMMON_MODULES", marks=pytest.mark.slow)]
)
async def test_importing_a_preloaded_module_has_the_same_effect_as_executing_it(node, chosen):
    for name in await value(node, chosen):
        was_ready, *revealed = await value(node, DESCRIBE, values={"name": name})
        was_ready_too, *executed = await value(node, "ready._ready.clear()" + DESCRIBE, values={"name": name})
        assert (was_ready, was_ready_too) == (True, False), name
        assert revealed == executed, name


async def test_submodule_is_not_an_attribute_until_it_is_imported(node):
    source = "import urllib, unittest\n[hasattr(urllib, 'parse'), hasattr(unittest, 'mock')]"
    assert await value(node, source) == [False, False]


async def test_importing_a_preloaded_module_respects_an_earlier_monkeypatch_of_a_function_that_it_uses(node):
    source = "import time\ntime.monotonic = fake = lambda: 5\nimport queue\nqueue.time is fake"
    assert await value(node, source) is True


async def test_importing_a_preloaded_module_respects_an_earlier_replacement_in_sys_modules(node):
    source = (
        "import types\nsys.modules['gettext'] = types.SimpleNamespace(gettext=str.upper, ngettext=None)\n"
    )
    assert await value(node, source + "import argparse\nargparse._('a')") == "A"


@ISOLATED_TOO
async def test_module_sees_the_environment_of_its_process(node):
    source = "import _pyrepl.trace as trace\ntrace.trace_filename"
    assert await value(node, source, env={"PYREPL_TRACE": "/tmp/trace"}) == "/tmp/trace"


async def test_preloaded_module_that_imports_dunder_main_gets_the_main_module_of_the_running_process(node):
    assert await value(node, "import rlcompleter\nrlcompleter.__main__ is sys.modules['__main__']") is True


async def test_import_hook_can_block_the_import_of_a_preloaded_standard_module(node):
    source = (
        "class Blocker:\n"
        "    def find_spec(self, name, *_):\n"
        "        if name == 'decimal': raise ImportError('blocked')\n"
        "sys.meta_path.insert(0, Blocker())\n"
        "import statistics"
    )
    assert (await node.run(READY + source)).stderr.rstrip().endswith("ImportError: blocked")


async def test_module_is_executed_again_if_it_is_reimported_after_removal_from_sys_modules(node):
    source = "import csv\ncsv.mark = 1\ndel sys.modules['csv']\nimport csv\nhasattr(csv, 'mark')"
    assert await value(node, source) is False


async def test_modules_of_the_program_take_precedence_over_preloaded_standard_modules(node):
    content = BytesIO()
    with zipfile.ZipFile(content, "w") as archive:
        archive.writestr("__main__.py", "import csv, argparse\nprint(csv.mine, argparse._('a'))")
        archive.writestr("csv.py", "mine = True")
        archive.writestr("gettext.py", "gettext, ngettext = str.upper, None")
    result = await node.run(content.getvalue())
    assert result.stdout == "True A\n", result.stderr


@pytest.mark.search
async def test_processes_share_neither_random_state_nor_changes_to_preloaded_modules(node):
    source = (
        "import decimal, secrets, tempfile, uuid\n"
        "precision, decimal.DefaultContext.prec = decimal.DefaultContext.prec, 3\n"
        "precision, secrets.token_hex(), tempfile.mktemp(), str(uuid.uuid4()), uuid.getnode()"
    )
    (precision, *first), (next_precision, *second) = [await value(node, source) for _ in range(2)]
    assert precision == next_precision == 28
    assert set(first).isdisjoint(second)
