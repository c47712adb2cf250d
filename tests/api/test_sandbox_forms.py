"""`Sandbox` and `AsyncSandbox` behave alike in this program, in a cluster, and from a template."""

import errno
import secrets
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from guests_fixtures import PYTHON_GUESTS
from tiny_wheels import make_wheel

from wetware.errors import BrokenError, ClosedError, LocalError, RemoteError
from wetware.kept.records import SandboxBusyError, StateLostError
from wetware.sandbox import installer
from wetware.sandbox.snapshots.saved import NameInUseError
from wetware.wasm.python.command_files import shell_commands
from wetware.wasm.python.wheels import read_wheel

pytestmark = [*PYTHON_GUESTS, pytest.mark.slow]
needs_shell = pytest.mark.skipif(not shell_commands(), reason="the shell package is not installed")
SESSIONS = pytest.mark.parametrize("place", ["local", "session"])
EXIT = "import os; os._exit(3)"


@pytest.fixture
def name():
    return f"test-{secrets.token_hex(8)}"


@needs_shell
@SESSIONS
def test_example_with_a_package_a_function_and_a_fork(sandbox, tmp_path):
    make_wheel(tmp_path, "tiny", files={"tiny.py": "N = 7"})
    printed = []
    with sandbox(
        packages=["tiny", tmp_path], capabilities={"price": lambda item: {"tea": 3, "ab": 2}[item]}
    ) as box:
        box.files.write("a.txt", "b\na\n")
        assert box.commands.run("sort a.txt").stdout == "a\nb\n"
        assert box.run("x = 6; print(await price('tea'))", timeout=300, on_output=printed.append).ok
        with box.fork() as copy:
            assert copy.run("import tiny; x *= tiny.N; [x, await price('ab')]").value == [42, 2]
            copy.run(EXIT)
            assert copy.run("import tiny; [tiny.N, open('a.txt').read()]").value == [7, "b\na\n"]
        assert (box.run("x").value, "".join(printed)) == (6, "3\n")


@needs_shell
def test_five_tasks(sandbox, name):
    box, printed = sandbox(name=name), []
    box.run("x = 6", timeout=300)
    box.files.write("a.txt", "b\na\n")
    box.commands.run("sort a.txt > b.txt")
    assert box.files.read("b.txt") == b"a\nb\n"
    box.run("print(x)", on_output=printed.append)
    box.commands.start("sleep 900").kill()
    box.pause()
    with sandbox(name=name) as again:
        assert ("".join(printed), again.run("x *= 7; x").value) == ("6\n", 42)
    assert box.run("x").value == 42
    box.kill()
    new = sandbox(name=name)
    assert new.run("x").error.name == "NameError"
    new.kill()


def test_errors_and_limits_are_results_and_the_state_stays(sandbox):
    with sandbox() as box:
        assert box.run("x = 1; 1 / 0").error.name == "ZeroDivisionError"
        assert box.run("import sys; sys.exit(2)").exit_code == 2
        assert box.run("while True: pass", timeout=0.2).reason.which == "deadline"
        assert box.run("[x, y, input()]", values={"y": 2}, stdin="3").value == [1, 2, "3"]
        with pytest.raises(FileNotFoundError) as missing:
            box.files.read("missing")
        assert missing.value.errno == errno.ENOENT
        with pytest.raises(TypeError, match="on_stdout"):
            box.run("1", on_stdout=print)
    with pytest.raises(ClosedError):
        box.run("1")


def test_source_that_is_not_text_is_refused_and_the_state_stays(sandbox):
    with sandbox() as box:
        box.run("x = 1", timeout=300)
        for source in Path("script.py"), b"x = 2", None:
            with pytest.raises(LocalError, match=rf"not {type(source).__name__}: .*read_text"):
                box.run(source)
        assert box.run("x").value == 1


def test_output_arrives_while_the_code_runs_and_a_failing_callback_interrupts_it(sandbox):
    def stop(text):
        raise InterruptedError(text)

    with sandbox() as box:
        with pytest.raises(InterruptedError, match="é"):
            box.run("import time; x = 1; print('é'); time.sleep(900)", on_output=stop)
        assert box.run("x").value == 1


def test_each_loss_is_reported_once_and_the_files_stay(sandbox):
    with sandbox() as box:
        ended = box.run(f"x = 1; open('f', 'w').write('1'); {EXIT}")
        assert [(each.kind, each.kept) for each in ended.losses] == [("restart", "files")]
        assert (ended.exit_code, str(ended.losses[0]) in ended.stderr) == (3, True)
        result = box.run("x = 2; open('f').read()")
        assert (result.value, result.losses, result.stderr) == ("1", (), "")
        box.restart()
        result = box.run("[open('f').read(), 'x' in globals()]")
        assert (result.value, result.losses) == (["1", False], ())


