"""Hints about the most common mistakes in guest programs, printed after the traceback.

Invariants:

1. A hint is given only if the error itself identifies the cause, and it says what to do.
2. For a chained exception or an exception group, the first one that has a hint is used.
3. The advice depends on the audience: how the process was started. If nothing would help that audience, there
   is no hint.

Each hint is tested in tests/guest/test_author_mistakes.py.
"""

from __future__ import annotations

import errno
import os
import re
import sys
from collections.abc import Callable, Collection, Iterator
from contextlib import suppress
from traceback import walk_tb
from types import TracebackType

from wetware.base.distribution.package_extras import EXTRAS, extra_advice
from wetware.base.distribution.unavailable_packages import ALTERNATIVES
from wetware.base.guest_protocol.installation import REFUSED_PACKAGES
from wetware.base.guest_protocol.python_version import NEWER_BUILTINS, PYTHON_VERSION
from wetware.errors import LocalError
from wetware.guest.runner import datagrams

__all__ = [
    "AWAIT_HINT",
    "FROM_TEMPLATE",
    "IS_DURABLE",
    "hint",
    "is_parser_overflow",
    "set_hint_audience",
    "streamlit_hint",
]

AWAIT_HINT = "a coroutine runs only where it is awaited: await it, or asyncio.run(main()) at the top"

_NATIVE_FILE_PATTERN = re.compile(r"\.(so|pyd|dylib)(\.\d+)*$")
_SOCKET_MODULE_PATTERN = re.compile(
    r"(^|/)(socket|ssl|socketserver|asyncio/(base_events|selector_events|sslproto)|http/client)\.py$"
)
_STUB_MODULE_PATTERN = re.compile(r"(^|/)runner/(stubs/\w+|tls_link)\.py$")
_FORK_CALLS = re.compile(r"module 'os' has no attribute '(fork|forkpty|spawn\w*)'")
_SIGNAL_MASK_CALLS = re.compile(
    r"module 'signal' has no attribute '(pthread_sigmask|sigpending|sig\w*wait\w*)'"
)
_NO_TERMINAL_ERRORS = ("out of pty devices", "module 'os' has no attribute 'openpty'")
_GUNICORN_PATTERN = re.compile(r"(^|/)gunicorn/")
_THREAD_START_ERROR = "can't start new thread"
_NULL_CAPABILITY_PATTERN = re.compile(r"^the capability (\w+) is null")
_UNAWAITED_OBJECT_PATTERN = re.compile(r"'\w+_Promise' object|coroutine' object")
_NOT_JSON_PATTERN = re.compile("Object of type (Record|EnumMember|Decimal|date|datetime|UUID) is not JSON")
_NOT_A_TASK_PATTERN = re.compile("awaitable is required|coroutine was expected|can't be awaited|unhashable")
_NOT_GRANTED_ERROR_NAME = "NotGrantedError"  # from wetware.guest.session, which only a guest can import
_NO_TEMP_DIR_MESSAGE = "No usable temporary directory"
_DATABASE_ACCESS_ERROR_PATTERN = re.compile(
    "^(unable to open database file|attempt to write a readonly database)$"
)


_reader = ["shell", ""]
"""The audience of this process's hints, and a flag that is set if it has no standard input."""
_in_subprocess = [False]
IS_DURABLE = [False]
"""Whether the snippet is a job or a durable function, which take other options than a run."""
FROM_TEMPLATE = [False]
"""Whether the grants come from an operator's template, so that the reader has no option to change them."""

# The hints, by audience: a shell user of `ww run` or `ww cluster run`, Python code that starts a program or a
# snippet, an agent, or a template's user. A missing entry means no hint, but "cluster" falls back to "shell".
_HintByAudience = dict[str, str]
_ALL_HINT_AUDIENCES = ("shell", "python", "snippet", "agent", "template")

