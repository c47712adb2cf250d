"""Fuzzes the host functions: `python tests/fuzz/fuzz_host_calls.py --seconds 600`.

A seed determines a *round*: an engine configuration, a guest generated from the tables of host functions, and
scripts for that guest. Rounds run in a child process (`fuzz_worker.py`). A round fails if the child crashes
or hangs, a process ends with an internal error or outlasts its deadline, a canary's memory changes, a new
guest finds old content in its memory, or an import of the wrong type is linked. Components and
subprocesses also get *hoards*: scripts that repeat a few calls, and fail if the node or a worker grows by
more than it charges. Rounds of subprocesses also run *trees* of greedy processes (`process_trees.py`), which
fail if resident memory exceeds the sandbox's limit, or if a kill takes more than a second of CPU time.

`--first-seed N --rounds 1` repeats a round. Its guests run concurrently, so a failure that depends on timing
may need several tries. `--source DIR` tests the `src` folder of another release.
"""

import argparse
import contextlib
import json
import os
import pickle
import random
import select
import subprocess
import sys
import tempfile
from collections import Counter
from pathlib import Path

from component_guests import ComponentGuest, interpreter_image
from guest_machine import DIRTY_MEMORY_TRAP
from module_guests import ModuleGuest
from process_trees import make_trees

from wetware.wasm.runtime.engine import wat_to_wasm

CONFIGURATIONS = {
    "embedded": ({}, "shared"),
    "command": ({"command": True}, "shared"),
    "interpreted": ({"interpreted": True}, "shared"),
    "isolated": ({}, "process"),
    "isolated command": ({"command": True}, "process"),
    "isolated interpreted": ({"interpreted": True}, "process"),
    # Here every guest is a subprocess of a real interpreter, which an empty cache would have to build.
    "subprocess": ({"cache_dir": None}, "shared"),
    "isolated subprocess": ({"cache_dir": None}, "process"),
    "reused": ({}, "account"),
    "reused subprocess": ({"cache_dir": None}, "account"),
}
"""The options of the node, and the isolation of its guests."""
GUESTS = ("module", "component", "interpreter")
ROUNDS_PER_CHILD = 12
"""Consecutive seeds share a configuration and a child, so that guests get each other's pooled memories."""
HANG_SECONDS = 240
MIN_HOARDS = 1


