"""`ww run --invoke` and `ww inspect` for components with functions of their own."""

import json

import pytest
from typed_components import CALCULATOR, mirror

from wetware.cli.inspect import inspect_bytes


@pytest.mark.slow
@pytest.mark.parametrize(
    ("options", "arguments", "code", "printed", "problem"),
    [
        (["--invoke", "add"], ["44", "-2"], 0, b"42\n", b""),
        (["--invoke", "work-queue-next", "--isolation", "process"], [], 0, b"1\n", b""),
        (["--invoke", "half"], ["3"], 1, b"", b"half: odd"),
        (["--invoke", "add"], ["1"], 2, b"", b"the argument the_other is missing"),
        (["--invoke", "add"], ["one", "2"], 2, b"", b"write JSON for the type s32"),
        (["--invoke", "other"], [], 2, b"", b"there is no function 'other'"),
        (["--invoke", "crash"], [], 134, b"", b"unreachable instruction executed\n  in crash\n"),
        ([], [], 126, b"", b"call one of its functions with --invoke"),
    ],
)
def test_invoke_calls_one_function(ww, tmp_path, options, arguments, code, printed, problem):
    (tmp_path / "plugin.wat").write_bytes(CALCULATOR)
    done = ww("run", *options, tmp_path / "plugin.wat", *arguments)
    assert (done.returncode, done.stdout) == (code, printed), done.stderr
    assert problem in done.stderr if problem else not done.stderr


@pytest.mark.slow
@pytest.mark.parametrize("imports", ["", '(import "env" "log" (func))'])
def test_invoke_of_a_core_module_says_that_it_needs_a_component(ww, tmp_path, imports):
    (tmp_path / "add.wat").write_text(f'(module {imports} (func (export "add")))')
    done = ww("run", "--invoke", "add", tmp_path / "add.wat")
    assert done.returncode == 126
    assert done.stderr.startswith(b"ww: error: --invoke needs a component, but add.wat is a core module")
    assert b"plugins.md#wrap-a-core-module" in done.stderr


def test_inspect_lists_the_signatures():
    exports = dict(inspect_bytes("plugin", CALCULATOR).exports)
    assert exports["half"] == "func(n: u32) -> result<u32, string>"
    assert exports["check"] == "func(n: u32) -> result<_, enum { too-big }>"
    assert exports["unclear"].startswith("cannot be called: it has an option of an option")
    signature = "func(items: list<u8>) -> list<u8>"
    assert ("test:plugin/peer@1.0.0", "echo", signature) in inspect_bytes("plugin", mirror("u8")).imports


def test_inspect_names_the_capabilities_without_which_a_component_does_not_start():
    inspection = inspect_bytes("plugin", mirror("u8"))
    assert inspection.exit_code == 0
    assert ("would run", "only if you grant these capabilities: peer") in inspection.output_blocks()[0].rows


@pytest.mark.slow
def test_cluster_run_refuses_a_component_without_a_main_function(fleet, tmp_path):
    (plugin := tmp_path / "plugin.wat").write_bytes(CALCULATOR)
    fleet.start()
    cid = json.loads(fleet.ww("cluster", "run", "--detach", "--json", plugin, code=0).stdout)["cid"]
    for program in plugin, cid:
        assert b"has no main function" in fleet.ww("cluster", "run", program, code=126).stderr