_NETWORK_MESSAGE = "can connect only to granted hosts, and to servers on the sandbox's own loopback"
_DURABLE_NETWORK = (
    "network=True (--network) gives it the hosts that its node grants you "
    "(`ww start --http HOST`, `--connect HOST:PORT`)"
)
_NETWORK_HINTS: _HintByAudience = {
    "durable": f"a guest {_NETWORK_MESSAGE}: {_DURABLE_NETWORK}",
    "shell": f"a guest {_NETWORK_MESSAGE}: --http HOST gives it HTTP, "
    "--connect HOST:PORT any other connection",
    "cluster": f"a guest {_NETWORK_MESSAGE}: --network gives it the hosts "
    "that its node grants you (`ww start --http HOST`, `--connect HOST:PORT`)",
    **dict.fromkeys(
        ("python", "snippet"),
        f'a guest {_NETWORK_MESSAGE}: http="HOST" gives it HTTP, tcp="HOST:PORT" any other connection',
    ),
    "agent": f"snippets {_NETWORK_MESSAGE}: `ww mcp --http HOST` "
    "gives them HTTP, `ww mcp --connect HOST:PORT` any other connection",
    "template": f"code {_NETWORK_MESSAGE}: the operator grants hosts with `--http HOST` or "
    "`--connect HOST:PORT`, and `network = true` in the template",
}
_THREAD_LIMITS_MESSAGE = "each thread needs about 1 MiB of the memory limit, and a guest can have at most 512"
_THREAD_HINTS: _HintByAudience = {
    "shell": f"{_THREAD_LIMITS_MESSAGE}: start fewer threads, or raise --memory",
    **dict.fromkeys(
        ("python", "snippet"), f"{_THREAD_LIMITS_MESSAGE}: start fewer threads, or raise Limits(memory=…)"
    ),
    **dict.fromkeys(
        ("agent", "template"), f"{_THREAD_LIMITS_MESSAGE}: start fewer threads, or use a ThreadPoolExecutor"
    ),
}
_SIGNAL_HINTS: _HintByAudience = dict.fromkeys(
    _ALL_HINT_AUDIENCES,
    "a guest cannot block signals or wait for particular ones: use signal.signal and signal.pause",
)
_INPUT_HINTS: _HintByAudience = {
    "shell": "a program has no input by default: --stdin connects it to this terminal or pipe",
    "python": 'a program has no input by default: pass stdin=b"…", or stdin="inherit"',
    "snippet": 'there is no more input: stdin="…" gives it to the snippet',
    "agent": "there is no more input: the argument `stdin` gives it to the snippet",
    "template": "there is no more input: nobody can type into a sandbox, so put the values into the code",
}
_TEMP_DIR_HINTS: _HintByAudience = {
    "shell": "a guest has no temporary directory of its own: give it one with --dir HOST:/tmp:rw",
    "cluster": "a guest has no temporary directory of its own: give it one with --volume VOLUME:/tmp:rw",
    "python": "a guest has no temporary directory of its own: give it one with "
    'dirs=[Dir("HOST", "/tmp", writable=True)]',
}
_MISSING_FILE_HINTS: _HintByAudience = {
    "shell": "a guest sees only the files of granted directories: --dir HOST:GUEST gives it one",
    "python": 'a guest sees only the files of granted directories: dirs=[Dir("HOST", "GUEST")] gives it one',
    "snippet": 'a snippet has only the files that it is given: files={"NAME": content}, or '
    'dirs=[Dir("HOST", "GUEST")] for a directory',
    "agent": "a snippet has only the files that it is given: the argument `files` has texts by name, and "
    "`ww mcp --dir HOST:GUEST` grants a directory",
    "template": "a sandbox has none of your computer's files: to read one, upload the file first",
}
_READ_ONLY_HINTS: _HintByAudience = {
    "shell": "a granted directory is read-only unless it is given with :rw (--dir HOST:GUEST:rw), the "
    "host's modules in it stay read-only, and no path leads out of it",
    "cluster": "an uploaded directory is read-only: --volume VOLUME:GUEST:rw gives one to write to",
    **dict.fromkeys(
        ("python", "snippet"),
        "a granted directory is read-only unless it is given as writable (Dir(…, writable=True)), the "
        "host's modules in it stay read-only, and no path leads out of it",
    ),
    "agent": "a granted directory is read-only unless `ww mcp --dir HOST:GUEST:rw` grants it, and no path "
    "leads out of it",
    "template": "a volume is read-only unless the template makes it writable, and no path leads out of it",
}
_NOT_WRITABLE_HINTS: _HintByAudience = {
    "shell": "a program can write only to granted directories and a temporary /tmp: --dir HOST:/data:rw "
    "gives it one",
    "python": "a program can write only to granted directories and a temporary /tmp: "
    'dirs=[Dir("HOST", "/data", writable=True)] gives it one',
}
"""The hints for a write outside any writable directory."""
_PROGRAM_FILE_HINTS: _HintByAudience = {
    "shell": "a program's own files cannot be changed: --dir HOST:/data:rw gives it a directory to write to",
    "cluster": "a program's own files cannot be changed: --volume VOLUME:/data:rw gives it one that can",
    "python": "a program's own files cannot be changed: "
    'dirs=[Dir("HOST", "/data", writable=True)] gives it a directory to write to',
}
_GRANT_HINTS_BY_CAPABILITY: dict[str, _HintByAudience] = {
    "executor": {
        "shell": "--grant executor gives it one",
        **dict.fromkeys(("python", "snippet"), "executor=True gives it one"),
    },
    "blobs": {"cluster": "--blobs gives it those of its node"},
    "capability store": {
        "shell": "--cap-store gives it one",
        **dict.fromkeys(
            ("cluster", "durable"),
            "--cap-store gives it one; jobs and functions can only call a name: --capability VARIABLE=NAME",
        ),
        **dict.fromkeys(("python", "snippet"), "cap_store=True gives it one"),
    },
    "http": {
        "durable": _DURABLE_NETWORK,
        "shell": "--http HOST gives it HTTP to that host",
        "cluster": "--network gives it the HTTP that its node grants you (`ww start --http HOST`)",
        **dict.fromkeys(("python", "snippet"), 'http="HOST" gives it HTTP to that host'),
        "agent": "`ww mcp --http HOST` gives it HTTP to that host",
    },
    "tcp": {
        "durable": _DURABLE_NETWORK,
        "shell": "--connect HOST:PORT gives it connections to there",
        "cluster": "--network gives it the connections that its node grants you (`ww start --connect …`)",
        **dict.fromkeys(("python", "snippet"), 'tcp="HOST:PORT" gives it connections to there'),
        "agent": "`ww mcp --connect HOST:PORT` gives it connections to there",
    },
}
_CAPABILITY_HINTS: _HintByAudience = {
    "shell": "the spawner of this program must grant the capability: Node.spawn(capabilities={…}), or "
    "host.spawn(capabilities={…}) in a guest",
    **dict.fromkeys(("python", "snippet"), "capabilities={…} grants it capabilities"),
    "template": "only the operator can grant it, in the template",
}

