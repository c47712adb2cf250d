"""A guest's `ssl` module on granted connections. All servers are started by the tests, on loopback."""

import asyncio
import contextlib
import gc
import itertools
import runpy
import socket
import ssl
import threading
from codecs import BOM_UTF8
from functools import partial
from pathlib import Path
from types import SimpleNamespace

import pytest
from authority import Authority
from cryptography.hazmat.primitives.serialization import BestAvailableEncryption, PrivateFormat
from guests_fixtures import PYTHON_GUESTS
from isolated_node import BOTH_WAYS, NODES
from stream_server import stream_server
from web_server import WebServer

from wetware import Http, leash
from wetware.services.http import proxy
from wetware.services.tcp import guest_network, tls_relay, tls_settings, tls_work

pytestmark = PYTHON_GUESTS

CASES = Path(__file__).parent.parent / "guests" / "py" / "tls_cases.py"


@pytest.fixture(params=BOTH_WAYS)
async def node(request, shared_node):
    async with shared_node(NODES[request.param]) as running:
        yield running


@pytest.fixture
def authority(tmp_path):
    return Authority(tmp_path)


def converse(context, plain, *, greeting=b"", ending=""):
    if greeting:
        plain.recv(1)
        plain.sendall(greeting)
    with context.wrap_socket(plain.dup(), server_side=True) as link:
        if ending:
            link.sendall(b"bye")
        while not ending and (content := link.recv(1 << 16)):
            link.sendall(content)
        if ending != "abrupt":
            link.unwrap()


@contextlib.contextmanager
def serving(talk):
    """Serve one connection at a time in a thread. asyncio's TLS would send no alerts."""

    def serve():
        with contextlib.suppress(OSError):
            while True:
                with server.accept()[0] as plain, contextlib.suppress(OSError):
                    with contextlib.suppress(ssl.SSLError):
                        talk(plain)
                    plain.shutdown(socket.SHUT_WR)
                    while plain.recv(1 << 16):  # unread data would cause a reset, which can overtake an alert
                        pass

    with socket.create_server(("127.0.0.1", 0)) as server:
        thread = threading.Thread(target=serve, daemon=True)
        thread.start()
        try:
            yield server.getsockname()[1]
        finally:
            server.shutdown(socket.SHUT_RDWR)


@pytest.fixture
def ports(authority, tmp_path):
    expired = authority.server_context(authority.issue("db.test", expired=True))
    own = authority.issue("db.test")
    usual = authority.server_context(own)
    usual.set_alpn_protocols(["h2"])
    locked = BestAvailableEncryption("sésame".encode())
    authority.issue("client")
    authority.issue("locked", encryption=locked)
    authority.issue("traditional", encryption=locked, key_format=PrivateFormat.TraditionalOpenSSL)
    (tmp_path / "other.pem").write_bytes(Authority(tmp_path / "other").pem)
    (tmp_path / "joined.pem").write_bytes(
        BOM_UTF8 + Authority(tmp_path / "other").pem + BOM_UTF8 + authority.pem
    )
    (tmp_path / "revoked.pem").write_bytes(authority.pem + authority.revocation_list(own))
    (tmp_path / "unrevoked.pem").write_bytes(authority.pem + authority.revocation_list())
    servers = {
        "echo": partial(converse, usual),
        "expired": partial(converse, expired),
        "old": partial(converse, authority.server_context(own, maximum_version=ssl.TLSVersion.TLSv1_2)),
        "mutual": partial(converse, authority.server_context(own, verify_mode=ssl.CERT_REQUIRED)),
        "closing": partial(converse, usual, ending="clean"),
        "truncating": partial(converse, usual, ending="abrupt"),
        "starttls": partial(converse, usual, greeting=b"S"),
        "injecting": partial(converse, usual, greeting=b"S injected"),
    }
    with contextlib.ExitStack() as stack:
        yield {name: stack.enter_context(serving(talk)) for name, talk in servers.items()}


@pytest.fixture
def run_cases(node, ports, tmp_path):
    """Provide a function that runs source with the names of `tls_cases.py`, and grants for all servers."""

    def run(source, **options):
        files = {path.name: path.read_bytes() for path in (CASES, *tmp_path.glob("*.pem"))}
        tcp = [f"127.0.0.1:{port}" for port in ports.values()]
        source = f"from tls_cases import *\nPORTS.update({ports})\n{source}"
        return node.run(source, files=files, tcp=tcp, **options)

    return run


