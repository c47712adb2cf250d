"""Stubs for standard modules that guests lack: they can be imported, and fail when used."""

import pytest
from guests_fixtures import PYTHON_GUESTS

from wetware.process.reasons import Exited

pytestmark = PYTHON_GUESTS

IMPORTABLE = (
    "bz2 ctypes ctypes.util ctypes.wintypes doctest lzma mmap multiprocessing.synchronize pdb pydoc readline "
    "sqlite3 ssl termios tty"
)
ABSENT = "curses syslog _uuid"


@pytest.mark.slow
async def test_stub_modules_can_be_imported_and_absent_modules_cannot(run_python):
    source = f"""
        import importlib.util
        for name in {IMPORTABLE.split()!r}:
            __import__(name)
        for name in {ABSENT.split()!r}:
            assert importlib.util.find_spec(name) is None, name
            try:
                __import__(name)
            except ImportError:
                print(name)
    """
    assert await run_python(source) == (Exited(0), "\n".join([*ABSENT.split(), ""]), "")


@pytest.mark.slow
@pytest.mark.parametrize(
    ("use", "said"),
    [
        ("import bz2; bz2.compress(b'x')", "UnsupportedOperation: a guest has no bzip2: use gzip"),
        ("import bz2; bz2.decompress(b'x')", "UnsupportedOperation: a guest has no bzip2: use gzip"),
        ("import lzma; lzma.compress(b'x')", "LZMAError: a guest has no xz (LZMA): use gzip"),
        (
            "import ctypes; ctypes.CDLL('libc.so.6')",
            "libc.so.6 cannot be loaded: a guest loads no native code",
        ),
        ("import mmap; mmap.mmap(-1, 10)", "a guest cannot map files into its memory: read the file"),
        (
            "import multiprocessing.shared_memory as m; memoryview(m.SharedMemory(create=True, size=1).buf)",
            "not a real buffer: read it with bytes(",
        ),
        (
            "import termios; termios.tcgetattr(0)",
            "a guest has no terminal: standard input is read line by line",
        ),
        (
            "import ssl; ssl.create_default_context(ssl.Purpose.CLIENT_AUTH).load_cert_chain('x')",
            "SSLError: a guest can only be a TLS client, with certificates",
        ),
    ],
)
async def test_using_a_stub_raises_an_error_with_a_remedy(run_python, use, said):
    reason, _, problems = await run_python(use)
    assert reason == Exited(1)
    assert said in problems.splitlines()[-1]


async def test_unsupported_compression_raises_the_same_error_as_a_damaged_archive(run_python):
    """`tarfile` then tries the next format, and `is_tarfile` returns a result."""
    source = """
        import io, tarfile
        print(tarfile.is_tarfile(io.BytesIO(b"BZh91AY&SY" * 100)))
        with tarfile.open(fileobj=(out := io.BytesIO()), mode="w:gz") as archive:
            archive.addfile(tarfile.TarInfo("name"))
        print(tarfile.open(fileobj=io.BytesIO(out.getvalue())).getnames())
    """
    assert await run_python(source) == (Exited(0), "False\n['name']\n", "")


async def test_a_tls_context_can_be_set_up(run_python):
    """HTTP clients create a TLS context before they know whether they need one."""
    source = """
        import ssl
        context = ssl.create_default_context()
        print(context.verify_mode.name, context.check_hostname, context.minimum_version.name)
        context.check_hostname = False
        context.verify_mode = ssl.CERT_NONE
        context.minimum_version = ssl.TLSVersion.TLSv1_3
        context.options |= ssl.OP_NO_COMPRESSION
        context.set_alpn_protocols(["http/1.1"])
        print(context.verify_mode.name, context.minimum_version.name)
    """
    assert await run_python(source) == (Exited(0), "CERT_REQUIRED True TLSv1_2\nCERT_NONE TLSv1_3\n", "")


async def test_ctypes_stub_supports_integer_types_sizeof_and_structure_declarations(run_python):
    source = """
        import ctypes as c
        print(c.c_int32(2**31).value, c.c_uint8(-1).value, c.sizeof(c.c_uint64), c.sizeof(c.c_char * 5))
        class Header(c.Structure):
            _fields_ = [("size", c.c_int)]
        print(c.POINTER(Header).__name__, c.util.find_library("c") if hasattr(c, "util") else None)
    """
    assert await run_python(source) == (Exited(0), "-2147483648 255 8 5\nLP_Header None\n", "")


async def test_cmd_module_reads_commands_from_stdin_with_the_readline_stub(run_python):
    source = """
        import cmd, readline
        class Shell(cmd.Cmd):
            prompt = ""
            def do_say(self, words): print(words)
            def do_EOF(self, _): return True
        Shell().cmdloop()
        readline.add_history("one")
        print(readline.get_current_history_length(), readline.get_history_item(1))
    """
    assert await run_python(source, stdin=b"say hello\n") == (Exited(0), "hello\n1 one\n", "")
