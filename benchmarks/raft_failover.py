"""Measure the time without a leader after its process exits, with and without thrifty replication.

    python benchmarks/raft_failover.py --count 200

This runs the simulated group of `tests/raft/test_failover.py` with that many seeds for each variant,
alternately. Times are simulated: writes are instantaneous, and messages take about a millisecond.
"""

import argparse
import sys
from pathlib import Path
from statistics import mean, median

from package import PACKAGE
from sizes import sized

ROOT = Path(__file__).resolve().parent.parent
sys.path[:0] = [str(PACKAGE), str(ROOT / "tests" / "raft")]

from test_failover import failover


def main():
    parser = argparse.ArgumentParser(description=__doc__.split("\n", 1)[0])
    parser.add_argument("--count", type=int, default=sized(200), help="seeds of each kind")
    count = parser.parse_args().count
    for voters in (3, 5):
        times = {False: [], True: []}
        for seed in range(count):
            for thrifty, found in times.items():
                found.append(failover(seed, voters=voters, thrifty=thrifty))
        for thrifty, found in times.items():
            slowest = sorted(found)[int(0.99 * (count - 1))]
            kind = f"{voters} voters, thrifty replication {'on' if thrifty else 'off'}"
            print(f"{kind}: mean {mean(found):.0f} ms, median {median(found):.0f} ms, p99 {slowest} ms")


if __name__ == "__main__":
    main()