@pytest.mark.parametrize("kind", [pytest.param("accepted", marks=pytest.mark.slow), "refused"])
async def test_tls_settings_have_the_same_effect_as_in_cpython(run_cases, ports, tmp_path, kind):
    native = runpy.run_path(CASES)
    native["PORTS"].update(ports)
    with contextlib.chdir(tmp_path):
        expected = await asyncio.to_thread(native["outcomes"], kind)
    assert {name: each for name, each in expected.items() if each[0] != kind} == {}
    result = await run_cases(f"outcomes({kind!r})")
    assert result.value == expected, result.stderr


@pytest.mark.parametrize(
    ("source", "said"),
    [
        ("asyncio.run(streams('injecting'))", "the peer has sent plain text"),
        ("talk(trusting(maximum_version=ssl.TLSVersion.TLSv1_1))", "allow TLS 1.2 or 1.3"),
        ("talk(trusting(verify_mode=ssl.CERT_NONE))", "when check_hostname is enabled"),
        ("talk(trusting(verify_flags=0x80))", "use only members of ssl.VerifyFlags"),
        ("talk(after('load_cert_chain', 'traditional.pem', None, 'sésame'))", "openssl pkcs8 -topk8"),
        ("after('set_psk_client_callback', print)", "with certificates"),
        ("talk(after('load_cert_chain', 'locked.pem'))", "check their password"),
        (
            "talk(after('load_verify_locations', None, None, Path('ca.pem').read_text() * 3000))",
            "use at most",
        ),
    ],
)
async def test_tls_that_the_node_cannot_provide_is_refused(run_cases, source, said):
    last = (await run_cases(source)).stderr.splitlines()[-1]
    assert last.startswith("ssl.SSLError")
    assert said in last


@pytest.mark.parametrize("reply", [b"HTTP/1.1 101 Switching Protocols\r\n\r\n", b""], ids=["upgrade", "echo"])
async def test_peer_cannot_confirm_tls_and_never_reads_the_data(node, reply):
    received = bytearray()

    async def pretend(reader, writer):
        while content := await reader.read(1 << 16):
            received.extend(content)
            writer.write(reply or content)

    source = """
import socket, ssl
plain = socket.create_connection(("db.test", 1))
link = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT).wrap_socket(
    plain, server_hostname="db.test", do_handshake_on_connect=False)
for _ in range(2):
    try:
        link.sendall(b"sesame")
    except ssl.SSLError:
        print("refused")
"""
    async with stream_server(pretend) as port:
        result = await node.run(source, tcp=f"db.test:1=127.0.0.1:{port}")
    assert result.stdout == "refused\nrefused\n"
    assert received.startswith(b"\x16\x03")
    assert b"sesame" not in received


@pytest.mark.slow
async def test_nodes_authorities_count_only_if_the_program_loads_the_defaults(
    run_cases, authority, monkeypatch
):
    monkeypatch.setenv("SSL_CERT_FILE", str(authority.path))
    source = "[outcome(lambda: talk(trusting(name)))[0] for name in (None, 'other.pem', '/etc/ssl/cert.pem')]"
    assert (await run_cases(source)).value == ["accepted", "refused", "accepted"]
    assert (await run_cases(source, env={"SSL_CERT_FILE": "other.pem"})).value[0] == "refused"
    env = {"SSL_CERT_FILE": "missing.pem", "SSL_CERT_DIR": "/etc/ssl/certs"}
    assert (await run_cases(source, env=env)).value[0] == "accepted"


@pytest.mark.parametrize("limit", ["cpu", "memory"])
async def test_nodes_tls_work_counts_towards_the_guests_limits(run_cases, monkeypatch, limit):
    if limit == "cpu":
        clock = itertools.count(step=10**12)
        monkeypatch.setattr(tls_work, "time", SimpleNamespace(thread_time_ns=lambda: next(clock)))
    else:
        monkeypatch.setattr(tls_settings, "_BYTES_PER_PEM_BYTE", 1 << 30)
    result = await run_cases("talk(trusting())", limits={"cpu": 500})
    assert result.reason.which == limit


