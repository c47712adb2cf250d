"""Plug-ins that their own toolchains have built run unchanged."""

import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from wetware import Node

pytestmark = pytest.mark.upstream

SOURCES = Path(__file__).parent.parent / "guests" / "plugin"
PATH = os.pathsep.join([str(Path(sys.executable).parent), os.environ["PATH"]])
COMMANDS = {
    "rust": "cargo build --release --target wasm32-wasip2 --target-dir target",
    "javascript": "componentize-js --wit plugin.wit -o plugin.wasm plugin.js",
    "python": "componentize-py -d plugin.wit -w plugin componentize cart_plugin -o plugin.wasm",
}


def build(language, folder):
    program, *arguments = COMMANDS[language].split()
    if (found := shutil.which(program, path=PATH)) is None:
        pytest.skip(f"needs {program}")
    if language == "rust":
        query = [shutil.which("rustc"), "--print", "target-libdir", "--target", "wasm32-wasip2"]
        libraries = subprocess.run(query, capture_output=True, text=True, check=False).stdout.strip()
        if not any(Path(libraries).glob("libstd-*.rlib")):
            pytest.skip("needs Rust with the target wasm32-wasip2")
    shutil.copytree(SOURCES, folder)
    subprocess.run([found, *arguments], cwd=folder, check=True)
    return folder / ("target/wasm32-wasip2/release" if language == "rust" else "") / "plugin.wasm"


class Prices:
    def price(self, product: str):
        return {"tea": 3.0}.get(product)


@pytest.mark.upstream
@pytest.mark.timeout(1800)  # the toolchains take minutes
@pytest.mark.parametrize("language", COMMANDS)
async def test_plugin_is_called_and_calls_its_capability(language, tmp_path):
    async with Node(load_seconds=1200) as node:
        program = await node.load(build(language, tmp_path / "plugin"))
        assert list(program.functions.exports) == ["total", "reverse"]
        for isolation in ("shared", "process"):
            process = await node.spawn(program, capabilities={"prices": Prices()}, isolation=isolation)
            cart = await process.capability()
            assert (
                await cart.total([{"product": "tea", "unit_count": 28}], {"tag": "percent", "value": 50})
                == 42
            )
            with pytest.raises(ValueError, match=r"^no gold$"):
                await cart.total([{"product": "gold", "unit_count": 1}], discount={"tag": "nothing"})
            assert await cart.reverse(bytes(range(256)) * 400) == bytes(range(256))[::-1] * 400
