"""Fuzzes the parsers of programs, native modules, saved sessions and calls (`parser_targets.py`).

    python tests/fuzz/fuzz_parsers.py --seconds 600 --first-seed 0
    python tests/fuzz/fuzz_parsers.py --inputs 1 --first-seed 1234    # reproduce a failure

A seed selects the target and determines its input. Inputs have at most about a megabyte, and run in a child
process. An input fails if it raises anything but a `WetwareError`, breaks an assertion of its target, ends
the child, or exceeds the limits below. The exit code is 1 if any input has failed.
"""

import argparse
import itertools
import multiprocessing
import random
import resource
import signal
import sys
import time
import traceback
from collections import Counter
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
sys.path[:0] = [str(ROOT / "src"), str(ROOT / "tests" / "support")]

from parser_targets import TARGETS  # noqa: E402 - it needs the paths above

from wetware.errors import WetwareError  # noqa: E402 - as above

DEADLINE_CPU_SECONDS = 10
"""The limit for one input. A typical input takes a millisecond."""
MAX_ADDED_ADDRESS_SPACE_BYTES = 768 << 20


class DeadlineExceeded(BaseException):
    """Not an `Exception`, so that no parser can catch it."""


def _raise_deadline_exceeded(_signal, _frame):
    signal.signal(signal.SIGPROF, signal.SIG_DFL)  # if this does not end the input, the next signal kills
    raise DeadlineExceeded


def run_input(seed):
    """Run one input. Return "accepted" or "refused", or raise its failure."""
    signal.signal(signal.SIGPROF, _raise_deadline_exceeded)
    signal.setitimer(signal.ITIMER_PROF, DEADLINE_CPU_SECONDS, DEADLINE_CPU_SECONDS)
    try:
        TARGETS[seed % len(TARGETS)](random.Random(seed))
    except WetwareError as error:
        if isinstance(error.__context__, MemoryError):  # only the limit of this process has stopped it
            raise error.__context__ from None
        return "refused"
    finally:
        signal.setitimer(signal.ITIMER_PROF, 0)
    return "accepted"


def fuzz(options, current_seed):
    """Run the inputs in this process, and print each distinct failure and a summary."""
    used = int(Path("/proc/self/statm").read_text().split()[0]) * resource.getpagesize()
    resource.setrlimit(resource.RLIMIT_AS, (used + MAX_ADDED_ADDRESS_SPACE_BYTES,) * 2)
    counts, failures = {each.__name__: Counter() for each in options.targets}, set()
    seeds = (n for n in itertools.count(options.first_seed) if TARGETS[n % len(TARGETS)] in options.targets)
    for seed in itertools.islice(seeds, options.inputs):
        if (started := time.process_time()) > options.seconds:
            break
        current_seed.value, name = seed, TARGETS[seed % len(TARGETS)].__name__
        try:
            outcome = run_input(seed)
        except (Exception, DeadlineExceeded) as error:  # noqa: BLE001 - these are the findings
            outcome, place = "failed", traceback.extract_tb(error.__traceback__)[-1]
            detail = "".join(filter(str.isalpha, str(error))) if isinstance(error, AssertionError) else ""
            kind = place.filename, place.lineno, type(error), detail[:80]
            if kind not in failures:
                failures.add(kind)
                text = "".join(traceback.format_exception(error, limit=-3, chain=False))
                print(f"FAILED {name}: --inputs 1 --first-seed {seed}\n{text[:2000]}", flush=True)
        counts[name].update({"inputs": 1, outcome: 1, "seconds": time.process_time() - started})
    for name, count in counts.items():
        outcomes = ", ".join(f"{count[each]} {each}" for each in ("inputs", "accepted", "refused", "failed"))
        print(f"{name}: {outcomes}, {count['seconds']:.1f} CPU seconds")
    sys.exit(bool(failures))


def main():
    by_name = {each.__name__: each for each in TARGETS}
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    length = parser.add_mutually_exclusive_group(required=True)
    length.add_argument("--seconds", type=float, default=float("inf"), help="stop after this much CPU time")
    length.add_argument("--inputs", type=int, help="stop after this many inputs")
    parser.add_argument("--first-seed", type=int, default=0)
    parser.add_argument("--target", action="append", choices=by_name, help="skip the other targets")
    options = parser.parse_args()
    if not (options.seconds > 0 and (options.inputs is None or options.inputs > 0)):
        parser.error("--seconds and --inputs must be positive")
    options.targets = [by_name[name] for name in options.target or by_name]
    context = multiprocessing.get_context("fork")
    current_seed = context.RawValue("q")
    child = context.Process(target=fuzz, args=(options, current_seed))
    child.start()
    child.join()
    if child.exitcode < 0:
        name = signal.Signals(-child.exitcode).name
        print(f"FAILED with {name}: --inputs 1 --first-seed {current_seed.value}")
    return bool(child.exitcode)


if __name__ == "__main__":
    sys.exit(main())
