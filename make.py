#!/usr/bin/env python3
"""Set up, try and test wetware: `python3 make.py demo`, `python3 make.py test`; it needs Python >= 3.11 only.

Rules that hold here:

1. Standard library only, and nothing that an old Python 3 cannot parse: it then says what it needs.
2. Everything it makes is in `.venv/` and `build/`; packages come from PyPI, by pip alone.
3. A step that is done already is not done again: a stamp in `.venv` names what it was made from.
4. A step that fails says which one it was, and what to do.
"""

import argparse
import hashlib
import json
import os
import re
import shlex
import shutil
import subprocess
import sys
from pathlib import Path
from typing import NoReturn

if sys.version_info < (3, 11):  # noqa: UP036  # an old Python does get here
    for newer in ("python3.14", "python3.13", "python3.12", "python3.11"):
        try:
            if subprocess.call([newer, "-c", ""], stderr=subprocess.DEVNULL) == 0:
                os.execvp(newer, [newer, *sys.argv])  # noqa: S606  # by name, as a user would start it
        except OSError:
            continue
    sys.exit(
        f"make.py: wetware needs Python 3.11 or newer, and this is {sys.version.split()[0]}; install one"
    )

ROOT = Path(__file__).resolve().parent
VENV = ROOT / ".venv"
BUILD = ROOT / "build"
STAMP = VENV / "wetware-setup.json"
BIN = VENV / ("Scripts" if os.name == "nt" else "bin")
PYTHON = BIN / "python"

# What a command needs installed beside the package itself: names of requirements in pyproject's `dev` extra.
BUILDER = "componentize-py"
DEMO_NEEDS = (BUILDER, "ziglang")
LEVELS = ("bare", "demo", "dev")  # each holds what the one before it holds

ENGINE_TESTS = ("tests/wasm", "tests/node", "tests/guest")
CACHES = (".mypy_cache", ".ruff_cache", ".pytest_cache", ".hypothesis", "build", "dist", ".venv")


class StepError(Exception):
    """A step did not work; the text says which one and what to do."""


def say(line: str) -> None:
    """Print one progress line, in order with what the started programs print."""
    print(f"==> {line}", flush=True)


def run(step: str, command: list[str], advice: str, *, env: dict[str, str] | None = None) -> None:
    """Run a program to its end; raise `StepError` naming the step and the advice when it fails."""
    try:
        code = subprocess.call(command, cwd=ROOT, env=env)
    except OSError as problem:
        raise StepError(f"{step} did not start: {problem}\n    {advice}") from problem
    if code:
        raise StepError(
            f"{step} failed with exit code {code}\n    the command was: {shlex.join(command)}\n    {advice}"
        )


# -- setting up ----------------------------------------------------------------------------------------------


def requirements(pyproject: str, level: str) -> tuple[list[str], list[str]]:
    """Say what pip is to install for `level` ("demo" or "dev"), read from the text of pyproject.toml.

    The first part is what the interpreter for Python programs is built with: that begins beside the rest, of
    which Python compiles what it imports, and not pip all that there is: 12 seconds less.
    """
    import tomllib  # as below

    extra: list[str] = tomllib.loads(pyproject)["project"]["optional-dependencies"]["dev"]
    first = [need for need in extra if re.match(r"[\w-]+", need)[0] == BUILDER]  # type: ignore[index]  # it has a name
    rest = [need for need in extra if level == "dev" or re.match(r"[\w-]+", need)[0] in DEMO_NEEDS]  # type: ignore[index]  # as above
    return ["--editable", ".", *first], ["--no-compile", *(need for need in rest if need not in first)]


def stamp_of(pyproject: str, level: str, pip: list[str]) -> dict[str, object]:
    """Name what an environment is made from; its scripts hold absolute paths, so the place is part of it.

    Of pyproject.toml, only what pip reads counts: a changed rule of the linter is no reason to install.
    """
    import tomllib  # new in 3.11: an old Python must get past the imports above

    read_by_pip = {name: table for name, table in tomllib.loads(pyproject).items() if name != "tool"}
    return {
        "python": sys.version,
        "root": str(ROOT),
        "project": hashlib.sha256(json.dumps(read_by_pip, sort_keys=True).encode()).hexdigest(),
        "level": level,
        "pip": pip,
    }


def is_done(made: dict[str, object], wanted: dict[str, object]) -> bool:
    """Say whether the environment described by the stamp `made` is all that `wanted` asks for."""
    return (
        can_grow(made, wanted)
        and made.get("project") == wanted["project"]
        and made.get("level") in LEVELS[LEVELS.index(str(wanted["level"])) :]
    )


