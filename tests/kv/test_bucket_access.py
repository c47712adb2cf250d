"""A node checks its bucket when it starts, and never reveals the credentials."""

import asyncio
import contextlib
import os
from pathlib import Path

import pytest
from ports import reserve_port
from s3_servers import ACCESS_KEY, SECRET_KEY, SESSION_TOKEN, fake_s3

from wetware import Node
from wetware.errors import LocalError
from wetware.kv.bucket import objects
from wetware.kv.bucket.objects import BucketError, open_bucket


@pytest.fixture
async def s3(monkeypatch):
    monkeypatch.setattr(objects, "RETRY_SECONDS", 0)
    async with fake_s3(monkeypatch) as server:
        yield server


@pytest.mark.slow
@pytest.mark.parametrize(
    ("url", "variables", "cause"),
    [
        ("s3://absent/ww", {}, "the bucket does not exist"),
        ("s3://blobs/ww", {"AWS_ACCESS_KEY_ID": "AKIAWRONG"}, "the credentials are wrong"),
        ("s3://blobs/ww", {"AWS_ALLOW_HTTP": "false"}, "set AWS_ALLOW_HTTP=true"),
        ("s3://blobs/ww", {"AWS_ENDPOINT": "http://127.0.0.1:{closed}"}, "the connection was refused"),
        ("s3://blobs/ww", {"AWS_SECRET_ACCESS_KEY": None}, "only half of the credentials"),
        ("s3://blobs/ww", {"AWS_ACCESS_KEY_ID": f"{ACCESS_KEY}\r"}, "AWS_ACCESS_KEY_ID has a line ending"),
        ("s3://blobs/ww", {"AWS_SECRET_ACCESS_KEY": f"{SECRET_KEY} "}, "ACCESS_KEY has .* spaces"),
        ("s3://blobs/ww", {"AWS_ENDPOINT": "127.0.0.1:{closed}"}, "AWS_ENDPOINT is not a URL"),
        ("s3://blobs/ww", {"AWS_REGION": '"eu-west-1"'}, "AWS_REGION has quotes"),
        (f"s3://{ACCESS_KEY}:{SECRET_KEY}@blobs/ww", {}, "use s3://BUCKET/PREFIX"),
        (f"s3://blobs/ww?secret={SECRET_KEY}", {}, "use s3://BUCKET/PREFIX"),
        ("s3://blobs/ww/../elsewhere", {}, "use s3://BUCKET/PREFIX"),
        ("s3://blobs/ww?delete_after=soon", {}, "invalid delete_after"),
        ("blobs/ww", {}, "use s3://BUCKET/PREFIX"),
    ],
)
async def test_node_with_an_unusable_bucket_fails_at_its_start(s3, monkeypatch, url, variables, cause):
    for name, value in variables.items():
        if value is None:
            monkeypatch.delenv(name)
        else:
            monkeypatch.setenv(name, value.format(closed=reserve_port()))
    with pytest.raises(LocalError, match=cause) as caught:
        async with Node(blob_store=url):
            pass
    assert "AKIA" not in str(caught.value)
    assert SECRET_KEY not in str(caught.value)


@pytest.mark.parametrize("url", ["s3://blobs/a/b", "S3://blobs/a/b/", " s3://blobs/a/b\r\n"])
async def test_requests_stay_inside_the_prefix_and_the_probe_is_removed(s3, url):
    bucket = await open_bucket(url)
    assert not s3.objects
    await bucket.put("folder/name", b"content")
    assert (bucket.url, s3.objects) == ("s3://blobs/a/b", {"blobs/a/b/folder/name": b"content"})
    assert await bucket.folders() == ["folder"]
    assert (await bucket.size("folder/name"), await bucket.size("absent")) == (7, None)


@pytest.mark.guarantee("buckets")
@pytest.mark.parametrize(
    ("failure", "cause"),
    [((503, "SlowDown"), "throttling"), ((400, "ExpiredToken"), "expired"), ((400, "Odd"), "status 400")],
)
async def test_failure_is_explained_without_the_credentials(s3, monkeypatch, caplog, failure, cause):
    monkeypatch.setenv("AWS_SESSION_TOKEN", SESSION_TOKEN)
    bucket, s3.failure = await open_bucket("s3://blobs/ww"), failure
    with pytest.raises(BucketError, match=cause) as caught:
        await bucket.put("name", b"content")
    assert cause in bucket.problem
    assert cause in caplog.text
    for secret in (ACCESS_KEY, SESSION_TOKEN):
        assert secret not in f"{caught.value} {caught.value.__cause__} {caplog.text}"
    s3.failure = None
    await bucket.check_available()
    assert not bucket.problem


async def test_other_variables_may_have_any_value(s3, monkeypatch):
    monkeypatch.setenv("AWS_PAGER", "less \n")
    assert not (await open_bucket("s3://blobs/ww")).failure


async def test_callers_share_one_probe_during_an_outage(s3, monkeypatch):
    monkeypatch.setattr(objects, "PROBE_INTERVAL_SECONDS", 3600)
    bucket, s3.failure = await open_bucket("s3://blobs/ww"), (500, "InternalError")
    with pytest.raises(BucketError):
        await bucket.size("name")
    s3.requests.clear()
    errors = await asyncio.gather(*(bucket.check_available() for _ in range(50)), return_exceptions=True)
    assert {type(error) for error in errors} == {BucketError}
    assert len(s3.requests) == 1


async def test_caller_does_not_wait_long_for_a_probe_that_hangs(s3, monkeypatch):
    monkeypatch.setattr(objects, "PROBE_WAIT_SECONDS", 0.01)
    bucket = await open_bucket("s3://blobs/ww")
    bucket.failure = "a request timed out"
    s3.responding.clear()
    with contextlib.closing(bucket), pytest.raises(BucketError, match="timed out"):
        await bucket.check_available()


def read_process(pid, name):
    return Path(f"/proc/{pid}/{name}").read_bytes()


def descendants(pid):
    children = [
        int(each)
        for path in Path(f"/proc/{pid}/task").glob("*/children")
        for each in path.read_text().split()
    ]
    return [*children, *(each for child in children for each in descendants(child))]


@pytest.mark.guarantee("buckets")
@pytest.mark.slow
@pytest.mark.usefixtures("real_processes")
async def test_credentials_reach_no_guest_worker_or_compiler(s3, tmp_path):
    before = set(descendants(os.getpid()))
    async with Node(data=tmp_path, blob_store="s3://blobs/ww") as node:
        unique = (
            f'(module (memory (export "memory") 1) (func (export "_start")) (func (export "{tmp_path}")))'
        )
        await (await node.spawn(unique.encode(), isolation="process")).wait()
        async with node.interpreter(isolation="process") as session:
            assert "AWS_" not in (await session.run("import os; repr(os.environ)")).value
            helpers = set(descendants(os.getpid())) - before
            commands = {pid: read_process(pid, "cmdline") for pid in helpers}
            assert any(b"compile_child" in command for command in commands.values())
            for pid in helpers:
                assert SECRET_KEY.encode() not in read_process(pid, "environ"), commands[pid]


async def test_connection_is_not_reused_after_its_idle_timeout(s3, monkeypatch):
    monkeypatch.setattr(objects, "IDLE_TIMEOUT", "1ms")
    bucket = await open_bucket("s3://blobs/ww")
    connections = len(s3.tasks)
    await asyncio.sleep(0.05)
    await bucket.size("absent")
    assert len(s3.tasks) > connections
