"""`/run_code` between an old gateway and a current node, and the reverse for earlier releases."""

import base64
import json

import httpx2
import pytest
from gateways import gateway_process
from versions import LOOPBACK, RELEASES, ROOT, NodeProcess, checkout_or_skip, environment, ww

pytestmark = [pytest.mark.slow, pytest.mark.timeout(900)]

CODE = "print(input(), open('a').read()); open('b', 'w').write('b'); 'x' * 20_000_000"


@pytest.mark.parametrize(
    ("old", "version"),
    [*(("node", each) for each in RELEASES), pytest.param("gateway", 9, marks=pytest.mark.nightly)],
)
def test_script_runs_between_an_old_and_a_current_process(version, old, tmp_path):
    envs = dict.fromkeys(("node", "gateway"), environment(ROOT, tmp_path))
    envs[old] = environment(checkout_or_skip(version), tmp_path)
    (template := tmp_path / "template.toml").write_text('accounts = "all"\nisolation = "shared"\n')
    with NodeProcess(envs["node"], "--data", tmp_path / "node", *LOOPBACK) as node:
        ww(envs["node"], "template", "set", "default", template)
        token = json.loads(ww(envs["node"], "token", "create", "trainer", "--json"))["token"]
        request = {"code": CODE, "language": "python", "stdin": "in", "run_timeout": 250}
        request |= {"memory_limit_MB": 1024, "files": {"a": "YQ=="}, "fetch_files": ["b"]}
        with gateway_process(envs["gateway"], "--peer", node.address) as gateway:
            options = {"headers": {"x-api-key": token}, "timeout": 280, "trust_env": False}
            answer = httpx2.post(f"{gateway.url}/run_code", json=request, **options).json()
    assert answer.get("status") == "Success", answer
    assert (answer["run_result"]["stdout"], base64.b64decode(answer["files"]["b"])) == ("in a\n", b"b")
