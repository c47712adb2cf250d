"""Node and process names, `--where` conditions, and the output of `ww ps` and `ww top`."""

import json
import sys
from dataclasses import replace

import click
import pytest
from hypothesis import given
from hypothesis import strategies as st

from wetware.admin.command_error import CommandError
from wetware.admin.fleet import UnreachableNode
from wetware.admin.nodes import (
    NodeRow,
    Target,
    find_node,
    matches_conditions,
    parse_condition,
    parse_target,
    short_names,
)
from wetware.admin.processes import compute_cpu_usage, in_tree_order
from wetware.cli.cluster.run_results import DetachedProcesses, ExitedProcesses
from wetware.cli.completing import node_completions
from wetware.cli.control import ControlResult, WaitResult
from wetware.cli.exit_codes import ExitCode
from wetware.cli.ls import Nodes
from wetware.cli.ps import ProcessListing
from wetware.cli.render import show
from wetware.cli.streams import MAX_LINE_BYTES, Destination
from wetware.cli.top import CpuSample, process_subtree
from wetware.errors import LocalError
from wetware.process.reasons import Exited, Killed, NodeLost
from wetware.spawn.lineage import Lineage
from wetware.spawn.process_info import ProcessInfo
from wetware.wasm.binary.cid import Cid

CID = Cid.of(b"\0asm\1\0\0\0")


def row(tail, host="anna", server=0xAB, *meta):
    return NodeRow("12D3KooW" + tail, server, host, ("127.0.0.1:7000",), meta)


def info(pid, ppid=1, cpu=0.0, created=1.0, args=(), state="running", memory=0):
    return ProcessInfo(pid, ppid, CID, "prog", tuple(args), state, created, cpu, memory, 0, None)


# --- names ---
@pytest.mark.parametrize(
    ("text", "target"),
    [("7", Target(7)), ("7@abc", Target(7, "abc")), ("4294967295@host@x", Target(2**32 - 1, "host@x"))],
)
def test_process_target_is_parsed_and_formatted_back_to_the_same_text(text, target):
    assert parse_target(text) == target
    assert str(target) == text


@pytest.mark.parametrize(
    "text", ["", "@a", "7@", "x", "-7", "1", "0", "4294967296", "7.0", "\u0667", "9" * 99]
)
def test_invalid_target_is_rejected(text):
    with pytest.raises(LocalError):
        parse_target(text)


ROWS = [
    row("AAAbcd", "anna", 0xAB12),
    row("AAAxyz", "bert", 0xCD34, "name=big", "gpu=yes"),
    row("BBBxyz", "bert", 0xCD56, "name=small"),
]


@pytest.mark.parametrize(
    ("name", "tail"),
    [
        ("12D3KooWAAAbcd", "AAAbcd"),
        ("AAAbcd", "AAAbcd"),
        ("AAAb", "AAAbcd"),
        ("12D3KooWB", "BBBxyz"),
        ("B", "BBBxyz"),
        ("anna", "AAAbcd"),
        ("big", "AAAxyz"),
        ("000000000000ab12", "AAAbcd"),
        ("000000000000cd5", "BBBxyz"),
    ],
)
def test_node_is_found_by_name(name, tail):
    assert find_node(name, ROWS).id_suffix == tail


@pytest.mark.parametrize("name", ["AAA", "bert", "12D3KooW", "0000"])
def test_ambiguous_node_name_lists_the_matches(name):
    with pytest.raises(CommandError, match=r"matches [23] nodes") as caught:
        find_node(name, ROWS)
    assert caught.value.exit_code == ExitCode.USAGE
    assert "BBBxyz" in str(caught.value) or "AAAxyz" in str(caught.value)


@pytest.mark.parametrize("name", ["nobody", "12D3KooWz", "yes"])
def test_unknown_node_name_is_an_error(name):
    with pytest.raises(CommandError, match="no node"):
        find_node(name, ROWS)


@pytest.mark.slow
@given(st.lists(st.text("abAB1", min_size=8, max_size=12), min_size=1, max_size=30, unique=True))
def test_shortened_node_name_resolves_to_the_same_node(tails):
    """Each short name is the shortest unique prefix with at least six characters."""
    rows = [row(tail) for tail in tails]
    short = short_names(rows)
    for one in rows:
        name = short[one.peer]
        assert one.id_suffix.startswith(name)
        others = [other for other in rows if other is not one and other.id_suffix.startswith(name)]
        assert all(
            one.id_suffix == name for _ in others
        )  # an id that is a prefix of another is shown in full
        assert find_node(name, rows) is one


