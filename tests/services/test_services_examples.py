"""The capability store and channel examples produce their documented output."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

pytestmark = pytest.mark.slow

ROOT = Path(__file__).parents[2]


@pytest.mark.parametrize(
    ("name", "said"),
    [
        ("leader", "anna, bert, cleo have led, one after the other"),
        ("pipeline", "20 of 20 jobs are done; job 0 was taken twice, and done once"),
    ],
)
def test_example_prints_the_expected_output(name, said, tmp_path):
    done = subprocess.run(
        [sys.executable, "-W", "error", "-P", f"examples/services/{name}.py"],
        cwd=ROOT,
        env={
            **os.environ,
            "PYTHONPATH": str(ROOT / "src"),
            "WW_RUNTIME": str(tmp_path / "run"),
            "WW_DATA": str(tmp_path / "data"),
        },
        capture_output=True,
        text=True,
        timeout=200,
        check=False,
    )
    assert (done.returncode, done.stdout) == (0, f"{said}\n"), done.stderr
