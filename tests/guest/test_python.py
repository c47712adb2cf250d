"""Python programs from a file, a folder or an archive. Each process has its own interpreter."""

import asyncio
import contextlib
import io
import json
import os
import textwrap
import zipfile
from importlib import metadata

import pytest
from resident_memory import anonymous_bytes
from waiting import until

from wetware import Dir, Limits, NotRunnableError
from wetware.errors import LimitError
from wetware.packages.guest_pip import GUEST_ENVIRONMENT_MARKERS
from wetware.process.reasons import Exited, Killed, Limit
from wetware.wasm.binary.cid import Cid
from wetware.wasm.python.bundle import BundleError, bundle, create_archive, unbundle
from wetware.wasm.runtime.image_memory import ESTIMATED_DIRTY_BYTES

try:
    metadata.version("componentize-py")
except metadata.PackageNotFoundError:
    pytest.skip("cannot build the interpreter: pip install componentize-py", allow_module_level=True)

# The first test builds and compiles the interpreter, which takes 30 seconds after each source change.
pytestmark = pytest.mark.timeout(600)


@pytest.fixture
def run(run_python):
    return run_python


# --- a program and its environment ---


async def test_single_python_file_runs_and_prints_its_output(run):
    assert await run("print('hello')") == (Exited(0), "hello\n", "")


async def test_argv_environment_and_module_name_are_set(run):
    source = "import os, sys; print(sys.argv, dict(os.environ), __name__, __file__)"
    reason, said, _ = await run(source, "a b", "é", env={"N": "v"})
    assert reason == Exited(0)
    assert said == "['app.py', 'a b', 'é'] {'HOME': '/', 'N': 'v'} __main__ app.py\n"


async def test_garbage_collector_frees_a_methodcaller_in_a_cycle(run):
    source = """
import gc, operator
class Witness:
    pass
cycle = [Witness()]
cycle.append(caller := operator.methodcaller("append", cycle))
del cycle
gc.collect()  # moves the list behind the caller; if the list were cleared first, `tp_clear` would not run
del caller
gc.collect()
print(sum(isinstance(each, Witness) for each in gc.get_objects()))
"""
    assert await run(source) == (Exited(0), "0\n", "")


async def test_guest_can_read_stdin_and_write_to_stdout_and_stderr(run):
    source = "import sys; print(sys.stdin.read().upper()); print('warn', file=sys.stderr)"
    assert await run(source, stdin="é\n".encode()) == (Exited(0), "É\n\n", "warn\n")


@pytest.mark.slow
@pytest.mark.parametrize(
    ("source", "code", "said"),
    [
        ("import sys; sys.exit()", 0, ""),
        ("import sys; sys.exit(7)", 7, ""),
        ("import sys; sys.exit(-1)", 0xFFFFFFFF, ""),
        ("import sys; sys.exit('what is wrong')", 1, "what is wrong\n"),
        ("raise SystemExit(3)", 3, ""),
        ("import atexit, os; atexit.register(print, 'not called'); os._exit(9)", 9, ""),
        ("import asyncio\nasync def main(): raise SystemExit(4)\nasyncio.run(main())", 4, ""),
    ],
)
async def test_exit_code_is_propagated(run, source, code, said):
    assert await run(source) == (Exited(code), "", said)


async def test_end_of_input_raises_eof_error(run):
    reason, said, problems = await run("print(input('name? '))\ninput()", stdin=b"Ada\n")
    assert (reason, said) == (Exited(1), "name? Ada\n")
    assert problems.splitlines()[-1] == "EOFError: EOF when reading a line"


async def test_traceback_starts_in_the_program_and_shows_source_lines(run):
    reason, _, said = await run("def inner():\n    return 1 / 0\n\ninner()\n")
    assert reason == Exited(1)
    lines = said.splitlines()
    assert lines[0] == "Traceback (most recent call last):"
    assert lines[1] == '  File "app.py", line 4, in <module>'
    assert lines[2].strip() == "inner()"
    assert lines[-1] == "ZeroDivisionError: division by zero"
    assert "runner" not in said


