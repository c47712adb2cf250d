"""The options of kept sandboxes that earlier versions have stored keep their meaning."""

import pytest
from versions import (
    LOOPBACK,
    ROOT,
    NodeProcess,
    checkout_or_skip,
    client_of,
    environment,
    run_source,
    ww,
)

from wetware.errors import LocalError
from wetware.kept.records import SandboxOptions

pytestmark = [pytest.mark.slow, pytest.mark.timeout(900)]

TEMPLATE = 'accounts = "all"\nisolation = "shared"\nenv = { MODE = "template" }\n'
PRINT_MODE = ["python", "-c", "import os; print(os.environ['MODE'], end='')"]
CREATE = """
import asyncio, wetware
async def main():
    async with wetware.connect() as client:
        print((await (await client.reached()).sandboxes.create(env={"MODE": "client"})).id)
asyncio.run(main())
"""
FORK = """
import asyncio, sys, wetware
async def main():
    async with wetware.connect() as client:
        box = (await client.reached()).sandboxes[sys.argv[1]]
        await box.set_timeout("1h")  # rewrites the record
        print((await box.fork()).id)
asyncio.run(main())
"""


def test_true_as_a_duration_is_valid_only_in_a_stored_sandbox():
    options = SandboxOptions.decode(b'{"idle":true}')
    options._check_values()
    with pytest.raises(LocalError, match="invalid idle"):
        options.checked()


@pytest.mark.nightly  # it builds the interpreter of format 9
async def test_template_still_overrides_the_variables_of_a_sandbox_of_format_9(tmp_path):
    old_env, words = environment(checkout_or_skip(9), tmp_path), ["--data", tmp_path / "node", *LOOPBACK]
    (template := tmp_path / "template.toml").write_text(TEMPLATE)
    with NodeProcess(old_env, *words) as node:
        ww(old_env, "template", "set", "default", template)
        earlier = run_source(old_env, CREATE).strip()
        assert node.stop() == 0

    with NodeProcess(environment(ROOT, tmp_path), *words) as node:
        async with client_of(node, tmp_path) as client:
            box = (await client.reached()).sandboxes[earlier]
            assert (await box.commands.run(PRINT_MODE)).stdout == "template"
        assert node.stop() == 0


@pytest.mark.nightly  # it builds the interpreters of formats 11 and 12
async def test_fork_that_format_11_has_made_does_not_show_the_key_of_its_original(tmp_path):
    env_11, env_12 = (environment(checkout_or_skip(version), tmp_path) for version in (11, 12))
    words = ["--data", tmp_path / "node", *LOOPBACK]
    for env in env_11, env_12:
        ww(env, "run", "-", stdin=b"pass")  # builds its interpreter
    with NodeProcess(env_12, *words) as node:
        sandbox = ww(env_12, "sandbox", "create", "--key", "ada").strip()
        assert node.stop() == 0
    with NodeProcess(env_11, *words) as node:
        fork = run_source(env_11, FORK, sandbox).strip()
        assert node.stop() == 0
    with NodeProcess(environment(ROOT, tmp_path), *words) as node:
        async with client_of(node, tmp_path) as client:
            listed = await (await client.reached()).sandboxes.list()
    assert {each.id: each.key for each in listed} == {sandbox: "ada", fork: ""}
