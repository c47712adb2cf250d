"""Hints about the mistakes that authors of guests make most, told after the traceback.

Rules that hold here:

1. A hint is given only where the cause is known from the error itself, and names what to do. An error of
   which nothing is known has none.
2. Of an error that has causes, or is a group, the first one of which something is known counts.
3. What helps depends on who reads it: whoever started this process, and how. Where nothing helps there,
   nothing is said.

Each hint has its test in tests/guest/test_author_mistakes.py.
"""

from __future__ import annotations

import errno
import os
import re
import sys
from collections.abc import Callable, Collection, Iterator
from contextlib import suppress
from types import TracebackType

from wetware.errors import LocalError

__all__ = ["AWAIT_HINT", "address", "hint"]

AWAIT_HINT = "a coroutine runs only where it is awaited: await it, or asyncio.run(main()) at the top"

_MACHINE = re.compile(r"\.(so|pyd|dylib)(\.\d+)*$")
_SOCKETS = re.compile(
    r"(^|/)(socket|ssl|socketserver|asyncio/(base_events|selector_events|sslproto)|http/client)\.py$"
)
_PROCESSES = re.compile(r"(^|/)(subprocess|multiprocessing/.*|concurrent/futures/process|pty)\.py$")
_STUBS = re.compile(r"(^|/)runner/stubs/\w+\.py$")
_PROCESS_CALLS = re.compile(
    r"module 'os' has no attribute '(system|fork|forkpty|popen|exec\w*|spawn\w*|posix_spawn\w*|kill)'"
)
_NO_THREAD = "can't start new thread"
_NULL = re.compile(r"^the capability (\w+) is null")
_PROMISE = re.compile(r"'\w+_Promise' object|'coroutine' object")
_NOT_GRANTED = "NotGrantedError"  # of wetware.guest.session, which can be imported in a guest alone
_NO_TEMPORARY = "No usable temporary directory"
_NO_DATABASE = re.compile("^(unable to open database file|attempt to write a readonly database)$")


_reader = ["shell", ""]
"""The reader of this process's hints, and whether the process has no standard input."""

# The hints, by what the reader can do: at the shell with `ww run` or `ww cluster run`, in Python that
# starts a program or hands a snippet over, and as an agent. Without an entry, nothing helps; but
# "cluster" then reads what is there for "shell".
_Words = dict[str, str]
_ANYBODY = ("shell", "python", "snippet", "agent")

