"""`Node.run` with source and programs, and its results."""

import asyncio
import dataclasses
import datetime as dt
from pathlib import Path

import pytest
from guests_fixtures import PYTHON_GUESTS
from isolation_modes import ISOLATED_TOO, OTHER_MODE_NIGHTLY

import wetware
from wetware import Dir, Limits, TypedValueError
from wetware.errors import LimitError, LocalError
from wetware.process.reasons import Exited
from wetware.sandbox.run import MAX_FILE_BYTES

pytestmark = [*PYTHON_GUESTS, OTHER_MODE_NIGHTLY]

EXAMPLES = Path(__file__).parents[2] / "examples"


@ISOLATED_TOO
async def test_run_accepts_strings_for_its_stdin_and_its_limits(node):
    result = await node.run(
        "print(sum(map(int, input().split())))", stdin="1 2 3", limits=Limits(memory="64MiB", cpu="20s")
    )
    assert (result.stdout, result.stderr, result.reason) == ("6\n", "", Exited(0))
    assert (result.exit_code, result.ok, result.value) == (0, True, None)
    assert result.cpu > 0
    assert result.memory > 0


async def test_string_is_treated_as_source_not_a_path(node, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "x").write_text("print('the file')")
    result = await node.run("x", values={"x": "the variable"})
    assert (result.value, result.stdout) == ("the variable", "")


async def test_run_accepts_paths_bytes_and_loaded_programs(node):
    assert (await node.run(EXAMPLES / "hello.wat")).stdout == "hello, world\n"
    assert (await node.run((EXAMPLES / "hello.wat").read_bytes())).stdout == "hello, world\n"
    assert (await node.run(await node.load(EXAMPLES / "hello.wat"))).value is None
    with pytest.raises(LocalError, match=r"`values`, .* can only be used with Python source"):
        await node.run(EXAMPLES / "hello.wat", values={"a": 1})


@pytest.mark.slow
@pytest.mark.parametrize(
    "value",
    [
        *(None, True, 0, 10**30, 1.5, "tëxt\ud800", b"\0\xff", [], {}, [1, [2]], {"a": {"b": b"c"}}),
        *({1: "a", None: "b"}, {"$bytes": "no bytes"}, {"$map": 1}, {(1, 2): 3}),
    ],
    ids=repr,
)
async def test_value_passed_into_a_snippet_is_returned_unchanged(node, value):
    assert (await node.run("x", values={"x": value})).value == value


async def test_items_of_a_value_keep_their_types(node):
    result = await node.run("import datetime\n[{'tags': {2, 1}, 'age': datetime.timedelta(minutes=1)}]")
    assert result.value == [{"tags": {1, 2}, "age": dt.timedelta(minutes=1)}]


async def test_async_output_callback_is_awaited(node):
    texts = asyncio.Queue()
    await node.run("print(end='a')", on_output=texts.put)
    async with node.interpreter() as python:
        await python.run("print(end='b')", on_output=texts.put)
        await python.commands.run(["python", "-c", "print(end='c')"], on_output=texts.put)
    assert [texts.get_nowait() for _ in range(texts.qsize())] == ["a", "b", "c"]
    with pytest.raises(LocalError, match="pass an `async def`"):
        await node.run("print()", on_output=lambda text: texts.put(text.upper()))


async def test_non_plain_value_is_returned_as_repr(node):
    result = await node.run("{1, 2}")
    assert (result.value, result.value_repr) == ({1, 2}, "{1, 2}")
    result = await node.run("1j")
    assert result.value_repr == "1j"
    with pytest.raises(TypedValueError, match="of type complex"):
        _ = result.value
    with pytest.raises(LocalError, match="object is not plain data"):
        await node.run("x", values={"x": object()})


async def test_records_and_sets_cross_in_values_arguments_and_results(node):
    @dataclasses.dataclass
    class Basket:
        codes: set[int]

    def add(basket: Basket, more: set[int]):
        return Basket(basket.codes | more)

    result = await node.run("await add(x, {2})", values={"x": Basket({1})}, capabilities={"add": add})
    assert result.value_as(Basket) == Basket({1, 2})