_PACKAGE_BY_MODULE = {
    **{
        name: name
        for name in ("aiohttp", "altair", "babel", "chardet", "click", "django", "faker", "fastapi")
    },
    **{name: name for name in ("flask", "httpx", "hypothesis", "jinja2", "jsonschema", "markdown", "mpmath")},
    **{name: name for name in ("networkx", "numpy", "openpyxl", "plotly", "pydantic", "pygments", "pypdf")},
    **{name: name for name in ("pytest", "pytz", "qrcode", "reportlab", "requests", "rich", "sqlalchemy")},
    **{name: name for name in ("starlette", "sympy", "tabulate", "toml", "tqdm", "xlrd", "xlsxwriter")},
    "Crypto": "pycryptodome",
    "PyPDF2": "pypdf2",
    "PIL": "pillow",
    "attr": "attrs",
    "bs4": "beautifulsoup4",
    "cv2": "opencv-python",
    "dateutil": "python-dateutil",
    "docx": "python-docx",
    "dotenv": "python-dotenv",
    "fitz": "pymupdf",
    "fpdf": "fpdf2",
    "grpc": "grpcio",
    "jwt": "pyjwt",
    "markdown_it": "markdown-it-py",
    "mpl_toolkits": "matplotlib",
    "multipart": "python-multipart",
    "pkg_resources": "setuptools",
    "pptx": "python-pptx",
    "skimage": "scikit-image",
    "sklearn": "scikit-learn",
    "slugify": "python-slugify",
    "yaml": "pyyaml",
}
"""The distributions of well-known modules. Anyone can publish a package under another module's name."""
_HINTS_BY_MODULE = {
    **dict.fromkeys(
        ("ace_tools", "caas_jupyter_tools"),
        "this module exists only in ChatGPT: use display(value) or print(value)",
    ),
    "IPython": "of IPython, a snippet has only IPython.display and the common magics",
    "pip": "pip is not a module here: use the line `%pip install NAME`",
}
"""The hints for modules that a snippet should not try to install."""
_NATIVE_DEPENDENCIES = {
    **dict.fromkeys(("bokeh", "imageio", "pdfplumber"), "pillow"),
    **dict.fromkeys(("nltk", "textblob"), "regex"),
    **dict.fromkeys(("python-docx", "python-pptx"), "lxml"),
    "geopandas": "shapely",
    "librosa": "numba",
    "seaborn": "matplotlib",
    "xarray": "pandas",
}
"""Packages that cannot be installed without one of `ALTERNATIVES` or `EXTRAS`."""
_REMOVED_STDLIB_MODULES = {
    *("aifc", "asynchat", "asyncore", "audioop", "cgi", "cgitb", "chunk", "crypt", "distutils", "imghdr"),
    *("imp", "lib2to3", "mailcap", "msilib", "nis", "nntplib", "ossaudiodev", "pipes", "smtpd", "sndhdr"),
    *("spwd", "sunau", "telnetlib", "uu", "xdrlib"),
}
"""Modules that were removed from the standard library. Index packages with these names are unrelated."""
_SQLITE_HINTS = {
    **dict.fromkeys(
        (f"no such module: {name}" for name in ("fts3", "fts4", "fts5", "rtree")),
        "SQLite has no full-text search or R-trees in a guest: use LIKE, GLOB or an ordinary index",
    ),
    "file is not a database": "a guest cannot open a database in WAL mode: if this is one, run "
    "`PRAGMA journal_mode=DELETE` on it outside the sandbox",
}
_PARSER_OVERFLOW_MESSAGE = "Parser stack overflowed - Python source too complex to parse"
_INTEGER_OVERFLOW_PATTERN = re.compile(r"C (ssize_t|long)\b|index-sized integer")


