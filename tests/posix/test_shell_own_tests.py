"""The test suites of bash, busybox and jq, from the sources that the recipes pin."""

import re
import subprocess
import tarfile
import tomllib
from pathlib import Path

import pytest
from builder.download import download
from builder.recipe import read_recipes
from builder.workspace import Workspace
from guests_fixtures import PYTHON_GUESTS

from wetware import Node
from wetware.wasm.python.command_files import shell_commands

WORKSPACE = Workspace.from_environment()
BUSYBOX_CONFIG = WORKSPACE.root / "busybox/source/.config"
EXPECTATIONS = tomllib.loads(Path(__file__).with_name("shell_expectations.toml").read_text(encoding="utf-8"))
ZERO_TIMES = rb"sed -i -E 's/^(real|user|sys) [0-9]+[.][0-9]{2}$/\1 0.00/' $BASH_TSTOUT"
"""bash's test of `time` expects 0.00 seconds, which a busy machine exceeds."""

pytestmark = [
    *PYTHON_GUESTS,
    pytest.mark.upstream,
    pytest.mark.timeout(3600),
    pytest.mark.skipif(
        not (shell_commands() and BUSYBOX_CONFIG.exists()), reason="needs `make.py data shell`"
    ),
]


@pytest.fixture(params=["shared", "process"])
async def session(request):
    async with Node() as node, node.interpreter(isolation=request.param) as started:
        yield started


async def install(session, recipe, folder):
    """Copy a folder of a recipe's source to /tmp/suite, and return the names of its files."""
    names = []
    with tarfile.open(download(read_recipes()[recipe].source[0], WORKSPACE.root / "downloads")) as archive:
        for member in archive:
            if member.isfile() and (found := re.fullmatch(f"[^/]+/{folder}/(.+)", member.name)):
                names.append(found[1])
                await session.files.write(f"/tmp/suite/{found[1]}", archive.extractfile(member).read())
    await run(session, "chmod -R +x .")
    return sorted(set(names) - set(EXPECTATIONS["not_run"]))


async def run(session, command, **env):
    result = await session.commands.run(command, cwd="/tmp/suite", env=env, merge_stderr=True, timeout=600)
    print(f"=== {command}: {result.exit_code}\n{result.stdout}")
    assert not re.search(r"trapped: |Segmentation fault", result.stdout), command
    return result


def compile_helper(path):
    source = WORKSPACE.root / "bash/source"
    flags = [f"-DHAVE_{name}_H" for name in ("STRING", "STDLIB", "UNISTD", "STDBOOL")]
    files = [f"-I{source}", source / f"support/{path.name}.c", "-o", path]
    subprocess.run([WORKSPACE.toolchain / "program-cc", "-O2", "-s", "-w", *flags, *files], check=True)
    return path.read_bytes()


def assert_listed(suite, failed):
    assert set(failed) <= set(EXPECTATIONS[suite])


async def test_bash_differs_only_where_listed(session, tmp_path):
    names = [name for name in await install(session, "bash", "tests") if name.startswith("run-")]
    for helper in ("recho", "zecho", "xcase"):
        await session.files.write(f"/tmp/helpers/{helper}", compile_helper(tmp_path / helper))
    await run(session, "chmod +x /tmp/helpers/*; chmod -x errors1.sub")
    await run(session, "sed -i 's|^ulimit -n 256$|& 2>/dev/null|' procsub.tests")  # it would print a warning
    script = await session.files.read(path := "/tmp/suite/run-posixpipe")
    await session.files.write(path, script.replace(b"\ndiff ", b"\n" + ZERO_TIMES + b"\ndiff "))
    env = {
        "THIS_SH": "/bin/bash",
        "BASH_TSTOUT": "/tmp/out",
        "TMPDIR": "/tmp",
        "PATH": ".:/tmp/helpers:/usr/bin",
    }
    assert len(names) > 80
    assert_listed("bash", [name for name in names if (await run(session, f"bash {name}", **env)).exit_code])


async def test_busybox_differs_only_where_listed(session):
    tools = {name for name, module in shell_commands().items() if module.stem == "busybox"}
    options = ":".join(["", *re.findall(r"(?m)^CONFIG_(\w+)=", BUSYBOX_CONFIG.read_text("ascii")), ""])
    output = ""
    for name in await install(session, "busybox", "testsuite"):
        if name.removesuffix(".tests") in tools:
            output += (
                await run(session, f"bash {name}", OPTIONFLAGS=options, ECHO="echo", VERBOSE="1")
            ).stdout
        elif name.partition("/")[0] in tools:
            result = await run(session, f"cd $(mktemp -d); sh -e $d/{name}", d="/tmp/suite", ECHO="echo")
            output += f"{'FAIL' if result.exit_code else 'PASS'}: {name}\n"
    assert output.count("PASS: ") > 150
    assert_listed("busybox", re.findall(r"(?m)^FAIL: (.*)", output))


async def test_jq_passes_its_tests(session):
    names = [name for name in await install(session, "jq", "tests") if name.endswith(".test")]
    assert "jq.test" in names
    for name in names:
        assert (await run(session, f"jq -L modules --run-tests {name}", PAGER="less")).exit_code == 0
