"""The `--serve` options, and `ww run --serve` end to end."""

import re
import signal
import subprocess
import sys
import threading
import urllib.request

import click
import pytest
from guests_fixtures import PYTHON_GUESTS
from http_components import Code
from ww_process import START, environment

from wetware.cli.app import run_command_line
from wetware.cli.serving import pop_serving_options

NOTHING = {
    "serve": None,
    "app": None,
    "processes": None,
    "fresh": False,
    "tls_cert": None,
    "tls_key": None,
    "request_size": None,
    "answer_time": None,
}


def given(**options):
    options = {**NOTHING, **options, "memory": 1}
    found = pop_serving_options(options)
    assert options == {"memory": 1}
    return found


def test_serve_as_a_command_suggests_the_option_with_an_address(capsys):
    assert run_command_line(["serve", "web.wasm"]) == 2
    assert "`ww run --serve 127.0.0.1:8080 FILE`" in capsys.readouterr().err


@pytest.mark.slow
@pytest.mark.parametrize(("has_handler", "traps"), [(True, True), (True, False), (False, True)])
def test_only_a_command_that_traps_and_has_a_handler_gets_the_hint_to_serve(ww, tmp_path, has_handler, traps):
    code = Code()
    code.lines.append("unreachable" * traps)
    handler = b'(export "wasi:http/incoming-handler@0.2.0" (instance $exported))' * has_handler
    (tmp_path / "web.wat").write_bytes(code.command().removesuffix(b")") + handler + b")")
    done = ww("run", tmp_path / "web.wat")
    assert done.returncode == (134 if traps else 0)
    assert (b"ww run --serve 127.0.0.1:8080 FILE" in done.stderr) == (has_handler and traps)


def test_serving_is_off_by_default():
    assert given() is None


def test_serve_options_set_the_address_process_count_tls_files_and_limits(tmp_path):
    certificate, key = b"-----BEGIN CERTIFICATE-----", b"-----BEGIN PRIVATE KEY-----"
    (tmp_path / "cert").write_bytes(certificate)
    (tmp_path / "key").write_bytes(key)
    serve = given(
        serve="127.0.0.1:8080",
        app="site:application",
        processes=3,
        tls_cert=str(tmp_path / "cert"),
        tls_key=str(tmp_path / "key"),
        request_size=1000,
        answer_time=2.5,
    )
    assert (serve.address, serve.app, serve.processes) == ("127.0.0.1:8080", "site:application", 3)
    assert (serve.certificate, serve.key) == (certificate, key)
    assert (serve.body, serve.answer, serve.scheme) == (1000, 2.5, "https")
    assert given(serve="[::1]:0", fresh=True).processes == 8


@pytest.mark.parametrize(
    ("options", "problem"),
    [
        ({"processes": 2}, "require --serve HOST:PORT"),
        ({"serve": "8080"}, "invalid address"),
        ({"serve": "a:1", "app": "a b"}, "invalid application name"),
        ({"serve": "a:1", "tls_cert": "/nothing"}, "/nothing cannot be read: No such file"),
        ({"serve": "a:1", "tls_cert": __file__}, "both a certificate and its key"),
    ],
)
def test_invalid_option_value_is_a_usage_error(options, problem):
    with pytest.raises(click.UsageError) as caught:
        given(**options)
    assert problem in caught.value.message


@pytest.mark.slow
@pytest.mark.parametrize(
    ("arguments", "problem"),
    [
        (["--stdin", "--serve", "127.0.0.1:0"], b"a web application has no input"),
        (["--serve", "127.0.0.1"], b"invalid address"),
    ],
)
def test_invalid_option_combination_exits_2(ww, arguments, problem):
    done = ww("run", *arguments, "app.py")
    assert done.returncode == 2
    assert problem in done.stderr


def _with_marks(test):
    for mark in PYTHON_GUESTS:
        test = mark(test)
    return test


@pytest.mark.slow
@_with_marks
def test_sigterm_stops_the_server_after_in_flight_requests(tmp_path):
    app = tmp_path / "app.py"
    app.write_text(
        "import time\n"
        "async def app(scope, receive, send):\n"
        "    if scope['type'] == 'http':\n"
        "        if scope['path'] == '/slow':\n"
        "            print('asked', flush=True)\n"
        "            time.sleep(0.5)\n"
        "        await send({'type': 'http.response.start', 'status': 200, 'headers': []})\n"
        "        await send({'type': 'http.response.body', 'body': b'hello'})\n"
    )
    command = [sys.executable, "-c", START, "run", "--serve", "127.0.0.1:0", str(app)]
    with subprocess.Popen(
        command, env=environment(), stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True
    ) as ww:
        said = next(line for line in ww.stderr if "serving at" in line)
        url = re.search(r"http://127\.0\.0\.1:\d+", said)[0]
        answers = []
        asking = threading.Thread(target=lambda: answers.append(urllib.request.urlopen(f"{url}/slow").read()))
        asking.start()
        assert ww.stdout.readline() == "asked\n"
        ww.send_signal(signal.SIGTERM)
        asking.join()
        assert answers == [b"hello"], "what was begun is answered"
        assert ww.wait() == 143
        assert ww.stderr.read() == ""


@pytest.mark.slow
@_with_marks
def test_program_without_an_asgi_application_fails(ww, tmp_path):
    (tmp_path / "app.py").write_text("application = None\n")
    done = ww("run", "--serve", "127.0.0.1:0", tmp_path / "app.py")
    assert done.returncode == 1
    assert b"app.py has no ASGI application 'app'" in done.stderr