def can_grow(made: dict[str, object], wanted: dict[str, object]) -> bool:
    """Say whether pip can bring that environment up to what is wanted, so that it need not be made anew."""
    return all(made.get(name) == wanted[name] for name in ("python", "root")) and isinstance(
        made.get("pip"), list
    )


def read_stamp(stamp: Path | None = None) -> dict[str, object]:
    """Read the stamp; empty where there is none, or none that can be read."""
    try:
        made = json.loads((stamp or STAMP).read_text(encoding="utf-8"))
    except (OSError, ValueError):
        return {}
    return made if isinstance(made, dict) and PYTHON.exists() else {}


def create_venv() -> list[str]:
    """Make `.venv` and return the command that is pip for it.

    A Debian Python without python3-venv has no ensurepip: then the environment is made without pip, and a pip
    that stands outside (22.3 or newer) installs into it.
    """
    made = subprocess.run(
        [sys.executable, "-m", "venv", "--clear", str(VENV)],
        cwd=ROOT,
        capture_output=True,
        text=True,
        check=False,
    )
    if made.returncode == 0:
        return [str(PYTHON), "-m", "pip"]
    why = (made.stderr or made.stdout).strip()
    bare = subprocess.run(
        [sys.executable, "-m", "venv", "--clear", "--without-pip", str(VENV)],
        cwd=ROOT,
        capture_output=True,
        text=True,
        check=False,
    )
    if bare.returncode == 0:
        outside = [[sys.executable, "-m", "pip"], ["pip3"], ["pip"]]
        for pip in outside:
            command = [*pip, "--python", str(PYTHON)]
            try:
                answer = subprocess.run([*command, "--version"], cwd=ROOT, capture_output=True, check=False)
            except OSError:
                continue
            if answer.returncode == 0:
                say(f"this Python has no ensurepip; installing with {shlex.join(pip)} from outside")
                return command
    shutil.rmtree(VENV, ignore_errors=True)
    raise StepError(
        f"making the virtual environment failed:\n{why}\n"
        "    this Python can make no environment with pip in it, and no pip >= 22.3 was found outside;\n"
        "    on Debian and Ubuntu: sudo apt install python3-venv"
    )


def set_up(level: str, *, interpreter: bool = False) -> None:
    """Make `.venv` hold the package (editable) and what `level` needs; quick when it does already.

    `interpreter`: whether Python programs are to start at once after that.
    """
    pyproject = (ROOT / "pyproject.toml").read_text(encoding="utf-8")
    made = read_stamp()
    wanted = stamp_of(pyproject, level, [])
    if is_done(made, wanted):
        return
    if can_grow(made, wanted):
        level = max(level, str(made.get("level")), key=LEVELS.index)  # nothing is taken away
        pip = [str(word) for word in made["pip"]]  # type: ignore[attr-defined]  # can_grow saw a list
    else:
        say(f"making .venv with Python {sys.version.split()[0]} (once)")
        pip = create_venv()
    # until pip is through, the stamp promises the bare environment only
    STAMP.write_text(json.dumps(stamp_of(pyproject, "bare", pip)), encoding="utf-8")
    say("installing wetware and what it needs from PyPI (once; about a minute)")
    building = None
    for needs in requirements(pyproject, level):
        run(
            "installing",
            [*pip, "install", "--quiet", "--disable-pip-version-check", *needs],
            "pip's message stands above; if PyPI could not be reached, run the same command again later",
            env={
                **os.environ,
                "PIP_ROOT_USER_ACTION": "ignore",  # it warns of what this is not: a system-wide install
                "WETWARE_INTERPRETER": "0",  # an editable installation has none, and needs no tools for it
            },
        )
        if interpreter and building is None:
            say("building the interpreter for Python programs beside that (once; half a minute)")
            building = begin_interpreter()
    precompile()
    if building is not None:
        building.wait()  # if it has failed, the first Python program says why
    STAMP.write_text(json.dumps(stamp_of(pyproject, level, pip)), encoding="utf-8")


def precompile() -> None:
    """Have Python's bytecode ready, also where PYTHONDONTWRITEBYTECODE is set: `ww` starts twice as fast."""
    subprocess.run([str(PYTHON), "-m", "compileall", "-q", "src"], cwd=ROOT, check=False)


# -- the commands --------------------------------------------------------------------------------------------


