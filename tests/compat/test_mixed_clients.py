"""A client or a gateway of the previous release works with a current node, and the reverse."""

import base64
import contextlib
import json

import httpx2
import pytest
from gateways import gateway_process
from guests_fixtures import PYTHON_GUESTS
from versions import (
    LOOPBACK,
    PREVIOUS_RELEASE,
    ROOT,
    NodeProcess,
    checkout_or_skip,
    environment,
    run_program,
    ww,
)

pytestmark = [*PYTHON_GUESTS, pytest.mark.slow, pytest.mark.timeout(900)]

CODE = "print(input(), open('a').read()); open('b', 'w').write('b'); 'x' * 20_000_000"


@pytest.fixture(scope="module", params=["old node", "old client"])
def sides(request, tmp_path_factory):
    """Provide a running node of one release, and the environment of a client of the other."""
    folder = tmp_path_factory.mktemp("sides")
    old, new = (environment(tree, folder) for tree in (checkout_or_skip(PREVIOUS_RELEASE), ROOT))
    node_env, client_env = (old, new) if request.param == "old node" else (new, old)
    ww(node_env, "run", "-", stdin=b"pass")  # builds its interpreter
    with NodeProcess(node_env, "--data", folder / "node", *LOOPBACK) as node:
        yield node, client_env


def test_modes_actions_and_variables_of_guests_work_between_releases(sides):
    _, client = sides
    assert run_program(client, "control_guests.py") == "done\n"


def test_refusals_keep_their_classes_between_releases(sides, tmp_path):
    node, client = sides
    with contextlib.ExitStack() as stack:
        if (
            client["PYTHONPATH"]
            != (shared := environment(ROOT, tmp_path, WW_ISOLATION="shared"))["PYTHONPATH"]
        ):
            # Only shared mode refuses an absent import, and the earlier client cannot ask for that mode.
            node = stack.enter_context(NodeProcess(shared, "--data", tmp_path / "node", *LOOPBACK))
            client = environment(checkout_or_skip(PREVIOUS_RELEASE), tmp_path)
        messages = json.loads(run_program(client, "errors.py", node.address))
    assert len(messages) == 4
    assert "wetware|" not in str(messages)


def test_actors_durable_actors_and_functions_keep_their_values_between_releases(sides):
    _, client = sides
    assert json.loads(run_program(client, "call_actors.py")) == {
        "total": "Decimal('23.90')",
        "large calls": ["abcdef"] * 4,
        "durable": "[2, Line(price=Decimal('2'), status=<Status.OPEN: 1>)]",
        "events": ["(1, Line(price=Decimal('1.10'), status=<Status.PAID: 2>))"],
        "function": ["tea", 7],
    }


@pytest.mark.nightly
def test_large_bytes_travel_both_ways_between_releases(sides):
    _, client = sides
    assert run_program(client, "large_bytes.py") == "done\n"


def test_values_are_those_that_the_release_of_the_client_gives_by_default(sides, request):
    _, client = sides
    number = "Decimal('9.80')"
    wanted = "'4.904.90'" if request.node.callspec.id == "old client" else number
    assert json.loads(run_program(client, "default_values.py")) == [wanted, wanted, wanted, number]


def test_gateway_runs_a_script_on_a_node_of_the_other_release(sides, tmp_path):
    node, client = sides
    (template := tmp_path / "template.toml").write_text('accounts = "all"\nisolation = "shared"\n')
    ww(client, "template", "set", "default", template)
    token = json.loads(ww(client, "token", "create", "trainer", "--json"))["token"]
    request = {"code": CODE, "language": "python", "stdin": "in", "run_timeout": 250}
    request |= {"memory_limit_MB": 1024, "files": {"a": "YQ=="}, "fetch_files": ["b"]}
    with gateway_process(client, "--peer", node.address) as gateway:
        options = {"headers": {"x-api-key": token}, "timeout": 280, "trust_env": False}
        answer = httpx2.post(f"{gateway.url}/run_code", json=request, **options).json()
    assert answer.get("status") == "Success", answer
    assert (answer["run_result"]["stdout"], base64.b64decode(answer["files"]["b"])) == ("in a\n", b"b")


def test_old_node_refuses_the_write_of_a_former_holder_whose_block_then_raises(tmp_path):
    old, new = (environment(tree, tmp_path) for tree in (checkout_or_skip(PREVIOUS_RELEASE), ROOT))
    with NodeProcess(old, "--data", tmp_path / "node", *LOOPBACK) as node:
        assert run_program(new, "lose_a_lock.py", node.address) == "lost held\n" * 2
