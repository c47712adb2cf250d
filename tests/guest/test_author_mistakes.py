"""Common mistakes in guest programs, and the hints that `ww run` prints for them."""

import os
import subprocess
import sys
from importlib import metadata
from pathlib import Path

import pytest
import wasmtime
from node_fleet import NOTE
from tiny_wheels import make_wheel
from ww_start import START

import wetware
from guests import build

pytestmark = [pytest.mark.slow, pytest.mark.timeout(600)]  # the first Python program builds the interpreter

SRC = Path(__file__).parent.parent.parent / "src"
COMMAND = '(memory (export "memory") 1) (func (export "_start"))'


def ww(*arguments, **options):
    done = subprocess.run(
        [sys.executable, "-P", "-c", START, *map(str, arguments)],
        env={**os.environ, "PYTHONPATH": str(SRC), "NO_COLOR": "1"},
        capture_output=True,
        timeout=500,
        check=False,
        **options,
    )
    done.stdout, done.stderr = done.stdout.decode(), NOTE.sub(b"", done.stderr).decode()
    return done


@pytest.fixture
def python(tmp_path):
    """Run a failing Python program, and return the last line of stderr, which is the hint."""
    try:
        metadata.version("componentize-py")
    except metadata.PackageNotFoundError:
        pytest.skip("cannot build the interpreter: pip install componentize-py")

    def run(source, *options, code=1):
        path = tmp_path / "app"
        path.mkdir(exist_ok=True)
        for name, text in (source if isinstance(source, dict) else {"__main__.py": source}).items():
            (path / name).parent.mkdir(parents=True, exist_ok=True)
            (path / name).write_text(text)
        single = not isinstance(source, dict)
        done = ww("run", *options, path / "__main__.py" if single else path)
        assert done.returncode == code, done.stderr
        return done.stderr.splitlines()[-1]

    return run


# --- 1: a module that is not part of the program ---
def test_missing_module_gets_a_hint(python):
    assert python("import yaml") == (
        "hint: name the package in the head of the file, and `ww run` fetches it: # dependencies = "
        '["pyyaml"] between # /// script and # ///; or put the file, as __main__.py, into a folder with your '
        "own yaml"
    )
    assert python({"__main__.py": "import yaml", "other.py": ""}) == (
        "hint: put yaml into the program's folder, or name pyyaml in a requirements.txt there and run what "
        "`ww build` makes"
    )
    assert python({"__main__.py": "import yaml", "requirements.txt": "pyyaml"}) == (
        "hint: name pyyaml in requirements.txt and run what `ww build` makes: it puts the packages into the "
        "program"
    )
    head = '# /// script\n# dependencies = ["pyyaml"]\n# ///\n'
    assert "without --no-fetch" in python(f"{head}import yaml", "--no-fetch")
    assert python("import wetware; wetware.run('')").startswith("hint: this program runs others")


# --- 2: native code ---
def test_native_code_is_refused_at_build_time(tmp_path):
    (tmp_path / "__main__.py").write_text("import fast")
    (tmp_path / "requirements.txt").write_text("fast")
    make_wheel(tmp_path / "wheels", "fast", files={"fast.so": ""}, tag="cp314-cp314-manylinux_2_17_x86_64")
    done = ww("build", tmp_path)
    assert done.returncode == 1
    assert done.stderr.splitlines()[-1] == (
        "ww: error: fast has native code (fast-1.0-cp314-cp314-manylinux_2_17_x86_64.whl): programs run in a "
        "WebAssembly sandbox, which loads no code of this machine: take another version or package that is "
        "pure Python, or a wheel for WASI"
    )


def test_importing_a_native_module_at_run_time_fails_with_a_hint(python):
    assert python(
        {"__main__.py": "import fast._c", "fast/__init__.py": "", "fast/_c.cpython-314.so": ""}
    ) == ("hint: fast/_c.cpython-314.so is native machine code, which a guest cannot load: use pure Python")
    assert python("import syslog") == (
        "hint: syslog is not available in a guest: it needs an operating system or native code"
    )


