"""Argument parsing of `ww run`. `test_cli_run_guests.py` runs real programs."""

import io
import json
from pathlib import Path

import click
import pytest

from wetware.base.text import to_utf8
from wetware.cli import embedded
from wetware.cli.app import run_command_line
from wetware.cli.embedded import RunRequest, RunResult
from wetware.cli.exit_codes import ExitCode
from wetware.cli.options import Grant
from wetware.cli.plain_run import run_fast_path
from wetware.cli.run import read_program
from wetware.wasm.python.bundle import unbundle


def result(exit_code=0, *, quiet=True):
    return RunResult(
        name="prog.wasm", exit_code=exit_code, reason="trapped: unreachable", summary={"pid": 2}, quiet=quiet
    )


@pytest.fixture
def requests(monkeypatch):
    """Record run requests instead of running them, and return a scripted result."""
    seen = []

    async def run_embedded(request, *, on_slow, on_loaded):
        seen.append(request)
        if seen.slow:
            on_slow(lambda: None)
        return seen.result

    class Seen(list):
        result = result()
        slow = False

    seen = Seen()
    monkeypatch.setattr(embedded, "run_embedded", run_embedded)
    return seen


def test_program_gets_no_grants_by_default(requests):
    assert run_command_line(["run", "dir/prog.wasm"]) == 0
    (request,) = requests
    assert request.program == Path("dir/prog.wasm")
    assert request.name == "prog.wasm"
    assert not request.arguments
    assert not request.environment
    assert not request.grants
    assert not request.limits
    assert not request.stdin
    assert not request.raw_output


@pytest.mark.parametrize(
    "words",
    [["--help"], ["--version"], ["--", "-x"], ["--memory", "1"], ["-h", "--json", "--unknown"], ["a b", ""]],
)
def test_arguments_after_the_file_go_to_the_program(requests, words):
    assert run_command_line(["run", "--json", "prog.wasm", *words]) == 0
    assert list(requests[0].arguments) == words


@pytest.mark.parametrize(
    "words", [["prog.wasm"], ["dir/x.py", "--help", "--", ""], ["..", "a"], ["no such file"], ["z" * 59]]
)
def test_fast_argument_parser_builds_the_same_run_request_as_the_full_parser(requests, words):
    requests.result = result(7)
    assert run_fast_path(["run", *words]) == run_command_line(["run", *words]) == 7
    plain, parsed = requests
    assert plain == parsed


@pytest.mark.parametrize(
    "words", [[], ["run"], ["run", ""], ["run", "-"], ["run", "--json", "x"], ["ps", "x"], ["run", "z" * 60]]
)
def test_fast_path_leaves_command_lines_that_it_does_not_support_to_the_full_parser(requests, words):
    assert run_fast_path(words) is None
    assert not requests


def test_fast_path_is_skipped_when_options_are_set_in_the_environment(requests, monkeypatch):
    monkeypatch.setenv("WW_RUN_DEADLINE", "10s")
    assert run_fast_path(["run", "prog.wasm"]) is None
    assert not requests


def test_fast_path_reports_a_failure_exactly_as_the_full_parser_does(capsys, tmp_path):
    codes, said = [], []
    for run in run_fast_path, run_command_line:
        codes.append(run(["run", str(tmp_path / "absent.wasm")]))
        said.append(capsys.readouterr())
    assert codes == [127, 127]
    assert said[0] == said[1]
    assert "absent.wasm" in said[0].err


def test_program_path_is_accepted_after_a_double_dash(requests):
    run_command_line(["run", "--", "prog.wasm", "x"])
    assert (requests[0].program, list(requests[0].arguments)) == (Path("prog.wasm"), ["x"])


def test_all_options_reach_the_run_request(requests, tmp_path, monkeypatch):
    monkeypatch.setenv("HERE", "from here")
    (tmp_path / "data").mkdir()
    arguments = f"""
        run --dir {tmp_path} --dir {tmp_path}/data:/data:rw --env A=1 --env HERE --stdin --raw-output
        --memory 64MiB --deadline 1m30s --cpu 250ms --output 10MB --max-children 3 --max-descriptors 0
        --total-processes 20 --total-memory 1GiB --total-cpu 1m
        prog.wasm
    """
    assert run_command_line(arguments.split()) == 0
    (request,) = requests
    assert request.grants == (
        Grant(tmp_path, str(tmp_path), writable=False),
        Grant(tmp_path / "data", "/data", writable=True),
    )
    assert request.environment == {"A": "1", "HERE": "from here"}
    assert request.stdin
    assert request.raw_output
    assert request.limits == {
        "memory": 64 * 2**20,
        "deadline": 90.0,
        "cpu": 0.25,
        "output": 10_000_000,
        "children": 3,
        "descriptors": 0,
        "total_processes": 20,
        "total_memory": 2**30,
        "total_cpu": 60.0,
    }


