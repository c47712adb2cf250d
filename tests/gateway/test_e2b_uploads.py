"""An upload succeeds whole or changes nothing, and errors of paths have E2B's codes."""

import asyncio
import contextlib
import gzip
import itertools
import json

import httpx2
import pytest
from gateways import running_gateway

from wetware.errors import BrokenError
from wetware.gateway import server
from wetware.gateway.e2b import uploads
from wetware.gateway.e2b.connect import frame
from wetware.sandbox.files import Files

FILES = """
import os
open("script", "w").write("old"); os.chmod("script", 0o755); os.symlink("script", "link")
open("large", "wb").write(b"1" * (5 << 20)); os.symlink("absent", "broken"); os.mkdir("folder")
os.mkdir("fixed"); open("fixed/f", "w").write("old"); os.chmod("fixed", 0o555)
def tree():
    return sorted((top, name, os.lstat(f"{top}/{name}").st_mode, os.path.isfile(f"{top}/{name}")
                   and hash(open(f"{top}/{name}", "rb").read()))
                  for top, *names in os.walk(".") for name in sum(names, []))
before = tree()
"""


def form(files):
    parts = [
        f'--b\r\nContent-Disposition: form-data; name="file"; filename="{name}"\r\n\r\n'.encode() + content
        for name, content in files.items()
    ]
    return b"\r\n".join([*parts, b"--b--"])


class Box:
    def __init__(self, http, created):
        self.http, self.access = http, {"x-access-token": created.json()["envdAccessToken"]}

    def post(self, path, content, **headers):
        named = {name.replace("_", "-"): each for name, each in headers.items()}
        return self.http.post(path, content=content, headers={**self.access, **named})

    def upload(self, files):
        return self.post("/files", form(files), content_type="multipart/form-data; boundary=b")

    async def value(self, source):
        return json.loads((await self.post("/execute", json.dumps({"code": source}))).text or "{}").get(
            "text"
        )


@pytest.mark.slow
@pytest.mark.parametrize("isolation", ["process", "shared"])
async def test_failed_upload_changes_nothing(gateway, isolation):
    table = {"accounts": "all", "isolation": isolation, "limits": {"files": "8MiB"}}
    await gateway.admin.set_template("default", table)
    large = b"2" * (4 << 20)
    async with gateway.client() as http:
        box = Box(http, await http.post("/sandboxes"))
        assert await box.value(FILES) is None
        others = {"link": b"new", "a/b/c": b"new", "broken": b"new", "folder/d": b"new"}
        for name, status in (
            ("a/e", 507),
            ("script", 507),
            ("fixed/f", 507),
            ("folder", 400),
            ("large/f", 400),
        ):
            response = await box.upload({**others, name: large if status == 507 else b""})
            assert (response.status_code, await box.value("tree() == before")) == (status, "True"), (
                response.text
            )
            assert ".upload-" not in response.text
            assert "may have been written" not in response.text
        response = await box.post("/files?path=script", gzip.compress(large), content_encoding="gzip")
        assert (response.status_code, await box.value("tree() == before")) == (507, "True")

        # Both versions of the large file would not fit.
        assert (await box.upload({**others, "large": b"3" * (7 << 20), "é ü": b""})).status_code == 200
        assert (await box.upload({"fixed/f": b"longer"})).status_code == 200
        source = "[open('script').read(), oct(os.stat('script').st_mode)[-3:], *sorted(os.listdir())]"
        names = ["a", "absent", "broken", "fixed", "folder", "large", "link", "script", "é ü"]
        assert await box.value(source) == repr(["new", "755", *names])
        assert await box.value("open('large', 'rb').read() == b'3' * (7 << 20)") == "True"


@pytest.mark.search
@pytest.mark.slow
async def test_no_file_is_partly_written_whenever_the_node_or_the_space_is_lost(gateway, monkeypatch):
    await gateway.admin.set_template("default", {"accounts": "all", "limits": {"files": "2MiB"}})
    call, calls_left, mishap = Files._call, 0, "lost node"

    async def unreliable_call(self, operation, *args, **options):
        nonlocal calls_left
        if mishap == "lost node" and (calls_left := calls_left - 1) < 0:
            raise BrokenError("lost")
        if operation == "replace" and mishap == "other writer":
            await self.write("/home/user/other", bytes(1 << 20))
        return await call(self, operation, *args, **options)

    monkeypatch.setattr(Files, "_call", unreliable_call)
    async with gateway.client() as http:
        box = Box(http, await http.post("/sandboxes"))
        reset = "import os; [*map(os.remove, os.listdir())]; open('old', 'w').write('1' * 300_000); None"
        sizes = "{name: os.path.getsize(name) for name in ('new', 'old') if os.path.exists(name)}"
        states = set()
        for count in itertools.count():
            calls_left = count
            await box.value(reset)
            response = await box.upload({"old": b"2" * 600_000, "new": b"2" * 400_000})
            states.add(await box.value(f"[*{sizes}.values(), *set(open('old').read())]"))
            if response.status_code == 200:
                break
            assert "may have been written" in response.text or states == {"[300000, '1']"}
        assert states == {"[300000, '1']", "[400000, 300000, '1']", "[400000, 600000, '2']"}

        for mishap, status, content in (
            ("other writer", 507, "'1' * 300_000"),
            ("none", 200, "'2' * 1_500_000"),
        ):
            await box.value(reset)
            assert (await box.upload({"old": b"2" * 1_500_000})).status_code == status, mishap
            assert await box.value(f"open('old').read() == {content}") == "True"