# --- 3: the network ---
NETWORK = (
    "hint: a guest can connect only to granted hosts, and to servers on the sandbox's own loopback: "
    "--http HOST gives it HTTP, --connect HOST:PORT any other connection"
)


@pytest.mark.guarantee("environment-and-network")
@pytest.mark.parametrize(
    "source",
    [
        "import socket; socket.create_connection(('example.com', 80))",
        "import urllib.request; urllib.request.urlopen('http://example.com')",
        "import asyncio; asyncio.run(asyncio.open_connection('127.0.0.1', 80))",
        "import socket; socket.create_connection(('localhost', 80))",
    ],
)
def test_network_use_without_a_grant_gets_a_hint(python, source):
    assert python(source) == NETWORK


def test_unrelated_os_error_in_a_coroutine_gets_no_network_hint(python):
    source = "import asyncio\nasync def main(): raise PermissionError('no calls left')\nasyncio.run(main())"
    assert python(source) == "PermissionError: no calls left"


def test_loading_a_tls_servers_certificate_explains_the_limitation(python):
    assert python("import ssl; ssl.create_default_context(ssl.Purpose.CLIENT_AUTH).load_cert_chain('x')") == (
        "ssl.SSLError: a guest can only be a TLS client, with certificates: for HTTPS, use --serve --tls-cert"
    )


# --- 4: threads and processes of the machine ---
def test_error_for_too_many_threads_includes_a_hint(python):
    source = "import threading as t\nwhile True: t.Thread(target=t.Event().wait, daemon=True).start()"
    assert python(source).endswith("a guest can have at most 512: start fewer threads, or raise --memory")


@pytest.mark.parametrize(
    "source",
    [
        "import subprocess; subprocess.run(['wget'])",
        "import asyncio; asyncio.run(asyncio.create_subprocess_exec('wget'))",
    ],
)
def test_missing_command_gets_a_hint(python, source):
    assert "instead of wget, use " in python(source)


def test_fork_gets_a_hint(python):
    assert python("import os; os.fork()") == "hint: a guest cannot fork: use subprocess or multiprocessing"


@pytest.mark.parametrize(
    ("source", "advice"),
    [
        ("import pty; pty.fork()", "no pseudo-terminals: use subprocess with pipes, or pexpect.popen_spawn"),
        ("import os; os.openpty()", "no pseudo-terminals"),
        ("import socket; socket.AF_UNIX", "no Unix sockets: use TCP"),
        ("exec(compile('import socket; socket.AF_UNIX', '/x/gunicorn/sock.py', 'exec'))", "use uvicorn"),
    ],
)
def test_terminal_and_unix_socket_get_a_hint(python, source, advice):
    assert advice in python(source)


def test_signal_mask_gets_a_hint(python):
    assert python("import signal; signal.pthread_sigmask(0, [])") == (
        "hint: a guest cannot block signals or wait for particular ones: use signal.signal and signal.pause"
    )


# --- 5: a capability that was not granted ---
GUEST = """
import asyncio
from wetware.guest import connect
async def main():
    async with connect() as host:
        {}
asyncio.run(main())
"""


@pytest.mark.parametrize("call", ["await host.spawn()", "host.executor", "await host.session.exec.ps()"])
def test_missing_executor_hint_names_the_grant_option(python, call):
    assert python(GUEST.format(call)) == "hint: --grant executor gives it one"


@pytest.mark.parametrize("call", ["host.capability('ledger')", "await host.session.view.iter()"])
def test_missing_capability_hint_names_the_spawn_argument(python, call):
    assert python(GUEST.format(call)) == (
        "hint: the spawner of this program must grant the capability: Node.spawn(capabilities={…}), or "
        "host.spawn(capabilities={…}) in a guest"
    )


