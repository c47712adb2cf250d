"""The manifests, units and nginx configuration of `deploy/` work as they are shipped."""

import contextlib
import json
import re
import shlex
import shutil
import sys
from pathlib import Path

import httpx2
import pytest
from certificates import make_certificate
from deployments import DEPLOY, NAMESPACE, ROOT, Machine, image_variables, manifest, private_site
from etcd_server import ETCD, HAS_ETCD
from port_servers import SCRIPTED
from s3_servers import FakeS3, s3_environment

pytestmark = pytest.mark.slow

NGINX = shutil.which("nginx")
SANDBOX_IMAGE_ARGUMENTS = json.loads((DEPLOY / "Containerfile.sandbox").read_text().partition("\nCMD ")[2])
VERDICTS = ["Success", "Failed"]
"""Those of an embedded node for 400 MiB, under limits of 1024 and 300 MB."""
GRADER = """
import json, sys, urllib.request
url, token = sys.argv[1:]
for limit in 1024, 300:
    run = {"code": "bytes(400 << 20)", "language": "python", "memory_limit_MB": limit, "run_timeout": 200}
    headers = {"x-api-key": token, "content-type": "application/json"}
    request = urllib.request.Request(f"{url}/run_code", json.dumps(run).encode(), headers)
    print(json.load(urllib.request.urlopen(request))["status"])
"""
NGINX_MAIN = """
daemon off; master_process off; user root; pid /tmp/pid; error_log stderr; events {}
http {
    access_log off; client_body_temp_path /tmp; proxy_temp_path /tmp;
    fastcgi_temp_path /tmp; scgi_temp_path /tmp; uwsgi_temp_path /tmp;
    include /etc/nginx/conf.d/*.conf;
}
"""


@pytest.fixture
async def site(tmp_path):
    async with private_site(tmp_path) as running:
        yield running


@pytest.fixture
async def operator(site):
    """A machine with the cluster key, which is also in Kubernetes' secret."""
    machine = Machine(site, "operator")
    machine.mounts = {"/own": machine.volume("own")}
    machine.env = {"WW_DATA": "/own/data", "WW_RUNTIME": "/own/run", "WW_TIMEOUT": "200s"}
    await machine.run("ww", "cluster", "key", "create")
    site.secrets["wetware-key"] = {"cluster.key": await machine.run("ww", "cluster", "key", "show")}
    return machine


async def verdicts(client, url, token):
    return (await client.run(sys.executable, "-c", GRADER, url, token)).split()


async def create_token(operator, *words):
    command = "ww", "token", "create", "backend", "--json", "--peer=dns:wetware:7000"
    return json.loads(await operator.run(*command, *words))["token"]


async def run_as_in_guide(machine, page):
    """Run a guide's command for the user of a service, with only its variables."""
    command = re.search(r"# sudo -u wetware (.*)", (ROOT / "docs/guides" / page).read_text())[1]
    machine.env = {"WW_TIMEOUT": "200s"}
    return json.loads(await machine.run(*shlex.split(command), "--json"))


@pytest.mark.nightly
async def test_gateway_of_the_manifests_answers_under_the_names_of_its_service(site, operator):
    await site.apply("kubernetes.yaml")
    [gateway] = await site.apply("kubernetes-gateway.yaml", replicas=1)
    token = await create_token(operator)
    assert await verdicts(operator, "http://wetware-gateway", token) == VERDICTS
    for host, status in {
        f"wetware-gateway.{NAMESPACE}": 200,
        f"wetware-gateway.{NAMESPACE}.svc.cluster.local": 200,
        "api.example.net": 200,
        gateway.address: 200,
        "wetware-gateway.other": 403,
    }.items():
        headers = {"host": host, "x-api-key": token}
        response = await site.http.get(f"http://{gateway.address}/v1/ping", headers=headers)
        assert response.status_code == status, host
    metrics = (await site.http.get(f"http://{gateway.address}:9100/metrics")).text
    names = re.compile(r"wetware_gateway_\w+").findall
    assert set(names((DEPLOY / "alerts.yaml").read_text())) <= set(names(metrics))
    assert "wetware_info" in metrics  # so WetwareNodeDown covers gateways


@pytest.mark.nightly
@pytest.mark.skipif(not HAS_ETCD, reason="needs etcd")
async def test_disposable_nodes_serve_the_gateway_under_the_policy_of_the_guide(site, operator):
    pytest.importorskip("obstore")
    script = re.search(r"(?s)```sh run\n(.*?)```", (ROOT / "docs/guides/buckets.md").read_text())[1]
    made = Path((await operator.run("sh", "-ec", f"{script}cp operator/account.key $WW_DATA; pwd")).strip())
    folder = operator.volume("tmp") / made.name
    site.config_maps["wetware-policy"] = {"policy.toml": (folder / "policy.toml").read_text()}
    site.secrets["wetware-nodes"] = {each.name: each.read_text() for each in (folder / "nodes").iterdir()}
    site.secrets["wetware-gateway"] = {"account.key": (folder / "gateway/account.key").read_text()}
    site.secrets["wetware-bucket"] = s3_environment(f"http://{site.desk.address}:9000")

    url = f"http://{site.desk.address}:2379"
    urls = f"--listen-client-urls={url}", f"--advertise-client-urls={url}"
    site.start("etcd", [*site.desk.prefix, ETCD, "--data-dir", folder / "etcd", "--unsafe-no-fsync", *urls])
    site.add_names(site.desk.address, "etcd-0.etcd", "etcd-1.etcd", "etcd-2.etcd")
    await site.until_ok(f"{url}/health")
    s3, name = FakeS3(["my-bucket"]), "kubernetes-disposable.yaml"
    async with s3.serving(site.desk.address, 9000):
        await site.apply(name, manifest(name)["HorizontalPodAutoscaler"]["spec"]["minReplicas"])
        await site.apply("kubernetes-gateway.yaml", replicas=1)
        token = await create_token(
            operator, "--account", (await operator.run("ww", "whoami", "--id")).strip()
        )
        assert await verdicts(operator, "http://wetware-gateway", token) == VERDICTS


