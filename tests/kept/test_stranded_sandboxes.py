"""A sandbox that cannot wake keeps its files readable, and a full node accepts no new sandbox."""

import asyncio
import errno
import os
from unittest.mock import AsyncMock, Mock, patch

import pytest
import virtual_time
from guests_fixtures import NEEDS_PYTHON_GUESTS
from kept_cluster import kept_cluster, new_sandbox, sandboxes_of
from tenant_cluster import TENANT

from wetware.cli.gateway.template import _naming_sandboxes
from wetware.cluster.core.policy import LoginDeniedError
from wetware.errors import BrokenError, LimitError, LocalError, WetwareError
from wetware.kept.node import stranded
from wetware.kept.node.ledger import Address
from wetware.kept.records import StateLostError
from wetware.services.blobs.core.blob_cid import BlobCid
from wetware.services.blobs.incoming import BusyError
from wetware.tokens.registry import Registry
from wetware.wasm.files.file_nodes import SavedFile
from wetware.wasm.files.saved_files import SavedFiles

CONTENT = os.urandom(700_000)


@pytest.mark.slow
@NEEDS_PYTHON_GUESTS
async def test_change_of_a_template_names_its_sandboxes_whose_files_stay_readable(tmp_path, capsys):
    from gateways import running_gateway

    async with running_gateway(tmp_path) as gateway, gateway.client() as http:
        admin, keeper = gateway.admin, gateway.node.features.kept.keeper()

        async def change(table):
            async with _naming_sandboxes(admin):
                await (
                    admin.set_template("t", {"accounts": "all", **table})
                    if table
                    else admin.remove_template("t")
                )
            keeper.stranded._open.clear()
            return capsys.readouterr().err

        await change({"idle": 600})
        created = (await http.post("/v2/sandboxes", json={"templateID": "t"})).json()
        box, access = created["sandboxID"], {"x-access-token": created["envdAccessToken"]}
        await http.post("/files?path=f", content=CONTENT, headers=access)
        await http.post(f"/sandboxes/{box}/pause")
        with patch.object(Registry, "sandbox_template", side_effect=LoginDeniedError("not admitted")):
            assert not await change({"idle": 600})
        for scans in [BrokenError("down")], [[], BrokenError("down")]:
            with patch.object(admin, "template_users", side_effect=scans):
                assert "cannot name" in await change({"idle": 600})
        for table in (
            None,
            {"accounts": []},
            {"where": ["zone=nowhere"]},
            {"secrets": {"A": "absent"}},
            {"limits": {"files": 1000}},
            {"limits": {"memory": "8MiB"}},
        ):
            assert box in await change(table)
            assert (await http.get("/files?path=f", headers=access)).content == CONTENT
            listed = await http.post("/filesystem.Filesystem/ListDir", json={"path": "~"}, headers=access)
            assert [each["name"] for each in listed.json()["entries"]] == ["f"]
            refused = await http.post("/files?path=g", content=b"new", headers=access)
            assert (refused.status_code, "cannot wake" in refused.text) == (409, True)
            assert not keeper.awake
            assert not await change({"idle": 600})
        assert (await http.post("/files?path=g", content=b"new", headers=access)).is_success


@pytest.mark.slow
@NEEDS_PYTHON_GUESTS
async def test_read_without_a_process_reports_losses_and_bypasses_no_leash(tmp_path):
    async with kept_cluster(tmp_path) as cluster:
        box, keeper = await new_sandbox(await sandboxes_of(cluster)), cluster.kept[0].keeper()
        await box.files.write("/tmp/f", "saved")
        (address,) = keeper.awake
        await box.pause()
        await keeper.ledger.update(address, lambda each: each.back_at_last_save("its node was lost"))
        cluster.templates.clear()
        with pytest.raises(StateLostError):
            await box.files.read("/tmp/f")
        assert await box.files.read("/tmp/f") == b"saved"
        assert (await box.info()).paused
        keeper.launcher.is_leashed = lambda _: True
        for request in box.fork, lambda: box.files.read("/tmp/f"):
            with pytest.raises(WetwareError, match="cannot wake"):
                await request()


