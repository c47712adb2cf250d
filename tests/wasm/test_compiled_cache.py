"""The cache of compiled programs returns only intact entries that this user stored."""

import logging
import os
import shutil
import subprocess
import sys
import tempfile
import threading
from pathlib import Path

import pytest
import wasmtime

import wetware
from wetware.base.system import private_directory as directory_file
from wetware.base.system.private_directory import (
    UnsafeDirectoryError,
    cache_root,
    directory_secret,
    private_directory,
)
from wetware.base.system.private_paths import check_grantable, keep_private
from wetware.errors import LocalError
from wetware.wasm.binary.cid import Cid
from wetware.wasm.compiling.compiled_cache import CompiledCache, entry_key

CODE = bytes(range(256)) * 300
TRAILER = 40


def key(n=0):
    return entry_key(bytes([n]) * 64, engine="wasmtime 51.0.0", configuration="c", target="t")


@pytest.fixture
def cache(tmp_path):
    return CompiledCache(tmp_path / "cache")


def payload(path):
    return path.read_bytes()[:-TRAILER]


def test_stored_entry_is_found(cache):
    assert cache.find(key()) is None
    path = cache.store(key(), CODE)
    assert cache.find(key()) == path
    assert payload(path) == CODE
    assert path.parent == cache.directory
    assert cache.total_bytes == len(CODE) + TRAILER
    assert CompiledCache(cache.directory).find(key()) == path  # another process, the same secret


def test_cache_key_depends_on_every_input():
    names = {
        entry_key(b"a", engine="b", configuration="c", target="d"),
        entry_key(b"x", engine="b", configuration="c", target="d"),
        entry_key(b"a", engine="x", configuration="c", target="d"),
        entry_key(b"a", engine="b", configuration="x", target="d"),
        entry_key(b"a", engine="b", configuration="c", target="x"),
        entry_key(b"ab", engine="", configuration="c", target="d"),
        entry_key(b"a", engine="bc", configuration="", target="d"),
    }
    assert len(names) == 7
    with pytest.raises(ValueError, match="entry_key"):
        CompiledCache.find(CompiledCache.__new__(CompiledCache), "../../etc/passwd")


def test_cache_files_are_accessible_only_to_their_owner(cache):
    path = cache.store(key(), CODE)
    assert path.stat().st_mode & 0o777 == 0o600
    assert cache.directory.stat().st_mode & 0o777 == 0o700
    assert (cache.directory / "secret").stat().st_mode & 0o777 == 0o600


DAMAGE = {
    "a changed byte": lambda b: b[:100] + bytes([b[100] ^ 1]) + b[101:],
    "a changed last byte": lambda b: b[:-1] + bytes([b[-1] ^ 1]),
    "cut short": lambda b: b[:-1],
    "cut very short": lambda b: b[:10],
    "empty": lambda b: b"",
    "longer": lambda b: b + b"\0",
    "no trailer": lambda b: b[:-TRAILER],
    "another magic": lambda b: b[:-TRAILER] + b"wwcwasm0" + b[-32:],
}


@pytest.mark.parametrize("damage", DAMAGE)
def test_a_damaged_entry_is_removed_with_a_warning(cache, caplog, damage):
    path = cache.store(key(), CODE)
    path.write_bytes(DAMAGE[damage](path.read_bytes()))
    with caplog.at_level(logging.WARNING):
        assert cache.find(key()) is None
    assert "is removed from the cache of compiled programs" in caplog.text
    assert not path.exists()
    assert cache.find(key()) is None
    assert cache.store(key(), CODE) == cache.find(key()) == path


def test_cache_entry_is_refused_if_it_was_replaced_by_the_entry_of_another_program(cache):
    """Swapping two valid entries would run one program under another's CID."""
    one, two = cache.store(key(1), CODE), cache.store(key(2), CODE[::-1])
    two.replace(one)
    assert cache.find(key(1)) is None


def test_entry_signed_with_another_secret_is_refused(cache, tmp_path):
    """The attacker knows everything but the secret."""
    other = CompiledCache(tmp_path / "other")
    foreign = other.store(key(), b"evil")
    (cache.directory / foreign.name).write_bytes(foreign.read_bytes())
    assert cache.find(key()) is None