def set_hint_audience(reader: str) -> None:
    """Record how this process was started, so that error hints name the matching flags or arguments.

    Args:
        reader: "shell" for `ww run`, "cluster" for `ww cluster run`, "python" for a program that calls
            wetware, or "agent" for `ww mcp`; followed by ", no input" if the process has no standard input.
    """
    _reader[:] = reader.partition(",")[::2]


def _hint_for_audience(variants: _HintByAudience, files: Collection[str]) -> str | None:
    """Return the wording of a hint that suits how this process was started, or None if there is none."""
    audience = "durable" if IS_DURABLE[0] and "durable" in variants else _current_hint_audience(files)
    return variants.get(audience, variants.get("shell") if audience == "cluster" else None)


def _current_hint_audience(files: Collection[str]) -> str:
    # A command is not told of its template. Most of those on a server have one.
    if not files and (FROM_TEMPLATE[0] or (_in_subprocess[0] and _reader[0] == "cluster")):
        return "template"
    return _reader[0] if files or _reader[0] == "agent" else "snippet"


def hint(error: BaseException, files: Collection[str], *, in_subprocess: bool = False) -> str | None:
    """Return a hint for the error that ended a program, or None if there is none.

    Args:
        error: The uncaught exception.
        files: The names of the program's files.
        in_subprocess: Whether a parent, and not the host, chose the program's input and directory.
    """
    skipped = (_input_hint, _missing_file_hint) if in_subprocess else ()
    _in_subprocess[0] = in_subprocess
    for each in _exception_and_its_causes(error, set()):
        if _traceback_includes(each, _STUB_MODULE_PATTERN):  # the stub's message already explains it
            return None
        for rule in (rule for rule in _HINT_FUNCTIONS if rule not in skipped):
            with suppress(BaseException):  # the program defines the error's `__str__`, which may fail
                if (found := rule(each, files)) is not None:
                    return found
    return None


def _exception_and_its_causes(error: BaseException | None, seen: set[int]) -> Iterator[BaseException]:
    """Yield the exception, the members of its group, and its causes."""
    if error is None or id(error) in seen:
        return
    seen.add(id(error))
    yield error
    if isinstance(error, BaseExceptionGroup):
        for inner in error.exceptions:
            yield from _exception_and_its_causes(inner, seen)
    yield from _exception_and_its_causes(error.__cause__, seen)
    if not error.__suppress_context__:
        yield from _exception_and_its_causes(error.__context__, seen)


def _traceback_includes(error: BaseException, pattern: re.Pattern[str]) -> bool:
    """Return whether the traceback includes a file whose name matches."""
    trace: TracebackType | None = error.__traceback__
    while trace is not None:
        code = trace.tb_frame.f_code
        # Every error of a coroutine passes through `run_until_complete`, whatever its cause.
        if pattern.search(code.co_filename) and code.co_name != "run_until_complete":
            return True
        trace = trace.tb_next
    return False