async def test_syntax_error_is_reported(run):
    reason, _, said = await run("x = = 1\n")
    assert reason == Exited(1)
    assert "SyntaxError" in said
    assert 'File "app.py", line 1' in said


async def test_stdout_is_line_buffered(run):
    process = await run.start("import time\nprint('first')\ntime.sleep(1e6)")
    assert await process.stdout.read(100) == b"first\n"
    process.kill()
    assert await process.monitor() == Killed()


async def test_large_output_is_captured_without_loss(run):
    source = "import sys; sys.stdout.write('é' * 400_000)"
    assert await run(source) == (Exited(0), "é" * 400_000, "")


@pytest.mark.slow
async def test_huge_write_to_stdout_needs_no_copy_of_its_own_size(node):
    source = b"import sys; sys.stdout.buffer.write(bytes([255]) * 30_000_000)"
    process = await node.spawn(
        create_archive({"__main__.py": source}), stdout="pipe", limits=Limits(memory="100MiB")
    )
    assert (await process.stdout.read()).count(255) == 30_000_000
    assert await process.monitor() == Exited(0)


async def test_atexit_handlers_run_and_streams_are_flushed(run):
    source = """
        import atexit, sys
        atexit.register(lambda: print("at exit"))
        sys.stdout.write("before ")
    """
    assert await run(source) == (Exited(0), "before at exit\n", "")


# --- imports ---


async def test_standard_library_is_importable(run):
    modules = (
        "decimal http.client unittest tomllib zoneinfo csv sqlite3 xml.etree.ElementTree email.message "
        "statistics difflib argparse configparser html.parser gzip zipfile tarfile hashlib hmac base64 heapq"
    )
    source = f"""
        missing = []
        for name in {modules.split()!r}:
            try:
                __import__(name)
            except ImportError:
                missing.append(name)
        print(missing)
    """
    assert await run(source) == (Exited(0), "[]\n", "")


async def test_guest_can_import_the_wetware_sdk(run):
    source = "import wetware.guest.channel, wetware.errors, wetware.capnp; print('all')"
    assert await run(source) == (Exited(0), "all\n", "")


@pytest.mark.slow
async def test_folder_with_packages_and_data_runs(run):
    files = {
        "__main__.py": """
            import importlib.resources, pkgutil, sys
            from helper import double
            from parts import deep, shallow
            from parts.inner import answer
            print(double(2), deep.value, shallow.value, answer, __file__)
            print(importlib.resources.files("parts").joinpath("data.txt").read_text().strip())
            print(pkgutil.get_data("parts", "data.txt").decode().strip())
            print(sorted(each.name for each in importlib.resources.files("parts").iterdir()))
        """,
        "helper.py": "def double(x): return 2 * x\n",
        "parts/__init__.py": "",
        "parts/deep.py": "from . import shallow\nvalue = shallow.value + 1\n",
        "parts/shallow.py": "value = 10\n",
        "parts/inner/__init__.py": "answer = 42\n",
        "parts/data.txt": "from a file\n",
        ".hidden/secret.py": "raise RuntimeError\n",
    }
    reason, said, problems = await run(files)
    assert (reason, problems) == (Exited(0), "")
    assert said.splitlines() == [
        "4 11 10 42 app/__main__.py",
        "from a file",
        "from a file",
        "['__init__.py', 'data.txt', 'deep.py', 'inner', 'shallow.py']",
    ]


async def test_traceback_of_a_multi_file_program_shows_file_names_and_source_lines(run):
    files = {
        "__main__.py": "import helper\nhelper.fail()\n",
        "helper.py": "def fail():\n    raise KeyError(1)\n",
    }
    _, _, said = await run(files)
    assert 'File "app/__main__.py", line 2' in said
    assert 'File "app/helper.py", line 2' in said
    assert "raise KeyError(1)" in said


async def test_missing_module_gets_a_hint(run):
    reason, _, said = await run("import nowhere")
    assert reason == Exited(1)
    assert said.splitlines()[-2] == "ModuleNotFoundError: No module named 'nowhere'"
    assert said.splitlines()[-1].startswith("hint: name the package in the head of the file")