@pytest.mark.parametrize("place", ["session", "template"])
def test_loss_between_requests_fails_one_file_operation(sandbox, cluster):
    async def kill_processes():
        node = cluster.nodes.nodes[0]
        for process in [node.find(each.pid) for each in node.ps()]:
            process.kill()
            await process.monitor()

    with sandbox() as box:
        box.files.write("f", "1")
        cluster.wait(kill_processes())
        with pytest.raises((StateLostError, BrokenError, ClosedError)) as first:
            box.files.read("f")
        if first.type is not StateLostError:  # the request has overtaken the news
            with pytest.raises(StateLostError) as first:
                box.files.read("f")
        assert [each.kept for each in first.value.losses] == ["files"]
        assert (box.files.read("f"), box.run("1").losses) == (b"1", ())


def test_busy_sandbox_is_paused_only_by_force(sandbox, monkeypatch):
    monkeypatch.setattr("wetware.sandbox.session.requests.BUSY_WAIT_SECONDS", 0.2)
    started = threading.Event()
    with sandbox() as box, ThreadPoolExecutor() as pool:
        source = "import time; x = 1; print(); time.sleep(900)"
        running = pool.submit(box.run, source, timeout=900, on_output=lambda _: started.set())
        started.wait()
        for method in box.pause, box.fork:
            with pytest.raises(SandboxBusyError):
                method()
        monkeypatch.setattr("wetware.sandbox.session.requests.BUSY_WAIT_SECONDS", 60)
        box.pause(force=True)
        with pytest.raises(BrokenError, match="interrupted"):
            running.result()
        assert box.run("x").value == 1


def test_background_command_never_waits_for_its_reader(sandbox, monkeypatch):
    monkeypatch.setattr("wetware.api.handles.MAX_UNREAD_BYTES", 400_000)
    with sandbox() as box, box.commands.start(["python", "-c", "print('x' * 2_000_000, input())"]) as command:
        command.write("end\n")
        assert command.wait() == 0
        stdout, stderr = (b"".join(stream) for stream in zip(*command, strict=True))
        assert stdout.endswith(b"x end\n")
        assert len(stdout) + sum(int(line.split()[1]) for line in stderr.splitlines()) == 2_000_005


@pytest.mark.parametrize("form", ["blocking"])
def test_install_adds_only_what_is_installable(sandbox, place, request, tmp_path, monkeypatch):
    wheel = read_wheel(make_wheel(tmp_path, "tiny", files={"tiny.py": "N = 7"}))
    monkeypatch.setattr(installer, "fetch_index_wheels", lambda *_, **__: [wheel])
    options = {"installable": ["tiny"]}
    if place == "template":
        monkeypatch.setitem(request.getfixturevalue("cluster").nodes.templates, "", options)
    with sandbox(**({} if place == "template" else options)) as box:
        with pytest.raises(RemoteError, match="cannot install other"):
            box.install("other")
        box.install("tiny")
        assert box.run("import tiny; tiny.N").value == 7


@SESSIONS
def test_reopening_restores_no_grant(sandbox, name):
    with sandbox(name=name, capabilities={"secret": lambda: 1}) as box:
        assert box.run("x = await secret(); x").value == 1
        with pytest.raises(NameInUseError):
            sandbox(name=name)
    with sandbox(name=name) as box:
        assert (box.run("x").value, box.run("await secret()").ok) == (1, False)
    box = sandbox(name=name, capabilities={"secret": lambda: 2})
    assert box.run("await secret()").value == 2
    box.kill()


@pytest.mark.parametrize("form", ["blocking"])
@pytest.mark.parametrize("source", [EXIT, "%restart"])
def test_reported_loss_is_not_reported_to_the_names_next_user(sandbox, name, source):
    with sandbox(name=name) as box:
        box.files.write("f", "1")
        assert box.run(source).losses
    box = sandbox(name=name)
    assert (box.files.read("f"), box.run("1").losses) == (b"1", ())
    box.kill()


@pytest.mark.parametrize("form", ["blocking"])
def test_dropped_or_closed_sandbox_can_be_opened_and_killed(sandbox, name):
    sandbox(name=name).run("x = 1")
    with sandbox(name=name) as box:
        assert box.run("x").value == 1
    for _ in range(2):
        box.kill()
    box = sandbox(name=name)
    result = box.run("'x' in globals()")
    assert (result.value, result.losses) == (False, ())
    box.kill()


@pytest.mark.parametrize("form", ["blocking"])
def test_code_files_and_commands_start_in_the_same_directory(sandbox):
    with sandbox(env={"PWD": "/home/user"}) as box:
        box.files.write("sub/a", "1")
        box.files.rename("sub/a", "sub/b")
        assert box.run("open('sub/b').read()").value == "1"
        assert box.commands.run(["python", "-c", "print(open('b').read())"], cwd="sub").stdout == "1\n"
        assert [box.files.exists(each) for each in ("/home/user/sub/b", "sub/a", "/sub")] == [
            True,
            False,
            False,
        ]