async def test_exit_code_reflects_an_uncaught_exception_or_a_call_of_sys_exit(node):
    result = await node.run("def f():\n    1 / 0\nf()")
    assert result.exit_code == 1
    assert result.stderr.startswith('Traceback (most recent call last):\n  File "<snippet>", line 3')
    assert result.stderr.endswith("ZeroDivisionError: division by zero\n")
    assert "SyntaxError" in (await node.run("a b")).stderr
    assert (await node.run("import sys; sys.exit(7)")).exit_code == 7


@ISOLATED_TOO
async def test_snippet_can_use_top_level_await_or_call_asyncio_run(node):
    assert (await node.run("import asyncio\nawait asyncio.sleep(0, 5)")).value == 5
    result = await node.run("import asyncio\nasync def main(): return 6\nasyncio.run(main())")
    assert result.value == 6


@pytest.mark.slow
@pytest.mark.parametrize(
    ("source", "value"),
    [
        ("import functools\n@functools.cache\ndef f(n): return n and 1 + f(n - 1)\nf(900)", 900),
        ("import json\nx = json.loads('[' * 5000 + ']' * 5000)\nlen(repr(x))", 10_000),
        ("import ast\nlen(ast.literal_eval('[' * 90 + ']' * 90))", 1),
        ("import functools\n@functools.cache\ndef f(n): f(n + 1)\nf(0)", "RecursionError"),
        ("class A:\n  def __repr__(self): return repr(self)\nrepr(A())", "RecursionError"),
        ("eval('(' * 5000)", "MemoryError"),
    ],
)
async def test_recursion_through_c_does_not_crash(node, source, value):
    """The recursion either succeeds as in standard Python, or raises an exception."""
    body = "".join(f"  {line}\n" for line in source.splitlines()[:-1])
    last = source.splitlines()[-1]
    result = await node.run(
        f"try:\n{body}  x = {last}\nexcept (RecursionError, MemoryError) as e:\n  x = type(e).__name__\nx"
    )
    assert (result.value, result.stderr, result.reason) == (value, "", Exited(0))


@pytest.mark.slow
@pytest.mark.parametrize(
    ("source", "value"),
    [
        ("x = 2\r\nx + 1\r\n\r\n", 3),
        ("if True:\n    x = 2\nx  # the last one", 2),
        ("x = 1; x + 4", 5),
        ("(1 +\n2)", 3),
        ("'''\na\n'''", "\na\n"),
        ("x = '''\n1\n'''", None),
        ("x = 1 + \\\n1", None),
        ("def f():\n    return 1\nf() if f() else 0", 1),
        (
            "import asyncio\nawait asyncio.sleep(0)\nx = asyncio.ensure_future(asyncio.sleep(0, 6))\nawait x",
            6,
        ),
        ("await f()", None),
    ],
)
async def test_result_holds_the_value_of_the_last_expression_of_the_snippet(node, source, value):
    assert (await node.run(source)).value == value


async def test_errors_and_warnings_in_the_last_expression_have_the_right_line_number(node):
    said = (await node.run("x = 1\n\n\nx / 0\n")).stderr
    assert 'File "<snippet>", line 4, in <module>\n    x / 0\n' in said
    said = (await node.run("x = 1\n\n\n(x is 1)")).stderr
    assert said.count("SyntaxWarning") == 1
    assert "<snippet>:4" in said


async def test_files_are_passed_in_and_changed_files_returned(node):
    result = await node.run(
        "text = open('in.csv').read()\nopen('sub/out.bin', 'wb').write(text.encode()[::-1])",
        files={"in.csv": "1,2", "sub/kept": b"0"},
    )
    assert result.files == {"sub/out.bin": b"2,1"}


async def test_files_are_returned_after_a_failure(node):
    result = await node.run("open('a', 'w').write('b')\n1/0")
    assert (result.exit_code, result.files) == (1, {"a": b"b"})