@pytest.mark.slow
async def test_ended_connections_are_refunded_without_a_garbage_collection(run_cases, monkeypatch):
    monkeypatch.setattr(tls_relay, "_CONNECTION_BYTES", 16 << 20)
    gc.disable()
    try:
        source = "for _ in range(20): talk(trusting()), outcome(REFUSED['wrong name'])"
        result = await run_cases(source, limits={"memory": "256MiB"})
    finally:
        gc.enable()
    assert result.ok, result.reason


async def test_processes_share_no_tls_context(run_cases, monkeypatch):
    create, created = tls_settings.TlsSettings.create_context, []
    monkeypatch.setattr(
        tls_settings.TlsSettings, "create_context", lambda it: created.append(it) or create(it)
    )
    for count in 1, 2:
        assert (await run_cases("talk(trusting()), talk(trusting())")).ok
        assert len(created) == count


@pytest.mark.slow
async def test_subprocess_can_use_tls(run_cases, ports):
    child = f"from tls_cases import *; PORTS.update({ports}); print(starttls('starttls'))"
    result = await run_cases(f"import subprocess, sys; subprocess.run([sys.executable, '-c', {child!r}])")
    assert result.stdout == "b'ping'\n", result.stderr


@pytest.mark.slow
async def test_tls_work_of_subprocesses_adds_up_in_their_sandbox(run_cases, ports, monkeypatch):
    create, created = tls_settings.TlsSettings.create_context, []
    monkeypatch.setattr(
        tls_settings.TlsSettings, "create_context", lambda it: created.append(it) or create(it)
    )
    monkeypatch.setattr(tls_work, "time", SimpleNamespace(thread_time_ns=lambda: len(created) * 300 * 10**9))
    child = f"from tls_cases import *; PORTS.update({ports}); talk(trusting(check_hostname=%s))"
    source = f"import subprocess\nfor each in 0, 1: subprocess.run(['python', '-c', {child!r} % each])"
    result = await run_cases(source, limits={"cpu": 500})
    assert (result.reason.which, len(created)) == ("cpu", 2)


GET = """
import http.client, ssl
context = ssl.create_default_context(cadata=ca)
def get(host, secure=True, target="/", **headers):
    link = http.client.HTTPSConnection(host, context=context) if secure else http.client.HTTPConnection(host)
    link.request("GET", target, headers=headers)
    return link.getresponse().read().decode()
"""


@pytest.fixture
async def sites(authority):
    async def key(asked):
        return asked.headers.get("x-key", "no key")

    tls = authority.server_context(authority.issue("*.site.test"))
    async with WebServer({"/": key}, tls=tls) as secure, WebServer({"/": key}) as plain:
        yield [f"*.site.test:443={secure.at}", f"*.site.test:80={plain.at}"]


@pytest.mark.parametrize("leashed", [False, True])
async def test_with_both_grants_only_requests_with_secret_headers_use_the_proxy(
    node, authority, sites, leashed
):
    trust = ssl.create_default_context(cafile=authority.path)
    http = Http(*sites, tls=trust, requests=2, secrets={"api.site.test": {"X-Key": "secret"}})
    source = """[get("www.site.test"), get("www.site.test", False), get("api.site.test"),
        get("api.site.test", False), get("api.site.test", False, Upgrade="websocket")]"""
    http = leash(http, max_calls=2) if leashed else http
    result = await node.run(GET + source, values={"ca": authority.pem.decode()}, http=http, tcp=sites)
    assert result.value == ["no key", "no key", "secret", "secret", "no key"], result.stderr


@pytest.mark.parametrize(
    ("greeting", "command"), [(b"", b"GET k\n"), (b"", b"PING"), (b"", b"SET k Hi\n"), (b"+", b"EHLO a\n")]
)
async def test_other_protocol_keeps_its_tcp_route_on_a_port_with_secret_headers(
    node, monkeypatch, greeting, command
):
    monkeypatch.setattr(guest_network, "SILENCE_SECONDS", 0.01)
    monkeypatch.setattr(proxy, "REQUEST_LINE_SECONDS", 0.01)

    async def echo(reader, writer):
        writer.write(greeting)
        writer.write(await reader.readexactly(len(command)))

    source = f"""
import socket
link = socket.create_connection(("a.test", 1))
replies = link.makefile("rb")
greeting = replies.read({len(greeting)})
link.send({command})
greeting + replies.read({len(command)})
"""
    async with stream_server(echo) as port:
        place = f"a.test:1=127.0.0.1:{port}"
        result = await node.run(
            source, tcp=place, http=Http(place, secrets={"a.test:1": {"X-Key": "secret"}})
        )
    assert result.value == greeting + command