def test_metadata_condition_matches_with_or_without_the_meta_prefix():
    assert [r.id_suffix for r in ROWS if matches_conditions(r, [parse_condition("gpu=yes")])] == ["AAAxyz"]
    assert [r.id_suffix for r in ROWS if matches_conditions(r, [parse_condition("meta=gpu=y*")])] == [
        "AAAxyz"
    ]
    with pytest.raises(click.UsageError):
        parse_condition("gpu")


def test_completion_offers_node_names():
    names = [item.value for item in node_completions(ROWS, "")]
    assert names == ["AAAbcd", "AAAxyz", "BBBxyz", "anna"]
    assert [item.value for item in node_completions(ROWS, "an")] == ["anna"]


# --- ps ---
def test_process_tree_is_drawn_with_branches():
    infos = [info(2), info(3, 2), info(4, 2), info(5, 3), info(6), info(9, 77)]
    assert [lead + str(i.pid) for lead, _, i in in_tree_order({"a": infos})] == [
        "2",
        "├─3",
        "│ └─5",
        "└─4",
        "6",
        "9",
    ]


def test_tree_spans_nodes_and_shows_restart_counts():
    a, b = (each.peer for each in ROWS[:2])
    lineage = Lineage("worker", 3, f"2@{a}", round(info(2).created * 1000))
    stale = replace(lineage, child="", parent_time=-1)  # of an earlier process with that pid
    found = {
        a: [info(2)],
        b: [replace(info(2), lineage=stale), replace(info(7), lineage=lineage), info(8, 7)],
    }
    (table,) = ProcessListing(ROWS[:2], {a: "a", b: "b"}, found, (), tree=True).output_blocks()
    assert [cells[:5] for cells in table.rows] == [
        ("a", "2", "1", "", ""),
        ("b", "└─7", "2@a", "worker", "3"),
        ("b", "  └─8", "7", "", ""),
        ("b", "2", "2@a", "", ""),
    ]


@pytest.mark.slow
@given(st.dictionaries(st.integers(2, 40), st.integers(0, 45), max_size=40))
def test_tree_shows_each_process_once_despite_parent_cycles(parents):
    """A node may report any parents, including cycles."""
    infos = [info(pid, ppid) for pid, ppid in parents.items()]
    assert sorted(i.pid for _, _, i in in_tree_order({"a": infos})) == sorted(parents)


def test_deep_tree_does_not_overflow_the_stack():
    infos = [info(pid, pid - 1) for pid in range(2, 5000)]
    assert len(in_tree_order({"a": infos})) == 4998


def listing(**changes):
    facts = {
        "rows": ROWS[:2],
        "short": short_names(ROWS),
        "found": {ROWS[0].peer: [info(2, args=("a", "\x1b[2J"))]},
        "silent": (),
    }
    return ProcessListing(**{**facts, **changes})


@pytest.mark.guarantee("terminals")
def test_ww_ps_prints_a_table_and_escapes_control_characters_in_arguments(capsys, monkeypatch):
    monkeypatch.setenv("TZ", "UTC")
    show(listing(), as_json=False)
    title, header, line = capsys.readouterr().out.splitlines()
    assert title == "processes"
    assert header.split() == ["Executor", "PID", "PPID", "State", "Creation", "CID", "Args"]
    assert line.split()[:4] == ["AAAbcd", "2", "1", "running"]
    assert str(CID) in line
    assert line.endswith("[a \\x1b[2J]")


def test_ps_json_lists_processes_and_unreachable_nodes(capsys):
    silent = [UnreachableNode(ROWS[1], "it hangs")]
    found = listing(silent=silent)
    assert (listing().exit_code, found.exit_code) == (0, 1)
    show(found, as_json=True)
    told = json.loads(capsys.readouterr().out)
    assert told["unreachable"] == [{"peer": ROWS[1].peer, "why": "it hangs"}]
    (process,) = told["processes"]
    assert process["process"] == f"2@{ROWS[0].peer}"
    assert process["args"] == ["a", "\x1b[2J"]
    assert set(process) >= {"node", "server", "host", "pid", "ppid", "state", "created", "cid", "cpu"}


@pytest.mark.parametrize("is_terminal", [False, True])
def test_long_values_are_shortened_only_on_a_terminal(capsys, monkeypatch, is_terminal):
    monkeypatch.setattr("sys.stdout.isatty", lambda: is_terminal)
    monkeypatch.setenv("NO_COLOR", "1")
    show(Nodes(ROWS[1:2], short_names(ROWS)), as_json=False)
    assert capsys.readouterr().out.splitlines()[2].split()[0] == ("AAAxyz" if is_terminal else ROWS[1].peer)
    show(listing(), as_json=False)
    shown = capsys.readouterr().out
    assert (str(CID) in shown, " 1970 " in shown) == (not is_terminal, not is_terminal)