async def test_unit_of_a_node_starts_and_stops(site):
    server = Machine(site, "server")
    await server.start_unit("wetware.service")
    assert len((await run_as_in_guide(server, "nodes.md"))["nodes"]) == 1
    await site.stop("wetware.service")


@pytest.mark.skipif(not NGINX, reason="needs nginx")
async def test_unit_of_the_gateway_streams_uploads_and_refuses_behind_nginx(site):
    server = Machine(site, "server")
    await server.start_unit("wetware-gateway.service")
    assert "E2B_API_KEY" not in site.log("wetware-gateway.service")
    token = (await run_as_in_guide(server, "gateway-deployment.md"))["token"]
    for name, pem in zip(("chain", "key"), make_certificate("*.example.net"), strict=True):
        server.write(f"/etc/nginx/wetware/{name}.pem", pem.decode())
    server.write("/etc/nginx/conf.d/wetware.conf", (DEPLOY / "nginx.conf").read_text())
    server.write("/etc/nginx/nginx.conf", NGINX_MAIN)
    server.shared.append(Path(NGINX).parents[1])
    nginx = NGINX, "-e", "stderr", "-c", "/etc/nginx/nginx.conf"
    site.start("nginx", server.command(*nginx, capabilities="-all,+net_bind_service"))
    url, http = f"https://{server.address}", site.http
    await site.until_ok(f"{url}/health")
    site.add_names(server.address, api := "api.example.net")
    server.env = {"SSL_CERT_FILE": "/etc/nginx/wetware/chain.pem"}
    assert await verdicts(server, f"https://{api}", token) == VERDICTS

    http.headers = {"host": api, "x-api-key": token}
    sandbox = (await http.post(f"{url}/sandboxes", json={"timeout": 3000})).json()["sandboxID"]
    http.headers["host"] = f"49983-{sandbox}.example.net"
    file, content = f"{url}/files?path=large", bytes(12 << 20)
    http.headers["content-type"] = "application/octet-stream"
    assert (await http.post(file, content=content)).status_code == 200
    assert len((await http.get(file)).content) == len(content)
    for _ in range(3):
        assert (await http.post(file, content=content, headers={"x-api-key": "wrong"})).json()["code"] == 401
        assert (await http.post(f"{url}/execute", content=content)).json()["code"] == 413

    start = (
        f"import subprocess; subprocess.Popen(['python', '-c', {SCRIPTED!r}], stdout=-1).stdout.readline()"
    )
    await http.post(f"{url}/execute", json={"code": start})
    traffic = (await http.get(f"{url}/sandboxes/{sandbox}", headers={"host": api})).json()[
        "trafficAccessToken"
    ]
    page = {"host": f"8000-{sandbox}.example.net", "e2b-traffic-access-token": traffic}
    seen = (await http.get(url, headers={**page, "x-forwarded-for": "forged"})).text
    assert ("x-forwarded-proto: https" in seen, "forged" in seen, token in seen) == (True, False, False)
    async with (
        http.stream("GET", f"{url}/hold", headers=page) as response,
        contextlib.aclosing(response.aiter_raw()) as parts,
    ):
        assert await anext(parts) == b"first"
    upgrade = {**page, "connection": "upgrade", "upgrade": "websocket"}
    async with http.stream("GET", f"{url}/socket", headers=upgrade) as response:
        stream, seen = response.extensions["network_stream"], b""
        await stream.write(b" again")
        while seen != b"hello again":
            seen += await stream.read(100) or pytest.fail(f"the WebSocket has ended after {seen}")

    code = "import time; print('first', flush=True); time.sleep(3000)"
    async with (
        http.stream("POST", f"{url}/execute", json={"code": code}) as response,
        contextlib.aclosing(response.aiter_lines()) as lines,
    ):
        while "first" not in await anext(lines):
            pass
        assert (await http.delete(f"{url}/sandboxes/{sandbox}", headers={"host": api})).is_success
        with pytest.raises(httpx2.RemoteProtocolError):  # so the code was still running
            _ = [line async for line in lines]
    await site.stop("wetware-gateway.service")


@pytest.mark.parametrize("more", [[], pytest.param(["--processes=2"], marks=pytest.mark.nightly)])
async def test_container_prints_a_new_token_and_addresses_that_work_on_its_host(site, more):
    container, tokens = Machine(site, "container"), []
    container.env, container.mounts = image_variables(), {"/data": container.volume("data")}

    async def status(token, host="127.0.0.1:49980", address=container.address):  # as after port forwarding
        headers = {"host": host, "x-api-key": token}
        return (await site.http.get(f"http://{address}:49980/v1/ping", headers=headers)).status_code

    for expected in [200], [401, 200]:
        site.start("gateway", container.command("ww", *SANDBOX_IMAGE_ARGUMENTS, *more))
        while "ENDPOINT=" not in site.log("gateway"):
            await site.pause()
        printed = dict(re.findall(r"export (\w+)=(.*)", site.log("gateway")))
        assert printed["E2B_API_URL"] == printed["E2B_SANDBOX_URL"] == "http://127.0.0.1:49980"
        tokens.append(printed["E2B_API_KEY"])
        assert [await status(each) for each in tokens] == expected
        assert await status(tokens[-1], host="other.test") == 403
        with container.host.entered():
            assert await status(tokens[-1], address="[::1]") == 200
        await site.stop("gateway")
