"""Random file operations give the same results and errors in a sandbox as on Linux."""

# ruff: noqa: PTH101, PTH102, PTH104, PTH106, PTH108, PTH116, PTH208, PTH211 - pathlib normalizes paths

import errno
import os
import random
import stat

import pytest
from shared_files import sandbox_process

from wetware.wasm.common import abi
from wetware.wasm.files.file_types import FileError
from wetware.wasm.posix.process_files import CREATE, DIRECTORY, EXCLUSIVE, TRUNCATE
from wetware.wasm.runtime.wasi_setup import Directory

pytestmark = pytest.mark.slow

TYPES = {
    stat.S_IFDIR: abi.FILETYPE_DIRECTORY,
    stat.S_IFREG: abi.FILETYPE_REGULAR,
    stat.S_IFLNK: abi.FILETYPE_SYMBOLIC_LINK,
}
OPENINGS = [
    (os.O_RDONLY, 0, {}),
    (os.O_RDONLY | os.O_DIRECTORY, DIRECTORY, {}),
    (os.O_RDWR | os.O_NOFOLLOW, 0, {"write": True, "follow": False}),
    (os.O_RDWR | os.O_CREAT, CREATE, {"write": True}),
    (os.O_RDWR | os.O_CREAT | os.O_EXCL, CREATE | EXCLUSIVE, {"write": True}),
    (os.O_RDWR | os.O_CREAT | os.O_APPEND, CREATE, {"write": True, "append": True}),
    (os.O_WRONLY | os.O_CREAT | os.O_TRUNC, CREATE | TRUNCATE, {"write": True, "read": False}),
]


def outcome(operation):
    try:
        return True, operation()
    except FileError as error:
        return False, error.number
    except OSError as error:
        return False, getattr(abi, errno.errorcode[error.errno])


def summary(found):
    if isinstance(found, os.stat_result):
        kind, details = (
            TYPES[stat.S_IFMT(found.st_mode)],
            (found.st_size, found.st_nlink, found.st_mode & 0o700),
        )
    else:
        kind, details = found.filetype, (found.size, found.links, found.mode & 0o700)
    return kind, details if kind == abi.FILETYPE_REGULAR else None


def random_path(chance):
    """Return a path that stays below its start, because links lead only downwards."""
    first, second = chance.choices("abcd", k=2)
    forms = [first, f"{first}/{second}", f"./{first}//{second}", f"{first}/../{second}", f"{first}/"]
    return chance.choices(forms, [12, 6, 1, 2, 1])[0]


def path_operations(chance, files, top, *, absolute_links):
    one, two, target = random_path(chance), random_path(chance), chance.choice(["a", "b", "c/d"])
    first, second, mode = f"{top}/{one}", f"{top}/{two}", chance.choice([0o700, 0o755])
    flags, oflags, options = chance.choice(OPENINGS)
    targets = (
        (f"{top}/{target}", f"{files.cwd}/{target}")
        if absolute_links and chance.random() < 0.5
        else (target, target)
    )
    return (one, two, oflags, options), {
        "open": (lambda: os.open(first, flags, 0o666), lambda: files.add(files.open(one, oflags, **options))),
        "mkdir": (lambda: os.mkdir(first), lambda: files.mkdir(one)),
        "rmdir": (lambda: os.rmdir(first), lambda: files.rmdir(one)),
        "unlink": (lambda: os.unlink(first), lambda: files.unlink(one)),
        "rename": (lambda: os.rename(first, second), lambda: files.rename(one, two)),
        "link": (lambda: os.link(first, second, follow_symlinks=False), lambda: files.link(one, two)),
        "symlink": (lambda: os.symlink(targets[0], first), lambda: files.symlink(targets[1], one)),
        "chmod": (lambda: os.chmod(first, mode), lambda: files.chmod(one, mode)),
        "stat": (lambda: summary(os.stat(first)), lambda: summary(files.stat(one))),
        "lstat": (lambda: summary(os.lstat(first)), lambda: summary(files.stat(one, follow=False))),
        "list": (lambda: sorted(os.listdir(first)), lambda: sorted(dict(files.list_folder(one)))),
    }


def descriptor_operations(chance, files, native, number):
    file, size, offset, whence = (
        files.get(number),
        chance.randrange(9),
        chance.randrange(-3, 20),
        chance.randrange(3),
    )
    content = chance.randbytes(size)
    return (size, offset, whence), {
        "dup": (lambda: os.dup(native), lambda: files.dup(number)),
        "read": (lambda: os.read(native, size), lambda: file.read(None, size)),
        "write": (lambda: os.write(native, content), lambda: file.write(None, content)),
        "pwrite": (lambda: os.pwrite(native, content, size), lambda: file.write_at(content, size)),
        "seek": (lambda: os.lseek(native, offset, whence), lambda: file.seek(offset, whence)),
        "truncate": (lambda: os.ftruncate(native, offset), lambda: file.truncate(offset)),
        "fstat": (lambda: summary(os.fstat(native)), lambda: summary(file.stat())),
    }


def compare(seed, files, top, *, absolute_links):
    chance, opened = random.Random(seed), []
    try:
        for step in range(200):
            if opened and chance.random() < 0.3:
                arguments, operations = descriptor_operations(chance, files, *chance.choice(opened))
            else:
                arguments, operations = path_operations(chance, files, top, absolute_links=absolute_links)
            name = chance.choice(list(operations))
            linux, ours = map(outcome, operations[name])
            if name in ("open", "dup") and linux[0] and ours[0]:
                opened.append((linux[1], ours[1]))
                if len(opened) > 8 or files.get(ours[1]).filetype == abi.FILETYPE_DIRECTORY:
                    os.close(opened.pop()[0])
                    files.close(ours[1])
            else:
                assert ours == linux, (seed, step, name, arguments)
    finally:
        files.close_all()
        for native, _ in opened:
            os.close(native)


@pytest.mark.search
@pytest.mark.parametrize("seeds", [range(4), pytest.param(range(4, 40), marks=pytest.mark.slow)])
@pytest.mark.parametrize(
    ("mount", "nested", "has_helper"),
    [
        ("/tmp", False, False),
        ("/some/grant", False, False),
        ("/some/grant", True, False),
        ("/some/grant", True, True),
    ],
)
def test_random_operations_match_linux(tmp_path, mount, nested, has_helper, seeds):
    (tmp_path / "granted/inner").mkdir(parents=True)
    inner = [Directory(tmp_path / "granted/inner", "/inner")] * nested
    outer = Directory(tmp_path / "granted", "/some/grant", writable=True)
    with sandbox_process(outer, *inner, has_helper=has_helper) as files:
        for seed in seeds:
            (top := tmp_path / str(seed)).mkdir()
            files.mkdir(f"{mount}/{seed}")
            files.chdir(f"{mount}/{seed}")
            compare(seed, files, top, absolute_links=mount == "/tmp")
