"""`/run_code` gives the verdict of `python FILE` on 64-bit Linux."""

import asyncio
import base64
import subprocess
import sys

import pytest
from gateways import running_gateway

from wetware.cluster.core.policy import AccountLimits, Grant, Policy

ISOLATED = "/templates/isolated/run_code"
PATHS = ["/run_code", pytest.param(ISOLATED, marks=pytest.mark.slow)]

BUFFERED_STREAMS = """
import io, os, sys
class Stream(io.IOBase):
    def __init__(self, file):
        self.number, self.writes, self.held = file.fileno(), "r" not in file.mode, []
    def write(self, text):
        self.held.append(text)
    def flush(self):
        if self.writes:
            os.write(self.number, "".join(self.held).encode())
            self.held.clear()
    def read(self):
        return b"".join(iter(lambda: os.read(self.number, max(os.fstat(self.number).st_size, 8192)), b""))
sys.stdin, sys.stdout = Stream(sys.stdin), Stream(sys.stdout)
print("\\n".join(sys.stdin.read().decode().split()))
"""
DEPTH = """
import sys
def depth(n):
    try:
        return depth(n + 1)
    except RecursionError:
        return n
print(depth(0), sys.getrecursionlimit())
sys.setrecursionlimit(5000)
print(depth(0), sys.getrecursionlimit())
"""
SIZES = """
import collections, csv, functools, itertools, random, re, sys
INF = sys.maxsize
def split(tree, key): return key
def take(items, n=INF): return list(itertools.islice(items, n))
numbers, search = [1], functools.partial(max, 0)
insert = numbers.append
insert(search(INF))
numbers.insert(INF, 2), numbers.insert(0, INF), csv.field_size_limit(sys.maxsize)
print(take("ab"), "a b".split(" ", INF), *collections.deque("a", maxlen=INF))
print(re.sub("a", "b", "a", count=INF))
print(numbers[:INF], split(None, INF), next(itertools.repeat(INF, INF)), len(random.sample(range(INF), 2)))
"""
SCRIPTS = {
    "name": "import os, sys; print(__name__, sys.argv == [__file__], os.path.dirname(__file__) in sys.path)",
    "own source": "print(open(__file__).read())",
    "byte order mark": "\ufeffprint(1)",
    "encoding declaration": "# coding: latin-1\nprint(ascii('é'))",
    "await": "import asyncio\nawait asyncio.sleep(0)",
    "magic": "%time print(1)",
    "display": "display(1)",
    "last line": "print(1)\nprint(2) \\",
    "last value": "class A:\n def __repr__(self): print('shown')\nA()",
    "modes": "from sys import *; print([(s.name, s.mode, s.buffer.mode) for s in (stdin, stdout, stderr)])",
    "input": "print(repr(input('a')), repr(input(0)), repr(input())); input()",
    "input in a class": "class A: read = input\nprint(A().read())",
    "descriptor 0": "print(open(0).read().split())",
    "buffered streams": BUFFERED_STREAMS,
    "order of writes": "import os; print('a'); os.write(1, b'b'); late = open(1, 'w'); late.write('c')",
    "exit without a flush": "import os; print('a', flush=True); print('b'); os._exit(0)",
    "negative status": "exit(-1)",
    "large status": "exit(256)",
    "status beyond 64 bits": "exit(2**70)",
    "alarm": "import signal; signal.signal(signal.SIGALRM, lambda *_: exit(7)); signal.alarm(9)\n"
    "signal.setitimer(signal.ITIMER_REAL, 0.01)\nwhile True: pass",
    "recursion limit": DEPTH,
    "infinity": "import sys; print(min(sys.maxsize, 5 * 10**9), -sys.maxsize - 1, 1e10 < sys.maxsize)",
    "imported infinity": "from sys import *\nprint(maxsize); exec('import sys; print(sys.maxsize)', {})",
    "sizes": SIZES,
    "long ranges": "import random, sys; random.seed(1); long = range(sys.maxsize)\n"
    "print(random.sample(long, k=2), random.choice(long[::-7]), random.sample(long[:9], 2))",
    "executed function": "import sys; exec('def insert(key): print(key)', names := {})\n"
    "insert = names['insert']; insert(sys.maxsize)",
}
STDIN = "1 2\r\n\né 3"


async def run_code(http, code, path="/run_code", **fields):
    answer = await http.post(path, json={"code": code, "language": "python", "run_timeout": 200, **fields})
    assert answer.status_code == 200, answer.text
    return {**answer.json(), **answer.json()["run_result"]}


def encoded(**files):
    return {name: base64.b64encode(content.encode()).decode() for name, content in files.items()}