_NETWORK: _Words = {
    "shell": "a guest connects to what it was granted, and listens nowhere: --http HOST gives it HTTP, "
    "--connect HOST:PORT any other connection",
    "cluster": "a guest connects to what it was granted, and listens nowhere: --network gives it the hosts "
    "that its node grants you (`ww start --http HOST`, `--connect HOST:PORT`)",
    **dict.fromkeys(
        ("python", "snippet"),
        'a guest connects to what it was granted, and listens nowhere: http="HOST" gives it HTTP, '
        'tcp="HOST:PORT" any other connection',
    ),
    "agent": "snippets connect to what they were granted, and listen nowhere: `ww mcp --http HOST` "
    "gives them HTTP, `ww mcp --connect HOST:PORT` any other connection",
}
_THREAD: _Words = {
    "shell": "a guest has one thread: use asyncio, or spawn a process with the executor (--grant executor)",
    "python": "a guest has one thread: use asyncio, or spawn a process with the executor (executor=True)",
    **dict.fromkeys(("snippet", "agent"), "there is one thread: use asyncio"),
}
_SIGNAL: _Words = {
    "shell": "a guest gets no signals and has no alarm: asyncio.timeout() ends what takes too long, and "
    "--deadline the program",
    **dict.fromkeys(
        ("python", "snippet"),
        "a guest gets no signals and has no alarm: asyncio.timeout() ends what takes too long, and "
        'limits={"deadline": "10s"} all of it',
    ),
    "agent": "there are no signals and no alarm: asyncio.timeout() ends what takes too long",
}
_SCRYPT: _Words = dict.fromkeys(
    _ANYBODY,
    "a guest has no scrypt: keep passwords with PBKDF2 (hashlib.pbkdf2_hmac; Werkzeug's "
    'generate_password_hash takes method="pbkdf2")',
)
_PROCESS: _Words = {
    "shell": "a guest starts no programs of the machine: spawn WebAssembly or Python programs with the "
    "executor of its session (--grant executor)",
    "python": "a guest starts no programs of the machine: spawn WebAssembly or Python programs with the "
    "executor of its session (executor=True)",
    "snippet": "a snippet starts no programs of the machine: hand it a function that does what it needs, "
    'capabilities={"name": function}',
}
_INPUT: _Words = {
    "shell": "a program has the input that it is given: --stdin gives it this terminal's, or pipe's",
    "python": 'a program has the input that it is given: stdin=b"…", or stdin="inherit" for this one',
    "snippet": 'there is no more input: stdin="…" gives it to the snippet',
    "agent": "there is no more input: the argument `stdin` gives it to the snippet",
}
_TEMPORARY: _Words = {
    "shell": "a guest has no temporary directory of its own: give it one with --dir HOST:/tmp:rw",
    "cluster": "a guest has no temporary directory of its own: give it one with --volume VOLUME:/tmp:rw",
    "python": "a guest has no temporary directory of its own: give it one with "
    'dirs=[Dir("HOST", "/tmp", writable=True)]',
}
_NO_FILE: _Words = {
    "shell": "a guest sees the files of granted directories alone: --dir HOST:GUEST gives it one",
    "python": 'a guest sees the files of granted directories alone: dirs=[Dir("HOST", "GUEST")] gives it one',
    "snippet": 'a snippet has the files that it is given: files={"NAME": content}, or '
    'dirs=[Dir("HOST", "GUEST")] for a directory',
    "agent": "a snippet has the files that it is given: the argument `files` has texts by name, and "
    "`ww mcp --dir HOST:GUEST` grants a directory",
}
_READ_ONLY: _Words = {
    "shell": "a granted directory is read-only unless it is given with :rw (--dir HOST:GUEST:rw), and no "
    "path leads out of it",
    "cluster": "a directory that was sent along is read-only: --volume VOLUME:GUEST:rw gives one to write to",
    **dict.fromkeys(
        ("python", "snippet"),
        "a granted directory is read-only unless it is given as writable (Dir(…, writable=True)), and no "
        "path leads out of it",
    ),
    "agent": "a granted directory is read-only unless `ww mcp --dir HOST:GUEST:rw` grants it, and no path "
    "leads out of it",
}
_NOWHERE: _Words = {
    "shell": "a program writes to granted directories, and to /tmp, which ends with it: --dir HOST:/data:rw "
    "gives it one",
    "python": "a program writes to granted directories, and to /tmp, which ends with it: "
    'dirs=[Dir("HOST", "/data", writable=True)] gives it one',
}
"""For what would be written and lost."""
_OWN_FILE: _Words = {
    "shell": "a program's own files cannot be changed: --dir HOST:/data:rw gives it a directory to write to",
    "cluster": "a program's own files cannot be changed: --volume VOLUME:/data:rw gives it one that can",
    "python": "a program's own files cannot be changed: "
    'dirs=[Dir("HOST", "/data", writable=True)] gives it a directory to write to',
}
_GRANTS: dict[str, _Words] = {
    "executor": {
        "shell": "--grant executor gives it one",
        **dict.fromkeys(("python", "snippet"), "executor=True gives it one"),
    },
    "blobs": {"cluster": "--blobs gives it those of its node"},
    "capability store": {
        "shell": "--cap-store gives it one",
        **dict.fromkeys(("python", "snippet"), "cap_store=True gives it one"),
    },
    "http": {
        "shell": "--http HOST gives it HTTP to that host",
        "cluster": "--network gives it the HTTP that its node grants you (`ww start --http HOST`)",
        **dict.fromkeys(("python", "snippet"), 'http="HOST" gives it HTTP to that host'),
        "agent": "`ww mcp --http HOST` gives it HTTP to that host",
    },
    "tcp": {
        "shell": "--connect HOST:PORT gives it connections to there",
        "cluster": "--network gives it the connections that its node grants you (`ww start --connect …`)",
        **dict.fromkeys(("python", "snippet"), 'tcp="HOST:PORT" gives it connections to there'),
        "agent": "`ww mcp --connect HOST:PORT` gives it connections to there",
    },
}
_CAPABILITY: _Words = {
    "shell": "whoever spawns this program names what its session holds: Node.spawn(capabilities={…}), or "
    "host.spawn(capabilities={…}) in a guest",
    **dict.fromkeys(("python", "snippet"), "capabilities={…} names what its session holds"),
}