# --- imports ---
def _missing_module_hint(error: BaseException, files: Collection[str]) -> str | None:
    if isinstance(error, ImportError) and str(error).startswith("no pq wrapper available"):
        return f"psycopg needs libpq, which a guest lacks; {ALTERNATIVES['psycopg']}"
    if not isinstance(error, ImportError) or not error.name:
        return None
    top = error.name.partition(".")[0]
    if any(sys.modules.get(name, True) is None for name in (error.name, top)):
        return None  # the program has blocked the import itself, as the error says
    own = [name for name in files if name.startswith((f"{top}/", f"{top}."))]
    native = next((name for name in own if _NATIVE_FILE_PATTERN.search(name)), None)
    if native is not None:
        return f"{native} is native machine code, which a guest cannot load: use pure Python"
    if not isinstance(error, ModuleNotFoundError) or own:
        return None
    if top == "wetware":
        if files:
            return f"this program runs others, and so belongs outside of a sandbox: python {sys.argv[0]}"
        return "only wetware.guest is available in a sandbox; the rest of wetware runs on the host"
    if top in sys.stdlib_module_names:
        return f"{top} is not available in a guest: it needs an operating system or native code"
    if top in _REMOVED_STDLIB_MODULES:
        return f"{top} was removed from the standard library before Python 3.14, which runs here"
    return _third_party_module_hint(top, files)


def _third_party_module_hint(module: str, files: Collection[str]) -> str | None:
    if not files and module in _HINTS_BY_MODULE:
        return _HINTS_BY_MODULE[module]
    if getattr(sys.modules.get(module), "__file__", None):  # the package is present, and lacks a submodule
        return None
    known = {*_PACKAGE_BY_MODULE, *ALTERNATIVES, *_NATIVE_DEPENDENCIES, *EXTRAS}
    if module in known and module not in sys.modules:
        return _installation_advice(module, _PACKAGE_BY_MODULE.get(module, module), files)
    advice = _missing_package_hint(module, "PACKAGE", files)
    caution = f" (look up which PACKAGE provides the module {module}: one of that name may be unrelated)"
    return advice + caution if "PACKAGE" in advice else advice


def _installation_advice(module: str, package: str, files: Collection[str]) -> str:
    """Return advice on getting a package, naming the wetware extra that provides it if there is one.

    The extra may instead provide a native dependency of the package.
    """
    needed = _NATIVE_DEPENDENCIES.get(package, package)
    advice = _missing_package_hint(module, package, files)
    if needed not in EXTRAS or _current_hint_audience(files) == "template":
        return advice
    if _current_hint_audience(files) == "snippet" and not _in_subprocess[0]:
        advice = f'pass packages=["{package}"]'
    subject = package if needed == package else f"{package} needs {needed}, which"
    build = extra_advice(EXTRAS[needed])
    return f"{subject} comes with the extra `{EXTRAS[needed]}`: if the host lacks it, {build}; then {advice}"


def _was_refused(package: str) -> bool:
    with suppress(OSError), open(REFUSED_PACKAGES, encoding="utf-8") as file:  # noqa: PTH123 - avoids importing pathlib
        return package in file.read().split()
    return False


def _missing_package_hint(module: str, package: str, files: Collection[str]) -> str:
    audience = "agent" if _in_subprocess[0] else _current_hint_audience(files)
    if (needed := _NATIVE_DEPENDENCIES.get(package)) in ALTERNATIVES:
        problem = f"{package} needs {needed}, which has native code and no wheel for WASI in the index"
        return f"{problem}; {ALTERNATIVES[package]}"
    if package in ALTERNATIVES:
        way = {
            **dict.fromkeys(("agent", "template"), "is not available here"),
            "snippet": f'runs here only from a wheel for WASI: packages=["{package}", Path("WHEELS")]',
        }
        default = "runs here only from a wheel for WASI: `ww build --find-links WHEELS` takes one"
        return f"{package} has native code, and {way.get(audience, default)}; {ALTERNATIVES[package]}"
    if audience in {"agent", "template"}:
        if _was_refused(module.lower().replace("_", "-") if package == "PACKAGE" else package):
            return f"pip could not install it, and has said why: do without {module}, or ask the operator"
        if _in_subprocess[0]:
            return f"use `pip install {package}` if it is installable"
        grant = f"`ww mcp --package {package}` gives snippets the package"
        if audience == "template":
            grant = "ask the operator to add it to the template"
        return f"use `%pip install {package}` if it is installable; otherwise {grant}"
    if audience == "snippet":
        install = f"in a session with `installable`, so does `%pip install {package}`"
        return f'packages=["{package}"] gives the snippet the package; {install}'
    declared = next((name for name in ("requirements.txt", "pyproject.toml") if name in files), None)
    if declared is not None:
        return (
            f"name {package} in {declared} and run what `ww build` makes: it puts the packages into the "
            "program"
        )
    if len(files) == 1:
        command = {"shell": "`ww run`", "cluster": "`ww cluster run`"}.get(audience, "")
        source = next(iter(files.values())) if isinstance(files, dict) else b""
        named = module.lower() if package == "PACKAGE" else package
        if b"# /// script" in source and named.encode() in source.lower().partition(b"# ///\n")[0]:
            without = f", as does {command} without --no-fetch" if command else ""
            return f"the head of the file names {named}: `ww build` puts it into the program{without}"
        does = f"{command} fetches it" if command else "`ww build` makes a program with it"
        return (
            f'name the package in the head of the file, and {does}: # dependencies = ["{package}"] between '
            f"# /// script and # ///; or put the file, as __main__.py, into a folder with your own {module}"
        )
    return (
        f"put {module} into the program's folder, or name {package} in a requirements.txt there and run what "
        "`ww build` makes"
    )