@pytest.mark.slow
async def test_interrupted_overwrite_in_chunks_mixes_no_file_and_is_reported(gateway, monkeypatch):
    call, calls_left = Files._call, 0
    monkeypatch.setattr("wetware.gateway.e2b.whole_writes.MAX_REPLACEMENT_BYTES", 0)

    async def unreliable_call(self, operation, *args, **options):
        nonlocal calls_left
        if (calls_left := calls_left - 1) < 0:
            raise BrokenError("lost")
        return await call(self, operation, *args, **options)

    monkeypatch.setattr(Files, "_call", unreliable_call)
    async with gateway.client() as http:
        box = Box(http, await http.post("/sandboxes"))
        reset = "import os; [*map(os.remove, os.listdir())]; open('f', 'w').write('1' * 300_000); None"
        state = "os.path.exists('f') and (os.path.getsize('f'), *set(open('f').read()))"
        states = set()
        for count in itertools.count():
            calls_left = count
            await box.value(reset)
            response = await box.upload({"f": b"2" * 299_000})
            states.add(found := await box.value(state))
            if response.status_code == 200:
                break
            if found == "False":
                assert response.status_code == 503
                assert "may have been written" in response.text
                assert "'/home/user/f' may be missing" in response.text
        assert states == {"(300000, '1')", "False", "(299000, '2')"}


@pytest.mark.slow
async def test_file_is_overwritten_without_room_for_a_copy(gateway):
    table = {"accounts": "all", "isolation": "shared", "limits": {"memory": "96MiB"}}
    await gateway.admin.set_template("default", table)
    async with gateway.client() as http:
        box = Box(http, await http.post("/sandboxes"))
        fill = """
import contextlib, os
open("f", "wb").write(b"1" * (6 << 20))
with contextlib.suppress(OSError), open("/tmp/filler", "wb", 0) as filler:
    while True:
        filler.write(b"-" * (1 << 20))
os.truncate("/tmp/filler", os.path.getsize("/tmp/filler") - (3 << 20))
"""
        read_only = "os.remove('/tmp/filler'); os.chmod('/tmp', 0o555)"
        for source, whole in (fill, b"2" * (5 << 20)), (read_only, b"3" * (7 << 20)):
            await box.value(source)
            response = await box.post("/files?path=f", gzip.compress(whole, 1), content_encoding="gzip")
            assert response.status_code == 200, response.text
            assert await box.value("'.upload-' in str(os.listdir('/tmp'))") == "False"
            assert (await http.get("/files?path=f", headers=box.access)).content == whole


@pytest.mark.slow
async def test_loss_during_a_transfer_is_reported_once(gateway, monkeypatch):
    call, mishap, awake = Files._call, "", gateway.node.features.kept.keeper().awake

    async def unreliable_call(self, operation, path, offset=0, *args, **options):
        nonlocal mishap
        if mishap and offset:
            how, mishap = mishap, ""
            [holder] = awake.values()
            await holder.owner.end_with_files("its node was lost")
            if how == "in flight":
                raise BrokenError("lost")
        return await call(self, operation, path, offset, *args, **options)

    monkeypatch.setattr(Files, "_call", unreliable_call)
    async with gateway.client() as http:
        box = Box(http, await http.post("/sandboxes"))
        await box.upload({"f": bytes(300_000), "/tmp/f": bytes(300_000)})
        move = json.dumps({"source": "/tmp/f", "destination": "g"})
        for how in "in flight", "between calls":
            for request in (
                lambda: box.upload({"a": b"", "g": bytes(300_000)}),
                lambda: box.post("/filesystem.Filesystem/Move", move, content_type="application/json"),
            ):
                mishap = how
                assert (await request()).status_code == 410
                listed = await box.post("/filesystem.Filesystem/ListDir", "", content_type="application/json")
                assert [each["name"] for each in listed.json()["entries"]] == ["f"]
        mishap = "between calls"
        with pytest.raises(httpx2.RemoteProtocolError):
            await http.get("/files?path=f", headers=box.access)
        assert [(await http.get("/files?path=f", headers=box.access)).status_code for _ in "12"] == [410, 200]