def build_hello() -> Path:
    """Compile examples/hello/hello.c to WebAssembly; the compiler comes from PyPI too (`ziglang`)."""
    source = ROOT / "examples" / "hello" / "hello.c"
    program = BUILD / "hello.wasm"
    BUILD.mkdir(exist_ok=True)
    if program.exists() and program.stat().st_mtime >= source.stat().st_mtime:
        say(f"{program.relative_to(ROOT)} is built already")
        return program
    say(f"building {source.relative_to(ROOT)} (the first time the compiler builds its C library: 20 seconds)")
    run(
        "building hello.c",
        [
            str(PYTHON),
            "-m",
            "ziglang",
            "cc",
            "--target=wasm32-wasi",
            "-O2",
            "-s",
            "-o",
            str(program),
            str(source),
        ],
        "the compiler's message stands above; `python3 make.py clean` and again if the tool itself is broken",
    )
    return program


def demo() -> int:
    """Run a C program as a process; then let three nodes crawl a site, and kill one of them."""
    set_up("demo")
    precompile()
    program = build_hello().relative_to(ROOT)
    command = ["run", str(program), "newcomer"]
    say(shlex.join(["ww", *command]))
    run("ww run", [str(BIN / "ww"), *command], "please report it")
    say("three nodes crawl a site on this machine, and one is killed: examples/crawler/demo.py")
    run(
        "the crawler",
        [str(PYTHON), str(Path("examples", "crawler", "demo.py"))],
        "what it says stands above; docs/crawler.md tells how it works",
    )
    say("next: .venv/bin/ww --help, README.md and docs/tutorial.md")
    return 0


def check() -> int:
    """Lint, formatting and types; every one is run, and the count of those that fail is returned."""
    python = str(PYTHON)
    checks = [
        ("ruff check", [python, "-m", "ruff", "check", "."], "mend it, or: .venv/bin/ruff check --fix ."),
        (
            "ruff format",
            [python, "-m", "ruff", "format", "--check", "."],
            "mend it with: .venv/bin/ruff format .",
        ),
        (
            "import layers",
            [str(BIN / "lint-imports"), "--no-cache"],
            "ARCHITECTURE.md explains the layers, and pyproject.toml lists them",
        ),
        ("mypy", [python, "-m", "mypy"], "mend the types named above"),
    ]
    failed = 0
    for name, command, advice in checks:
        say(name)
        try:
            run(name, command, advice)
        except StepError as problem:
            failed += 1
            complain(problem)
    return failed


def keeping_bytecode() -> dict[str, str]:
    """The environment of pytest, whose processes would else all compile the tests anew."""
    return {**os.environ, "PYTHONDONTWRITEBYTECODE": ""}


def pytest(arguments: list[str]) -> int:
    """Run pytest, whose last line is its summary."""
    say(shlex.join(["pytest", *arguments]))
    return subprocess.call([str(PYTHON), "-m", "pytest", *arguments], cwd=ROOT, env=keeping_bytecode())


def side_by_side(processors: int) -> list[str]:
    """Say how pytest runs the whole suite: a file on each processor, and one more, since many wait."""
    return ["-n", str(min(processors + 1, 4)), "--dist", "loadfile"] if processors > 1 else []


def begin_interpreter(**environment: str) -> subprocess.Popen[bytes]:
    """Have the interpreter for Python programs built beside what keeps one processor busy."""
    return begin(["-c", "import wetware; wetware.run('')"], {**os.environ, **environment})


def begin(arguments: list[str], environment: dict[str, str]) -> subprocess.Popen[bytes]:
    """Start Python in silence: what it makes ready is made again, with its messages, where it has failed."""
    return subprocess.Popen(
        [str(PYTHON), *arguments],
        cwd=ROOT,
        env=environment,
        stdin=subprocess.DEVNULL,
        stdout=subprocess.DEVNULL,
        stderr=subprocess.DEVNULL,
    )


def test(arguments: list[str]) -> int:
    """Run everything that must pass before a change is landed; pytest's summary line ends it."""
    set_up("dev")
    # the first tests that need it would wait for it all at once; the cache is that of tests/conftest.py
    building = None if arguments else begin_interpreter(WW_CACHE=str(BUILD / "cache"))
    # else each of pytest's processes compiles all tests, a quarter of a minute each time
    compiling = None if arguments else begin(["-m", "pytest", "--collect-only", "-q"], keeping_bytecode())
    failed = check()
    if compiling is not None:
        compiling.wait()
    code = pytest(arguments or side_by_side(os.cpu_count() or 1))
    if building is not None:
        building.wait()  # it has ended long ago, or its tests have failed
    if failed:
        complain(f"{failed} of the checks before the tests failed; see above")
    return code or (1 if failed else 0)