# --- features that a sandbox lacks ---
def _chart_hint(error: BaseException, files: Collection[str]) -> str | None:
    of_pandas = isinstance(error, ImportError) and str(error).startswith(
        "matplotlib is required for plotting"
    )
    if not of_pandas:
        return None
    return _installation_advice("matplotlib", "matplotlib", files)


def streamlit_hint(error: BaseException, _files: Collection[str] = ()) -> str | None:
    """Return a hint if Streamlit itself has failed to import pyarrow, which pip leaves out."""
    if not isinstance(error, ModuleNotFoundError) or error.name != "pyarrow":
        return None
    modules = [str(frame.f_globals.get("__name__")) for frame, _ in walk_tb(error.__traceback__)]
    if not modules or not modules[-1].startswith("streamlit."):
        return None
    return (
        "Streamlit's tables and built-in charts need pyarrow, which cannot run in a sandbox: use "
        "st.html(table.to_html()), st.plotly_chart or st.pyplot"
    )


def _parquet_hint(error: BaseException, files: Collection[str]) -> str | None:
    of_pandas = isinstance(error, ImportError) and "usable engine; tried using: 'pyarrow'" in str(error)
    return _missing_package_hint("arro3", "arro3-io", files) if of_pandas else None


def _network_hint(error: BaseException, files: Collection[str]) -> str | None:
    is_websocket = type(error).__name__ in {"InvalidStatus", "WSServerHandshakeError"}  # websockets, aiohttp
    if is_websocket and "proxy-status" in getattr(getattr(error, "response", error), "headers", ()):
        return "a WebSocket needs the grant `tcp` (--connect HOST:PORT), and a host without secret headers"
    if isinstance(error, ConnectionRefusedError):  # the author may have meant the host's loopback
        addresses = (str(frame.f_locals.get("address")) for frame, _ in walk_tb(error.__traceback__))
        is_loopback = any(each.startswith(("('127.", "('localhost'", "('::1'")) for each in addresses)
        advice = _hint_for_audience(_NETWORK_HINTS, files) if is_loopback else None
        return (
            advice
            and f"no server in the sandbox listens on that port; for one outside it, note that {advice}"
        )
    if not isinstance(error, OSError) or isinstance(error, ConnectionError | TimeoutError):
        return None
    if error.errno == errno.EADDRINUSE or error.strerror == datagrams.PROBLEM:
        return None
    if error.filename is None and _traceback_includes(error, _SOCKET_MODULE_PATTERN):
        return _hint_for_audience(_NETWORK_HINTS, files)
    return None


def _thread_hint(error: BaseException, files: Collection[str]) -> str | None:
    return (
        _hint_for_audience(_THREAD_HINTS, files)
        if isinstance(error, RuntimeError) and _THREAD_START_ERROR in str(error)
        else None
    )


def _signal_hint(error: BaseException, files: Collection[str]) -> str | None:
    missing = isinstance(error, AttributeError) and _SIGNAL_MASK_CALLS.search(str(error))
    return _hint_for_audience(_SIGNAL_HINTS, files) if missing else None


def _word_size_hint(error: BaseException, _files: Collection[str]) -> str | None:
    if not isinstance(error, OverflowError) or not _INTEGER_OVERFLOW_PATTERN.search(str(error)):
        return None
    return (
        f"lengths and indices have 32 bits here (sys.maxsize is {sys.maxsize}): for a larger range, use "
        "arithmetic or random.randrange(start, stop) instead of len(), random.choice() or random.sample()"
    )