_PACKAGES = {
    "PIL": "pillow",
    "attr": "attrs",
    "bs4": "beautifulsoup4",
    "cv2": "opencv-python",
    "dateutil": "python-dateutil",
    "docx": "python-docx",
    "dotenv": "python-dotenv",
    "jwt": "pyjwt",
    "markdown_it": "markdown-it-py",
    "multipart": "python-multipart",
    "pkg_resources": "setuptools",
    "pptx": "python-pptx",
    "skimage": "scikit-image",
    "sklearn": "scikit-learn",
    "slugify": "python-slugify",
    "yaml": "pyyaml",
}
"""The packages of modules that are called otherwise."""
_NATIVE = {
    *("cryptography", "duckdb", "grpc", "lxml", "matplotlib", "numba", "opencv-python", "orjson"),
    *("pillow", "polars", "psycopg2", "pyarrow", "regex", "scikit-image", "scikit-learn", "scipy"),
    *("shapely", "tensorflow", "torch"),
}
"""Packages that do nothing without their native code, as far as they are asked for often."""
_NEEDS_NATIVE = {
    **dict.fromkeys(("bokeh", "imageio", "python-pptx", "wordcloud"), "pillow"),
    **dict.fromkeys(("gensim", "librosa", "statsmodels"), "scipy"),
    "geopandas": "shapely",
    "python-docx": "lxml",
    "seaborn": "matplotlib",
}
"""Packages that cannot be installed without one of `_NATIVE`."""
_REMOVED = {
    *("aifc", "asynchat", "asyncore", "audioop", "cgi", "cgitb", "chunk", "crypt", "distutils", "imghdr"),
    *("imp", "lib2to3", "mailcap", "msilib", "nis", "nntplib", "ossaudiodev", "pipes", "smtpd", "sndhdr"),
    *("spwd", "sunau", "telnetlib", "uu", "xdrlib"),
}
"""Former standard modules. A package of the same name in the index is unrelated code."""
_TOO_LARGE = re.compile(r"C (ssize_t|long)\b|index-sized integer")


def address(reader: str) -> None:
    """Have the hints of this process written for somebody.

    Args:
        reader: "shell" for `ww run`, "cluster" for `ww cluster run`, "python" for a program that calls
            wetware, "agent" for `ww mcp`; and behind that ", no input" where this process has none.
    """
    _reader[:] = reader.partition(",")[::2]


def _said(words: _Words, files: Collection[str]) -> str | None:
    """The hint for the reader of this process; None where nothing helps."""
    audience = _audience(files)
    return words.get(audience, words.get("shell") if audience == "cluster" else None)


def _audience(files: Collection[str]) -> str:
    return _reader[0] if files or _reader[0] == "agent" else "snippet"


def hint(error: BaseException, files: Collection[str]) -> str | None:
    """The hint about an error that has ended a program; None where nothing is known of it.

    Args:
        error: what the program ended with.
        files: the names of the program's files.
    """
    for each in _causes(error, set()):
        if _went_through(each, _STUBS):  # its message says it
            return None
        for rule in _RULES:
            with suppress(BaseException):  # its text is the program's own, and may fail in any way
                if (found := rule(each, files)) is not None:
                    return found
    return None


def _causes(error: BaseException | None, seen: set[int]) -> Iterator[BaseException]:
    """The exception, the members of its group, and its causes."""
    if error is None or id(error) in seen:
        return
    seen.add(id(error))
    yield error
    if isinstance(error, BaseExceptionGroup):
        for inner in error.exceptions:
            yield from _causes(inner, seen)
    yield from _causes(error.__cause__, seen)
    if not error.__suppress_context__:
        yield from _causes(error.__context__, seen)