@pytest.mark.slow
async def test_overlapping_uploads_neither_mix_nor_fail_each_other(gateway):
    await gateway.admin.set_template("default", {"accounts": "all", "limits": {"files": "8MiB"}})
    async with gateway.client() as http:
        box = Box(http, await http.post("/sandboxes"))
        long, short = {"a": b"1" * (2 << 20)}, {"a": b"2" * (1 << 20)}
        await asyncio.gather(box.upload(long), box.upload(short))
        assert await box.value("open('a').read() in ('1' * (2 << 20), '2' * (1 << 20))") == "True"
        responses = await asyncio.gather(*(box.upload({name: bytes(4 << 20)}) for name in "bc"))
        assert sorted(each.status_code for each in responses) == [200, 507]


@pytest.mark.slow
async def test_upload_is_undone_before_the_gateway_stops(tmp_path, monkeypatch):
    write, remove, has_begun, present = Files.write, Files.remove, asyncio.Event(), set()

    async def slow_write(self, path, content):
        await write(self, path, content)
        present.add(path)
        has_begun.set()
        await asyncio.sleep(0.1)

    async def slow_remove(self, path):
        await asyncio.sleep(0.1)
        await remove(self, path)
        present.discard(path)

    monkeypatch.setattr(Files, "write", slow_write)
    monkeypatch.setattr(Files, "remove", slow_remove)
    monkeypatch.setattr(server, "SHUTDOWN_SECONDS", -2)  # no request gets time to finish
    monkeypatch.setattr(server, "_UNDO_SECONDS", 60)
    async with contextlib.AsyncExitStack() as stack:
        async with running_gateway(tmp_path) as gateway:
            http = await stack.enter_async_context(gateway.client())
            box = Box(http, await http.post("/sandboxes"))
            upload = asyncio.create_task(box.upload({f"d/{n}": b"1" for n in range(1000)}))
            await has_begun.wait()
        assert not present
        await asyncio.gather(upload, return_exceptions=True)


async def test_form_has_many_files_up_to_a_limit(monkeypatch):
    body, kind = form({f"d/{n}": b"1" for n in range(1001)}), "multipart/form-data; boundary=b"
    assert len(await uploads.form_files(kind, body)) == 1001
    monkeypatch.setattr(uploads, "MAX_FILES", 1000)
    with pytest.raises(uploads.HttpError, match="more than 1000 files"):
        await uploads.form_files(kind, body)
    with pytest.raises(uploads.HttpError, match="boundary"):
        await uploads.form_files("multipart/form-data", body)


@pytest.mark.slow
async def test_move_from_tmp_keeps_the_mode_and_spares_the_target_of_a_link(gateway):
    async with gateway.client() as http:
        box = Box(http, await http.post("/sandboxes"))
        await box.upload({"/tmp/f": b"new", "real": b"old", "folder/f": b""})
        await box.value("import os; os.chmod('/tmp/f', 0o755); os.symlink('real', 'link')")
        for target, status in ("folder", 400), ("link", 200):
            body = json.dumps({"source": "/tmp/f", "destination": target})
            moved = await box.post("/filesystem.Filesystem/Move", body, content_type="application/json")
            assert (moved.status_code, ".upload-" in moved.text) == (status, False)
        state = "[open('real').read(), open('link').read(), os.lstat('link').st_mode, *sorted(os.listdir())]"
        assert await box.value(state) == repr(["old", "new", 0o100755, "folder", "link", "real"])


@pytest.mark.slow
async def test_errors_of_paths_have_the_codes_that_adapters_expect(gateway):
    async with gateway.client() as http:
        box = Box(http, await http.post("/sandboxes"))
        await box.upload({"d/f": b""})
        for path, code in ("d", "already_exists"), ("d/f", "invalid_argument"):
            body = json.dumps({"path": path})
            made = await box.post("/filesystem.Filesystem/MakeDir", body, content_type="application/json")
            assert (made.json()["code"], "already exists" in made.text) == (code, True)
        body = frame({"process": {"cmd": "python", "cwd": "/missing"}})
        started = await box.post("/process.Process/Start", body, content_type="application/connect+json")
        assert '"invalid_argument"' in started.text
