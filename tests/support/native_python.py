"""Runs the host's own numpy, pandas or other packages, for comparison with those in the sandbox."""

import fcntl
import json
import os
import subprocess
import sys
from pathlib import Path

PACKAGES = ("numpy==2.4.6", "pandas==3.1.2")
"""The compared versions: the sandbox's pandas, and a compatible numpy."""
INSTALL_DIR = Path(__file__).parents[2] / "build" / "native"


def folder(packages=PACKAGES):
    """Return the folder with the packages, installing them on first use."""
    place = INSTALL_DIR / "-".join((*packages, f"{sys.version_info.minor}"))
    place.parent.mkdir(parents=True, exist_ok=True)
    with Path(f"{place}.lock").open("wb") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)  # parallel tests would install into the same folder
        if not place.exists():
            pip = [sys.executable, "-m", "pip", "install", "-q", "--disable-pip-version-check"]
            subprocess.run([*pip, "--target", f"{place}.new", *packages], check=True)
            Path(f"{place}.new").rename(place)
    return place


def run(source, values, packages=PACKAGES):
    """Run source with these plain-data variables, and return its variable `found`."""
    program = (
        f"import json, sys\nglobals().update(json.load(sys.stdin))\n{source}\n"
        "print(json.dumps(found), file=sys.__stdout__)"
    )
    done = subprocess.run(
        [sys.executable, "-c", program],
        input=json.dumps(values),
        env=os.environ | {"PYTHONPATH": str(folder(packages)), "OPENBLAS_NUM_THREADS": "1"},
        stdout=subprocess.PIPE,
        text=True,
        check=True,
    )
    return json.loads(done.stdout)