async def test_folder_and_its_archive_have_the_same_cid(node, tmp_path):
    (tmp_path / "app").mkdir()
    (tmp_path / "app" / "__main__.py").write_text("print('from an archive')")
    archive = bundle(str(tmp_path / "app"))
    program = await node.load(tmp_path / "app")
    assert program.cid == Cid.of(archive)
    assert await node.load(archive) is program
    (tmp_path / "app.pyz").write_bytes(archive)
    process = await node.spawn(tmp_path / "app.pyz", stdout="capture")
    assert await process.stdout.read() == b"from an archive\n"


# --- isolation between processes ---


@pytest.mark.search
async def test_randomness_differs_between_processes(run):
    source = """
        import random, secrets, uuid
        print(random.random(), secrets.token_hex(), uuid.uuid4(), uuid.uuid1())
    """
    first, second = [(await run(source))[1].split() for _ in range(2)]
    assert not set(first) & set(second)


async def test_ww_build_evaluates_dependency_markers_with_the_values_that_a_guest_reports(run):
    """`ww build` evaluates dependency markers against this environment."""
    source = """
        import json, os, platform, sys
        print(json.dumps({
            "implementation_name": sys.implementation.name,
            "implementation_version": "%d.%d.%d" % sys.implementation.version[:3],
            "os_name": os.name,
            "platform_machine": platform.machine(),
            "platform_python_implementation": platform.python_implementation(),
            "platform_release": platform.release(),
            "platform_system": platform.system(),
            "platform_version": platform.version(),
            "python_full_version": platform.python_version(),
            "python_version": "%d.%d" % sys.version_info[:2],
            "sys_platform": sys.platform,
        }))
    """
    _, said, errors = await run(source)
    assert json.loads(said) == GUEST_ENVIRONMENT_MARKERS, errors


async def test_state_does_not_leak_to_the_next_process(run):
    source = "import sys, json; print(hasattr(json, 'mark')); json.mark = 1; sys.path.append('x')"
    assert [(await run(source))[1] for _ in range(3)] == ["False\n"] * 3


async def test_files_network_and_programs_of_the_host_are_unavailable(run):
    source = """
        import os, socket, subprocess
        for what in (
            lambda: open("/etc/passwd"),
            lambda: os.listdir("/home"),
            lambda: socket.socket().connect(("127.0.0.1", 80)),
            lambda: subprocess.run(["/sbin/ldconfig", "--version"]),
        ):
            try:
                what()
            except OSError as error:
                print(type(error).__name__)
    """
    reason, said, _ = await run(source)
    assert reason == Exited(0)
    assert len(said.splitlines()) == 4


# --- asyncio ---


async def test_asyncio_timers_timeouts_and_threads_work_in_a_guest(run):
    source = """
        import asyncio, time
        async def late(n):
            await asyncio.sleep(0.002 * n)
            order.append(n)
        async def main():
            loop = asyncio.get_running_loop()
            now = loop.time()
            loop.time = lambda: now  # all of them begin at one moment, however slowly
            sleeps = asyncio.gather(*map(late, (3, 1, 2)))
            loop.call_soon(delattr, loop, "time")
            await sleeps
            try:
                async with asyncio.timeout(0.01):
                    await asyncio.sleep(1e6)
            except TimeoutError:
                order.append("timeout")
            order.append(await asyncio.to_thread(lambda: "thread"))
        order = []
        asyncio.run(main())
        print(order)
    """
    assert await run(source) == (Exited(0), "[1, 2, 3, 'timeout', 'thread']\n", "")


async def test_sleeping_program_waits_in_the_host_and_can_be_killed(run):
    process = await run.start("import asyncio; asyncio.run(asyncio.sleep(1e6))")
    await until(lambda: process.info().state == "waiting")
    process.kill()
    assert await process.monitor() == Killed()


async def test_self_raised_signals_are_delivered(run):
    source = """
        import asyncio, signal
        signal.signal(signal.SIGTERM, lambda number, frame: print(signal.Signals(number).name))
        signal.raise_signal(signal.SIGTERM)
        async def main():
            loop, stopped = asyncio.get_running_loop(), asyncio.Event()
            loop.add_signal_handler(signal.SIGINT, stopped.set)
            loop.call_soon(signal.raise_signal, signal.SIGINT)
            await stopped.wait()
            print(loop.remove_signal_handler(signal.SIGINT), loop.remove_signal_handler(signal.SIGINT))
            signal.raise_signal(signal.SIGINT)
        try:
            asyncio.run(main())
        except KeyboardInterrupt:
            print("interrupted")
    """
    assert await run(source) == (Exited(0), "SIGTERM\nTrue False\ninterrupted\n", "")


