"""The guides on writing, spawning, serving and testing guests, and on schemas and plug-ins."""

import re
import shlex
import shutil
import subprocess

import pytest
from guests_fixtures import PYTHON_GUESTS
from manual_pages import DOCS, ROOT, blocks_at

pytestmark = [*PYTHON_GUESTS, pytest.mark.slow]


def first_block(link, language):
    return next(block for block in blocks_at(link) if block.language == language)


SHOP = """
import asyncio

import wetware

class Shop:
    def email(self, to):
        return f"sent to {to}"

async def main():
    async with wetware.Node() as node:
        process = await node.spawn("mail.py", capabilities={"shop": Shop()})
        assert await process.wait() == 0

asyncio.run(main())
"""


@pytest.mark.recipe("guides/guests.md")
def test_guest_reads_its_data_calls_a_granted_object_and_starts_an_actor(reader, blocks):
    for name, block in zip(("app/__main__.py", "mail.py", "parent.py"), blocks, strict=True):
        reader.write(name, block.code)
    reader.write("app/settings.json", '{"colour": "green"}')
    assert reader.sh("ww run app/; ww build app/ >/dev/null; ww run app.pyz") == "green\ngreen\n"
    assert reader.python(SHOP) == "sent to ada@site.test\n"
    assert reader.sh("ww run --grant executor parent.py") == "49\n"


MEMBRANE = """
import asyncio

import wetware

async def main():
    async with wetware.Node() as node:
        store = node.cap_store.capability
        BLOCK
        try:
            await front.get(id="greeting")
        except wetware.WetwareError as error:
            print(error)

asyncio.run(main())
"""


@pytest.mark.recipe("guides/python.md")
def test_revoked_membrane_fails_the_calls_of_the_guest(reader, blocks):
    shutil.copy(ROOT / "examples/python/embedding/guest.py", reader.folder)
    assert "revoked" in reader.python(blocks[0].inside(MEMBRANE))


@pytest.mark.recipe("guides/schemas.md")
def test_python_guest_implements_and_calls_a_generated_interface(reader, blocks):
    reader.write("work.capnp", first_block("guides/schemas.md", "capnp").code)
    reader.write("supervisor/__main__.py", blocks[0].code)
    console = first_block("guides/schemas.md#implement-an-interface", "console")
    assert reader.sh(console.commands).endswith("\n42\n")


@pytest.mark.skipif(not shutil.which("curl"), reason="needs curl")
@pytest.mark.recipe("guides/serving.md")
def test_starlette_application_is_built_and_served(reader, blocks):
    reader.allow_index()
    reader.write("app.py", blocks[0].code)
    build, serve, request = first_block("guides/serving.md#use-a-framework", "console").commands.splitlines()
    reader.sh(build)
    reader.start(serve).wait_for("serving at")
    assert reader.sh(request) == '{"hello":"ada"}'


@pytest.mark.recipe("guides/testing.md")
def test_printed_tests_pass(reader, blocks):
    reader.write("test_shop.py", "\n\n".join(block.code for block in blocks))
    assert "5 passed" in reader.sh("python -m pytest -q test_shop.py")


CART = """
import prices from "shop:plugin/prices";

export const cart = {
  total(lines) {
    let sum = 0;
    for (const line of lines) {
      const price = prices.price(line.product);
      if (price == null) throw `no ${line.product}`;
      sum += price * line.unitCount;
    }
    return sum;
  },
};
"""
PASSING_ON = """
import asyncio

import wetware

class Prices:
    def price(self, product):
        return 3.0

async def main():
    async with wetware.connect() as client:
        node = await client.reached()
        process = await node.spawn("plugin.wasm", capabilities={"prices": Prices()})
        cart = await process.capability(wetware.Exports)
        BLOCK

asyncio.run(main())
"""


def install_quickjs(reader):
    """Run the page's `npm install` outside the reader's network, and return the command after it."""
    if not shutil.which("npm"):
        pytest.skip("needs npm (conda-forge: nodejs)")
    install, build = first_block("guides/plugins.md#evaluate-javascript", "console").commands.splitlines()
    command = [*shlex.split(install), "--prefix", reader.folder, "--no-audit", "--prefer-offline"]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    if re.search(r"ENOTFOUND|EAI_AGAIN|ECONNREFUSED|ENETUNREACH", done.stderr):
        pytest.skip("npm's registry is unreachable")
    assert done.returncode == 0, done.stderr
    return build


@pytest.mark.recipe("guides/plugins.md#call-it", "guides/plugins.md#pass-it-on")
def test_plugin_is_called_on_a_node_and_granted_to_a_sandbox(reader, blocks):
    install_quickjs(reader)
    reader.write("plugin.wit", first_block("guides/plugins.md", "text").code)
    reader.write("plugin.js", CART)
    [build] = re.findall(r"`(componentize-qjs .*?)`", (DOCS / "guides/plugins.md").read_text())
    reader.sh(f"npx {build}; ww start --detach")
    assert reader.python(blocks[0].code) == "42.0\nno gold\n"
    assert reader.python(blocks[1].inside(PASSING_ON)) == "6.0\n"


@pytest.mark.recipe("guides/plugins.md#evaluate-javascript")
def test_javascript_keeps_its_variables_calls_the_host_and_lacks_the_apis_of_node(reader, blocks):
    build = install_quickjs(reader)
    reader.write("js.wit", first_block("guides/plugins.md#evaluate-javascript", "text").code)
    reader.write("eval.js", first_block("guides/plugins.md#evaluate-javascript", "js").code)
    reader.sh(build)
    assert reader.python(blocks[0].code) == "42\nReferenceError: require is not defined\n"
    missing = "[typeof console, typeof fetch, typeof URL, typeof Intl, typeof setTimeout].join()"
    program = blocks[0].code.replace("count * tools.price('tea')", missing)
    assert reader.python(program).startswith('"undefined,undefined,undefined,undefined,undefined"\n')
