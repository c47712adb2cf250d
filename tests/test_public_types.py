"""A type checker accepts the documented programs, and finds typical mistakes."""

import os
import re
import subprocess
import sys

import pytest
from manual_pages import ROOT, all_blocks

# Each comment names the error that its line must have: mypy reports a comment that is not needed.
MISTAKES = """
from functools import partial
from typing import assert_never, assert_type

import wetware
from wetware.process.reasons import ExitReason

def describe(reason: ExitReason) -> None:
    reason.which  # type: ignore[union-attr]
    print(reason.kind == "limits")  # type: ignore[comparison-overlap]
    match reason.kind:
        case "limit":
            assert_type(reason.which, str)
        case "exited":
            assert_type(reason.code, int)
        case "killed" | "shutdown" | "linked" | "trapped" | "node-lost":
            pass
        case _:
            assert_never(reason)

async def main(node: wetware.Node, remote: wetware.RemoteNode) -> None:
    describe((await node.run("1", limits={"memory": "64MiB", "cpu": 0.5})).reason)
    describe(await (await remote.spawn("a.wasm", limits={"memory": "64MiB"})).monitor())
    wetware.run("1", limits={"memroy": 1})  # type: ignore[arg-type]
    await node.spawn("a.wasm", limits={"memroy": 1})  # type: ignore[arg-type]
    await remote.run("1", limits={"memroy": 1})  # type: ignore[arg-type]
    await (await node.jobs("queue")).use("item", limits={"memroy": 1})  # type: ignore[arg-type]
    node.interpreter(step_limits={"deadlien": 1})  # type: ignore[arg-type]
    node.interpreter(stdin="")  # type: ignore[call-arg]
    node.interpreter(on_output=print)  # type: ignore[call-arg]
    remote.interpreter(shell=True)  # type: ignore[call-arg]
    remote.interpreter(cwd="/")  # type: ignore[call-arg]

class Counter:
    def __init__(self, start: int, step: int = 1) -> None: ...

async def actors(node: wetware.Node, client: wetware.ClusterClient, any_actor: wetware.Actor) -> None:
    assert_type(wetware.process_of(await node.actor(Counter, 1)), wetware.Process)
    assert_type(wetware.process_of(await client.actor(Counter, 1, 2)), wetware.RemoteProcess)
    await client.actor(partial(Counter, step=2), 1, link=any_actor)
    await client.actor(Counter, "one")  # type: ignore[arg-type]
    await client.actor(Counter)  # type: ignore[arg-type]
    await client.actor(Counter, 1, nod="anna")  # type: ignore[call-arg]
    wetware.process_of(wetware.BlockingClient().actor(Counter, 1)).kil()  # type: ignore[attr-defined]
    print(wetware.process_of(any_actor).pid)
    assert_type(await wetware.connect(), wetware.ClusterClient)
"""


@pytest.mark.slow
@pytest.mark.timeout(900)
def test_runnable_examples_pass_a_type_check_that_finds_typical_mistakes(tmp_path):
    for block in all_blocks():
        if block.is_runnable and block.language == "python":
            name = re.sub(r"\W", "_", block.place)
            # With these empty lines, errors have the page's line numbers.
            (tmp_path / f"{name}.py").write_text("\n" * block.line + block.code)
    assert any(tmp_path.glob("*.py"))
    (tmp_path / "mistakes.py").write_text(MISTAKES)
    checks = "--check-untyped-defs", "--strict-equality", "--warn-unused-ignores"
    options = "--config-file=", "--follow-imports=silent", f"--cache-dir={ROOT / 'build' / 'mypy-examples'}"
    done = subprocess.run(
        [sys.executable, "-m", "mypy", *checks, *options, "."],
        cwd=tmp_path,
        env={**os.environ, "MYPYPATH": str(ROOT / "src")},
        capture_output=True,
        text=True,
        check=False,
    )
    assert done.returncode == 0, done.stdout + done.stderr