@pytest.mark.parametrize(
    ("call", "option"),
    [
        ("host.capability('http')", "--http HOST"),
        ("host.capability('tcp')", "--connect"),
        ("host.cap_store", "--cap-store"),
    ],
)
def test_missing_capability_hint_names_its_cli_option(python, call, option):
    assert f"{option}" in python(GUEST.format(call))


def test_reading_input_without_stdin_gets_a_hint(python):
    assert "--stdin" in python("input()")
    assert python("input()", "--stdin") == "EOFError: EOF when reading a line"


def test_snippet_hints_name_arguments_instead_of_cli_options():
    """The hints refer to arguments of `wetware.run`."""
    for source, way in {
        "import openpyxl": 'packages=["openpyxl"]',
        "from bs4 import Tag": "with `installable`, so does `%pip install beautifulsoup4`",
        "import bs4": 'packages=["beautifulsoup4"]',
        "import polars": "polars has native code",
        "import xarray": "xarray needs pandas, which comes with the extra `data`",
        "import urllib.request as r; r.urlopen('http://127.0.0.1:9')": 'http="HOST"',
        "import subprocess; subprocess.run(['wget'])": "instead of wget",
        "open('notes.txt')": 'files={"notes.txt": content}',
        "input()": 'stdin="…"',
    }.items():
        last = wetware.run(source).stderr.splitlines()[-1]
        assert last.startswith("hint: "), last
        assert way in last
        assert "ww " not in last
        assert "--" not in last


def test_c_program_with_an_empty_session_gets_a_grant_hint():
    """The host cannot know why a C or Go program fails, so it reports what the program requested."""
    try:
        program = build.compile_c(SRC.parent / "examples" / "c" / "session.c")
    except build.ToolchainMissing as missing:
        pytest.skip(str(missing))
    done = ww("run", program)
    assert done.returncode == 1
    assert done.stderr.splitlines()[-1] == (
        "hint: the program requested its session, which has no executor: add --grant executor"
    )
    done = ww("run", "--grant", "executor", program)
    assert (done.returncode, done.stderr) == (0, "")


def test_limit_gets_a_hint_with_its_option_unless_the_user_has_set_it(tmp_path):
    program = tmp_path / "grow.wat"
    program.write_text(
        '(module (memory (export "memory") 1) '
        '(func (export "_start") (drop (memory.grow (i32.const 8000))) unreachable))'
    )
    done = ww("run", program)
    assert done.returncode == 125
    assert done.stderr.splitlines()[-1] == "hint: this limit is a default: raise it with --memory"
    done = ww("run", "--memory", "8MiB", program)
    assert done.returncode == 125
    assert "hint" not in done.stderr


def test_unrelated_failure_gets_no_grant_hint(wat_program):
    assert ww("run", wat_program("exit_7")).stderr == ""


def test_granting_a_capability_is_refused_if_the_program_imports_no_read_or_write_function(wat_program):
    done = ww("run", "--grant", "executor", wat_program("exit_0"))
    assert done.returncode != 0
    assert (
        "this program has no way to use capabilities: it imports no functions for reading and writing"
        in done.stderr
    )


