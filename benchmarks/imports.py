"""Benchmark what large imports cost in a snippet, and in `ww run` before and after it caches their bytecode.

    python benchmarks/imports.py [snippets] [programs] [--json FILE] [--quick]

All figures are CPU time. The packages are downloaded from PyPI on first use, which is not measured.
Run it without the extra `data`: that has these packages' bytecode, so no first run would compile them.
"""

import asyncio
import resource
import subprocess
import sys
import tempfile
import uuid
from pathlib import Path

from report import Report, median, options  # first, because it selects the package

# isort: split
import wetware
from sizes import sized

SMALL_PACKAGE = ("six==1.17.0", "six")
REQUIREMENT, MODULE = sized(("sympy==1.14.0", "sympy"), SMALL_PACKAGE)
PROGRAMS = {
    "sympy 1.14": (REQUIREMENT, MODULE),
    "jinja2 3.1": sized(("jinja2==3.1.6", "jinja2"), SMALL_PACKAGE),
}
LIMITS = wetware.Limits(memory="512MiB", deadline="10m")


async def snippets(report, rounds):
    async with wetware.Node() as node:
        await node.prepare(packages=[REQUIREMENT])
        results = [
            await node.run(f"import {MODULE}", limits=LIMITS, packages=[REQUIREMENT])
            for _ in range(2 + rounds)
        ]
        assert all(result.ok for result in results), results[0].stderr
        report.add("snippet: sympy", median([result.cpu for result in results[2:]]) * 1000, "ms")


def cpu_seconds_of_run(script):
    """Return the CPU time of `ww run`, including its subprocesses."""
    before = resource.getrusage(resource.RUSAGE_CHILDREN)
    subprocess.run([sys.executable, "-m", "wetware", "run", str(script)], check=True)
    after = resource.getrusage(resource.RUSAGE_CHILDREN)
    return after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime


def programs(report, rounds):
    with tempfile.TemporaryDirectory() as folder:
        script = Path(folder, "program.py")
        for name, (requirement, module) in PROGRAMS.items():
            header = f'# /// script\n# dependencies = ["{requirement}"]\n# ///\n'
            script.write_text(header)
            cpu_seconds_of_run(script)  # installs the package
            # Without the random comment, the bytecode from an earlier benchmark would be found in the cache.
            script.write_text(f"{header}import {module}  # {uuid.uuid4()}\n")
            first, *later = [cpu_seconds_of_run(script) for _ in range(1 + rounds)]
            report.add(f"first run: {name}", first, "s")
            report.add(f"later runs: {name}", median(later), "s")


def main():
    chosen = options(__doc__.splitlines()[0], ["snippets", "programs"])
    report = Report("imports")
    rounds = 1 if chosen.quick else 5
    if "snippets" in chosen.parts:
        asyncio.run(snippets(report, rounds))
    if "programs" in chosen.parts:
        programs(report, rounds)
    report.finish(chosen.json)


if __name__ == "__main__":
    main()
