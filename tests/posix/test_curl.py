"""The sandbox's `curl`: compared with the real one on loopback, and through the HTTP grant."""

import asyncio
import re
import socket
import subprocess
import sys
from pathlib import Path

import pytest
from guests_fixtures import PYTHON_GUESTS
from web_server import WebServer, certificate

from wetware import Http, Node
from wetware.wasm.python.command_files import shell_commands

pytestmark = [*PYTHON_GUESTS, pytest.mark.slow]

# Only lines with `2>&1` compare standard error.
LINES = r"""
curl $U
curl -si http://$U/a/../b//c?x=1#part
curl -I $U/page
curl -sSf $U/missing 2>&1
curl --fail-with-body $U/missing
curl -s -XDELETE $U/missing -w '%{http_code} %{method} %{size_download} %{size_header}\n'
curl -H 'X-A: 1' -H 'Accept:' -H 'X-Empty;' -H 'Host: site.test' -A agent -e http://from.test -r 0-4 $U
curl -H @headers --oauth2-bearer token --url $U
curl -d a=1 -d 'b=é 2' -d @text.txt $U
curl --data-raw @text.txt --data-binary @text.txt $U
curl --data-urlencode 'q=a b&c/é~' --data-urlencode =x=y --data-urlencode n@text.txt --data-urlencode 'p q' $U
curl -G -d a=1 --data-urlencode 'q=a&b' "$U/find?x=0"
echo '{"a": 1}' | curl -X PATCH -H 'Content-Type: application/json' -d @- $U
curl -X POST $U; curl -d '' $U; curl --unknown $U
curl --json '{"a":' --json ' 1}' -H 'Accept: text/html' $U
curl -H 'Transfer-Encoding: chunked' -d abc $U
curl -F a=1 -F f=@text.txt -F 'g=@headers;type=text/csv;filename=x.csv' -F 'h=<text.txt' -F i=@headers $U
curl --form-string 'a=@b;c' -F 'q="x;y"' -F 'j={"a": 1};type=application/json' -F 'k=b=c' $U
curl -F a=1 -H 'Content-Type: multipart/form-data' $U
curl -F 'q=name="tea"' -F 'r=a= b' -F 's= "x"' $U
curl -F f=@absent $U
curl -T text.txt -H Expect: $U/folder/
curl -b 'a=1; b=2' -u ada:sécret $U
curl http://ada:p%40ss@$U/
curl http://:token@$U/
curl -L http://a:b@$U/same $U/away
echo old >cached; curl -o cached $U/unchanged; cat cached
curl -L -c jar $U/login; grep -v '^# ' jar | sort
curl -b jar $U/private/page $U/privateer
curl -b jar -c jar $U/logout $U; grep -v '^# ' jar
curl -i $U/301 -w '%{redirect_url}'
curl -iL -d a=1 $U/301 -w '%{url_effective} %{num_redirects}'
curl -L -X PUT -d a=1 $U/303 $U/307
curl -L -u a:b -H 'Cookie: c=d' -H 'X-A: 1' $U/away
curl -sSL --max-redirs 2 $U/loop 2>&1
curl -so out -D dump $U; cat out dump
curl -O $U/a/name.txt?x=1 --create-dirs -o new/dir/f $U/none; cat name.txt new/dir/f
curl -o absent/f $U
curl -F f=@absent $U <&- 2>&-
curl -fo kept $U/missing; test -e kept
curl -s -o /dev/null -w '%{content_type}|%header{connection}|%{http_version}|%%|\t%{nothing}' $U 2>&1
curl -sv -d a=1 $U/none 2>&1 | grep '^[<>]' | tr -d '\r'
curl -k --compressed -H 'Accept-Encoding: gzip' $U/gzip
curl -N $U/chunks $U/old
curl -i $U/early
curl -sSN $U/cut $U/cut-chunks $U/empty 2>&1
curl -m 0.5 --connect-timeout 30 -w '%{http_code} %{exitcode}' $U/slow; curl $U; : >requests
curl --retry 1 --retry-delay 1 -o out $U/busy; cat out
curl --retry 3 -f $U/missing
curl --retry 1 --retry-connrefused --no-progress-meter $CLOSED 2>&1 | grep -c '^curl: (7)'
curl -s -w '%{http_code}' $CLOSED 2>&1
curl -g "$U/?a[0]={b}"
curl "$U/a b"
curl -m soon $U
curl -I -d a=1 $U
""".strip().splitlines()
SCRIPT = r"""
printf 'one\r\ntwo\n' >text.txt; printf 'X-A: 1\nX-B: 2\n' >headers
read -r port closed < <(echo $BASHPID >pid; exec "$PYTHON" server.py); trap 'kill $(<pid)' EXIT
U=127.0.0.1:$port CLOSED=127.0.0.1:$closed
echo $port
while read -r line; do
    : >requests; eval "$line" </dev/null; echo "[exit $?]"; echo "$(<requests)"; echo =====
done <lines
"""
FILES = {
    "server.py": Path(__file__).with_name("curl_server.py").read_text(),
    "lines": "\n".join([*LINES, ""]),
}