# --- 6: files ---
def test_missing_or_read_only_file_gets_a_hint(python, tmp_path):
    assert python("open('notes.txt')") == (
        "hint: a guest sees only the files of granted directories, and has no current directory: --dir "
        "HOST:/data gives it one, in which the file is /data/notes.txt"
    )
    assert python("open('/data/notes.txt')") == (
        "hint: a guest sees only the files of granted directories: --dir HOST:GUEST gives it one"
    )
    assert python("open('/data/notes.txt', 'w')", "--dir", f"{tmp_path}:/data") == (
        "hint: a granted directory is read-only unless it is given with :rw (--dir HOST:GUEST:rw), the "
        "host's modules in it stay read-only, and no path leads out of it"
    )
    assert python({"__main__.py": "open('notes.txt')", "notes.txt": "x"}) == (
        "hint: notes.txt is part of the program, and not in the current directory: open it with "
        'Path(__file__).parent / "notes.txt"'
    )
    assert python("open(__file__, 'w')") == (
        "hint: a program's own files cannot be changed: --dir HOST:/data:rw gives it a directory to write to"
    )
    lost = (
        "hint: a program can write only to granted directories and a temporary /tmp: --dir HOST:/data:rw "
        "gives it one"
    )
    assert python("open('notes.txt', 'w')") == lost
    assert python("import sqlite3; sqlite3.connect('notes.db').execute('create table a (b)')") == lost
    assert python("import tempfile; tempfile.TemporaryFile()", "--dir", f"{tmp_path}:/tmp") == (
        "hint: a guest has no temporary directory of its own: give it one with --dir HOST:/tmp:rw"
    )


# --- 7: awaiting ---
@pytest.mark.parametrize("call", ["host.executor.ps().procs", "list(host.executor.ps())", "host.spawn().pid"])
def test_unawaited_call_result_gets_a_hint(python, call):
    hint = "hint: await a call to get its result: (await client.method()).field"
    said = python(GUEST.format(call), "--grant", "executor")
    if call.startswith("host.spawn"):  # the warning of the coroutine that was dropped may come after it
        assert "awaited" in said
    else:
        assert said == hint


AWAIT = "hint: a coroutine runs only where it is awaited: await it, or asyncio.run(main()) at the top"


def test_unawaited_coroutine_gets_a_hint(python):
    assert python("async def main(): print(1)\nmain()").endswith("`await` in line 2 of __main__.py: main()")
    assert python("import asyncio\nasync def main(): print(1)\nasyncio.run(main)") == AWAIT


def test_unknown_error_has_no_hint(python):
    assert python("raise ValueError('mine')") == "ValueError: mine"
    assert python("raise ExceptionGroup('several', [ValueError(1)])").endswith("-" * 36)
    assert python("raise ExceptionGroup('several', [ValueError(1), FileNotFoundError(44, 'no', '/x')])") == (
        "hint: a guest sees only the files of granted directories: --dir HOST:GUEST gives it one"
    )


def test_traceback_omits_import_machinery_frames(python, tmp_path):
    python({"__main__.py": "import inner", "inner.py": "import deep", "deep.py": "1/0"})
    done = ww("run", tmp_path / "app")
    lines = [line.strip() for line in done.stderr.splitlines() if line.startswith("  File")]
    assert lines == [
        'File "app/__main__.py", line 1, in <module>',
        'File "app/inner.py", line 1, in <module>',
        'File "app/deep.py", line 1, in <module>',
    ]