@pytest.mark.parametrize("fault", [LocalError("cannot start a worker"), BusyError("busy")])
def test_fault_of_the_node_is_no_refusal(fault):
    with pytest.raises(WetwareError) as raised, stranded.waking():
        raise fault
    assert raised.value is fault


def test_loaded_saves_are_bounded_in_bytes_and_unused_once_a_node_holds_the_sandbox():
    async def main():
        entry = Mock(holder="", cid=str(BlobCid.of(b"")))
        ledger, files = Mock(get=AsyncMock(return_value=entry)), Mock(nodes={}, weight=lambda: 100 << 20)
        load = ledger.sessions.for_account().open = AsyncMock(return_value=Mock(files=files))
        saves = stranded.StrandedFiles(ledger)

        async def read(boxes):
            return [await saves.read(Address("ada", box), None, "stat", b"/", 0) for box in boxes]

        assert (all(await read("abcdeabcde")), load.call_count) == (True, 5)
        await asyncio.sleep(6)
        assert (all(await read("fa")), load.call_count) == (True, 7)
        await asyncio.sleep(6)
        assert [each.id for each in saves._open] == ["f", "a"]
        entry.holder = "another node"
        assert await read("a") == [None]

    with patch("asyncio.to_thread", AsyncMock(side_effect=lambda call, *given: call(*given))):
        virtual_time.run(main())


def test_saved_tree_is_read_like_a_file_system():
    contents = {"d/f": CONTENT, "up": "../d/../d", "tmp/abs": "/up/f", "loop": "loop", "broken": "/bin/sh"}
    contents |= {f"many/{number}": b"" for number in range(501)}
    files = SavedFiles.of_paths(
        SavedFile(path, 9 + n, 0, contents[path], None) for n, path in enumerate(contents)
    )

    def perform(operation, path, offset=0):
        try:
            return stranded._perform(files, operation, path, offset)
        except OSError as error:
            return {"errno": error.errno}

    assert perform("read", "/tmp/abs", 70_001)["content"] == CONTENT[70_001:][: 256 << 10]
    assert perform("readlink", "tmp/abs")["content"] == b"/up/f"
    assert perform("stat", "broken") == {"errno": errno.ENOENT}
    for path, number in {
        "loop": errno.ELOOP,
        "d": errno.EISDIR,
        "d/f/": errno.ENOTDIR,
        "d/g": errno.ENOENT,
    }.items():
        assert perform("read", path) == {"errno": number}
    last = perform("list", "many", int.from_bytes(perform("list", "many")["content"], "little"))
    assert (len(last["entries"]), last["content"]) == (1, b"")
    assert not perform("list", "many", 2**64 - 1)["entries"]
    with pytest.raises(LocalError, match="not among its saved files"):
        perform("read", "/granted/f")


@pytest.mark.slow
@pytest.mark.parametrize("remedy", ["in the policy", "--blob-space", "on its disk"])
async def test_new_sandbox_is_refused_while_space_is_left_but_not_for_a_cache(tmp_path, remedy):
    quota = "\nlimits.blobs = 1_500_000" if "policy" in remedy else ""
    async with kept_cluster(tmp_path, ada=TENANT + quota) as cluster:
        ada, store = await cluster.login("ada"), await cluster.blob_store()
        cid = await ada.blobs.put(CONTENT)
        if remedy == "--blob-space":
            store.space.max_bytes = 1_500_000
        elif not quota:
            store.space._free_disk_bytes = lambda: 800_000
        with pytest.raises(LimitError, match=f"no space to save another sandbox.*{remedy}"):
            await ada.node.sandboxes.create("absent")
        store.unpin(cid)
        with pytest.raises(WetwareError, match="no template"):
            await ada.node.sandboxes.create("absent")
