"""After installing the wheel, the first Python program runs without a build."""

import os
import subprocess
import sys
import zipfile
from pathlib import Path

import pytest

ROOT = Path(__file__).parent.parent
THREE_LINES = """
import wetware
result = wetware.run("print(sum(map(int, input().split())))", stdin="1 2 3")
print(result.stdout.strip(), result.reason)
"""
NATIVE = """
import wetware
print(wetware.run("import msgspec; msgspec.json.encode([1, 2])", packages=["msgspec"]).value)
"""
PREPARE_ISOLATED = """
import asyncio, wetware
async def main():
    async with wetware.Node() as node:
        await node.prepare(isolation="process")
        assert (await node.run("6 * 7", isolation="process")).value == 42
asyncio.run(main())
"""


@pytest.mark.nightly
@pytest.mark.timeout(1200)
def test_wheel_includes_the_interpreter(tmp_path):
    """Building the wheel takes a minute, and nothing is built after installation."""
    cache = tmp_path / "cache"
    environment = {
        name: value
        for name, value in os.environ.items()
        if not name.startswith(("WW_", "WETWARE_", "PYTHON", "VIRTUAL_ENV"))
    }

    def run(*command):
        done = subprocess.run(
            command,
            cwd=tmp_path,
            env={**environment, "WW_CACHE": str(cache)},
            capture_output=True,
            text=True,
            check=False,
        )
        assert done.returncode == 0, done.stderr
        return done.stdout

    run(sys.executable, "-m", "pip", "wheel", "--no-deps", "-w", str(tmp_path), str(ROOT))
    (wheel,) = tmp_path.glob("*.whl")
    if wheel.name.endswith("-none-any.whl"):
        pytest.skip("no interpreter is built into wheels on this system")
    with zipfile.ZipFile(wheel) as archive:
        shipped = {name.partition(".dist-info/licenses/")[2] for name in archive.namelist()}
    assert shipped >= {f"licenses/{path.name}" for path in (ROOT / "licenses").iterdir()}
    assert wheel.stat().st_size < 100_000_000
    run(sys.executable, "-m", "venv", str(tmp_path / "venv"))
    python = str(tmp_path / "venv" / "bin" / "python")
    run(python, "-m", "pip", "install", "--quiet", str(wheel))
    assert run(python, "-c", THREE_LINES) == "6 exited with code 0\n"
    assert not (cache / "runners").exists()
    run(python, "-c", PREPARE_ISOLATED)
    assert all(path.stat().st_size < 5_000_000 for path in cache.glob("compiled/**/*")), (
        "workers' code was compiled"
    )
    # links against the interpreter as optimized by `wasm-opt`
    assert run(python, "-c", NATIVE) == "b'[1,2]'\n"
    said = run(str(tmp_path / "venv" / "bin" / "ww"), "--version")
    assert said.endswith(" (compiled)\n") == ("-py3-none-" not in wheel.name)