def test_world_writable_entry_is_refused(cache):
    path = cache.store(key(), CODE)
    path.chmod(0o666)
    assert cache.find(key()) is None
    assert not path.exists()


def test_cache_entry_that_is_a_symlink_or_a_fifo_is_ignored(cache, tmp_path):
    real = cache.store(key(1), CODE)
    (cache.directory / f"{key(2)}.cwasm").symlink_to(real)
    assert cache.find(key(2)) is None
    os.mkfifo(cache.directory / f"{key(3)}.cwasm")
    assert cache.find(key(3)) is None
    assert cache.find(key(1)) == real


def test_engine_loads_and_runs_a_cached_entry(cache, c_program, tmp_path):
    engine = wasmtime.Engine()
    bytecode = c_program("hello").read_bytes()
    name = entry_key(Cid.of(bytecode).digest, engine="w", configuration="", target="")
    cache.store(name, wasmtime.Module(engine, bytecode).serialize())
    module = cache.load(name, lambda path: wasmtime.Module.deserialize_file(engine, str(path)))
    store, linker = wasmtime.Store(engine), wasmtime.Linker(engine)
    wasi = wasmtime.WasiConfig()
    wasi.argv = ["hello", "cache"]
    wasi.stdout_file = str(tmp_path / "out")
    store.set_wasi(wasi)
    linker.define_wasi()
    cache.store(name, b"another")  # replaced by a rename, so the mapped file is unchanged
    cache.find(name).unlink()
    linker.instantiate(store, module).exports(store)["_start"](store)
    assert (tmp_path / "out").read_text() == "hello, cache\n"


def test_entry_rejected_by_the_engine_is_removed(cache, caplog):
    path = cache.store(key(), CODE)
    engine = wasmtime.Engine()
    with caplog.at_level(logging.WARNING):
        assert cache.load(key(), lambda p: wasmtime.Module.deserialize_file(engine, str(p))) is None
    assert "the engine refuses it" in caplog.text
    assert not path.exists()
    assert cache.load(key(), Path.read_bytes) is None


def test_externally_deleted_entry_is_a_cache_miss_without_a_warning(cache, caplog):
    path = cache.store(key(), CODE)

    def vanish(found):
        path.unlink()
        return found.read_bytes()

    with caplog.at_level(logging.WARNING):
        assert cache.load(key(), vanish) is None
    assert not caplog.text


def test_least_recently_used_entry_is_evicted(tmp_path):
    size = 1000
    cache = CompiledCache(tmp_path / "cache", max_bytes=3 * (size + TRAILER))
    for n in range(3):
        os.utime(cache.store(key(n), bytes(size)), (n + 1000, n + 1000))
    assert cache.find(key(0))
    cache.store(key(3), bytes(size))
    assert [cache.find(key(n)) is not None for n in range(4)] == [True, False, True, True]
    assert cache.total_bytes <= cache.max_bytes


def test_entry_larger_than_the_cache_is_not_stored(tmp_path, caplog):
    cache = CompiledCache(tmp_path / "cache", max_bytes=1000)
    kept = cache.store(key(1), bytes(500))
    with caplog.at_level(logging.WARNING):
        assert cache.store(key(2), bytes(961)) is None
    assert "larger than the whole cache" in caplog.text
    assert cache.find(key(1)) == kept
    assert sorted(p.name for p in cache.directory.iterdir()) == sorted([kept.name, "secret"])


@pytest.mark.parametrize(
    ("where", "what"),
    [(tempfile, "mkstemp"), (Path, "write_bytes"), (Path, "replace")],
)
def test_storing_a_cache_entry_on_a_full_disk_logs_a_warning_instead_of_raising(
    cache, monkeypatch, caplog, where, what
):
    def full(*args, **kwargs):
        raise OSError(28, "No space left on device")

    monkeypatch.setattr(where, what, full)
    with caplog.at_level(logging.WARNING):
        assert cache.store(key(), CODE) is None
    assert "No space left on device" in caplog.text
    assert [path.name for path in cache.directory.iterdir()] == ["secret"]


