"""The routes for Traefik: who may read them, what a tenant can influence, and updates behind a real one."""

import asyncio
import contextlib
import json
import math
import re
import shutil
import socket
import time
from dataclasses import replace
from http.client import HTTPConnection
from types import SimpleNamespace

import pytest
from ports import reserve_port
from tenant_cluster import TenantCluster

from wetware.admin.http_server import Request
from wetware.admin.traefik import TraefikProvider, TraefikSettings
from wetware.base.system.secret_files import write_private
from wetware.cluster.core.policy import Policy
from wetware.cluster.net.addresses import Address
from wetware.errors import LocalError, WetwareError
from wetware.serving.routed_addresses import STALE_ROUTE_SECONDS
from wetware.testing.cluster import LocalCluster
from wetware.work.core.records import RecordKey
from wetware.work.core.replicas import Replica
from wetware.work.endpoints import Endpoint, dns_label, endpoint_of, local_network

TOKEN = "0123456789abcdef"
SETTINGS = TraefikSettings(TOKEN.encode(), "apps.test")
POLL = Request("GET", "/traefik", "", {"authorization": f"Bearer {TOKEN}"}, b"", from_loopback=True)
WAIT_SECONDS = 300
APP = """
import os
async def app(scope, receive, send):
    if scope["type"] == "http":
        await send({"type": "http.response.start", "status": 200, "headers": []})
        await send({"type": "http.response.body", "body": os.environ.get("RELEASE", "").encode()})
"""


@pytest.fixture
def app(tmp_path):
    (tmp_path / "app.py").write_text(APP)
    return tmp_path / "app.py"


async def routes(provider, request=POLL):
    http = json.loads((await provider.respond(request)).body).get("http", {})
    return {
        router["rule"]: [
            each["url"] for each in http["services"][router["service"]]["loadBalancer"]["servers"]
        ]
        for router in http.get("routers", {}).values()
    }


async def test_tenant_can_neither_claim_a_route_nor_forge_an_address(tmp_path, app, monkeypatch):
    monkeypatch.setattr("wetware.work.node.replica_runner.BALANCING_DELAY_SECONDS", 0.01)
    grant = 'grant = ["tenant", "serve"]'
    cluster = TenantCluster(tmp_path, 1, {"ada": grant, "bob": grant})
    async with asyncio.timeout(WAIT_SECONDS), cluster.stack:
        await cluster.start(serve="127.0.0.1:*")
        provider = TraefikProvider(SETTINGS, cluster.nodes[0].features.kv.store, cluster.clusters[0].policy)
        ada, bob, expected = await cluster.login("ada"), await cluster.login("bob"), {}
        for user in (ada, bob):
            web = await user.client.service("web")
            await web.run(app, serve="127.0.0.1:0")
            expected[f"Host(`web.{user.name}.apps.test`)"] = [(await web.ready()).replicas[0].address]
        assert await routes(provider) == expected

        [target] = expected["Host(`web.ada.apps.test`)"]
        http, port = json.loads((await provider.respond(POLL)).body)["http"], int(target.rpartition(":")[2])
        for router, status in (("web_ada", 200), ("web_bob", 421)):  # as if bob's replica had had this port
            [middleware] = http["routers"][router]["middlewares"]
            headers = http["middlewares"][middleware]["headers"]["customRequestHeaders"]
            assert (await asyncio.to_thread(fetch, port, "/", **headers))[0] == status
            check = http["services"][router]["loadBalancer"]["healthCheck"]
            found, _ = await asyncio.to_thread(fetch, port, check["path"], **check["headers"])
            assert (found == check["status"]) == (status == 200)

        # Traefik's idle connections can fill a healthy replica's limit.
        sites = cluster.nodes[0].features.serving.sites
        [site] = (each for each in sites._sites if each.route == f"{ada.id}/web".encode())
        check = http["services"]["web_ada"]["loadBalancer"]["healthCheck"]
        with monkeypatch.context() as patch, contextlib.ExitStack() as idle:
            patch.setattr(site, "settings", replace(site.settings, connections=8))
            for _ in range(8):
                idle.enter_context(socket.create_connection(("127.0.0.1", port)))
            for path, status in ((check["path"], check["status"]), ("/", 503)):
                assert (await asyncio.to_thread(fetch, port, path, **check["headers"]))[0] == status

        forged = replace(Replica.read((await bob.node.work.get("web/copy/0")).value), address=target)
        await bob.node.work.put(f"endpoint/{bob.id}/web/0/1", Endpoint(bob.id, "web", target).content())
        await bob.node.work.put("web/copy/0", forged.content())
        assert (await web.state()).replicas[0].address == target
        assert await routes(provider) == expected

        assert await routes(provider, replace(POLL, from_loopback=False)) == {}
        with monkeypatch.context() as patch:
            patch.setattr("wetware.admin.traefik.local_network", lambda: "another machine")
            assert await routes(provider) == {}

        await web.remove()
        del expected["Host(`web.bob.apps.test`)"]
        while await routes(provider) != expected:  # noqa: ASYNC110 - as Traefik polls
            await asyncio.sleep(0.01)