# --- top ---
def test_cpu_share_is_computed_between_samples():
    before = {ROWS[0].peer: [info(2, cpu=1.0), info(3, cpu=5.0, created=1.0)], ROWS[1].peer: []}
    after = {
        ROWS[0].peer: [info(2, cpu=1.5), info(3, cpu=0.2, created=9.0)],  # pid 3 was reused
        ROWS[1].peer: [info(2, cpu=2.0)],
    }
    found = [(u.row.id_suffix, u.info.pid, u.share) for u in compute_cpu_usage(ROWS, before, after, 2.0)]
    assert found == [("AAAxyz", 2, 1.0), ("AAAbcd", 2, 0.25), ("AAAbcd", 3, 0.1)]
    assert {each.share for each in compute_cpu_usage(ROWS, {}, after, 2.0)} == {0}  # the nodes were silent


def test_summary_line_of_ww_top_mentions_unreachable_nodes(capsys):
    usages = compute_cpu_usage(
        ROWS, {ROWS[0].peer: []}, {ROWS[0].peer: [info(2, cpu=1.0, memory=1 << 20)]}, 2.0
    )
    look = CpuSample(usages, short_names(ROWS), 3, [UnreachableNode(ROWS[2], "it hangs")])
    show(look, as_json=False)
    text = capsys.readouterr().out
    assert "1 process on 2 nodes, 50 % of a processor, 1 MiB; no answer from BBBxyz" in text
    assert look.exit_code == 1
    assert look.to_json()["processes"][0]["share"] == 0.5


def test_subtree_selection_returns_a_process_and_its_descendants():
    infos = [info(2), info(3, 2), info(4, 3), info(5)]
    assert [i.pid for i in process_subtree(infos, 2)] == [2, 3, 4]
    assert process_subtree(infos, 77) == []


# --- exit codes ---
def test_running_several_processes_exits_with_the_code_of_the_first_one_that_failed():
    def ran(*reasons, interrupted=0):
        return ExitedProcesses("p", "z", [("2@x", ROWS[0], 0.1, reason) for reason in reasons], interrupted)

    assert ran(Exited(0), Exited(0)).exit_code == 0
    assert ran(Exited(0), Exited(3), Killed()).exit_code == 3
    assert ran(Killed(), interrupted=130).exit_code == 130
    assert ran(NodeLost("x")).exit_code == 1
    assert ran(Exited(3)).output_blocks() == []
    assert "killed" in ran(Killed()).output_blocks()[0].text
    assert "2@x" in ran(Exited(0), Exited(3)).output_blocks()[0].text
    assert ran(Killed()).to_json()["processes"][0]["reason"]["kind"] == "killed"
    assert DetachedProcesses("z", ["2@peer"], ["2@x"]).output_blocks()[0].text == "2@x"


def test_wait_exits_with_the_code_of_the_failed_process():
    one = WaitResult([("2@x", Exited(4))])
    assert (one.exit_code, one.output_blocks()[0].text) == (4, "exited with code 4")
    assert WaitResult([("2@x", Exited(0)), ("3@x", Killed())]).exit_code == 137
    assert ControlResult("killed", ["2@x"]).to_json() == {"killed": ["2@x"], "failed": []}


# --- output of several processes ---
def test_labelled_output_lines_do_not_interleave(tmp_path):
    path = tmp_path / "out"
    with path.open("wb") as stream:
        one, other = Destination(stream, label="1: "), Destination(stream, label="2: ")
        one.write(b"al")
        other.write(b"beta\nga")
        one.write(b"pha\n")
        other.write(b"mma")
        one.close()
        other.close()
        other.close()
    assert path.read_bytes() == b"2: beta\n1: alpha\n2: gamma\n"


def test_unterminated_line_is_flushed_at_the_length_limit(tmp_path):
    path = tmp_path / "out"
    with path.open("wb") as stream:
        one = Destination(stream, label="1: ")
        for _ in range(100):
            one.write(b"x" * MAX_LINE_BYTES)
        assert path.stat().st_size > 90 * MAX_LINE_BYTES


def test_unlabelled_output_is_passed_through_unchanged(tmp_path):
    path = tmp_path / "out"
    with path.open("wb") as stream:
        one = Destination(stream)
        one.write(b"\x1b[1mno newline")
        one.close()
    assert path.read_bytes() == b"\x1b[1mno newline"
    assert sys.stdout is not None


def test_list_marks_a_node_that_declines_work():
    row = NodeRow("a", 1, "host", meta=("name=a",), own=("ww.load=0", "ww.work=no"))
    assert "name=a ww.work=no" in Nodes([row], {"a": "a"}).output_blocks()[0].rows[0]
