"""A `Sandbox` gives an interpreter that an earlier release has saved today's exit codes and restarts."""

import subprocess
import sys

import pytest
import versions

pytestmark = [pytest.mark.slow, pytest.mark.timeout(1200)]

SAVE = """
import asyncio, wetware
async def main():
    async with wetware.Node() as node, node.interpreter(keep="ada") as py:
        await py.run("import sys; x = 7; open('f', 'w').write('1')")
asyncio.run(main())
"""
RESUME = """
import wetware
with wetware.Sandbox(name="ada") as box:
    for code in 0, 3:
        result = box.run(f"sys.exit({code})")
        assert (result.exit_code, result.stderr) == (code, ""), result
    assert box.run("raise ValueError('\\\\nSystemExit: 0')").exit_code == 1
    assert box.run("sys.exit('0')").exit_code == 1
    assert box.run("try: sys.exit(0)\\nfinally: sys.exit(3)").exit_code == 3
    assert box.run("x").value == 7
    assert [each.kept for each in box.restart().losses] == ["files"]
    assert box.run("[open('f').read(), 'x' in globals()]").value == ["1", False]
"""


@pytest.mark.parametrize("version", versions.formats(first=11))
def test_saved_interpreter_exits_with_a_code_and_is_restarted_with_its_files(tmp_path, version):
    for tree, source in (versions.checkout_or_skip(version), SAVE), (versions.ROOT, RESUME):
        env = versions.environment(tree, tmp_path)
        subprocess.run([sys.executable, "-P", "-c", source], env=env, check=True, timeout=600)
