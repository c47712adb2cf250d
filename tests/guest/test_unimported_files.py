"""A program's files take none of its memory until it imports or reads them."""

import pytest

from wetware import Limits, Node
from wetware.wasm.python.bundle import create_archive

PADDING = b"# " + b"x" * 150_000 + b"\n"
MAIN = b"""
import inspect, pkgutil, warnings
warnings.simplefilter("ignore")
from used import plain, warns
print(plain.NAME, warns.NAME, len(pkgutil.get_data("used", "data.bin")))
print(plain.__loader__.get_source("used.plain").splitlines()[-1])
try:
    import used.broken
except SyntaxError as error:
    print(error.lineno)
"""
FILES = {
    "__main__.py": MAIN,
    "used/__init__.py": b"",
    "used/data.bin": bytes(range(256)),
    "used/plain.py": PADDING + "NAME = 'é'".encode(),
    "used/warns.py": PADDING + b"NAME = 1 is 1",  # the node caches no code for a module with warnings
    "used/broken.py": PADDING + b"NAME = ",
    **{f"unused/module{number}.py": PADDING * 10 for number in range(10)},
    "unused/data.bin": bytes(15 << 20),
}


@pytest.mark.slow
@pytest.mark.parametrize("options", [{}, {"isolation": "process"}], ids=["in the node", "isolated"])
async def test_unimported_bundled_files_do_not_count_against_the_memory_limit(options):
    async with Node(runners=1) as node:
        limits = Limits(memory=(await node.run("1")).memory + (8 << 20))
        process = await node.spawn(
            create_archive(FILES), limits=limits, stdout="capture", stderr="capture", **options
        )
        code = await process.wait()
        assert (code, await process.stdout.read()) == (0, "é True 256\nNAME = 'é'\n2\n".encode())