# --- the channel ---

ECHO = """
    import asyncio
    from wetware.guest.channel import open_streams
    async def main():
        reader, writer = await open_streams()
        writer.write(b"hello\\n")
        while content := await reader.read(100_000):
            writer.write(content)
            await writer.drain()
        writer.close()
        await writer.wait_closed()
    asyncio.run(main())
    print("ended")
"""


async def test_guest_echoes_bytes_over_the_raw_channel(run, host):
    process = await run.start(ECHO, raw=True)
    end = host(process)
    assert await end.take(6) == b"hello\n"
    content = bytes(range(256)) * 4096
    sending = asyncio.ensure_future(end.send(content))
    assert await end.take(len(content)) == content
    await sending
    process.channel.end()
    await end.end()
    assert await process.monitor() == Exited(0)
    assert await process.stdout.read() == b"ended\n"


async def test_guest_gets_a_broken_pipe_error_when_the_host_closes_the_channel(run, host):
    source = """
        from wetware.guest import host
        try:
            while True:
                if not host.write(bytes(100_000)):
                    host.wait(host.WRITABLE, None)
        except BrokenPipeError:
            print("broken")
    """
    process = await run.start(source, raw=True)
    end = host(process)
    await end.take(1)
    process.channel.close()
    assert await process.monitor() == Exited(0)
    assert await process.stdout.read() == b"broken\n"


async def test_guest_that_floods_an_unread_channel_blocks_and_can_be_killed(run):
    source = """
        from wetware.guest import host
        while True:
            if not host.write(bytes(100_000)):
                host.wait(host.WRITABLE, None)
    """
    process = await run.start(source, raw=True)
    await until(lambda: process.info().state == "waiting")
    process.kill()
    assert await process.monitor() == Killed()


# --- limits ---


async def test_oversized_allocation_raises_memory_error(run):
    source = """
        try:
            x = bytearray(200_000_000)
        except MemoryError:
            print("MemoryError")
    """
    assert await run(source, limits=Limits(memory=96 << 20)) == (Exited(0), "MemoryError\n", "")


async def test_uncaught_memory_error_is_attributed_to_the_memory_limit(run):
    limits = Limits(memory=96 << 20)
    reason, _, said = await run("x = bytearray(200_000_000)", limits=limits)
    assert reason == Limit("memory", None, 96 << 20, "exited with code 1")
    assert said.endswith("MemoryError\n")


@pytest.mark.slow
@pytest.mark.parametrize(
    ("limits", "which"),
    [(Limits(deadline=0.3), "deadline"), (Limits(cpu=0.2), "cpu"), (Limits(output=1000), "output")],
)
async def test_limits_terminate_the_program(run, limits, which):
    reason, _, _ = await run("while True: print('x' * 50)", limits=limits)
    assert isinstance(reason, Limit)
    assert reason.which == which


@pytest.mark.slow
async def test_deep_recursion_raises_recursion_error(run):
    reason, _, said = await run("def f(): return f()\nf()")
    assert reason == Exited(1)
    assert "RecursionError" in said


# --- invalid programs ---


async def test_a_folder_without_a_main_file_is_refused(node, tmp_path):
    (tmp_path / "app").mkdir()
    with pytest.raises(NotRunnableError, match=r"has no __main__\.py"):
        await node.load(tmp_path / "app")


def archive(**files):
    out = io.BytesIO()
    with zipfile.ZipFile(out, "w") as made:
        for name, content in files.items():
            made.writestr(name, content)
    return out.getvalue()


@pytest.mark.parametrize("name", ["../x.py", "/x.py", "a//b.py", "./x.py"])
def test_archive_with_path_traversal_is_refused(name):
    with pytest.raises(BundleError, match="not a safe relative path"):
        unbundle(archive(**{"__main__.py": "", name: ""}))


