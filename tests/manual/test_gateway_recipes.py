"""The recipes of the guides on the gateway, with the real clients of E2B and SandboxFusion."""

import json
import re

import pytest
from gateways import client_environment
from guests_fixtures import PYTHON_GUESTS
from manual_pages import blocks_at

from wetware.wasm.python.command_files import shell_commands

pytestmark = [*PYTHON_GUESTS, pytest.mark.slow]
needs_shell = pytest.mark.skipif(not shell_commands(), reason="needs the extra `shell`")

# As in tests/gateway, so that both use the same virtual environments.
E2B = "e2b", "e2b==2.68.0", "e2b-code-interpreter==2.11.15"
SANDBOX_FUSION = "sandbox-fusion", "sandbox-fusion==0.3.7"


def start_gateway(reader):
    """Start the gateway, and return the commands that it prints to set the clients' variables."""
    output = reader.start("exec ww gateway").wait_for("SANDBOX_FUSION_ENDPOINT")
    return "".join(re.findall(r"(?m)^export .*\n", output))


def run_client(reader, variables, client, program):
    reader.write("client.py", program)
    return reader.sh(f"{variables}no_proxy='*' {client_environment(*client)} client.py")


@needs_shell
@pytest.mark.recipe("guides/gateway.md", "guides/previews.md#through-the-gateway")
def test_e2b_client_runs_code_and_opens_a_private_port_with_its_token(reader, blocks):
    variables = start_gateway(reader)
    assert run_client(reader, variables, E2B, blocks[0].code) == "a\nb\n 42\n"
    visit = """
import http.client
import time

def status(headers):
    connection = http.client.HTTPConnection("127.0.0.1", 49980)
    connection.request("GET", "/", headers={"Host": box.get_host(8000), **headers})
    return connection.getresponse().status

while (found := status({"E2b-Traffic-Access-Token": box.traffic_access_token})) == 502:
    time.sleep(0.1)
print(found, status({}))
"""
    output = run_client(reader, variables, E2B, blocks[1].code + visit)
    assert re.fullmatch(r"http://8000-\w+\.localhost:49980\n200 403\n", output)


CREATE_THREE = """
from e2b import Sandbox, SandboxException

for _ in range(3):
    try:
        print(Sandbox.create("copy").files.read("/data/a.txt"))
    except SandboxException as error:
        print(error)
"""
READ_ALL = """
from e2b import Sandbox

print([Sandbox.connect(each.sandbox_id).files.read("/data/a.txt") for each in Sandbox.list().next_items()])
"""


def test_policy_limits_a_token_whose_sandboxes_then_move_to_a_cluster(reader):
    [policy] = blocks_at("guides/gateway.md#limit-each-account")
    [move] = blocks_at("guides/gateway-deployment.md#move-to-a-cluster")
    own_entries = policy.code.replace("YOUR_ID", reader.sh("ww whoami --id").strip())
    reader.write("policy.toml", own_entries.partition('[accounts."ACCOUNT')[0])
    gateway = reader.start("exec ww gateway --no-token --policy policy.toml")
    gateway.wait_for("listens at")
    token = json.loads(reader.sh("ww token create trial --json"))
    reader.write("policy.toml", own_entries.replace("ACCOUNT_OF_A_TOKEN", token["account"]))
    gateway.wait_for("reloaded the policy")

    reader.write("data/a.txt", "tea")
    cid = reader.sh("ww blob put data --ns gateway").split()[-1]
    reader.write("copy.toml", f'accounts = "all"\ndirs = {{ "/data" = "{cid}" }}')
    reader.sh("ww template set copy copy.toml")
    url = "http://127.0.0.1:49980"
    variables = f"export E2B_API_KEY={token['token']} E2B_API_URL={url} E2B_SANDBOX_URL={url}\n"
    assert re.fullmatch(r"tea\ntea\n429: .*sandboxes.*\n", run_client(reader, variables, E2B, CREATE_THREE))

    gateway.process.terminate()
    gateway.finish()
    *nodes, start = move.commands.splitlines()
    reader.sh("\n".join(nodes))
    reader.start(f"exec {start}").wait_for("listens at")
    assert run_client(reader, variables, E2B, READ_ALL) == "['tea', 'tea']\n"


@pytest.mark.recipe("guides/grading.md")
def test_sandbox_fusion_client_needs_only_the_printed_variable(reader, blocks):
    assert run_client(reader, start_gateway(reader), SANDBOX_FUSION, blocks[0].code) == "abab\n\n"


@pytest.mark.recipe("guides/previews.md#on-the-internet")
def test_django_settings_accept_a_sandboxs_host_behind_tls(reader, blocks):
    pytest.importorskip("django")
    reader.write("settings.py", blocks[0].code)
    reader.env["DJANGO_SETTINGS_MODULE"] = "settings"
    program = """
        from django.test import RequestFactory

        headers = {"Host": "8000-id.example.net", "X-Forwarded-Proto": "https"}
        print(RequestFactory().get("/", headers=headers).build_absolute_uri())
        """
    assert reader.python(program) == "https://8000-id.example.net/\n"
