"""The options of kept sandboxes in a data directory that an earlier and the current version open in turn."""

import pytest
from versions import (
    LOOPBACK,
    ROOT,
    NodeProcess,
    checkout_or_skip,
    client_of,
    environment,
    formats,
    ww,
)

from wetware.errors import WetwareError

pytestmark = [pytest.mark.slow, pytest.mark.timeout(900)]

TEMPLATE = 'accounts = "all"\nisolation = "shared"\nenv = { MODE = "template" }\n'
PRINT_MODE = ["python", "-c", "import os; print(os.environ['MODE'], end='')"]


@pytest.mark.parametrize("version", formats(first=9, last=9))
async def test_old_node_cannot_start_a_sandbox_without_internet(version, tmp_path):
    old_env, new_env = environment(checkout_or_skip(version), tmp_path), environment(ROOT, tmp_path)
    words, env = ["--data", tmp_path / "node", *LOOPBACK], {"MODE": "client"}
    (template := tmp_path / "template.toml").write_text(TEMPLATE)
    with NodeProcess(new_env, *words) as node:
        ww(new_env, "template", "set", "default", template)
        async with client_of(node, tmp_path) as client:
            sandboxes = (await client.reached()).sandboxes
            offline = await sandboxes.create(internet=False, env=env)
            await sandboxes[offline.id].files.write("f", "kept")
        assert node.stop() == 0

    with NodeProcess(old_env, *words) as node:
        async with client_of(node, tmp_path) as client:
            sandboxes = (await client.reached()).sandboxes
            box = sandboxes[offline.id]
            await box.set_timeout("1h")  # the old node rewrites the record
            for request in box.run("1"), box.files.read("f"), box.fork(), sandboxes.create(internet=False):
                with pytest.raises(WetwareError, match="without internet, which needs a newer node"):
                    await request
        assert node.stop() == 0

    with NodeProcess(new_env, *words) as node:
        async with client_of(node, tmp_path) as client:
            sandboxes = (await client.reached()).sandboxes
            box = sandboxes[offline.id]
            assert (await box.files.read("f"), (await box.info()).internet) == (b"kept", False)
            assert (await box.commands.run(PRINT_MODE)).stdout == "client"
        assert node.stop() == 0


@pytest.mark.nightly  # it builds the interpreter of format 9
async def test_template_still_overrides_the_variables_of_a_sandbox_of_format_9(tmp_path):
    old_env, words = environment(checkout_or_skip(9), tmp_path), ["--data", tmp_path / "node", *LOOPBACK]
    (template := tmp_path / "template.toml").write_text(TEMPLATE)
    with NodeProcess(old_env, *words) as node:
        ww(old_env, "template", "set", "default", template)
        async with client_of(node, tmp_path) as client:
            earlier = await (await client.reached()).sandboxes.create(env={"MODE": "client"})
        assert node.stop() == 0

    with NodeProcess(environment(ROOT, tmp_path), *words) as node:
        async with client_of(node, tmp_path) as client:
            box = (await client.reached()).sandboxes[earlier.id]
            assert (await box.commands.run(PRINT_MODE)).stdout == "template"
        assert node.stop() == 0


async def test_format_11_preserves_a_key_and_its_fork_does_not_show_it(tmp_path):
    old_env, new_env = environment(checkout_or_skip(11), tmp_path), environment(ROOT, tmp_path)
    words = ["--data", tmp_path / "node", *LOOPBACK]
    ww(old_env, "run", "-", stdin=b"pass")  # builds its interpreter
    with NodeProcess(new_env, *words) as node:
        sandbox = ww(new_env, "sandbox", "create", "--key", "ada").strip()
        assert node.stop() == 0
    with NodeProcess(old_env, *words) as node:
        async with client_of(node, tmp_path) as client:
            box = (await client.reached()).sandboxes[sandbox]
            await box.set_timeout("1h")  # rewrites the record
            fork = await box.fork()
        assert node.stop() == 0
    with NodeProcess(new_env, *words) as node:
        async with client_of(node, tmp_path) as client:
            listed = await (await client.reached()).sandboxes.list()
    assert {each.id: each.key for each in listed} == {sandbox: "ada", fork.id: ""}