def configuration_of(seed):
    return list(CONFIGURATIONS)[seed // ROUNDS_PER_CHILD % len(CONFIGURATIONS)]


def kind_of(seed):
    return "subprocess" if "subprocess" in configuration_of(seed) else GUESTS[seed % len(GUESTS)]


def make_round(seed, port, scripts=None):
    rng, kind = random.Random(seed), kind_of(seed)
    is_core = kind in ("module", "subprocess")
    guest = (
        ModuleGuest(rng, posix=kind == "subprocess")
        if is_core
        else ComponentGuest(rng, interpreter=kind == "interpreter")
    )
    isolation = CONFIGURATIONS[configuration_of(seed)][1]
    is_wide = kind == "module" and guest.wide
    hoards = max(MIN_HOARDS, (scripts or 150) // 20) if kind != "module" else 0
    hoards *= isolation != "account"  # they have a directory, so their workers are never reused

    def options():
        limits = {"memory": rng.choice([6 << 20, 64 << 20, 64 << 20, 256 << 20])}
        limits |= {"memory": 6 << 30} if is_wide else {}
        limits |= {"memory": 128 << 20, "subprocesses": 8} if kind == "subprocess" else {}
        limits |= rng.choice([{}, {}, {}, {"output": rng.choice([0, 10, 100_000])}, {"descriptors": 8}])
        directories = [None, "read-only", "writable", "writable"]
        if isolation == "account":  # most scripts must be able to follow each other in a worker
            directories = [None] * 7 + ["writable"]
            limits["memory"] = max(limits["memory"], 64 << 20)
        return {
            "script": guest.script(rng, port),
            "input": rng.choice([0, 1, 1000]),
            "stdout": rng.choice(["capture", "capture", "null", "pipe"]),
            "directory": None if is_wide else rng.choice(directories),
            "network": not is_core and rng.random() < 0.5,
            "request": rng.choice([None, None, 0, 10, 200_000]) if kind == "component" else None,
            "function": rng.random() < 0.3,
            "limits": limits,
        }

    return {
        "seed": seed,
        "program": wat_to_wasm(guest.text.encode()),
        "image": interpreter_image(rng) if kind == "interpreter" else None,
        "is_subprocess": kind == "subprocess",
        "wrong": guest.wrong,
        "may_be_refused": getattr(guest, "may_be_refused", False),
        "isolation": isolation,
        "dirty": DIRTY_MEMORY_TRAP,
        "scripts": [options() for _ in range(scripts or (150 if isolation == "shared" else 40))],
        "hoards": [{"script": guest.hoard(rng, port), "memory": 64 << 20} for _ in range(hoards)],
        "trees": make_trees(rng, isolation) if kind == "subprocess" else None,
    }


@contextlib.contextmanager
def start_child(configuration, source=None, **more):
    """Start `fuzz_worker.py`, and yield its process and the port of its echo server."""
    environment = {**os.environ, "PYTHONMALLOC": "malloc", **({"PYTHONPATH": str(source)} if source else {})}
    options = json.dumps(CONFIGURATIONS[configuration][0] | more)
    with tempfile.TemporaryDirectory(prefix="ww-fuzz-", ignore_cleanup_errors=True) as scratch:
        command = [sys.executable, str(Path(__file__).with_name("fuzz_worker.py")), scratch, options]
        with subprocess.Popen(
            command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, env=environment
        ) as child:
            try:
                yield child, int(child.stdout.readline())
            finally:
                child.kill()


def ask(child, round_):
    """Run a round in a child, and return its answer. Raises `ChildProcessError` if there is none."""
    pickle.dump(round_, child.stdin)
    child.stdin.flush()
    poller = select.poll()  # `select.select` refuses descriptors above 1023
    poller.register(child.stdout, select.POLLIN)
    if not poller.poll(1000 * HANG_SECONDS):
        raise ChildProcessError(f"the node hangs: no answer for {HANG_SECONDS} s")
    if not (line := child.stdout.readline()):
        raise ChildProcessError(f"the node crashed with the status {child.wait()}")
    return json.loads(line)


def run_rounds(seeds, *, source=None, scripts=None):
    """Run rounds of one configuration, and yield the seed, the outcomes and the problems of each."""
    seeds = list(seeds)
    while seeds:  # a crash ends one child
        with start_child(configuration_of(seeds[0]), source) as (child, port):
            yield from _feed(child, port, seeds, scripts)


def _feed(child, port, seeds, scripts):
    while seeds:
        seed = seeds.pop(0)
        try:
            answer = ask(child, make_round(seed, port, scripts))
        except ChildProcessError as error:
            yield seed, {}, [str(error)]
            return
        if not seeds:
            pickle.dump(None, child.stdin)
            child.stdin.close()
            answer["problems"] += (
                [f"the node ended with the status {child.returncode}"] if child.wait() else []
            )
        yield seed, answer["outcomes"], answer["problems"]


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument(
        "--seconds", type=float, default=60, help="the CPU time after which no more rounds begin"
    )
    parser.add_argument("--first-seed", type=int, default=0)
    parser.add_argument("--rounds", type=int, default=sys.maxsize)
    parser.add_argument("--source", type=Path)
    parser.add_argument("--outcomes", action="store_true", help="list how the processes have ended")
    given = parser.parse_args()
    if not (given.seconds > 0 and given.rounds > 0 and given.first_seed >= 0):
        parser.error("--seconds and --rounds must be positive, and --first-seed must not be negative")
    if given.source and not (given.source / "wetware").is_dir():
        parser.error(f"{given.source} does not contain the package wetware; pass a checkout's src folder")
    seed, outcomes, failed = given.first_seed, Counter(), 0
    last = given.first_seed + given.rounds
    start = sum(os.times()[:4])
    while seed < last and sum(os.times()[:4]) - start < given.seconds:
        batch = range(seed, min(last, seed - seed % ROUNDS_PER_CHILD + ROUNDS_PER_CHILD))
        print(f"seeds from {seed}: {configuration_of(seed)}", file=sys.stderr, flush=True)
        for each, ended, problems in run_rounds(batch, source=given.source):
            outcomes.update(ended)
            failed += bool(problems)
            for problem in problems[:3]:
                print(
                    f"seed {each} ({kind_of(each)}, {configuration_of(each)}): {problem}",
                    flush=True,
                )
        seed = batch.stop
    for outcome, count in outcomes.most_common() if given.outcomes else ():
        print(f"{count:8} {outcome}")
    done = f"{outcomes.total()} processes in {sum(os.times()[:4]):.0f} s of CPU time"
    print(f"seeds {given.first_seed} to {seed - 1}: {done}; {failed} rounds failed")
    return int(failed > 0)


if __name__ == "__main__":
    sys.exit(main())