async def test_files_of_a_snippet_behave_like_files_on_disk(node):
    result = await node.run(
        """
import glob, os, pathlib, shutil, tempfile, zipfile
pathlib.Path("d/e").mkdir(parents=True)
pathlib.Path("d/e/f.txt").write_text("hi")
with open("log", "a+") as log:
    log.write("1\\n"); log.seek(0); seen = [log.read()]
with zipfile.ZipFile("z.zip", "w") as archive:
    archive.write("log")
seen.append(zipfile.ZipFile("z.zip").namelist())
seen.append(glob.glob("**/*.txt", recursive=True))
with tempfile.TemporaryDirectory() as scratch, tempfile.NamedTemporaryFile("w+") as file:
    open(scratch + "/x", "w").write("x")
    seen.append(os.path.exists(file.name))
shutil.copytree("d", "q"); shutil.rmtree("d"); os.rename("log", "q/log"); os.remove("z.zip")
seen.append(sorted(map(str, pathlib.Path("q").rglob("*"))))
for wrong in (lambda: open("no"), lambda: open("q"), lambda: os.mkdir("q"), lambda: os.rmdir("q")):
    try:
        wrong()
    except OSError as error:
        seen.append(type(error).__name__)
seen
"""
    )
    assert result.stderr == ""
    assert result.value == [
        *("1\n", ["log"], ["d/e/f.txt"], True, ["q/e", "q/e/f.txt", "q/log"]),
        *("FileNotFoundError", "IsADirectoryError", "FileExistsError", "OSError"),
    ]
    assert result.files == {"q/e/f.txt": b"hi", "q/log": b"1\n"}


@pytest.mark.slow
async def test_file_size_is_limited(node):
    with pytest.raises(LimitError, match="files are too large"):
        await node.run("1", files={"a": bytes(MAX_FILE_BYTES + 1)})
    result = await node.run(f"open('a', 'wb').write(bytes({MAX_FILE_BYTES + 1}))")
    assert "No space left on device" in result.stderr


@ISOLATED_TOO
async def test_snippet_can_read_both_a_granted_directory_and_its_input_files(node, tmp_path):
    (tmp_path / "a").write_text("of the host")
    result = await node.run(
        "open('/data/a').read() + open('a').read()", files={"a": ", in memory"}, dirs=[Dir(tmp_path, "/data")]
    )
    assert result.value == "of the host, in memory"


async def test_cancellation_kills_the_process(node):
    running = asyncio.create_task(node.run("while True: pass"))
    while not node.ps():  # noqa: ASYNC110 - nobody tells
        await asyncio.sleep(0.001)
    running.cancel()
    with pytest.raises(asyncio.CancelledError):
        await running
    assert node.ps() == []


async def test_run_ends_when_it_exceeds_its_deadline_or_its_output_limit(node):
    result = await node.run("while True: pass", limits={"deadline": 0.3})
    assert (result.reason.kind, result.reason.which) == ("limit", "deadline")
    result = await node.run("while True: print('x' * 9999)", limits=Limits(output="100kB"))
    assert result.reason.which == "output"
    assert len(result.stdout_bytes) == 100_000


async def test_invalid_arguments_are_rejected(node):
    with pytest.raises(TypeError, match="unexpected keyword argument 'stdout'"):
        await node.run("1", stdout="null")
    with pytest.raises(LocalError, match=r"invalid stdin .*use text or bytes"):
        await node.run("1", stdin=None)
    with pytest.raises(LocalError, match=r"files\['a'\] must be text or bytes, not int"):
        await node.run("1", files={"a": 1})
    with pytest.raises(LocalError, match="invalid limits 3"):
        await node.run("1", limits=3)


def test_blocking_run_works_without_asyncio():
    result = wetware.run("x * 2", values={"x": 21})
    assert result.value == 42
    with pytest.raises(LocalError):
        wetware.run("1", stdin=3)


async def test_blocking_run_works_inside_a_running_loop():
    assert wetware.run("print('notebook')").stdout == "notebook\n"


@pytest.mark.slow
async def test_concurrent_runs_return_their_own_results(node):
    results = await asyncio.gather(*(node.run("x + 1", values={"x": i}) for i in range(20)))
    assert [result.value for result in results] == list(range(1, 21))
