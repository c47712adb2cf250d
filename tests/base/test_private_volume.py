"""`WW_PRIVATE_VOLUME`: the modes that the kubelet gives a volume are accepted inside it, and only there."""

import os
import re
from pathlib import Path

import pytest

from wetware.base.system.private_directory import private_directory
from wetware.base.system.secret_files import read_private, write_private
from wetware.errors import LocalError


def mounted(volume):
    """Create a volume of mode 0777 with a key, as it is after a mount with `fsGroup`."""
    (volume / "node").mkdir(parents=True)
    write_private(volume / "node/key", b"secret", replace=False)
    for path, mode in ((volume, 0o2777), (volume / "node", 0o2770), (volume / "node/key", 0o660)):
        path.chmod(mode)
    return volume


def test_permissive_file_modes_are_accepted_only_inside_the_private_volume(tmp_path, monkeypatch):
    volume, other = mounted(tmp_path / "data"), mounted(tmp_path / "data2")
    with pytest.raises(LocalError, match="open to other users"):
        private_directory(volume / "node", readable=False)
    monkeypatch.setenv("WW_PRIVATE_VOLUME", str(volume))
    for path in (volume, volume / "node", volume / "new"):
        assert private_directory(path, readable=False) == path
    assert read_private(volume / "node/key") == b"secret"
    (volume / "link").symlink_to(other / "node")
    for outside in (other / "node", volume / "link"):
        with pytest.raises(LocalError, match="open to other users"):
            private_directory(outside, readable=False)
        with pytest.raises(LocalError, match="open to other users"):
            read_private(outside / "key")


def test_private_volume_is_refused_if_others_can_write_to_its_parent_directory(tmp_path, monkeypatch):
    volume = mounted(tmp_path / "shared/data")
    volume.parent.chmod(0o777)
    monkeypatch.setenv("WW_PRIVATE_VOLUME", str(volume))
    with pytest.raises(LocalError, match="can be written by others"):
        private_directory(volume / "node")


@pytest.mark.skipif(os.geteuid() != 0, reason="only root can change owners")
def test_directory_in_the_private_volume_is_refused_if_another_user_owns_it(tmp_path, monkeypatch):
    volume = mounted(tmp_path / "data")
    monkeypatch.setenv("WW_PRIVATE_VOLUME", str(volume))
    os.chown(volume / "node", 4242, -1)
    with pytest.raises(LocalError, match="another user"):
        private_directory(volume / "node")
    monkeypatch.setattr(os, "geteuid", lambda: 4242)
    assert private_directory(volume, readable=False) == volume  # it belongs to root, as in a pod


@pytest.mark.parametrize("value", ["/", "data"])
def test_invalid_volume_is_refused(tmp_path, monkeypatch, value):
    monkeypatch.setenv("WW_PRIVATE_VOLUME", value)
    with pytest.raises(LocalError, match="invalid WW_PRIVATE_VOLUME"):
        private_directory(tmp_path)


def test_every_kubernetes_container_sets_ww_private_volume():
    manifest = (Path(__file__).parents[2] / "deploy/kubernetes.yaml").read_text()
    assert len(re.findall("WW_PRIVATE_VOLUME, value: /data", manifest)) == manifest.count(" image: ") == 2


def test_private_directory_is_created_while_another_thread_creates_its_parent(tmp_path, monkeypatch):
    wanted, mkdir = tmp_path / "cache" / "packages", os.mkdir

    def racing(path, mode):
        try:
            mkdir(path, mode)
        except FileNotFoundError:
            mkdir(wanted.parent, mode)
            raise

    monkeypatch.setattr(os, "mkdir", racing)
    assert private_directory(wanted) == wanted.resolve()
    assert wanted.is_dir()