def test_damaged_archives_are_refused():
    whole = archive(**{"__main__.py": "print()" * 100, "other.py": ""})
    for damaged in (whole[:30], whole[:-10], whole[:60] + b"xxxx" + whole[64:]):
        with pytest.raises(BundleError):
            unbundle(damaged)
    with pytest.raises(BundleError, match=r"no __main__\.py"):
        unbundle(archive(**{"other.py": ""}))


@pytest.mark.search
@pytest.mark.parametrize(
    "method", [zipfile.ZIP_STORED, zipfile.ZIP_DEFLATED, zipfile.ZIP_BZIP2, zipfile.ZIP_LZMA]
)
def test_archive_with_one_corrupt_byte_is_refused_or_unpacks_correctly(method):
    out = io.BytesIO()
    with zipfile.ZipFile(out, "w", method) as made:
        made.writestr("__main__.py", "".join(f"print({number * 7919 % 1000})\n" for number in range(100)))
    files = unbundle(out.getvalue())
    for place in range(0, len(out.getvalue()), 7):
        damaged = bytearray(out.getvalue())
        damaged[place] ^= 0x55
        with contextlib.suppress(BundleError, LimitError):
            assert unbundle(bytes(damaged)) == files


@pytest.mark.slow
def test_zip_bomb_is_refused():
    out = io.BytesIO()
    with zipfile.ZipFile(out, "w", zipfile.ZIP_DEFLATED) as made:
        made.writestr("__main__.py", "")
        made.writestr("large", bytes(100 << 20))
    with pytest.raises(LimitError, match="bytes"):
        unbundle(out.getvalue())


async def test_missing_componentize_py_has_an_install_hint(tmp_path, monkeypatch):
    from wetware import Node

    def missing(_name):
        raise metadata.PackageNotFoundError

    monkeypatch.setenv("WW_CACHE", str(tmp_path))
    monkeypatch.setattr("importlib.metadata.version", missing)
    (tmp_path / "app.py").write_text("")
    async with Node() as node:
        with pytest.raises(NotRunnableError, match="pip install 'componentize-py"):
            await node.load(tmp_path / "app.py")


# --- granted directories ---

FILES = """
    import os, pathlib, sys
    data = pathlib.Path("/data")

    def tried(what):
        try:
            return what()
        except OSError as error:
            return type(error).__name__

"""


@pytest.mark.slow
async def test_a_granted_directory_is_read_and_written(run, tmp_path):
    (tmp_path / "data").mkdir()
    (tmp_path / "data" / "in.txt").write_text("line 1\nline 2\n")
    source = textwrap.dedent(FILES) + textwrap.dedent(
        """
        print((data / "in.txt").read_text().splitlines(), (data / "in.txt").stat().st_size)
        with (data / "out.bin").open("wb") as out:
            out.write(bytes(range(256)) * 4096)
        with (data / "out.bin").open("r+b") as both:
            both.seek(-3, 2)
            print(both.read(), both.seek(5), both.write(b"#"))
            both.truncate(1000)
        with (data / "log").open("a") as log:
            log.write("a")
        with (data / "log").open("a") as log:
            log.write("b")
        (data / "below" / "deep").mkdir(parents=True)
        (data / "log").rename(data / "below" / "log")
        print(sorted(path.name for path in data.iterdir()), (data / "below" / "log").read_text())
        print([name for name in sorted(os.listdir(data / "below"))], (data / "below").is_dir())
        os.utime(data / "in.txt", (1, 2))
        print(int((data / "in.txt").stat().st_mtime))
        (data / "below" / "deep").rmdir()
        (data / "below" / "log").unlink()
        print(tried(lambda: (data / "none").read_text()), tried(lambda: (data / "below" / "log").stat()))
        """
    )
    reason, said, problems = await run(source, dirs=[Dir(tmp_path / "data", "/data", writable=True)])
    assert (reason, problems) == (Exited(0), "")
    assert said.splitlines() == [
        "['line 1', 'line 2'] 14",
        "b'\\xfd\\xfe\\xff' 5 1",
        "['below', 'in.txt', 'out.bin'] ab",
        "['deep', 'log'] True",
        "2",
        "FileNotFoundError FileNotFoundError",
    ]
    written = (tmp_path / "data" / "out.bin").read_bytes()
    assert written == (bytes(range(256)) * 4)[:5] + b"#" + (bytes(range(256)) * 4)[6:1000]


