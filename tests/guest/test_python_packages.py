"""Popular pure-Python packages from the index, in programs built by `ww build`."""

import textwrap

import pytest
from guests_fixtures import PYTHON_GUESTS
from web_server import WebServer, certificate

from wetware.errors import BrokenError
from wetware.packages.build import build
from wetware.process.reasons import Exited
from wetware.services.http.capability import Http

pytestmark = [*PYTHON_GUESTS, pytest.mark.upstream]

PROGRAMS = {
    "jinja2 pyyaml": (
        """
        import jinja2, yaml
        environment = jinja2.Environment(loader=jinja2.PackageLoader("pages"))
        print(environment.get_template("page.txt").render(yaml.safe_load("{names: [a, b]}")))
        """,
        "a, b",
    ),
    "networkx": (
        """
        import networkx
        print(networkx.shortest_path(networkx.path_graph(5), 0, 4))
        """,
        "[0, 1, 2, 3, 4]",
    ),
    "sympy": (
        """
        import sympy
        x = sympy.Symbol("x")
        print(sympy.integrate(sympy.sin(x) ** 2, x), sympy.solve(x**2 - 2, x))
        """,
        "x/2 - sin(x)*cos(x)/2 [-sqrt(2), sqrt(2)]",
    ),
    "rich docutils": (
        """
        from docutils.core import publish_string
        from rich.console import Console
        from rich.progress import track
        from rich.table import Table
        table = Table("name", box=None)
        table.add_row("[red]value[/]")
        Console().print(table)
        assert sum(track([1, 2], console=Console(stderr=True))) == 3
        print(b"<h1" in publish_string("Title\\n=====\\n\\ntext", writer="html5"))
        """,
        " name  \n value \nTrue",
    ),
    "attrs python-dateutil tzdata": (
        """
        import attrs
        from dateutil import parser, tz
        @attrs.define
        class Point:
            x: int = 1
        print(Point(), parser.parse("5 Jan 2020 10:00"), tz.gettz("Europe/Berlin") is not None)
        """,
        "Point(x=1) 2020-01-05 10:00:00 True",
    ),
    "flask": (
        """
        import flask
        app = flask.Flask(__name__)
        app.secret_key = "key"
        @app.get("/<name>")
        def page(name):
            flask.session["name"] = name
            return flask.render_template_string("hello {{ name }}", name=name)
        answer = app.test_client().get("/<you>")
        print(answer.text, "session=" in answer.headers["Set-Cookie"])
        """,
        "hello &lt;you&gt; True",
    ),
    "requests httpx": (
        """
        import httpx, requests
        print(requests.Request("GET", "http://example.com/a", params={"b": "c d"}).prepare().url)
        answers = httpx.MockTransport(lambda request: httpx.Response(200, json=[1]))
        with httpx.Client(transport=answers) as client:
            print(client.get("https://example.com").json())
        """,
        "http://example.com/a?b=c+d\n[1]",
    ),
    "click": (
        """
        import click
        from click.testing import CliRunner
        @click.command()
        @click.option("--count", default=1)
        def main(count):
            with click.progressbar(range(count)) as steps:
                click.echo(sum(steps))
        print(CliRunner().invoke(main, ["--count", "4"]).output.split()[-1])
        """,
        "6",
    ),
    "trio anyio httpx": (
        """
        import anyio, anyio.abc, asyncio, httpx, trio
        from threading import get_ident
        async def answer(stream):
            async with stream:
                await stream.receive()
                await stream.send(b"HTTP/1.1 200 OK\\r\\ncontent-length: 1\\r\\n\\r\\n7")
        async def main():
            listener = await anyio.create_tcp_listener(local_host="127.0.0.1", local_port=8000)
            async with listener, anyio.create_task_group() as tasks, httpx.AsyncClient() as client:
                tasks.start_soon(listener.serve, answer)
                text = (await client.get("http://localhost:8000")).text
                with anyio.move_on_after(0.01):
                    await anyio.sleep_forever()
                tasks.cancel_scope.cancel()
            assert (await anyio.run_process(["python", "-c", "print(1)"])).stdout == b"1\\n"
            return await anyio.to_thread.run_sync(int, text)
        async def stays_inline():
            assert await asyncio.to_thread(get_ident) != get_ident()
            assert await anyio.to_thread.run_sync(get_ident) == get_ident()
        asyncio.run(stays_inline())
        print(trio.run(main), anyio.run(main, backend="asyncio"))
        """,
        "7 7",
    ),
    "pydantic": (
        """
        import pydantic
        class Point(pydantic.BaseModel):
            x: int
        print(Point(x="3").x)
        """,
        "3",
    ),
}


@pytest.mark.parametrize("packages", PROGRAMS)
async def test_popular_package_imports_and_runs(node, tmp_path, packages):
    source, said = PROGRAMS[packages]
    app = tmp_path / "app"
    (app / "pages" / "templates").mkdir(parents=True)
    (app / "pages" / "__init__.py").touch()
    (app / "pages" / "templates" / "page.txt").write_text("{{ names | join(', ') }}")
    (app / "__main__.py").write_text(textwrap.dedent(source))
    (app / "requirements.txt").write_text(packages.replace(" ", "\n"))
    try:
        content = build(app).content
    except BrokenError as error:
        pytest.skip(str(error))  # no network
    process = await node.spawn(await node.load(content), stdout="capture", stderr="capture")
    reason = await process.monitor()
    problems = (await process.stderr.read()).decode()
    assert reason == Exited(0), problems
    assert (await process.stdout.read()).decode() == f"{said}\n"


async def test_http_clients_support_https(node, tmp_path):
    """Each wraps sockets differently: urllib3 wraps the socket, and anyio and asyncio wrap its data."""
    app = tmp_path / "app"
    app.mkdir()
    (app / "requirements.txt").write_text("aiohttp\nhttpx\nrequests\n")
    (app / "__main__.py").write_text(
        textwrap.dedent(
            """
            import asyncio, aiohttp, httpx, requests
            url = "https://secure.test/"
            with requests.Session() as session:
                print([session.get(url).text for _ in range(2)], httpx.get(url).text)
            async def main():
                async with httpx.AsyncClient() as client:
                    print((await client.get(url)).text)
                async with aiohttp.ClientSession() as session, session.get(url) as answer:
                    print(await answer.text())
            asyncio.run(main())
            """
        )
    )
    try:
        content = build(app).content
    except BrokenError as error:
        pytest.skip(str(error))  # no network
    serves, trusts = certificate(tmp_path, "secure.test")
    async with WebServer({"/": "hello"}, tls=serves) as secure:
        http = Http(f"secure.test={secure.at}", tls=trusts)
        program = await node.load(content)
        process = await node.spawn(program, http=http, stdout="capture", stderr="capture")
        reason = await process.monitor()
    problems = (await process.stderr.read()).decode()
    assert reason == Exited(0), problems
    assert (await process.stdout.read()).decode() == "['hello', 'hello'] hello\nhello\nhello\n"