def with_engine(version: str, pyproject: str, capi: str) -> tuple[str, str]:
    """Have pyproject.toml and wasm/capi.py (their texts) ask for another wasmtime; "" is any."""
    wanted = f"wasmtime=={version}" if version else "wasmtime"
    pyproject, found = re.subn(r'"wasmtime\b[^"]*"', f'"{wanted}"', pyproject)
    if version:
        major = version.partition(".")[0]
        capi, known = re.subn(r"(?m)^(SUPPORTED_MAJOR\b.*= )\d+$", rf"\g<1>{major}", capi)
        found = min(found, known)
    if found != 1:
        raise StepError("the place that names the version of wasmtime was not found\n    mend `with_engine`")
    return pyproject, capi


def newest(arguments: list[str]) -> int:
    """Run the engine's tests with the newest wasmtime, in a copy of the project with its own environment."""
    copy = BUILD / "newest"
    if copy.exists():  # its environment is kept
        for old in copy.iterdir():
            if old.name != ".venv":
                shutil.rmtree(old) if old.is_dir() else old.unlink()
    shutil.copytree(ROOT, copy, ignore=shutil.ignore_patterns(*CACHES, ".git"), dirs_exist_ok=True)
    files = [copy / "pyproject.toml", copy / "src" / "wetware" / "wasm" / "capi.py"]
    texts = [path.read_text(encoding="utf-8") for path in files]
    files[0].write_text(with_engine("", *texts)[0], encoding="utf-8")
    advice = "its message stands above"
    run("setting up the copy", [sys.executable, str(copy / "make.py"), "setup"], advice)
    python = str(copy / PYTHON.relative_to(ROOT))
    pip = [*read_stamp(copy / STAMP.relative_to(ROOT))["pip"], "install", "--quiet"]  # type: ignore[misc]  # a list
    run("installing the newest wasmtime", [*pip, "--upgrade", "wasmtime"], advice)
    ask = "from importlib.metadata import version; print(version('wasmtime'))"
    version = subprocess.check_output([python, "-c", ask], text=True).strip()
    for path, text in zip(files, with_engine(version, *texts), strict=True):
        path.write_text(text, encoding="utf-8")
    say(f"the tests of the engine, with wasmtime {version}")
    chosen = arguments or [*ENGINE_TESTS, *side_by_side(os.cpu_count() or 1)]
    return subprocess.call([python, "-m", "pytest", *chosen], cwd=copy)


def slow_suites(tests: Path) -> dict[str, Path]:
    """Find the slow suites: name -> the folder of tests/, or the file there, that has slow tests.

    It is the whole folder, since a fixture can make tests slow whose own files do not say so.
    """
    suites: dict[str, Path] = {}
    for path in sorted(tests.rglob("test_*.py")):
        if "mark.slow" in path.read_text(encoding="utf-8"):
            inside = path.relative_to(tests).parts
            name = inside[0] if len(inside) > 1 else path.stem.removeprefix("test_")
            suites[name] = tests / inside[0]
    return suites


def slow(names: list[str], extra: list[str]) -> int:
    """Run the slow suites, all or those named."""
    suites = slow_suites(ROOT / "tests")
    unknown = [name for name in names if name not in suites]
    if unknown:
        raise StepError(f"no slow suite is called {', '.join(unknown)}\n    there are: {', '.join(suites)}")
    set_up("dev")
    places = [str(suites[name].relative_to(ROOT)) for name in names or suites]
    # a slow suite takes as long as it needs: the cap on one test is for the quick ones
    return pytest(["--slow", "-m", "slow", "-o", "timeout=3600", *places, *extra])


def benchmarks(folder: Path) -> dict[str, Path]:
    """Find the benchmarks: name -> file; a file that cannot be started is a part of others."""
    files = sorted(folder.glob("*.py"))
    return {path.stem: path for path in files if "__main__" in path.read_text(encoding="utf-8")}


def bench(names: list[str], extra: list[str]) -> int:
    """Run the benchmarks, all or those named; each prints a table and writes JSON to benchmarks/results/."""
    there = benchmarks(ROOT / "benchmarks")
    unknown = [name for name in names if name not in there]
    if unknown:
        raise StepError(f"no benchmark is called {', '.join(unknown)}\n    there are: {', '.join(there)}")
    set_up("dev")
    for name in names or [name for name in there if name != "figures"]:  # which runs others
        say(f"benchmarks/{name}.py")
        run(f"benchmark {name}", [str(PYTHON), str(there[name]), *extra], "its message stands above")
    return 0