def test_env_option_overrides_env_file(requests, tmp_path):
    for name, text in (("one", "A=1\nB=1\nC=1"), ("two", "B=2\nC=2")):
        (tmp_path / name).write_text(text)
    files = ["--env-file", str(tmp_path / "one"), "--env-file", str(tmp_path / "two")]
    run_command_line(["run", "--env", "C=3", *files, "prog.wasm"])
    assert requests[0].environment == {"A": "1", "B": "2", "C": "3"}


def test_options_can_be_set_by_environment_variables(requests, monkeypatch, tmp_path):
    monkeypatch.setenv("WW_RUN_DEADLINE", "10s")
    monkeypatch.setenv("WW_RUN_ENV", "A=1 B=2")
    monkeypatch.setenv("WW_RUN_DIR", f"{tmp_path}:/one {tmp_path}:/two:rw")
    monkeypatch.setenv("WW_RUN_MEMORY", "1MiB")
    run_command_line(["run", "--memory", "2MiB", "prog.wasm"])
    (request,) = requests
    assert request.limits == {"deadline": 10.0, "memory": 2 * 2**20}, "the command line goes first"
    assert request.environment == {"A": "1", "B": "2"}
    assert [grant.guest for grant in request.grants] == ["/one", "/two"]


def test_run_exits_with_the_exit_code_of_the_result(requests):
    requests.result = result(134, quiet=False)
    assert run_command_line(["run", "prog.wasm"]) == 134


def test_only_abnormal_exits_are_reported(requests, capsys):
    run_command_line(["run", "prog.wasm"])
    assert capsys.readouterr() == ("", "")
    requests.result = result(134, quiet=False)
    run_command_line(["run", "prog.wasm"])
    assert capsys.readouterr() == ("", "ww: prog.wasm: trapped: unreachable\n")


def test_hint_for_a_spin_manifest_points_to_the_guide():
    hint = embedded.unrunnable_program_hint(RunRequest(program=Path("app/spin.toml"), name="spin.toml"))
    assert hint.endswith("web-components.md#bring-a-spin-application")


def test_json_summary_is_the_last_line_of_stderr(requests, capsys):
    requests.slow = True
    run_command_line(["run", "--json", "prog.wasm"])
    captured = capsys.readouterr()
    assert captured.out == ""
    first, last = captured.err.splitlines()
    assert first == "ww: loading prog.wasm; it is compiled unless it is already cached"
    assert json.loads(last) == {"pid": 2}


def test_json_file_option_writes_the_summary_to_a_file(requests, capsys, tmp_path):
    run_command_line(["run", "--json-file", str(tmp_path / "summary.json"), "prog.wasm"])
    assert json.loads((tmp_path / "summary.json").read_text()) == {"pid": 2}
    assert capsys.readouterr() == ("", "")


def test_unwritable_summary_file_prevents_the_run(requests, capsys, tmp_path):
    code = run_command_line(["run", "--json-file", str(tmp_path / "absent" / "summary.json"), "prog.wasm"])
    assert code == ExitCode.USAGE
    assert "No such file" in capsys.readouterr().err
    assert not requests


class Stdin(io.BytesIO):
    terminal = False

    def isatty(self):
        return self.terminal


def test_a_program_is_read_from_stdin():
    assert read_program(Stdin(b"\0asm")) == b"\0asm"


@pytest.mark.parametrize("source", [b"x = 1\n", b"#!/usr/bin/env python3\r\n", "print(1)".encode("utf-16")])
def test_python_source_on_stdin_is_bundled(source):
    files = unbundle(read_program(Stdin(source)))
    assert files == {"__main__.py": to_utf8(source)}


@pytest.mark.parametrize("source", [b"(module)", b"#!/bin/sh\n", b"#include <stdio.h>\n", b"\x7fELF", b""])
def test_non_python_stdin_is_passed_through_unchanged(source):
    assert read_program(Stdin(source)) == source


def test_a_program_is_not_read_from_a_terminal():
    stdin = Stdin(b"\0asm")
    stdin.terminal = True
    with pytest.raises(click.UsageError, match="pipe it in"):
        read_program(stdin)
    assert stdin.tell() == 0


def test_oversized_stdin_is_rejected_without_reading_it_all(monkeypatch):
    monkeypatch.setattr("wetware.cli.run.MAX_PIPED_PROGRAM_BYTES", 10)
    stdin = Stdin(b"x" * 100)
    with pytest.raises(click.UsageError, match="too large"):
        read_program(stdin)
    assert stdin.tell() == 11


def test_ww_new_is_suggested_only_for_a_folder_without_an_entry_point(tmp_path):
    def hint():
        return embedded.unrunnable_program_hint(RunRequest(program=tmp_path, name="folder"))

    assert "ww new" in hint()
    (tmp_path / "__main__.py").write_text("print('hello')")
    assert not hint()  # the error message explains any other problem