def is_parser_overflow(error: BaseException) -> bool:
    """Return whether an exception is the `MemoryError` by which CPython rejects deeply nested source code."""
    return type(error) is MemoryError and error.args == (_PARSER_OVERFLOW_MESSAGE,)


def _nesting_hint(error: BaseException, _files: Collection[str]) -> str | None:
    advice = "the source code is nested too deeply, and more memory will not help: split the statement"
    return advice if is_parser_overflow(error) else None


def _subprocess_hint(error: BaseException, files: Collection[str]) -> str | None:
    if commands := vars(error).get("refused_commands"):  # see `processes/spawning.py`
        from wetware.guest.runner.command_hints import alternatives

        return "; ".join(filter(None, (vars(error).get("spawn_hint"), alternatives(commands)))) or None
    if isinstance(error, NameError) and error.name == "get_ipython" and not files:
        return "write magics as lines of their own, such as `%matplotlib inline` or `%pip install NAME`"
    forks = isinstance(error, AttributeError) and _FORK_CALLS.search(str(error))
    return "a guest cannot fork: use subprocess or multiprocessing" if forks else None


def _terminal_hint(error: BaseException, _files: Collection[str]) -> str | None:
    if not isinstance(error, OSError | AttributeError) or str(error) not in _NO_TERMINAL_ERRORS:
        return None
    return "a guest has no pseudo-terminals: use subprocess with pipes, or pexpect.popen_spawn.PopenSpawn"


def _unix_socket_hint(error: BaseException, _files: Collection[str]) -> str | None:
    if not isinstance(error, AttributeError) or str(error) != "module 'socket' has no attribute 'AF_UNIX'":
        return None
    if _traceback_includes(error, _GUNICORN_PATTERN):
        return (
            "gunicorn needs fork and Unix sockets, which a guest lacks: use uvicorn, `flask run` or wsgiref"
        )
    return "a guest has no Unix sockets: use TCP on 127.0.0.1"


def _input_hint(error: BaseException, files: Collection[str]) -> str | None:
    missing = isinstance(error, EOFError) and "EOF when reading a line" in str(error)
    return _hint_for_audience(_INPUT_HINTS, files) if missing and (not files or _reader[1]) else None


# --- files ---
def _database_hint(error: BaseException, files: Collection[str]) -> str | None:
    """Return a hint for an SQLite error, whose own message does not name the database file.

    Such errors also come from `dbm` and `shelve`.
    """
    return (
        _hint_for_audience(_NOT_WRITABLE_HINTS, files)
        if _DATABASE_ACCESS_ERROR_PATTERN.search(str(error))
        else None
    )


def _unsupported_sqlite_feature_hint(error: BaseException, _files: Collection[str]) -> str | None:
    return _SQLITE_HINTS.get(str(error)) if type(error).__module__ == "sqlite3" else None


def _misplaced_file_hint(error: BaseException, files: Collection[str]) -> str | None:
    """Return a hint if a snippet has confused its initial directory with `/mnt/data`."""
    if files or not isinstance(error, FileNotFoundError) or getattr(error, "filename2", None):
        return None
    name = os.fsdecode(error.filename).removeprefix("/mnt/data/").removeprefix("./").lstrip("/")
    found = next(filter(os.path.isfile, (f"/{name}", f"/mnt/data/{name}")), None)
    return found and f"there is a file of that name at {found}"


def _missing_folder_hint(error: BaseException, files: Collection[str]) -> str | None:
    """Return a hint if a snippet uses a folder that does not exist. Only pandas says that it was writing."""
    if files or not isinstance(error, OSError):
        return None
    if of_pandas := re.fullmatch("Cannot save file into a non-existent directory: '(.+)'", str(error)):
        folder = of_pandas[1]
    elif isinstance(error, FileNotFoundError):
        folder = os.fsdecode(error.filename2 or error.filename).rstrip("/").rpartition("/")[0]
    else:
        return None
    if not folder or os.path.exists(folder):  # noqa: PTH110 - avoids importing pathlib
        return None
    advice = f"the folder does not exist: to write there, first call os.makedirs({folder!r})"
    return "; ".join(filter(None, (advice, _missing_file_hint(error, files))))


