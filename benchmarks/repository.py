"""Benchmark grep, find, git and a rerun of tests on Django's source tree, beside the machine's own tools.

The first run downloads Django with pip, into build/bench/. CPU times include every thread and descendant of
this process. Needs the shell package and git.
"""

import asyncio
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

import wetware
from report import Report
from report import options as parse
from shell import compare, natively
from sizes import TINY, sized
from wetware.sandbox.agent_limits import AGENT_LIMITS
from wetware.wasm.python.command_files import shell_commands

DOWNLOADS = Path(__file__).resolve().parent.parent / "build" / "bench" / "django"
DJANGO, DEPENDENCIES = "django-5.2.7", ("asgiref==3.9.2", "sqlparse==0.5.3")
GIT = "git --git-dir=../git --work-tree=."
TESTS = "PYTHONPATH=.:../dependencies {python} tests/runtests.py basic lookup --parallel 1 >/dev/null"
COMMANDS = {
    "`grep -rn`": "grep -rn 'def get_queryset' . | wc -l",
    "`find`": "find . -name '*.py' | wc -l",
    "`git status`": f"{GIT} status --short",
    "a rerun of tests": TESTS,
}
PLACES = {"in memory": "/memory/source", "in a granted directory": "/granted/source"}


def prepare(top):
    """Create the folders `source`, `dependencies` and `git`."""
    if TINY:
        (top / "source/tests").mkdir(parents=True)
        (top / "source/tests/runtests.py").write_text("def get_queryset(): ...\n")
    else:
        pip, archive = (sys.executable, "-m", "pip", "-q"), DOWNLOADS / f"{DJANGO}.tar.gz"
        if not archive.exists():
            subprocess.run(
                [*pip, "install", "--no-compile", "-t", DOWNLOADS / "lib", *DEPENDENCIES], check=True
            )
            source = ("--no-deps", "--no-binary", "django", DJANGO.replace("-", "=="))
            subprocess.run([*pip, "download", "-d", DOWNLOADS, *source], check=True)
        subprocess.run(["tar", "xf", archive, "--no-same-owner", "-C", top], check=True)
        (top / DJANGO).rename(top / "source")
        shutil.copytree(DOWNLOADS / "lib", top / "dependencies")
    commit = f"{GIT} -c user.name=a -c user.email=a@example.com -c gc.auto=0 commit -qm a"
    natively("bash", "-ec", f"{GIT} init -q; {GIT} add -A; {commit}; {GIT} gc -q", cwd=top / "source")()


async def measure(report, mode, native, granted, rounds):
    # The bytecode stays out of the tree, as in a sandbox.
    python = f"{shutil.which('python3.14') or sys.executable} -X pycache_prefix=../bytecode"
    isolation, dirs = (
        "process" if mode == "isolated" else "shared",
        [wetware.Dir(granted, "/granted", writable=True)],
    )
    async with (
        wetware.Node() as node,
        node.interpreter(isolation=isolation, limits=AGENT_LIMITS, dirs=dirs) as session,
    ):
        assert (await session.commands.run("cp -r /granted /memory", timeout=600)).ok
        for label, command in COMMANDS.items():
            for place, path in PLACES.items():
                (ours, _), (theirs, _) = await compare(
                    lambda c=command, p=path: session.commands.run(
                        c.format(python="python"), cwd=p, timeout=600
                    ),
                    natively("bash", "-c", command.format(python=python), cwd=native / "source"),
                    rounds,
                    1,
                )
                what = f"{label} {place}"
                report.add(f"native: {what}", theirs, "ms")
                report.add(f"{mode}: {what}", ours, "ms")
                report.add(f"{mode}: {what} / native", ours / theirs, "×")


def main():
    options = parse(__doc__, ["shared", "isolated"])
    if "git" not in shell_commands():
        sys.exit("the shell package is missing or has no git: build it with `python3 make.py data shell`")
    report = Report("repository")
    with tempfile.TemporaryDirectory() as folder:
        (native := Path(folder, "native")).mkdir()
        prepare(native)
        # Each place has its own copy, because git's index records the inode numbers that it sees.
        granted = shutil.copytree(native, Path(folder, "granted"), symlinks=True)
        for mode in options.parts:
            asyncio.run(measure(report, mode, native, granted, 1 if options.quick else sized(5)))
    report.finish(options.json)


if __name__ == "__main__":
    main()
