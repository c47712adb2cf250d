"""A sandbox that cannot wake keeps its files readable, and a full node accepts no new sandbox."""

import errno
import os

import pytest
from guests_fixtures import NEEDS_PYTHON_GUESTS
from kept_cluster import kept_cluster, new_sandbox, sandboxes_of
from tenant_cluster import TENANT

from wetware.cli.gateway.template import _naming_sandboxes
from wetware.errors import LimitError, LocalError, WetwareError
from wetware.kept.node import stranded
from wetware.kept.records import StateLostError
from wetware.wasm.wasi2.file_nodes import SavedFile
from wetware.wasm.wasi2.saved_files import SavedFiles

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
        for table in (
            None,
            {"accounts": []},
            {"secrets": {"A": "absent"}},
            {"limits": {"files": 1000}},
            {"limits": {"memory": "8MiB"}},
        ):
            assert box in await change(table)
            assert (await http.get("/files?path=f", headers=access)).content == CONTENT
            listed = await http.post("/filesystem.Filesystem/ListDir", json={"path": "~"}, headers=access)
            assert [each["name"] for each in listed.json()["entries"]] == ["f"]
            refused = await http.post("/files?path=g", content=b"new", headers=access)
            assert (refused.status_code != 404, "cannot wake" in refused.text) == (True, True)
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