def _missing_file_hint(error: BaseException, files: Collection[str]) -> str | None:
    if not isinstance(error, OSError):
        return None
    if _NO_TEMP_DIR_MESSAGE in str(error):
        return _hint_for_audience(_TEMP_DIR_HINTS, files)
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
        if name.startswith("/") or _current_hint_audience(files) not in {"shell", "cluster"}:
            variants = _hint_for_audience(_MISSING_FILE_HINTS, files)
            return variants and variants.replace('"NAME"', f'"{inner}"')
        return (
            "a guest sees only the files of granted directories, and has no current directory: "
            "--dir HOST:/data gives it one, in which the file is /data/" + inner
        )
    if error.errno == errno.EROFS:
        exists = os.path.exists(name)  # noqa: PTH110 - avoids importing pathlib
        return _hint_for_audience(_PROGRAM_FILE_HINTS if exists else _NOT_WRITABLE_HINTS, files)
    if isinstance(error, PermissionError) and "a guest has" not in str(error):
        return _hint_for_audience(_READ_ONLY_HINTS, files)
    return None


# --- capabilities ---
def _null_capability_hint(error: BaseException, files: Collection[str]) -> str | None:
    if not isinstance(error, LocalError):
        return None
    named = type(error).__name__ == _NOT_GRANTED_ERROR_NAME
    found = _NULL_CAPABILITY_PATTERN.search(str(error))
    if not named and found is None:
        return None
    message = found[1].lower() if found is not None else str(error)
    for what, variants in _GRANT_HINTS_BY_CAPABILITY.items():
        if f"no {what} " in message or f"no capability {what!r}" in message or what == message:
            return _hint_for_audience(variants, files)
    return _hint_for_audience(_CAPABILITY_HINTS, files)


def _result_as_task_hint(error: BaseException, _files: Collection[str]) -> str | None:
    """Explain `asyncio.gather(tool())`. An agent's tools are plain functions unless directly awaited."""
    if not isinstance(error, TypeError) or not _NOT_A_TASK_PATTERN.search(str(error)):
        return None
    *_, (frame, _line) = walk_tb(error.__traceback__)
    if frame.f_globals.get("__package__") != "asyncio" or "_call_tool" not in vars(sys.modules["__main__"]):
        return None
    return (
        "tools return results, not coroutines, so any tool in these arguments has already run: call tools "
        "directly, or run them concurrently with asyncio.gather(asyncio.to_thread(tool, argument), ...)"
    )


def _json_hint(error: BaseException, _files: Collection[str]) -> str | None:
    if isinstance(error, TypeError) and _NOT_JSON_PATTERN.match(str(error)):
        return "import wetware, and first convert the value with wetware.plain(value)"
    return None


def _newer_python_hint(error: BaseException, _files: Collection[str]) -> str | None:
    if isinstance(error, SyntaxError):
        is_lazy = (error.text or "").lstrip().startswith(("lazy import ", "lazy from "))
        is_newer = is_lazy or "unpacking cannot be used in" in error.msg
    else:
        is_newer = isinstance(error, NameError) and error.name in NEWER_BUILTINS
    return f"that needs Python 3.15, and this sandbox has {PYTHON_VERSION}" if is_newer else None


def _missing_await_hint(error: BaseException, _files: Collection[str]) -> str | None:
    message = str(error)
    if isinstance(error, AttributeError | TypeError) and _UNAWAITED_OBJECT_PATTERN.search(message):
        return "await a call to get its result: (await client.method()).field"
    if isinstance(error, TypeError | ValueError) and (
        "a coroutine or an awaitable is required" in message or "a coroutine was expected" in message
    ):
        return AWAIT_HINT
    return None


def _native_module_hint(error: BaseException, _files: Collection[str]) -> str | None:
    """Repeat the remedy at the end, because libraries such as pandas bury it under their own advice."""
    cause = error.__cause__ or error.__context__
    if isinstance(error, ImportError) and getattr(cause, "is_unlinked", False):
        return str(cause)
    return None


_HINT_FUNCTIONS: tuple[Callable[[BaseException, Collection[str]], str | None], ...] = (
    _native_module_hint,
    _chart_hint,
    _parquet_hint,
    streamlit_hint,
    _missing_module_hint,
    _thread_hint,
    _subprocess_hint,
    _terminal_hint,
    _unix_socket_hint,
    _signal_hint,
    _word_size_hint,
    _nesting_hint,
    _input_hint,
    _network_hint,
    _database_hint,
    _unsupported_sqlite_feature_hint,
    _misplaced_file_hint,
    _missing_folder_hint,
    _missing_file_hint,
    _null_capability_hint,
    _result_as_task_hint,
    _missing_await_hint,
    _newer_python_hint,
    _json_hint,
)