@pytest.mark.slow
async def test_modules_are_imported_from_a_granted_directory(run, tmp_path):
    (tmp_path / "lib").mkdir()
    (tmp_path / "lib" / "granted.py").write_text("value = 'imported'")
    source = "import sys; sys.path.append('/lib'); import granted; print(granted.value)"
    assert await run(source, dirs=[Dir(tmp_path / "lib", "/lib")]) == (Exited(0), "imported\n", "")


@pytest.mark.slow
async def test_paths_outside_a_grant_are_inaccessible(run, tmp_path):
    (tmp_path / "data" / "sub").mkdir(parents=True)
    (tmp_path / "data" / "file").write_text("x")
    (tmp_path / "secret").write_text("secret")
    (tmp_path / "data" / "leak").symlink_to(tmp_path / "secret")
    (tmp_path / "data" / "up").symlink_to("..")
    os.mkfifo(tmp_path / "data" / "fifo")
    source = textwrap.dedent(FILES) + textwrap.dedent(
        """
        outside = "/data/../secret /data/sub/../../secret /data/leak /data/up/secret /etc/passwd"
        for path in outside.split():
            print(tried(lambda: open(path).read()))
        for change in (
            lambda: open("/data/file", "w"),
            lambda: open("/data/new", "w"),
            lambda: os.unlink("/data/file"),
            lambda: os.mkdir("/data/dir"),
            lambda: os.rename("/data/file", "/data/other"),
            lambda: os.symlink("/etc/passwd", "/data/link"),
            lambda: open("/data/fifo"),
        ):
            print(tried(change))
        """
    )
    reason, said, problems = await run(source, dirs=[Dir(tmp_path / "data", "/data")])
    assert (reason, problems) == (Exited(0), "")
    assert len(said.splitlines()) == 12
    assert all(line.endswith("Error") for line in said.splitlines()), said
    assert sorted(path.name for path in (tmp_path / "data").iterdir()) == [
        "fifo",
        "file",
        "leak",
        "sub",
        "up",
    ]


@pytest.mark.slow
async def test_number_of_open_files_is_limited(run, tmp_path):
    source = textwrap.dedent(FILES) + "files = [open(f'/data/{i}', 'w') for i in range(100)]"
    grant = Dir(tmp_path, "/data", writable=True)
    reason, _, said = await run(source, dirs=[grant], limits=Limits(descriptors=20))
    assert isinstance(reason, Limit)
    assert reason.which == "descriptors"
    assert "Error" in said
    source = textwrap.dedent(FILES) + "for i in range(100): open('/data/one', 'w').close()"
    assert (await run(source, dirs=[grant], limits=Limits(descriptors=20)))[0] == Exited(0)


@pytest.mark.usefixtures("fresh_node")
@pytest.mark.slow
async def test_process_is_not_charged_for_the_memory_of_the_shared_interpreter_image(node, tmp_path):
    """A thousand guests should fit into 4 GB, so each is charged only for the pages that it modifies."""
    (tmp_path / "app.py").write_text("print('up')\nimport asyncio\nasyncio.run(asyncio.sleep(1e6))\n")
    program = await node.load(tmp_path / "app.py")
    count = node._parts[2].memory
    processes = [await node.spawn(program, stdout="capture") for _ in range(20)]
    for process in processes:
        assert await process.stdout.read(3) == b"up\n"
    assert 20 * ESTIMATED_DIRTY_BYTES <= count.committed < 25 * ESTIMATED_DIRTY_BYTES
    before = anonymous_bytes()
    more = [await node.spawn(program, stdout="capture") for _ in range(20)]
    for process in more:
        assert await process.stdout.read(3) == b"up\n"
    assert anonymous_bytes() - before < 25 * ESTIMATED_DIRTY_BYTES
    for process in [*processes, *more]:
        process.kill()
        await process.monitor()
    assert count.committed == 0