def _went_through(error: BaseException, pattern: re.Pattern[str]) -> bool:
    """True if a traceback passes a file whose name matches."""
    trace: TracebackType | None = error.__traceback__
    while trace is not None:
        if pattern.search(trace.tb_frame.f_code.co_filename):
            return True
        trace = trace.tb_next
    return False


# --- imports ---
def _missing_module(error: BaseException, files: Collection[str]) -> str | None:
    if not isinstance(error, ImportError) or not error.name:
        return None
    top = error.name.partition(".")[0]
    own = [name for name in files if name.startswith((f"{top}/", f"{top}."))]
    native = next((name for name in own if _MACHINE.search(name)), None)
    if native is not None:
        return f"{native} was compiled for a machine, and a guest loads no native code: use pure Python"
    if not isinstance(error, ModuleNotFoundError) or own:
        return None
    if top in {"_posixsubprocess", "_multiprocessing"}:
        return _said(_PROCESS, files)
    if top == "wetware":
        if files:
            return f"this program runs others, and so belongs outside of a sandbox: python {sys.argv[0]}"
        return "a sandbox has wetware.guest alone: what runs programs is outside of it"
    if top in sys.stdlib_module_names:
        return f"the interpreter of guests has no {top}: what it does needs a machine, or code of one"
    if top in _REMOVED:
        return f"{top} was removed from the standard library before Python 3.14, which runs here"
    return _missing_package(top, _PACKAGES.get(top, top), files)


def _missing_package(module: str, package: str, files: Collection[str]) -> str:
    audience = _audience(files)
    if (needed := _NEEDS_NATIVE.get(package)) in _NATIVE:
        return f"{package} needs {needed}, which has native code and no wheel for WASI in the index"
    if package in _NATIVE:
        way = {
            "agent": "cannot be had here",
            "snippet": f'runs here from a wheel for WASI alone: packages=["{package}", Path("WHEELS")]',
        }
        return f"{package} has native code, and " + way.get(
            audience, "runs here from a wheel for WASI alone: `ww build --find-links WHEELS` takes one"
        )
    if audience == "agent":
        return f"`ww mcp --package {package}` gives snippets the package"
    if audience == "snippet":
        return f'packages=["{package}"] gives the snippet the package'
    declared = next((name for name in ("requirements.txt", "pyproject.toml") if name in files), None)
    if declared is not None:
        return (
            f"name {package} in {declared} and run what `ww build` makes: it puts the packages into the "
            "program"
        )
    if len(files) == 1:
        command = {"shell": "`ww run`", "cluster": "`ww cluster run`"}.get(audience, "")
        source = next(iter(files.values())) if isinstance(files, dict) else b""
        if b"# /// script" in source and package.encode() in source.lower().partition(b"# ///\n")[0]:
            without = f", as does {command} without --no-fetch" if command else ""
            return f"the head of the file names {package}: `ww build` puts it into the program{without}"
        does = f"{command} fetches it" if command else "`ww build` makes a program with it"
        return (
            f'name the package in the head of the file, and {does}: # dependencies = ["{package}"] between '
            f"# /// script and # ///; or put the file, as __main__.py, into a folder with your own {module}"
        )
    return (
        f"put {module} into the program's folder, or name {package} in a requirements.txt there and run what "
        "`ww build` makes"
    )


# --- what a sandbox does not have ---
def _charts(error: BaseException, _files: Collection[str]) -> str | None:
    of_pandas = isinstance(error, ImportError) and str(error).startswith(
        "matplotlib is required for plotting"
    )
    if not of_pandas:
        return None
    return 'a guest has no matplotlib: with the package plotly, `.plot(backend="plotly")` draws the chart'


def _network(error: BaseException, files: Collection[str]) -> str | None:
    if not isinstance(error, OSError) or isinstance(error, ConnectionError | TimeoutError):
        return None
    if error.filename is None and _went_through(error, _SOCKETS):
        return _said(_NETWORK, files)
    return None


def _threads(error: BaseException, files: Collection[str]) -> str | None:
    return _said(_THREAD, files) if isinstance(error, RuntimeError) and _NO_THREAD in str(error) else None


