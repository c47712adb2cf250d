"""`ww install` against a local server, with the wheels and the list that a release builds."""

import json
import random
import runpy
import sys
import threading
from functools import partial
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer
from importlib import metadata

import data_package as packing
import pytest
import release

from wetware.base.distribution import prebuilt
from wetware.base.distribution.extras import ALL_EXTRAS, extra_command
from wetware.base.distribution.package_extras import extra_advice
from wetware.cli import prebuilt_extras
from wetware.cli.app import run_command_line
from wetware.cli.checks import Finding, run_check
from wetware.cli.doctor import Health
from wetware.packages.fetch import how_to_install
from wetware.wasm.python import data_package


@pytest.fixture
def publish(tmp_path, monkeypatch):
    """Return a function that releases `data`, in two wheels, and `plots`, for an empty environment."""
    folder, site = tmp_path / "release files", tmp_path / "site"
    (site / "only_prebuilt").mkdir(parents=True)
    monkeypatch.syspath_prepend(site)
    monkeypatch.setenv("PATH", f"{sys.prefix}/bin")
    monkeypatch.setattr(data_package, "PACKAGE_NAME", "only_prebuilt")
    monkeypatch.setattr(prebuilt_extras, "ROOT", site / "only_prebuilt")
    monkeypatch.setattr(metadata, "distributions", partial(metadata.distributions, path=[str(site)]))

    def publish(version="1"):
        for group, names in {"data": ["numpy", "pandas"], "plots": ["pillow"]}.items():
            content = random.Random(0).randbytes(60_000)
            files = {f"wetware_data/wheels/{name}-{version}-py3-none-any.whl": content for name in names}
            files[f"wetware_data/index/{group}.json"] = b"{}"
            assert len(packing.write_group(folder, group, files, 100_000)) == len(names)
        options = release.Release(folder, "", f"http://127.0.0.1:{server.server_port}", "", "")
        (tmp_path / "listed.py").write_text(release.prebuilt_module(options))
        for name in prebuilt.__all__:
            monkeypatch.setattr(prebuilt, name, runpy.run_path(tmp_path / "listed.py")[name])
        return folder

    with ThreadingHTTPServer(("127.0.0.1", 0), partial(SimpleHTTPRequestHandler, directory=folder)) as server:
        threading.Thread(target=server.serve_forever, args=[0.01]).start()
        yield publish
        server.shutdown()


def installed():
    folders = data_package.installed_folders("wheels")
    return sorted(path.name.partition("-py3")[0] for folder in folders for path in folder.iterdir())


def test_extra_is_installed_once_with_its_dependency_and_without_package_metadata(publish, capsys):
    publish()
    assert run_check("extra plots").todo == "ww install plots"
    for changed in (True, False):
        assert run_command_line(["install", "plots", "--json"]) == 0
        assert [each["changed"] for each in json.loads(capsys.readouterr().out)["extras"]] == [changed] * 2
    assert installed() == ["numpy-1", "pandas-1", "pillow-1"]
    assert run_check("extra plots").state == "ok"
    assert list(metadata.distributions()) == []  # `uv sync` would remove it
    assert any(prebuilt_extras.ROOT.rglob("LICENSE"))


@pytest.mark.slow
@pytest.mark.parametrize(
    ("damage", "message"),
    [
        (lambda path: path.write_bytes(path.read_bytes()[:-1] + b"x"), "this release expects"),
        (lambda path: path.write_bytes(path.read_bytes() + b"x"), "this release expects"),
        (lambda path: path.unlink(), "cannot download"),
    ],
)
def test_wrong_wheel_is_refused_and_nothing_is_installed(publish, capsys, damage, message):
    damage(next(publish().glob("wetware_data_2-*")))
    assert run_command_line(["install", "data"]) == 1
    assert message in capsys.readouterr().err
    assert not any(prebuilt_extras.ROOT.rglob("*.whl"))


@pytest.mark.slow
def test_extra_of_another_release_is_ignored_and_replaced_from_a_folder(publish, monkeypatch):
    publish()
    assert run_command_line(["install", "data"]) == 0
    folder = publish("2")
    monkeypatch.setattr(prebuilt, "ADDRESS", "")
    monkeypatch.setenv("PATH", "")
    assert run_check("extra data").todo.endswith(" -m wetware install data")
    assert run_command_line(["install", "data", "--from", str(folder)]) == 0
    assert installed() == ["numpy-2", "pandas-2"]
    assert not any(prebuilt_extras.ROOT.rglob("numpy-1*"))


@pytest.mark.parametrize(
    ("name", "remedy"),
    [("science", "make.py data science"), ("mcp", "mcp>=2.4.1,<3"), ("data", "uninstall wetware-data-2")],
)
def test_refusal_names_the_remedy(publish, capsys, tmp_path, name, remedy):
    publish()
    (info := tmp_path / "site/wetware_data_2-1.dist-info").mkdir()
    (info / "METADATA").write_text("Name: wetware-data-2\n")
    assert run_command_line(["install", name]) == 1
    assert remedy in capsys.readouterr().err
    assert installed() == []


def test_hints_name_the_command_only_in_a_release(publish):
    def hints():
        (text,) = Health([Finding(f"extra {name}", "missing", "") for name in ALL_EXTRAS]).output_blocks()
        sandbox, _host = text.text.splitlines()
        return extra_advice("plots"), how_to_install(["plots"]), sandbox

    assert all("make.py data" in each and "ww install" not in each for each in hints())
    publish()
    assert all("make.py" not in each and "ww install" in each for each in hints())


def test_hint_in_a_project_of_uv_survives_its_next_sync(tmp_path, monkeypatch):
    monkeypatch.setattr(sys, "prefix", str(tmp_path / ".venv"))
    (tmp_path / "uv.lock").touch()
    assert extra_command("mcp") == "uv add 'mcp>=2.4.1,<3'"