def test_stale_scratch_files_are_removed(cache):
    old, new = cache.create_scratch_file(), cache.create_scratch_file()
    os.utime(old, (1, 1))
    cache.store(key(), CODE)
    assert not old.exists()
    assert new.exists()


def test_temporary_file_can_be_moved_into_the_cache(cache):
    scratch = cache.create_scratch_file()
    scratch.write_bytes(CODE)
    path = cache.store_scratch_file(key(), scratch)
    assert payload(path) == CODE
    assert not scratch.exists()
    assert cache.find(key()) == path


def test_temporary_file_stays_usable_if_it_cannot_be_moved_into_the_cache(tmp_path, caplog):
    cache = CompiledCache(tmp_path / "cache", max_bytes=100)
    scratch = cache.create_scratch_file()
    scratch.write_bytes(CODE)
    with caplog.at_level(logging.WARNING):
        assert cache.store_scratch_file(key(), scratch) is None
    assert scratch.read_bytes() == CODE
    assert cache.store(key(), CODE) is None
    assert [p for p in cache.directory.iterdir() if p.name != "secret"] == [scratch]


WRITER = """
import sys
from pathlib import Path
from wetware.wasm.compiling.compiled_cache import CompiledCache, entry_key
cache = CompiledCache(Path(sys.argv[1]), max_bytes=200_000)
bad = 0
for turn in range(60):
    n = turn % 4
    key = entry_key(bytes([n]) * 64, engine="", configuration="", target="")
    cache.store(key, bytes([n]) * (20_000 + 1000 * int(sys.argv[2])))
    for m in range(6):
        key = entry_key(bytes([m]) * 64, engine="", configuration="", target="")
        bad += cache.load(key, lambda p: set(p.read_bytes()[:-40])) not in ({m}, None)
print("bad", bad)
"""


@pytest.mark.slow
def test_several_processes_share_the_cache(tmp_path):
    environment = {**os.environ, "PYTHONPATH": str(Path(wetware.__file__).parent.parent)}
    writers = [
        subprocess.Popen(
            [sys.executable, "-c", WRITER, str(tmp_path / "cache"), str(n)],
            env=environment,
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            text=True,
        )
        for n in range(3)
    ]
    for writer in writers:
        out, errors = writer.communicate(timeout=60)
        assert out == "bad 0\n", errors
        assert "damaged" not in errors
        assert "removed" not in errors
    assert CompiledCache(tmp_path / "cache").total_bytes <= 200_000


def test_concurrent_threads_create_a_single_cache_secret(tmp_path):
    directory, secrets = private_directory(tmp_path / "d"), []
    threads = [
        threading.Thread(target=lambda: secrets.append(directory_secret(directory))) for _ in range(16)
    ]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join(30)
    assert len(secrets) == 16
    assert len(set(secrets)) == 1
    assert [p.name for p in directory.iterdir()] == ["secret"]


@pytest.mark.search
def test_corrupt_secret_is_regenerated(cache):
    path = cache.store(key(), CODE)
    (cache.directory / "secret").write_bytes(b"short")
    again = CompiledCache(cache.directory)
    assert again.find(key()) is None
    assert not path.exists()
    assert again.store(key(), CODE)
    assert CompiledCache(cache.directory).find(key())


def test_cache_secret_can_be_created_on_a_file_system_without_hard_links(tmp_path, monkeypatch):
    def unsupported(self, target):
        raise PermissionError(1, "Operation not permitted")

    monkeypatch.setattr(Path, "hardlink_to", unsupported)
    directory = private_directory(tmp_path / "d")
    assert directory_secret(directory) == directory_secret(directory)


@pytest.mark.parametrize("mode", [0o777, 0o770, 0o722, 0o1777])
def test_a_directory_that_others_can_write_is_refused(tmp_path, mode):
    directory = tmp_path / "d"
    directory.mkdir()
    directory.chmod(mode)
    with pytest.raises(UnsafeDirectoryError, match="can be written by others"):
        CompiledCache(directory)
    assert not list(directory.iterdir())