def by_line(output):
    port, _, output = output.decode().partition("\n")
    output = re.sub(r"-{24}\w{16,22}", "BOUNDARY", output.replace(f":{port}", ":PORT"))
    # The boundary's length depends on the version.
    output = re.sub(r"Content-Length: \d+(?=\nContent-Type: multipart)", "Content-Length", output)
    output = re.sub(r"User-Agent: curl/.*", "User-Agent: curl", output)
    return dict(zip(LINES, output.split("=====\n")[:-1], strict=True))


def on_host(folder, path="/usr/bin:/bin"):
    for name, content in FILES.items():
        (folder / name).write_text(content)
    env = {"PATH": path, "HOME": str(folder), "PYTHON": sys.executable}
    done = subprocess.run(["/bin/bash", "-c", SCRIPT], cwd=folder, env=env, capture_output=True, check=True)
    return by_line(done.stdout)


@pytest.mark.skipif(not Path("/usr/bin/curl").exists(), reason="needs curl on the host")
@pytest.mark.skipif(not shell_commands(), reason="needs `make.py data shell`")
async def test_requests_output_and_exit_codes_match_the_real_curl(tmp_path):
    expected = await asyncio.to_thread(on_host, tmp_path)
    assert "GET / HTTP/1.1" in expected["curl $U"]
    async with Node() as node, node.interpreter() as session:
        for name, content in FILES.items():
            await session.files.write(f"/work/{name}", content)
        result = await session.commands.run(SCRIPT, cwd="/work", env={"PYTHON": "python"}, timeout=280)
    assert "Traceback" not in result.stderr
    assert by_line(result.stdout_bytes) == expected


@pytest.mark.parametrize("isolation", ["shared", "process"])
async def test_curl_reaches_only_granted_hosts_with_their_secret_headers(tmp_path, isolation):
    serves, trusts = certificate(tmp_path, "site.test")
    pages = {"/": "hello", "/no": (403, {"Proxy-Status": "wetware"}, "no")}
    async with WebServer(pages, tls=serves) as web, Node() as node:
        hosts = [f"site.test={web.at}", f"wrong.test={web.at}"]
        http = Http(*hosts, tls=trusts, secrets={"site.test": {"X-Key": "secret"}})
        async with node.interpreter(http=http, isolation=isolation) as session:

            async def curl(*arguments):
                return await session.commands.run(["curl", *arguments], timeout=280)

            result = await curl("-v", "--json", "[1]", "https://site.test")
            assert (result.exit_code, result.stdout) == (0, "hello")
            assert "secret" not in result.stderr
            assert (web.asked[0].headers["x-key"], web.asked[0].body) == ("secret", b"[1]")
            result = await curl("https://site.test/no")
            assert (result.exit_code, result.stdout) == (0, "no")
            result = await curl("-s", "https://other.test")
            assert (result.exit_code, result.stdout) == (7, "")
            assert "grant" in result.stderr
            result = await curl("-k", "https://wrong.test")
            assert result.exit_code == 7
            assert "even with --insecure" in result.stderr
    assert len(web.asked) == 2


async def test_connect_timeout_reaches_the_node_and_not_the_server():
    # The only place in the listener's queue is taken, so the kernel answers no further connection.
    with (
        socket.create_server(("127.0.0.1", 0), backlog=0) as full,
        socket.create_connection(full.getsockname()),
    ):
        async with WebServer({"/": "hello"}) as web, Node() as node:
            http = Http(f"site.test={web.at}", f"full.test=127.0.0.1:{full.getsockname()[1]}")
            async with node.interpreter(http=http) as session:

                async def curl(*arguments):
                    return await session.commands.run(["curl", "--connect-timeout", *arguments], timeout=280)

                for more in [], ["-d", "a=1"], ["-d", "b", "-H", "Transfer-Encoding: chunked"]:
                    assert (await curl("200", "site.test", *more)).stdout == "hello"
                result = await curl("1", "full.test")
    assert result.exit_code == 28
    # On a busy machine, the second can pass before the request is sent.
    assert re.search("no connection within 1 s|Operation timed out", result.stderr)
    assert [each.body for each in web.asked] == [b"", b"a=1", b"b"]
    assert not any("proxy-connect-timeout" in each.headers for each in web.asked)


async def test_curl_names_what_it_cannot_do():
    async with Node() as node, node.interpreter() as session:
        for arguments, code, message in [
            (["--http3", "site.test"], 2, "option --http3: is unknown"),
            (["-sZ", "site.test"], 2, "option -Z: is unknown"),
            (["site.test", "-H"], 2, "option -H: requires parameter"),
            (["-T", "-", "site.test/a", "site.test/b"], 2, "takes one URL"),
            (["site.test/[1-3]"], 3, "URL patterns are not supported"),
            (["ftp://site.test"], 1, 'Protocol "ftp" not supported'),
            (["-s", "https://site.test"], 7, "grant"),
        ]:
            result = await session.commands.run(["curl", *arguments], timeout=280)
            assert (result.exit_code, message in result.stderr) == (code, True), result.stderr