@pytest.mark.slow
@pytest.mark.parametrize("path", ["/run_code", pytest.param(ISOLATED, marks=pytest.mark.nightly)])
async def test_scripts_have_the_output_and_status_of_native_python(gateway, tmp_path, path):
    script, ours, native = tmp_path / "script.py", {}, {}
    async with gateway.client() as http:
        for name, code in SCRIPTS.items():
            script.write_text(code)
            command = [sys.executable, "-E", "-X", "utf8", script]
            done = await asyncio.to_thread(subprocess.run, command, input=STDIN.encode(), capture_output=True)
            run = await run_code(http, code, path, stdin=STDIN)
            ours[name], native[name] = (
                (run["stdout"], run["return_code"]),
                (done.stdout.decode(), done.returncode),
            )
    assert ours == native


@pytest.mark.slow
async def test_tracebacks_show_only_the_lines_of_the_script(gateway):
    async with gateway.client() as http:
        lines = (await run_code(http, "\f\ninput()"))["stderr"].splitlines()
        assert [each for each in lines if "File" in each] == ['  File "/script.py", line 2, in <module>']
        assert lines[2].strip() == "input()"
        assert "None" not in (await run_code(http, "def f():"))["stderr"]


@pytest.mark.slow
async def test_maxsize_is_wide_in_the_files_of_a_request_but_not_in_libraries(gateway):
    files = encoded(**{"script.py": "import sys\nINF = sys.maxsize\nPARTS = 'a b'.split(' ', INF)"})
    code = "import script, platform; print(script.INF, script.PARTS, __file__)\n"
    code += "print(eval('sys.maxsize', vars(platform)))"
    async with gateway.client() as http:
        run = await run_code(http, code, files=files)
        assert run["stdout"] == f"{2**63 - 1} ['a', 'b'] /_script.py\n{2**31 - 1}\n", run
        for code in "len(range(10**10))", "import decimal; decimal.getcontext().prec = 10**9":
            assert "32 bits" in (await run_code(http, code))["message"]


@pytest.mark.slow
async def test_files_of_a_request_replace_standard_modules(gateway):
    names = "csv", "random", "json/__init__", "json/decoder", "token", "os"
    files = encoded(**{f"{name}.py": "OWN = 1" for name in names})
    code = "import csv, random, json.decoder, os\n"
    code += "print([hasattr(each, 'OWN') for each in (csv, random, json, json.decoder, os)]); 1 / 0"
    async with gateway.client() as http:
        run = await run_code(http, code, files=files, fetch_files=["csv.py"])
    assert (run["stdout"], run["return_code"]) == ("[True, True, True, True, False]\n", 1), run
    assert ("ZeroDivisionError" in run["stderr"], list(run["files"])) == (True, ["csv.py"]), run


@pytest.mark.slow
async def test_large_response_is_encoded_in_pieces(gateway):
    code = "import os; text = '€\\0\"' * 250_000; print(text, end='', flush=True); os.write(1, b'\\xe2')\n"
    code += "open('a', 'w').write(text); open('\"', 'w')"
    text = '€\0"' * 250_000
    async with gateway.client() as http:
        run = await run_code(http, code, fetch_files=["a", '"'])
    assert (run["stdout"] == f"{text}\ufffd", run["files"] == encoded(**{"a": text, '"': ""})) == (True, True)


@pytest.mark.slow
@pytest.mark.parametrize("path", PATHS)
async def test_every_requested_file_that_exists_is_returned(gateway, path):
    code = "import os; os.mkdir('d'); os.chdir('d'); os.remove('/gone'); os.symlink('/same', '/link')\n"
    code += "os.mkfifo('/pipe'); open('/empty', 'w'); left_open = open('/tmp/b', 'w'); left_open.write('b')\n"
    names = ["same", "/tmp/b", "link", "empty", "gone", "d", "pipe", "null\0", "same/below"]
    expected = encoded(**{"same": "a", "/tmp/b": "b", "link": "a", "empty": ""})
    async with gateway.client() as http:
        for end in "", "1 / 0", "left_open.close(); os.stat = None; os._exit(3)":
            run = await run_code(http, code + end, path, files=encoded(same="a", gone="c"), fetch_files=names)
            assert run["files"] == expected, run
        assert (await run_code(http, "", path, files=encoded(a="a"), fetch_files=["a"]))["files"] == encoded(
            a="a"
        )
        run = await run_code(http, "import time; time.sleep(99)", path, run_timeout=0.05, fetch_files=["a"])
        assert "no files" in run["message"]