@pytest.mark.slow
async def test_other_account_cannot_take_an_address_while_its_route_may_be_in_use(tmp_path, app, monkeypatch):
    grant = 'grant = ["tenant", "serve"]'
    cluster = TenantCluster(tmp_path, 1, {"ada": grant, "bob": grant})
    async with asyncio.timeout(WAIT_SECONDS), cluster.stack:
        await cluster.start(serve="127.0.0.1:*")
        ada, bob = await cluster.login("ada"), await cluster.login("bob")
        web, sites = await ada.client.service("web"), cluster.nodes[0].features.serving.sites
        await web.run(app, serve="127.0.0.1:0")
        address = (await web.ready()).replicas[0].address.removeprefix("http://")
        await web.remove()
        while len(sites):  # noqa: ASYNC110 - there is no event for it
            await asyncio.sleep(0.01)
        with pytest.raises(WetwareError, match="requests for another account's service"):
            await bob.node.spawn(app, serve=address)
        with monkeypatch.context() as patch:
            patch.setattr(sites.routed, "_routes", [])  # as on a restarted node, or another on this machine
            with pytest.raises(WetwareError, match="requests for another account's service"):
                await bob.node.spawn(app, serve=address)
        own = await ada.node.spawn(app, serve=address)
        await own.kill()
        while len(sites):  # noqa: ASYNC110 - likewise
            await asyncio.sleep(0.01)
        wait = STALE_ROUTE_SECONDS + 1
        later = SimpleNamespace(monotonic=lambda: time.monotonic() + wait, time=lambda: time.time() + wait)
        while sites.routed._routes[0].expires == math.inf:  # noqa: ASYNC110 - until its record is deleted
            await asyncio.sleep(0.01)
        monkeypatch.setattr("wetware.serving.routed_addresses.time", later)
        await bob.node.spawn(app, serve=address)


async def test_routes_need_the_token_and_a_store(monkeypatch):
    discovery = "wetware.admin.traefik.STORE_DISCOVERY_SECONDS"
    monkeypatch.setattr(discovery, float("inf"))
    provider = TraefikProvider(SETTINGS, SimpleNamespace(exists=False), Policy())
    for header in ("", "Bearer", "Bearer é", f"Basic {TOKEN}", f"Bearer {TOKEN[:-1]}"):
        assert (await provider.respond(replace(POLL, headers={"authorization": header}))).status == 401
    assert (await provider.respond(POLL)).status == 503
    monkeypatch.setattr(discovery, 0)
    assert await routes(provider) == {}


def test_any_service_name_becomes_one_label_of_its_own():
    names = [
        "web",
        "Web",
        "web\n",
        "web.ada",
        "web_ada",
        "x`) || Host(`web.ada",
        "-",
        "é",
        "a" * 200,
        "a" * 64,
    ]
    labels = [dns_label(name) for name in names]
    assert (labels[0], len(set(labels))) == ("web", len(names))
    assert all(re.fullmatch("[a-z0-9][a-z0-9-]{0,62}", label) for label in labels)


def test_wildcard_becomes_an_advertised_address_of_the_same_family():
    replica = RecordKey("work/ada/web/", "copy/", "0")
    found = endpoint_of(replica, "http://0.0.0.0:80", [Address("::1", 1), Address("127.0.0.2", 1)])
    assert found == Endpoint("ada", "web", "http://127.0.0.2:80", local_network())
    assert endpoint_of(replica, "http://[::]:80", [Address("127.0.0.2", 1)]).url == "http://[::1]:80"
    assert endpoint_of(replica, "http://192.0.2.1:80", []) == Endpoint("ada", "web", "http://192.0.2.1:80")


@pytest.mark.parametrize(
    ("token", "domain", "problem"), [("\n", "a.test", "token"), (TOKEN, "a`b", "domain")]
)
def test_invalid_settings_are_refused(tmp_path, token, domain, problem):
    write_private(tmp_path / "token", token.encode(), replace=True)
    with pytest.raises(LocalError, match=f"invalid {problem}"):
        TraefikSettings.load(tmp_path / "token", domain)


@contextlib.asynccontextmanager
async def traefik(folder, port, **providers):
    configuration = {
        "global": {"checkNewVersion": False, "sendAnonymousUsage": False},
        "entryPoints": {"web": {"address": f"127.0.0.1:{port}"}},
        "providers": {"providersThrottleDuration": "10ms", **providers},
    }
    (folder / "traefik.yaml").write_text(json.dumps(configuration))
    process = await asyncio.create_subprocess_exec(
        shutil.which("traefik"), f"--configFile={folder / 'traefik.yaml'}", env={}, cwd=folder
    )
    try:
        yield
    finally:
        process.kill()
        await process.wait()


