"""The tutorials that build a distributed program: the crawler, and the application in three languages."""

import json
import re
import shutil

import pytest
from guests_fixtures import PYTHON_GUESTS
from manual_pages import ROOT, blocks_at

pytestmark = [*PYTHON_GUESTS, pytest.mark.slow]

# Its first page links to 20 others. Those are held until the file `release` exists.
HELD_SITE = """
import http.server, itertools, os, time

counter = itertools.count(1)

class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        links = [f"/{n}" for n in range(20)] if self.path == "/" else ["/"]
        if self.path != "/":
            os.write(1, f"holding {next(counter)}\\n".encode())
            while not os.path.exists("release"):
                time.sleep(0.02)
        self.send_response(200)
        self.end_headers()
        self.wfile.write("".join(f'<a href="{link}">' for link in links).encode())

class Server(http.server.ThreadingHTTPServer):
    request_queue_size = 64

server = Server(("127.0.0.1", 8080), Handler)
print("serving")
server.serve_forever()
"""


@pytest.mark.timeout(400)  # the first Python guest builds the interpreter
@pytest.mark.recipe("tutorials/tutorial.md")
def test_crawler_fetches_the_site_and_survives_a_killed_worker_and_node(reader, blocks):
    shell = [block.code for block in blocks_at("tutorials/tutorial.md") if block.language == "sh"]
    setup, without_grant, with_grant, crawl = shell
    (reader.folder / "examples").symlink_to(ROOT / "examples")
    reader.write("worker.py", blocks[0].code)
    reader.write("coordinator.py", blocks[1].code)
    site = reader.start(setup.splitlines()[-1].removesuffix("&"))
    site.wait_for("serving")

    refused = reader.sh(without_grant)
    assert re.fullmatch(r"http://www.site.test/: .+ Permission denied>\n0 links\n", refused)
    assert re.fullmatch(r"[1-9]\d* links\n", reader.sh(with_grant))
    assert re.search(r"(?m)^200 pages with \d+ links; 8 workers are left$", reader.sh(crawl))
    site.kill()

    reader.write("held_site.py", HELD_SITE)
    site = reader.start("exec python held_site.py")
    site.wait_for("serving")
    third = reader.start(f"exec {crawl.splitlines()[0].replace('--detach', '--json')}")
    started = json.loads(third.wait_for('"started"').splitlines()[0])
    reader.sh(f"until [ $(ww ls --json --peer {started['address']} | grep -c '\"peer\"') = 3 ]; do :; done")
    crawling = reader.start(f"WW_PEERS={started['address']} {crawl.splitlines()[-1]}")
    site.wait_for("holding 12")
    workers = reader.sh("ww ps -q --filter name=Worker").split()
    elsewhere = next(each for each in workers if each.partition("@")[2] not in started["peer"])
    reader.sh(f"ww kill {elsewhere}")
    third.kill()  # with four workers; the coordinator is logged in to it
    (reader.folder / "release").touch()
    assert re.search(r"(?m)^21 pages with \d+ links; 7 workers are left$", crawling.finish())


PYTHON_WORKER = """
import asyncio

from collatz_capnp import Item, Results

from wetware import Channel
from wetware.guest import connect
from wetware.schema.channel_capnp import Chan

def steps(number):
    return 0 if number == 1 else 1 + steps(3 * number + 1 if number % 2 else number // 2)

async def main():
    async with connect() as host:
        results = host.capability("results", Results)

        async def record(item):
            await results.record(number=item.number, steps=steps(item.number))

        await Channel(host.capability("items", Chan), Item).process_each(record)

asyncio.run(main())
"""


@pytest.mark.recipe("tutorials/distributed-application.md")
def test_collatz_supervisor_feeds_its_workers_and_saves_their_results(reader, blocks):
    """Python stands in for both workers. `test_collatz_example.py` builds the real ones."""
    example = ROOT / "examples" / "collatz"
    shutil.copy(example / "collatz.capnp", reader.folder)
    for name in ("supervisor/__main__.py", "supervisor/progress.py"):
        reader.write(name, (example / name).read_text())
    reader.write("app.toml", (example / "app.toml").read_text().replace("100000", "30"))
    reader.write("worker/__main__.py", PYTHON_WORKER)
    reader.sh("""
        ww build worker --schema collatz.capnp
        cp worker.pyz supervisor/go.wasm
        cp worker.pyz supervisor/rust.wasm
        ww build supervisor --schema collatz.capnp -o supervisor.pyz
        ww start --detach --data anna
        ww apply app.toml
    """)
    assert reader.sh("until ww kv get collatz/27; do sleep 0.1; done").strip() == "111"