@pytest.mark.slow
async def test_files_of_the_largest_request_fit_unless_the_template_or_the_policy_allows_less(tmp_path):
    policy = Policy("allow", Grant(everything=True, limits=AccountLimits(others={"files": 30 << 20})))
    async with running_gateway(tmp_path, policy=policy) as gateway, gateway.client() as http:
        code = "import os; print(os.path.getsize('a'), flush=True); open('b', 'wb').write(bytes(11 << 20))"
        run = await run_code(http, code, files=encoded(a="a" * (20 << 20)))
        assert (run["stdout"], "No space" in run["stderr"]) == (f"{20 << 20}\n", True), run
        await gateway.admin.set_template("small", {"accounts": "all", "limits": {"files": "64KiB"}})
        body = {"code": "", "language": "python", "files": encoded(a="a" * 70_000)}
        answer = await http.post("/templates/small/run_code", json=body)
        assert (answer.status_code, "too large" in answer.text) == (400, True), answer.text


async def test_template_with_a_capability_keeps_top_level_await(gateway):
    table = {"accounts": "all", "isolation": "shared", "capabilities": {"tool": "tool"}}
    await gateway.admin.set_template("tools", table)
    async with gateway.client() as http:
        code = "import asyncio; print(await asyncio.sleep(0, 1), callable(tool), __file__)"
        assert (await run_code(http, code, "/templates/tools/run_code"))["stdout"] == "1 True /script.py\n"


@pytest.mark.guarantee("http-requests")
@pytest.mark.slow
async def test_requested_memory_holds_up_to_the_limit_of_the_template(tmp_path):
    policy = Policy("allow", Grant(everything=True, limits=AccountLimits(memory=600 << 20)))
    async with running_gateway(tmp_path, policy=policy) as gateway, gateway.client() as http:
        small = {"accounts": "all", "isolation": "shared", "limits": {"memory": "100MiB"}}
        await gateway.admin.set_template("small", small)
        for template, asked, used, fits in [
            ("default", 1024, 400, True),
            ("default", 1024, 700, False),  # beyond the policy
            ("default", -1, 400, False),
            ("default", 64, 40, True),
            ("default", 64, 70, False),
            ("default", 1, 0, False),
            ("small", 1024, 40, True),
            ("small", 1024, 100, False),
        ]:
            path = f"/templates/{template}/run_code"
            run = await run_code(http, f"bytes({used} << 20)", path, memory_limit_MB=asked)
            assert (run["return_code"] == 0, "memory" in run["message"]) == (fits, not fits), (
                asked,
                used,
                run,
            )


@pytest.mark.slow
async def test_script_in_a_reused_worker_starts_from_the_imports_of_its_template(gateway):
    await gateway.admin.set_template("warm", {"accounts": "all", "isolation": "account", "imports": ["wave"]})
    code = "import sys; print('wave' in sys.modules, sys.maxsize, sys.getrecursionlimit(), input())\n"
    code += "sys.setrecursionlimit(99)"
    async with gateway.client() as http:
        for stdin in "ab":
            run = await run_code(http, code, "/templates/warm/run_code", stdin=stdin, memory_limit_MB=128)
            assert run["stdout"] == f"True {2**63 - 1} 1000 {stdin}\n", run


@pytest.mark.nightly
@pytest.mark.parametrize("path", ["/run_code", ISOLATED])
async def test_a_million_numbers_are_read_and_printed(gateway, path):
    numbers = "".join(f"{10**17 + n}\n" for n in range(1_000_000))
    by_line = "for _ in range(int(input())): print(input())"
    async with gateway.client() as http:
        run = await run_code(http, BUFFERED_STREAMS, path, stdin=numbers)
        assert (run["return_code"], run["stdout"] == numbers) == (0, True), run["message"]
        run = await run_code(http, by_line, path, stdin=f"50000\n{numbers}")
        assert (run["return_code"], run["stdout"] == numbers[: 19 * 50_000]) == (0, True), run["message"]


@pytest.mark.guarantee("http-requests")
@pytest.mark.slow
async def test_only_input_and_files_may_exceed_the_limit_on_bodies(tmp_path):
    """Parsing costs time and memory for each value, and far less for the content of a string."""
    async with running_gateway(tmp_path, max_body=1000, max_upload=5000) as gateway, gateway.client() as http:
        for fields, status in [
            ({"stdin": '\\",[' * 500, "files": encoded(a="a" * 1000)}, 200),
            ({"stdin": "a" * 5000}, 413),
            ({"code": "#" * 1001}, 413),
            ({"stdin": "\\", "other": [0] * 600}, 413),
        ]:
            answer = await http.post("/run_code", json={"code": "", "language": "python", **fields})
            assert answer.status_code == status, answer.text
        assert (await http.post("/v1/functions/run_code", json=[0] * 600)).status_code == 413