async def test_late_first_request_still_gets_its_secret_headers(node, sites, monkeypatch):
    monkeypatch.setattr(guest_network, "SILENCE_SECONDS", 0)
    dialled, received = asyncio.Event(), asyncio.Future()

    async def listen(reader, _writer):
        dialled.set()
        received.set_result(await reader.read())

    source = r"""
import socket
link = socket.create_connection(("api.site.test", 80))
await dialled()
link.sendall(b"GET / HTTP/1.0\r\n\r\n")
link.makefile().read()
"""
    http = Http(*sites, secrets={"api.site.test": {"X-Key": "secret"}})
    async with stream_server(listen) as port:
        tcp = f"api.site.test:80=127.0.0.1:{port}"
        result = await node.run(source, http=http, tcp=tcp, capabilities={"dialled": dialled.wait})
        assert result.value.endswith("secret")
        assert await received == b""


async def test_upgrade_request_of_an_older_interpreter_still_gets_https(node, authority, sites):
    source = r"""
import socket
link = socket.create_connection(("api.site.test", 443))
link.sendall(b"OPTIONS * HTTP/1.1\r\nHost: tls\r\nConnection: Upgrade\r\nUpgrade: TLS/1.3\r\n\r\n")
link.sendall(b"GET / HTTP/1.0\r\n\r\n")
link.makefile().read()
"""
    trust = ssl.create_default_context(cafile=authority.path)
    http = Http(*sites, tls=trust, secrets={"api.site.test": {"X-Key": "secret"}})
    received = (await node.run(source, http=http, tcp=sites)).value
    assert received.startswith("HTTP/1.1 101 ")
    assert received.endswith("secret")


async def test_proxy_never_trusts_a_guests_authority(node, authority, sites):
    http = Http(*sites, secrets={"api.site.test": {"X-Key": "secret"}})
    result = await node.run(
        GET + "get('api.site.test')", values={"ca": authority.pem.decode()}, http=http, tcp=sites
    )
    assert "set SSL_CERT_FILE on the node" in result.value


WRAP = (
    "import socket; context.wrap_socket(socket.create_connection(('a.site.test', 443)), server_hostname=%r)"
)


@pytest.mark.parametrize(
    ("source", "said"),
    [
        (WRAP % "A.site.test" + ".getpeercert()['subjectAltName'][0][1]", "a.site.test"),
        ("get('a.site.test', target='http://a.site.test/')", "cannot be sent unencrypted"),
        ("get('a.site.test', Upgrade='websocket')", "needs the grant `tcp`"),
        ("context.load_cert_chain('me.pem'); get('a.site.test')", "cannot send a client certificate"),
    ],
)
async def test_proxy_promises_only_what_it_does(node, authority, sites, source, said):
    files = {"me.pem": authority.issue("me").read_bytes()}
    result = await node.run(GET + source, values={"ca": authority.pem.decode()}, files=files, http=sites)
    assert said in (result.value or result.stderr.splitlines()[-1])


@pytest.mark.parametrize(
    ("source", "refusal"),
    [
        (WRAP % "b.site.test", "cannot verify another name than 'a.site.test'"),
        ("context.minimum_version = ssl.TLSVersion.TLSv1_3", "cannot require TLS 1.3"),
        ("context.verify_flags |= ssl.VERIFY_CRL_CHECK_LEAF", "cannot check revocation"),
        ("context.load_verify_locations('/only/on/the/host.pem')", ""),
        ("context.verify_mode = ssl.CERT_NONE; context.check_hostname = False", ""),
    ],
)
async def test_http_grant_refuses_only_settings_stricter_than_it(node, authority, sites, source, refusal):
    http = Http(*sites, tls=ssl.create_default_context(cafile=authority.path))
    source = f"{GET}{source}\nget('a.site.test') and get('a.site.test')"
    result = await node.run(source, values={"ca": authority.pem.decode()}, http=http)
    assert result.value == (None if refusal else "no key"), result.stderr
    assert (f"SSLError: an HTTP grant {refusal}" in result.stderr) if refusal else not result.stderr
