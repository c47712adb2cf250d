"""The guest programs, a node, and the host's end of a channel."""

import textwrap

import pytest
from channel_host import Host
from isolated_node import BOTH_WAYS, NODES


@pytest.fixture(params=BOTH_WAYS)
async def node(request, shared_node):
    async with shared_node(NODES[request.param], runners=2) as running:
        yield running


@pytest.fixture
def run_python(node, tmp_path):
    """Run a program from source, and return its exit reason, stdout and stderr."""

    async def run(source, *args, **options):
        process = await start(source, *args, **options)
        reason = await process.monitor()
        return reason, (await process.stdout.read()).decode(), (await process.stderr.read()).decode()

    async def start(source, *args, **options):
        if isinstance(source, str):
            path = tmp_path / "app.py"
            path.write_text(textwrap.dedent(source))
        else:
            path = tmp_path / "app"
            for name, content in source.items():
                (path / name).parent.mkdir(parents=True, exist_ok=True)
                binary = isinstance(content, bytes)
                (path / name).write_bytes(content if binary else textwrap.dedent(content).encode())
        return await node.spawn(path, args=args, **{"stdout": "capture", "stderr": "capture", **options})

    run.start = start
    return run


@pytest.fixture
def host():
    return Host