# --- 8, 9, 10: modules that this host cannot run ---
WRONG = {
    # not a command
    '(module (func (export "add")))': (
        "missing export: _start; build the program as a command, with a main function"
    ),
    '(module (func (export "_initialize")))': (
        "missing export: _start; this is a library (it exports _initialize): build it as a command, with a "
        "main function and without -mexec-model=reactor or -buildmode=c-shared"
    ),
    # for another host
    f'(module (import "wasi:http/types" "f" (func)) {COMMAND})': (
        "the program imports wasi:http/types.f, which this host does not provide; make it a component"
    ),
    f'(module (import "env" "emscripten_resize_heap" (func)) {COMMAND})': (
        "the program imports env.emscripten_resize_heap, which this host does not provide; it was built by "
        "Emscripten for a browser: build it for wasm32-wasip1, as `ww build` does, or with -sSTANDALONE_WASM"
    ),
    f'(module (import "env" "abort" (func)) {COMMAND})': (
        "the program imports env.abort, which this host does not provide; AssemblyScript builds for WASI "
        "with @assemblyscript/wasi-shim"
    ),
    f'(module (import "env" "mine" (func)) {COMMAND})': (
        "the program imports env.mine, which this host does not provide; link the library that defines it, "
        "or build for wasm32-wasip1 instead of a browser"
    ),
    f'(module (import "./x_bg.js" "__wbg_log" (func)) {COMMAND})': (
        "the program imports ./x_bg.js.__wbg_log, which this host does not provide; it was built for a "
        "browser: build it for wasm32-wasip1 without wasm-bindgen"
    ),
    f'(module (import "gojs" "runtime.wasmExit" (func)) {COMMAND})': (
        "the program imports gojs.runtime.wasmExit, which this host does not provide; it was built for a "
        "browser: build it with GOOS=wasip1 GOARCH=wasm, as `ww build` does"
    ),
    '(component (import "wasi:sql/database" (instance)) (import "ww:app/run" (func)))': (
        "the component imports wasi:sql/database, which this host does not provide; build it for the world "
        "wasi:cli/command (and 2 more)"
    ),
    # features that guests do not have
    '(module (memory (export "memory") 1 2 shared) (func (export "_start")))': (
        "the program has a shared memory; it was built with threads, but a guest has only one: build it "
        "without -pthread"
    ),
    '(module (import "env" "memory" (memory 1 2 shared)) (func (export "_start")))': (
        "the program imports the memory env.memory, which this host does not provide; it was built with "
        "threads, but a guest has only one: build it without -pthread"
    ),
    '(module (type (struct)) (func (export "_start") (drop (struct.new 0))))': (
        "the program needs WebAssembly's garbage collector, which guests do not have: build "
        "it for WASI, without WasmGC"
    ),
}


@pytest.mark.parametrize("text", WRONG)
def test_error_for_a_module_built_for_another_wasm_host_says_why_it_cannot_run(tmp_path, text):
    (tmp_path / "x.wasm").write_bytes(wasmtime.wat2wasm(text))
    done = ww("run", tmp_path / "x.wasm")
    assert done.returncode == 126
    assert f"ww: error: x.wasm: {WRONG[text]}" in done.stderr


@pytest.mark.parametrize(
    ("name", "content", "says", "hint"),
    [
        ("app.wasm", "import sys\nprint(1)\n", "Python source; give it a name that ends in .py", ""),
        ("app.wasm", "#!/usr/bin/env python3\nx = 1\n", "Python source; give it a name that ends in .py", ""),
        ("x.c", "#include <stdio.h>\n", "C source; compile it with `ww build`", "ww build x.c"),
        ("x.go", "package main\n", "Go source; compile it with `ww build`", "ww build x.go"),
        ("x.rs", "fn main() {}\n", "Rust source; build it with cargo build --target wasm32-wasip1", ""),
        (
            "x.wasm",
            "<!DOCTYPE html>",
            "a web page; the download probably failed: check the URL and fetch it again",
            "",
        ),
        (
            "x.wasm",
            "version https://git-lfs.github.com/spec/v1\n",
            "a Git LFS pointer; `git lfs pull`",
            "",
        ),
        ("x.wasm", "Dear reader\n", "text; give a WebAssembly program", ""),
    ],
)
def test_non_wasm_file_is_identified_with_a_hint(tmp_path, name, content, says, hint):
    (tmp_path / name).write_text(content)
    done = ww("run", name, cwd=tmp_path)
    assert done.returncode == 126
    error, advice = done.stderr.splitlines()
    assert error.startswith(f"ww: error: {name}: this is not WebAssembly but {says}")
    assert hint in advice


def test_memory64_and_simd_modules_run(tmp_path):
    for text in (
        '(module (memory (export "memory") i64 1) (func (export "_start")))',
        '(module (func (export "_start") (drop (v128.const i32x4 0 0 0 0))))',
    ):
        (tmp_path / "x.wasm").write_bytes(wasmtime.wat2wasm(text))
        assert ww("run", tmp_path / "x.wasm").returncode == 0
