"""A guest is controlled by a request's fields. Values and source do that only if one side is old."""

import pytest
from guests_fixtures import PYTHON_GUESTS
from kept_cluster import kept_cluster, new_sandbox, sandboxes_of
from old_guest import AS_IF_OLD

from wetware.errors import WetwareError
from wetware.kept.client import RelayedSandbox
from wetware.sandbox import old_guests
from wetware.sandbox.replies import Snippet

pytestmark = PYTHON_GUESTS

SWITCHES = {"__inline_figures__": 1, "__survive_exit__": 2, "__call_with_variables__": 3}
SEEN = f"import os; [os.getuid(), *map(globals().get, {[*SWITCHES]})]"
"""The user is 1000 with `inline_figures`."""
WRITE_MODULE = "open('m.py', 'w').write('x = {}')"
READ_MODULE = "import m; m.x  # wetware.guest.functions"
VARIABLE = "__import__('os').getenv('KEY')"


def ignore(*_output):
    pass


@pytest.mark.slow
async def test_values_with_the_names_of_old_switches_are_only_values(node):
    assert (await node.run(SEEN, values=SWITCHES)).value == [0, 1, 2, 3]
    assert (await node.run(Snippet(SEEN, inline_figures=True))).value == [1000, None, None, None]
    assert (await node.run(Snippet(SEEN, inline_figures=True), values=SWITCHES)).value == [1000, 1, 2, 3]
    async with node.interpreter(values=SWITCHES) as python:
        assert (await python.run(SEEN)).value == [0, 1, 2, 3]


async def test_script_that_looks_like_a_file_name_runs_as_source(node):
    assert "NameError" in (await node.run(Snippet("main.py", script=True))).stderr


@pytest.mark.slow
@pytest.mark.parametrize(("modes", "expected"), [({}, 22), ({"keep_modules": True}, 1)])
async def test_a_mode_and_not_the_source_decides_whether_modules_are_reloaded(node, modes, expected):
    python = node.interpreter()
    python.modes = modes
    async with python:
        for source in WRITE_MODULE.format(1), READ_MODULE, WRITE_MODULE.format(22):
            await python.run(source)
        assert (await python.run(READ_MODULE)).value == expected


@pytest.mark.slow
async def test_current_guest_runs_none_of_the_source_for_old_ones(node, monkeypatch):
    monkeypatch.setattr(old_guests, "_action_source", lambda *_: "__import__('os')._exit(9)")
    async with node.interpreter() as python:
        await python.run("import sys, threading; threading.Thread(target=threading.Event().wait).start(); 7")
        saved = await python.save(force=True)
    async with node.interpreter(start=saved, name="new", args=["a"]) as python:
        assert (await python.run("[_, *sys.argv]")).value == [7, "new", "a"]
        assert python.notice.startswith("Saving the session ended the thread")


@pytest.mark.slow
@pytest.mark.parametrize(("report", "shown"), [("[1]", ""), ("'\\n' + 'a' * 9999", "a" * 299)])
async def test_forged_report_of_ended_work_is_checked_and_bounded(node, report, shown):
    async with node.interpreter() as python:
        await python.run(f"import wetware.guest.background_work as b; b.after_resume = lambda: {report}")
        saved = await python.save()
    async with node.interpreter(start=saved) as python:
        assert (await python.run("1")).value == 1
        assert python.notice == (shown and f"Saving the session ended {shown}.")


@pytest.mark.slow
@pytest.mark.parametrize("old", ["nothing", "guest"])
async def test_variables_of_a_snippet_end_with_it(tmp_path, monkeypatch, old):
    async with kept_cluster(tmp_path) as cluster:
        box = RelayedSandbox(
            await new_sandbox(await sandboxes_of(cluster), AS_IF_OLD if old == "guest" else "")
        )
        await box.pause()
        assert (await box.run_with_env(VARIABLE, {"KEY": "a"}, ignore)).value == "a"
        assert (await box.run_with_env("exit(3)", {"KEY": "b"}, ignore)).error.name == "SystemExit"
        assert (await box.run(f"[{VARIABLE}]")).value == [None]
        assert (await box.run(SEEN)).value == [1000, None, None, None]
        if old == "nothing":
            assert (await box.run(SEEN, values=SWITCHES)).value == [1000, 1, 2, 3]
            with pytest.raises(WetwareError, match="invalid env"):
                await box.run_with_env("1", {"KEY": "\0"}, ignore)
        else:
            monkeypatch.setattr(old_guests, "STEP_ENVIRONMENT_SOURCE", "")
            await box.run("vars(__import__('wetware').guest.snippets._runners[0]).pop('_run_and_report')")
            assert "send it again" in (await box.run_with_env(VARIABLE, {"KEY": "a"}, ignore)).error.message