def test_cache_directory_is_refused_if_its_parent_is_writable_by_other_users(tmp_path):
    above = tmp_path / "above"
    above.mkdir()
    above.chmod(0o777)
    with pytest.raises(UnsafeDirectoryError, match=r"above can be written by others \(mode 777\)"):
        CompiledCache(above / "d")
    above.chmod(0o1777)  # like /tmp
    CompiledCache(above / "d")


def test_a_directory_of_another_user_is_refused(tmp_path, monkeypatch):
    (tmp_path / "d").mkdir(mode=0o700)
    owner = os.geteuid()
    monkeypatch.setattr(directory_file.os, "geteuid", lambda: owner + 1)
    with pytest.raises(UnsafeDirectoryError, match=f"belongs to another user \\(uid {owner}\\)"):
        CompiledCache(tmp_path / "d")


def test_a_file_in_the_place_of_the_directory_is_refused(tmp_path):
    (tmp_path / "f").write_text("")
    for path in (tmp_path / "f", tmp_path / "f" / "d", Path("/proc/nothing")):
        with pytest.raises(UnsafeDirectoryError, match="cannot be used"):
            CompiledCache(path)


def test_cache_root_is_taken_from_environment_variables(monkeypatch, tmp_path):
    monkeypatch.setenv("WW_CACHE", str(tmp_path / "w"))
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "x"))
    monkeypatch.setenv("HOME", str(tmp_path / "h"))
    assert cache_root() == tmp_path / "w"
    assert CompiledCache().directory == tmp_path / "w" / "compiled"
    monkeypatch.delenv("WW_CACHE")
    assert cache_root() == tmp_path / "x" / "wetware"
    monkeypatch.setenv("XDG_CACHE_HOME", "relative")
    assert cache_root() == tmp_path / "h" / ".cache" / "wetware"
    monkeypatch.delenv("XDG_CACHE_HOME")
    assert cache_root() == tmp_path / "h" / ".cache" / "wetware"


def test_path_that_overlaps_the_cache_cannot_be_granted(cache, tmp_path):
    inside = cache.directory / "inside"
    inside.mkdir()
    link = tmp_path / "link"
    link.symlink_to(cache.directory)
    for path in (
        cache.directory,
        inside,
        tmp_path,
        Path("/"),
        link,
        link / "inside",
        inside / ".." / "..",
        inside / "no",
    ):
        with keep_private({"cache": cache.directory}), pytest.raises(LocalError, match="move the cache"):
            check_grantable([path])
    beside = tmp_path / "cache-beside"
    beside.mkdir()
    for path in (beside, beside / "no", Path("/proc"), tmp_path / "no"):
        with keep_private({"cache": cache.directory}):
            check_grantable([path])


@pytest.mark.slow
def test_cache_does_not_scan_its_directory_every_time_an_entry_is_stored(tmp_path, monkeypatch):
    """The cost of storing does not grow with the cache's size, either below or at the limit."""
    cache = CompiledCache(tmp_path / "cache", max_bytes=1000 * (100 + TRAILER))
    listed = []
    entries = cache._entries
    monkeypatch.setattr(cache, "_entries", lambda: listed.append(None) or entries())
    for number in range(2000):
        assert cache.store(f"{number:064x}", bytes(100))
    assert len(listed) < 100
    assert len(list(cache.directory.glob("*.cwasm"))) <= 1000


def test_cache_recovers_after_its_directory_is_deleted(tmp_path):
    """A running node keeps caching what it compiles, and other processes can use it."""
    cache = CompiledCache(tmp_path / "cache")
    shutil.rmtree(cache.directory)
    assert cache.store(key(), b"native code")
    assert CompiledCache(cache.directory).find(key()) == cache.find(key())
    shutil.rmtree(cache.directory)
    other = CompiledCache(cache.directory)  # it has created its own secret
    assert other.store(key(), b"native code")
    assert cache.find(key()) == other.find(key()) is not None
