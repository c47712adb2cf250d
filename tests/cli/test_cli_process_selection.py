"""Filters and format templates of `ww ps`."""

import json

import click
import pytest
from node_fleet import HELLO, SLEEP
from waiting import block_until

from wetware.admin.nodes import NodeRow
from wetware.cli.process_selection import PROCESS_KEYS, Filter, Template
from wetware.cli.ps import process_json
from wetware.cli.render import escape_controls
from wetware.process.reasons import Exited
from wetware.spawn.process_info import ProcessInfo
from wetware.wasm.binary.cid import Cid

ROW = NodeRow("12D3KooWabcdef", 0xAB, "anna", (), ("name=big",))


def facts(pid=7, state="running", args=("a", "b c"), reason=None):
    cid = Cid.of(b"")
    return process_json(
        ROW, ProcessInfo(pid, 1, cid, "prog.wasm", args, state, 1.0, 0.5, 10, 0, reason, ROW.peer)
    )


def test_filter_keys_match_the_json_keys():
    assert set(PROCESS_KEYS) == set(facts())


@pytest.mark.parametrize(
    ("conditions", "holds"),
    [
        ([], True),
        (["pid=7"], True),
        (["pid=8"], False),
        (["pid=8", "pid=7"], True),
        (["pid=7", "state=paused"], False),
        (["name=prog*", "state=run*"], True),
        (["name=prog"], False),
        (["args=a b c"], True),
        (["node=anna"], True),
        (["node=big"], True),
        (["node=abc"], True),
        (["node="], False),
        (["node=bert"], False),
        (["exit_code="], True),
        (["host=a=b"], False),
    ],
)
def test_filter_selects_matching_processes(conditions, holds):
    assert Filter(conditions).matches(facts(), ROW) is holds


@pytest.mark.parametrize(
    ("condition", "says"),
    [
        ("pid", "use KEY=VALUE"),
        ("size=1", "unknown key 'size'"),
        ("state=runing", "unknown state"),
    ],
)
def test_invalid_filter_is_a_usage_error(condition, says):
    with pytest.raises(click.UsageError, match=says):
        Filter([condition])


def test_ended_processes_are_requested_only_if_the_filter_asks_for_the_exited_state():
    assert Filter(["state=exited"]).wants_ended
    assert not Filter(["state=paused", "exit_code=0"]).wants_ended
    assert Filter(["reason=exited*"]).matches(facts(reason=Exited(3)), ROW)


@pytest.mark.parametrize(
    ("template", "line"),
    [
        ("{pid} {name}", "7 prog.wasm"),
        (r"{pid}\t{state}\\", "7\trunning\\"),
        ("{{{pid}}}", "{7}"),
        ("{args}|{reason}|", "a b c||"),
        ("", ""),
    ],
)
def test_output_template_is_filled_with_the_fields_of_a_process(template, line):
    assert Template(template).line(facts(), escape_controls) == line


def test_template_escapes_control_characters_in_arguments():
    assert (
        Template("{args}").line(facts(args=("a\nb\x1b[2J", "{pid}")), escape_controls) == r"a\nb\x1b[2J {pid}"
    )


@pytest.mark.parametrize("template", ["{size}", "{}", "{pid.real}", "{pid:>9}", "{0}"])
def test_unknown_template_key_is_a_usage_error(template):
    with pytest.raises(click.UsageError, match="unknown key"):
        Template(template)


@pytest.mark.slow
def test_ww_ps_lists_running_or_ended_processes_according_to_its_options(fleet):
    fleet.start("--meta", "name=big")
    ended = fleet.ww("cluster", "run", "--detach", HELLO, code=0).stdout.decode().strip()
    fleet.ww("wait", ended, code=0)
    living = fleet.ww("cluster", "run", "--detach", SLEEP, code=0).stdout.decode().strip()

    def lines(*words):
        return fleet.ww("ps", *words, code=0).stdout.decode().splitlines()

    assert lines("-q") == [living]
    assert lines("-qa") == [ended, living]
    assert lines("-q", "--filter", "state=exited") == [ended]
    assert lines("-a", "--filter", "node=big", "--format", "{name} {exit_code}") == [
        "hello.wat 0",
        "sleep_forever.wat ",
    ]
    assert "exited with code 0" in "\n".join(lines("-a"))
    (told,) = json.loads(fleet.ww("ps", "--json", "--filter", "exit_code=0", "-a", code=0).stdout)[
        "processes"
    ]
    assert (told["state"], told["reason"]["kind"], told["exit_code"]) == ("exited", "exited", 0)
    fleet.ww("kill", *lines("-q", "--filter", "name=sleep*"), code=0)
    block_until(lambda: lines("-q") == [])  # `ww kill` does not wait for the process to end


def test_quiet_option_cannot_be_combined_with_the_format_option(ww):
    done = ww("ps", "-q", "--format", "{pid}")
    assert done.returncode == 2
    assert b"use only one of" in done.stderr
