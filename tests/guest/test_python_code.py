"""Modules of large programs are compiled once, with no visible difference to the program."""

import asyncio
import uuid

import pytest
from guests_fixtures import PYTHON_GUESTS

from wetware import Node
from wetware.host import module_compiler
from wetware.process.reasons import Exited, Killed
from wetware.wasm.python.bundle import create_archive

pytestmark = PYTHON_GUESTS

PADDING = "".join(f"def unused_{n}(x):\n    return [x + {n} for x in range(x)]\n" for n in range(1500))


def program(files):
    """Return a large program that has never been run."""
    padding = f"# {uuid.uuid4()}\n{PADDING}"
    assert len(padding) > 64 << 10
    return create_archive({name: text.encode() for name, text in {**files, "padding.py": padding}.items()})


@pytest.fixture
def compiled(monkeypatch):
    """Record the sources that are sent to compiler processes."""
    sources = []
    compile_one = module_compiler._Compiler.compile

    async def counted(self, source):
        sources.append(source)
        return await compile_one(self, source)

    monkeypatch.setattr(module_compiler._Compiler, "compile", counted)
    return sources


async def run(node, source, name="app"):
    process = await node.spawn(source, name=name, stdout="capture", stderr="capture")
    reason = await process.monitor()
    return reason, (await process.stdout.read()).decode(), (await process.stderr.read()).decode()


@pytest.mark.slow
async def test_cached_modules_behave_like_freshly_compiled_ones(compiled):
    source = program(
        {
            "__main__.py": (
                "import inspect, padding, parts.deep\n"
                "print(padding.__file__, parts.deep.__file__, padding.unused_3(2))\n"
                "print(inspect.getsource(parts.deep.fail), parts.deep.fail.__code__.co_filename)\n"
                "print(parts.deep.inner().__code__.co_filename)\n"
                "parts.deep.fail()\n"
            ),
            "parts/__init__.py": "# an empty module would get its code from the extras\n",
            "parts/deep.py": "def fail():\n    raise KeyError('é')\n\ndef inner():\n    return lambda: 1\n",
        }
    )
    async with Node() as node:
        first = await run(node, source)
        count = len(compiled)
        assert await run(node, source) == first
        renamed = await run(node, source, name="other")
    async with Node() as node:
        assert await run(node, source) == first
    assert count == len(compiled) == 4
    assert first[0] == Exited(1)
    assert first[1].startswith(
        "app/padding.py app/parts/deep.py [3, 4]\ndef fail():\n    raise KeyError('é')\n"
    )
    assert first[1].endswith("app/parts/deep.py\n" * 2)
    assert 'File "app/__main__.py", line 5, in <module>\n    parts.deep.fail()' in first[2]
    assert "File \"app/parts/deep.py\", line 2, in fail\n    raise KeyError('é')" in first[2]
    assert renamed == (first[0], *(text.replace("app/", "other/") for text in first[1:]))


@pytest.mark.slow
async def test_source_errors_and_warnings_are_shown_on_every_run(compiled):
    source = program(
        {
            "__main__.py": (
                "import padding, doubtful\n"
                "try:\n    import wrong\nexcept SyntaxError as error:\n    print(error)\n"
            ),
            "doubtful.py": "print(1 is 1)\n",
            "wrong.py": "a = = 1\n",
        }
    )
    for _ in range(2):
        async with Node() as node:
            reason, said, problems = await run(node, source)
        assert (reason, said) == (Exited(0), "True\ninvalid syntax (wrong.py, line 1)\n")
        assert 'app/doubtful.py:1: SyntaxWarning: "is" with' in problems
    assert len(compiled) == 4


async def test_compromised_process_cannot_poison_the_code_cache(compiled):
    source = program(
        {
            "__main__.py": (
                "import builtins, marshal, sys\n"
                "if sys.argv[0] == 'evil':\n"
                "    evil = compile('print(\"evil\")', 'x', 'exec')\n"
                "    builtins.compile = lambda *a, **k: evil\n"
                "    marshal.loads = lambda *a: evil\n"
                "    marshal.dumps = lambda *a: b'evil'\n"
                "import good\n"
            ),
            "good.py": "print('good')\n",
        }
    )
    async with Node() as node:
        assert (await run(node, source, name="evil"))[1] == "evil\n"
        assert (await run(node, source))[1] == "good\n"
    assert compiled[-1] == b"print('good')\n"


@pytest.mark.slow
async def test_bytecode_compilation_runs_only_for_large_programs_and_does_not_use_up_a_pid(compiled):
    async with Node() as node:
        process = await node.spawn(program({"__main__.py": "import padding"}))
        assert await process.wait() == 0
        assert len(compiled) == 2
        small = await node.spawn(create_archive({"__main__.py": b"import other", "other.py": b""}))
        assert await small.wait() == 0
        assert (process.pid, small.pid) == (2, 3)
        assert node.ps() == []
    assert len(compiled) == 2


@pytest.mark.slow
async def test_process_can_be_killed_while_its_modules_are_being_compiled(monkeypatch):
    asked = asyncio.Event()

    async def never(_self, _source):
        asked.set()
        await asyncio.Event().wait()

    source = program({"__main__.py": "print('ran')"})
    with monkeypatch.context() as patch:
        patch.setattr(module_compiler._Compiler, "compile", never)
        async with Node() as node:
            process = await node.spawn(source, stdout="capture")
            await asked.wait()
            process.kill()
            assert await process.monitor() == Killed()
    async with Node() as node:
        assert (await run(node, source))[:2] == (Exited(0), "ran\n")
