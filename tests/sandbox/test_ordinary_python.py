"""Snippets and programs exit and print as in standard Python."""

import asyncio
import signal
import subprocess
import sys

import pytest
from guests_fixtures import PYTHON_GUESTS
from isolation_modes import ISOLATED_TOO, OTHER_MODE_NIGHTLY
from session_parts import steps_of

pytestmark = [*PYTHON_GUESTS, OTHER_MODE_NIGHTLY]

TASKS = """
import asyncio
async def double(number): return 2 * number
tasks = [asyncio.create_task(double(number)) for number in range(3)]
"""


@ISOLATED_TOO
@pytest.mark.slow
@pytest.mark.parametrize(
    ("source", "stdout", "code", "last"),
    [
        ("import sys\nsys.stdout = None\nprint('unseen')", "", 0, ""),
        ("import sys\nsys.stderr = None\n1 / 0", "", 1, ""),
        ("import sys\nwith sys.stdout as out: out.write('all')", "all", 0, ""),
        ("import io, sys\nprint('a', end='')\nsys.stdout = io.StringIO()\nprint('b')", "a", 0, ""),
        ("import io, sys\nsys.stdout = io.TextIOWrapper(sys.stdout.detach())\nprint(1)", "1\n", 0, ""),
        ("raise KeyboardInterrupt", "", 130, "KeyboardInterrupt"),
        (
            "class Odd(Exception):\n    def __str__(self): return self.missing\nraise Odd()",
            *("", 1, "Odd: <exception str() failed>"),
        ),
        ("import sys\nclass Odd:\n    def __str__(self): 1 / 0\nsys.exit(Odd())", "", 1, ""),
        ("import atexit\natexit.register(print, 'last')\nprint('first')", "first\nlast\n", 0, ""),
        (f"{TASKS}print(await asyncio.gather(*tasks))", "[0, 2, 4]\n", 0, ""),
        (f"{TASKS}await asyncio.sleep(0)\nprint(await asyncio.gather(*tasks))", "[0, 2, 4]\n", 0, ""),
        ("import asyncio\nprint(asyncio.run(asyncio.sleep(0, 1)))\nawait asyncio.sleep(0)", "1\n", 0, ""),
    ],
)
async def test_exit_code_and_output_match_python(node, source, stdout, code, last):
    result = await node.run(source)
    assert (result.stdout, result.exit_code) == (stdout, code)
    assert (result.stderr.splitlines() or [""])[-1] == last


async def test_result_with_a_failing_repr_does_not_fail_the_run(node):
    result = await node.run("class Odd:\n    def __repr__(self): 1 / 0\nOdd()")
    assert result.ok
    assert "Odd" in result.value_repr


@pytest.mark.slow
@pytest.mark.parametrize("isolation", ["process", "shared"])
async def test_large_interleaved_output_is_complete(node, isolation):
    source = (
        "import sys\nfor number in range(20_000):\n"
        "    print(number, file=sys.stdout if number % 7 else sys.stderr)"
    )
    result = await node.run(source, isolation=isolation, timeout=280)
    assert result.stdout == "".join(f"{number}\n" for number in range(20_000) if number % 7)
    assert result.stderr == "".join(f"{number}\n" for number in range(0, 20_000, 7))


async def test_output_streams_while_the_snippet_computes(node):
    async with node.interpreter() as python:
        source = "for line in range(9): print(line)\nwhile True: pass"
        running = asyncio.create_task(python.run(source))
        while b"8\n" not in steps_of(python).streams.output:  # noqa: ASYNC110 - there is no public event for this
            await asyncio.sleep(0.005)
        running.cancel()


def ended(source, *, interrupt=False):
    """Run a host program, and return its exit code and output."""
    child = subprocess.Popen([sys.executable, "-c", source], stdout=subprocess.PIPE, text=True)
    said = child.stdout.readline()
    if interrupt:
        child.send_signal(signal.SIGINT)
    said += child.communicate(timeout=60)[0]
    return child.returncode, said


@pytest.mark.slow
def test_host_program_exits_promptly_after_running_snippets():
    """A program that waited for the timeout for closing its node would exceed the timeout of `ended`."""
    setup = "import wetware.blocking\nwetware.blocking.CLOSE_TIMEOUT_SECONDS = 120\n"
    assert ended(f"{setup}for n in range(3): wetware.run(str(n))\nprint(flush=True)")[0] == 0


@pytest.mark.slow
def test_ctrl_c_ends_a_program_that_waits_for_a_snippet():
    source = "import wetware\nwetware.run('1')\nprint(flush=True)\nwetware.run('while True: pass')"
    assert ended(source, interrupt=True)[0] == -signal.SIGINT


@ISOLATED_TOO
@pytest.mark.slow
def test_snippet_can_run_from_an_atexit_handler():
    last = "lambda: print(wetware.run('6 * 7').value)"
    source = f"import atexit, wetware\natexit.register({last})\nwetware.run('1')"
    assert ended(source) == (0, "42\n")


async def test_thread_pool_module_can_be_preimported(node):
    source = "import sys\n'concurrent.futures.thread' in sys.modules"
    assert (await node.run(source, imports=["concurrent.futures.thread"])).value is True