def wheel() -> int:
    """Build a wheel to be released: with the interpreter for Python programs, and with compiled modules."""
    set_up("dev")
    pip = [str(word) for word in read_stamp()["pip"]]  # type: ignore[attr-defined]  # set_up wrote a list
    say("building a wheel into dist/, whose modules are compiled (some minutes)")
    run(
        "building the wheel",
        [*pip, "wheel", "--no-deps", "--wheel-dir", "dist", "."],
        "it takes a C compiler and Python's headers; the message stands above",
        env={**os.environ, "WETWARE_COMPILED": "1"},
    )
    return 0


def data() -> int:
    """Build wetware-data, which has numpy, pandas and others for programs, in dist/, and install it here."""
    set_up("dev")
    pip = [str(word) for word in read_stamp()["pip"]]  # type: ignore[attr-defined]  # set_up wrote a list
    run(
        "building the package wetware-data",
        [str(PYTHON), str(ROOT / "native" / "data_package.py")],
        "the message stands above; what was made of it is in dist/data, and is not made again",
    )
    made = max((ROOT / "dist").glob("wetware_data-*.whl"), key=lambda path: path.stat().st_mtime)
    run(
        "installing it",
        [*pip, "install", "--quiet", "--no-deps", "--force-reinstall", str(made)],
        "the message stands above",
    )
    say("ready: wetware.run('import pandas', packages=['pandas'])")
    return 0


def clean() -> int:
    """Remove all that this file and the tools it starts have made here."""
    for name in CACHES:
        if (ROOT / name).exists():
            say(f"removing {name}")
            shutil.rmtree(ROOT / name)
    return 0


def complain(problem: object) -> None:
    """Print what failed, on stderr, in order with the progress lines."""
    sys.stdout.flush()
    print(f"make.py: {problem}", file=sys.stderr, flush=True)


def parse(arguments: list[str]) -> tuple[str, list[str], list[str]]:
    """Split a command line into the command, its names (suites, benchmarks) and what stands after `--`."""
    extra: list[str] = []
    if "--" in arguments:
        cut = arguments.index("--")
        arguments, extra = arguments[:cut], arguments[cut + 1 :]
    parser = argparse.ArgumentParser(
        prog="make.py", description="Set up, try and test wetware; nothing but Python >= 3.11 is needed."
    )
    commands = parser.add_subparsers(dest="command", required=True, metavar="COMMAND")
    commands.add_parser(
        "demo",
        help="run a C program as a process, then crawl a site with three nodes, one of which is killed",
    )
    commands.add_parser("test", help="lint, types, tests; pytest's arguments may follow --")
    commands.add_parser("check", help="lint, formatting and types only")
    slow_parser = commands.add_parser("slow", help="the slow suites, all or by name")
    slow_parser.add_argument("names", nargs="*", metavar="SUITE")
    bench_parser = commands.add_parser("bench", help="the benchmarks, all or by name")
    bench_parser.add_argument("names", nargs="*", metavar="BENCHMARK")
    commands.add_parser("newest", help="the engine's tests with the newest wasmtime, in build/newest")
    commands.add_parser("setup", help="only set up .venv, with everything the tests need")
    commands.add_parser("wheel", help="a wheel to be released, in dist/")
    commands.add_parser("data", help="numpy, pandas and others for programs, compiled; 10 minutes once")
    commands.add_parser("clean", help="remove .venv, build and the caches of the tools")
    parsed = parser.parse_args(arguments)
    if extra and parsed.command not in {"test", "slow", "bench", "newest"}:
        parser.error(f"{parsed.command} takes nothing after --")
    return parsed.command, getattr(parsed, "names", []), extra


def main(arguments: list[str]) -> int:
    """Run one command and return the exit code."""
    command, names, extra = parse(arguments)
    if command == "demo":
        return demo()
    if command == "test":
        return test(extra)
    if command == "slow":
        return slow(names, extra)
    if command == "bench":
        return bench(names, extra)
    if command == "newest":
        return newest(extra)
    if command == "clean":
        return clean()
    if command == "wheel":
        return wheel()
    if command == "data":
        return data()
    set_up("dev", interpreter=command == "setup")
    if command == "check":
        return min(check(), 1)
    say("ready: .venv/bin/ww --help")
    return 0


def start() -> NoReturn:
    """Run `main` and turn what went wrong into a message and an exit code."""
    try:
        code = main(sys.argv[1:])
    except StepError as problem:
        complain(problem)
        code = 1
    except KeyboardInterrupt:
        complain("interrupted")
        code = 130
    sys.exit(code)


if __name__ == "__main__":
    start()