def fetch(port, path, **headers):
    try:
        with contextlib.closing(HTTPConnection("127.0.0.1", port, timeout=WAIT_SECONDS)) as connection:
            connection.request("GET", path, headers=headers)
            response = connection.getresponse()
            return response.status, response.read().decode()
    except OSError as error:
        return 0, str(error)


@pytest.mark.slow
@pytest.mark.skipif(shutil.which("traefik") is None, reason="needs traefik")
async def test_rolling_updates_behind_traefik_lose_no_request(tmp_path, app):
    port, metrics = reserve_port(), reserve_port()
    write_private(tmp_path / "token", f"{TOKEN}\n".encode(), replace=True)
    options = ["--serve", "127.0.0.1:*", "--metrics", f"127.0.0.1:{metrics}"]
    options += ["--traefik-token-file", str(tmp_path / "token")]
    provider = {"endpoint": f"http://127.0.0.1:{metrics}/traefik", "pollInterval": "100ms"}

    async def request_until(host, is_done):
        seen = []
        while not seen or not is_done(seen):
            seen.append(await asyncio.to_thread(fetch, port, "/", host=host))
            await asyncio.sleep(0.01)
        return seen

    async def update_under_load(name, **settings):
        service = await cluster.client.service(name)

        async def release(label):
            await service.run(app, serve="127.0.0.1:0", drain=6, env={"RELEASE": label}, **settings)
            await service.ready()
            # With `max_surge`, the old replica outlives the update.
            return [await cluster.client.process(each.process) for each in (await service.state()).replicas]

        old = await release("old")
        _, published = await asyncio.to_thread(fetch, metrics, "/traefik", **POLL.headers)
        [host] = re.findall(rf"`({name}\.\w+\.localhost)`", published)
        await request_until(host, lambda seen: seen[-1] == (200, "old"))
        updating = asyncio.gather(release("new"), *(each.monitor() for each in old))
        seen = await request_until(host, lambda _: updating.done())
        await updating
        assert set(seen) == {(200, "old"), (200, "new")}
        assert set(await request_until(host, lambda seen: len(seen) == 20)) == {(200, "new")}
        await service.remove()
        await request_until(host, lambda seen: seen[-1][0] == 404)

    async with (
        asyncio.timeout(WAIT_SECONDS),
        LocalCluster(tmp_path / "cluster", ["anna"], options) as cluster,
        traefik(tmp_path, port, http={**provider, "headers": POLL.headers}),
        asyncio.TaskGroup() as tasks,
    ):
        tasks.create_task(update_under_load("pair", replicas=2))
        tasks.create_task(update_under_load("single", max_surge=1))


@pytest.mark.slow
@pytest.mark.skipif(shutil.which("traefik") is None, reason="needs traefik")
async def test_router_without_the_middleware_drops_an_outdated_address_without_a_poll(
    tmp_path, app, monkeypatch
):
    async def until(account, status):
        while (await asyncio.to_thread(fetch, port, "/", host=f"web.{account}.apps.test"))[0] != status:  # noqa: ASYNC110 - there is no event for it
            await asyncio.sleep(0.05)

    monkeypatch.setattr("wetware.admin.traefik.CHECK_INTERVAL_SECONDS", 0.5)
    grant, port = 'grant = ["tenant", "serve"]', reserve_port()
    cluster = TenantCluster(tmp_path, 1, {"ada": grant, "bob": grant})
    async with asyncio.timeout(WAIT_SECONDS), cluster.stack:
        await cluster.start(serve="127.0.0.1:*")
        for name in "ada", "bob":
            web = await (await cluster.login(name)).client.service("web")
            await web.run(app, serve="127.0.0.1:0")
            await web.ready()
        provider = TraefikProvider(SETTINGS, cluster.nodes[0].features.kv.store, cluster.clusters[0].policy)
        http = json.loads((await provider.respond(POLL)).body)["http"]
        ada, bob = (http["services"][name]["loadBalancer"] for name in ("web_ada", "web_bob"))
        ada["servers"] = bob["servers"]  # as if bob's replica had taken the address of ada's
        for router in http["routers"].values():
            del router["middlewares"]
        (tmp_path / "routes.yaml").write_text(json.dumps({"http": http}))
        async with traefik(tmp_path, port, file={"filename": str(tmp_path / "routes.yaml")}):
            await until("ada", 503)
            await asyncio.sleep(1)  # a check that bob's replica failed would have taken effect
            await until("bob", 200)