def _signals(error: BaseException, files: Collection[str]) -> str | None:
    missing = isinstance(error, AttributeError) and "module 'signal' has no attribute" in str(error)
    return _said(_SIGNAL, files) if missing else None


def _word_size(error: BaseException, _files: Collection[str]) -> str | None:
    if not isinstance(error, OverflowError) or not _TOO_LARGE.search(str(error)):
        return None
    return (
        f"lengths and indices have 32 bits here (sys.maxsize is {sys.maxsize}): for a larger range, use "
        "arithmetic or random.randrange(start, stop) instead of len(), random.choice() or random.sample()"
    )


def _scrypt(error: BaseException, files: Collection[str]) -> str | None:
    missing = isinstance(error, AttributeError) and "'hashlib' has no attribute 'scrypt'" in str(error)
    return _said(_SCRYPT, files) if missing else None


def _processes(error: BaseException, files: Collection[str]) -> str | None:
    unable = isinstance(error, OSError | NotImplementedError) or "module 'os' has no attribute" in str(error)
    called = isinstance(error, AttributeError) and _PROCESS_CALLS.search(str(error))
    return _said(_PROCESS, files) if called or (unable and _went_through(error, _PROCESSES)) else None


def _input(error: BaseException, files: Collection[str]) -> str | None:
    missing = isinstance(error, EOFError) and "EOF when reading a line" in str(error)
    return _said(_INPUT, files) if missing and (not files or _reader[1]) else None


# --- files ---
def _database(error: BaseException, files: Collection[str]) -> str | None:
    """SQLite, and `dbm` and `shelve` with it, do not say which file it was."""
    return _said(_NOWHERE, files) if _NO_DATABASE.search(str(error)) else None


def _no_file(error: BaseException, files: Collection[str]) -> str | None:
    if not isinstance(error, OSError):
        return None
    if _NO_TEMPORARY in str(error):
        return _said(_TEMPORARY, files)
    name = error.filename
    if isinstance(name, bytes):
        name = name.decode(errors="replace")
    if not isinstance(name, str):
        return None
    inner = name.removeprefix("./")
    if isinstance(error, FileNotFoundError):
        if inner in files:
            return (
                f"{inner} is part of the program, and not in the current directory: open it with "
                f'Path(__file__).parent / "{inner}"'
            )
        if name.startswith("/") or _audience(files) not in {"shell", "cluster"}:
            words = _said(_NO_FILE, files)
            return words and words.replace('"NAME"', f'"{inner}"')
        return (
            "a guest sees the files of granted directories alone, and has no current directory: "
            "--dir HOST:/data gives it one, in which the file is /data/" + inner
        )
    if error.errno == errno.EROFS:
        exists = os.path.exists(name)  # noqa: PTH110 - pathlib is for those who need it
        return _said(_OWN_FILE if exists else _NOWHERE, files)
    if isinstance(error, PermissionError):
        return _said(_READ_ONLY, files)
    return None


# --- capabilities ---
def _null_capability(error: BaseException, files: Collection[str]) -> str | None:
    if not isinstance(error, LocalError):
        return None
    named = type(error).__name__ == _NOT_GRANTED
    found = _NULL.search(str(error))
    if not named and found is None:
        return None
    said = found[1].lower() if found is not None else str(error)
    for what, words in _GRANTS.items():
        if f"no {what} " in said or f"no capability {what!r}" in said or what == said:
            return _said(words, files)
    return _said(_CAPABILITY, files)


def _forgotten_await(error: BaseException, _files: Collection[str]) -> str | None:
    said = str(error)
    if isinstance(error, AttributeError | TypeError) and _PROMISE.search(said):
        return "the answer of a call is there once it is awaited: (await client.method()).field"
    if isinstance(error, TypeError | ValueError) and (
        "a coroutine or an awaitable is required" in said or "a coroutine was expected" in said
    ):
        return AWAIT_HINT
    return None


_RULES: tuple[Callable[[BaseException, Collection[str]], str | None], ...] = (
    _charts,
    _missing_module,
    _threads,
    _processes,
    _signals,
    _scrypt,
    _word_size,
    _input,
    _network,
    _database,
    _no_file,
    _null_capability,
    _forgotten_await,
)
