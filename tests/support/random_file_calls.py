"""Seeded random calls on a file store, in a tree whose links lead in every direction."""

import os
import random
import stat
from pathlib import Path

from wetware.wasm.files.file_types import FileError
from wetware.wasm.files.listing import entries

SECRET = b"secret"
NAMES = ["a", "b", "d", "e", "in", "up", "out", "abs", "loop", "fifo", "ro", ".", ".."]


def make_tree(top):
    """Return a folder to grant for writing, one to grant for reading, and a folder inside the first."""
    for folder in "w/d/e", "w/ro/d", "r/d", "outside/d":
        (top / folder).mkdir(parents=True)
    for file in "w/a", "w/d/a", "w/d/e/b", "w/ro/a", "r/a", "r/d/b":
        (top / file).write_text(file)
    for file in "a", "b", "outside/a", "outside/d/a":
        (top / file).write_bytes(SECRET)
    for folder in top / "w", top / "w/d", top / "r":
        links = {"in": "d/", "up": "..", "out": "../../outside", "abs": top / "outside", "loop": "loop"}
        for name, target in links.items():
            (folder / name).symlink_to(target)
        os.mkfifo(folder / "fifo")
    return top / "w", top / "r", top / "w/ro"


def state_of(top, *, with_times=False):
    """Return the type, mode and content of everything in a folder, without following links."""
    found = {}
    for folder, folders, files in os.walk(top):
        for path in (Path(folder, name) for name in folders + files):
            status, content = path.lstat(), None
            if stat.S_ISREG(status.st_mode):
                content = path.read_bytes()
            elif stat.S_ISLNK(status.st_mode):
                content = str(path.readlink()).replace(str(top), "")
            changed = status.st_ctime_ns if with_times else status.st_mtime < 100 and status.st_mtime
            found[os.path.relpath(path, top)] = status.st_mode, status.st_nlink, content, changed
    return found


def random_calls(store, seed, count):
    """Make calls, and yield each with its result or its error code."""
    rng, files = random.Random(seed), []

    def path():
        names = rng.choices(NAMES, k=rng.choice([1, 1, 1, 2, 2, 3, 5]))
        return rng.choice([""] * 30 + ["/", "./"]) + "/".join(names) + rng.choice([""] * 8 + ["/"])

    def folder():
        return rng.choice([store.roots[0]] * 6 + [*store.roots, *files[-3:]])

    def file():
        return rng.choice(files or [store.roots[0]])

    def open_file(*arguments):
        files.append(store.open(*arguments[:4], read=arguments[4] != "w", write="w" in arguments[4]))
        if len(files) > 8:
            store.close(files.pop(0))
        return describe(store.stat(files[-1]))

    def describe(found):
        return found.filetype, found.links, found.filetype == 4 and found.size, found.mode

    def listing(descriptor):
        raw = store.entries(descriptor, 0)[0]
        return sorted((raw[begin:end], kind) for _, kind, begin, end in entries(raw))

    def flag():
        return rng.randrange(2)

    def opening():
        return folder(), flag(), path(), rng.choice([0, 0, 1, 2, 5, 8, 9]), rng.choice(["r", "r", "w", "rw"])

    changes = ["path_create_directory"] * 2 + ["path_remove_directory", "path_unlink_file"]
    calls = [
        *[("open", open_file, opening)] * 4,
        ("stat", lambda *given: describe(store.stat_at(*given)), lambda: (folder(), flag(), path())),
        ("read", store.read, lambda: (file(), 20, 0)),
        ("write", store.write, lambda: (file(), b"written", rng.randrange(9))),
        ("append", store.append, lambda: (file(), b"+")),
        ("resize", store.set_size, lambda: (file(), rng.randrange(9))),
        ("list", listing, lambda: (file(),)),
        ("entry", store.create_or_remove, lambda: (rng.choice(changes), folder(), path())),
        ("rename", store.rename, lambda: (folder(), path(), folder(), path())),
        ("link", store.link, lambda: (folder(), 0, path(), folder(), path())),
        ("symlink", store.symlink, lambda: (path(), folder(), path())),
        ("readlink", store.read_link, lambda: (folder(), path())),
        ("times", store.set_times, lambda: (file(), 0, 10**9, 5)),
        ("times-at", store.set_times_at, lambda: (folder(), flag(), path(), 0, 2 * 10**9, 5)),
        ("chmod", store.set_mode, lambda: (folder(), rng.choice([0o700, 0o755]), path())),
    ]
    for _ in range(count):
        name, call, make_arguments = rng.choice(calls)
        arguments = make_arguments()
        try:
            with store.lock:
                result = call(*arguments)
        except FileError as error:
            result = error.code
        yield name, arguments, result
