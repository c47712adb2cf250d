"""Applies lists of file operations. Tests run this file natively and in the sandbox."""

# pathlib would remove the trailing slashes that are tested here.
# ruff: noqa: PTH101, PTH102, PTH104, PTH106, PTH108, PTH114, PTH115, PTH116, PTH119, PTH121, PTH123, PTH208
# ruff: noqa: PTH211

import errno
import fcntl
import os
import shutil
import stat
import subprocess
import sys

# The owner keeps all rights, so that the results do not depend on whether the tests run as root.
MODES = [0o700, 0o750, 0o755, 0o744, 0o711]
UMASKS = [0o022, 0o027, 0o077]
OPEN_FLAGS = [
    os.O_RDONLY,
    os.O_RDWR,
    os.O_RDWR | os.O_CREAT,
    os.O_RDWR | os.O_CREAT,
    os.O_WRONLY | os.O_CREAT | os.O_EXCL,
    os.O_WRONLY | os.O_CREAT | os.O_APPEND,
    os.O_RDWR | os.O_TRUNC,
    os.O_RDONLY | os.O_NOFOLLOW,
    os.O_RDONLY | os.O_DIRECTORY,
]
LOCKS = [fcntl.LOCK_SH, fcntl.LOCK_EX, fcntl.LOCK_EX, fcntl.LOCK_UN]
descriptors = []


def pick(choices, number):
    return choices[number % len(choices)]


def described(found):
    is_file = stat.S_ISREG(found.st_mode)
    return [stat.filemode(found.st_mode), is_file and found.st_size, is_file and found.st_nlink]


def write(path, _other, number):
    with open(path, pick("wwax", number)) as file:
        file.write(str(number))


def read(path, _other, _number):
    with open(path) as file:
        return file.read()


def open_descriptor(path, _other, number):
    descriptors.append(os.open(path, pick(OPEN_FLAGS, number), pick(MODES, number)))


def on_descriptor(operation):
    def apply(_path, _other, number):
        return operation(pick(descriptors, number), number // 7) if descriptors else None

    return apply


def close(descriptor, _number):
    descriptors.remove(descriptor)
    os.close(descriptor)


def truncate(path, _other, number):
    os.truncate(path, number % 5)
    os.close(os.open(path, os.O_RDONLY))  # a guest's `truncate` does so too, which releases record locks


def seek(descriptor, number):
    is_file = stat.S_ISREG(os.fstat(descriptor).st_mode)
    return is_file and os.lseek(descriptor, pick([0, 0, 1, 65_535, 262_145], number), number % 3)


def umask(_path, _other, number):
    return os.umask(pick(UMASKS, number))


OPERATIONS = {
    "write": write,
    "read": read,
    "mkdir": lambda path, _, number: os.mkdir(path, pick([0o777, *MODES], number)),
    "rmdir": lambda path, *_: os.rmdir(path),
    "unlink": lambda path, *_: os.unlink(path),
    "rename": lambda path, other, _: os.rename(path, other),
    # Whether `os.link` follows a symbolic link depends on the version of Python.
    "link": lambda path, other, _: None if os.path.islink(path) else os.link(path, other),
    "symlink": lambda path, other, _: os.symlink(os.path.basename(other.rstrip("/")), path),
    "readlink": lambda path, *_: os.readlink(path),
    "same": lambda path, other, _: os.path.samefile(path, other),
    "copy": lambda path, other, _: bool(shutil.copy(path, other)),
    "stat": lambda path, *_: described(os.stat(path)),
    "lstat": lambda path, *_: described(os.lstat(path)),
    "list": lambda path, *_: sorted(os.listdir(path)),
    "truncate": truncate,
    "chmod": lambda path, _, number: os.chmod(path, pick(MODES, number)),
    "executable": lambda path, *_: os.access(path, os.X_OK),
    "umask": umask,
    "open": open_descriptor,
    "close": on_descriptor(close),
    "fstat": on_descriptor(lambda descriptor, _: described(os.fstat(descriptor))),
    "fchmod": on_descriptor(lambda descriptor, number: os.fchmod(descriptor, pick(MODES, number))),
    "send": on_descriptor(lambda descriptor, _: os.write(descriptor, b"abc")),
    "receive": on_descriptor(lambda descriptor, _: os.read(descriptor, 2)),
    "seek": on_descriptor(seek),
    "flock": on_descriptor(
        lambda descriptor, number: fcntl.flock(descriptor, pick(LOCKS, number) | fcntl.LOCK_NB)
    ),
    "lockf": on_descriptor(
        lambda descriptor, number: fcntl.lockf(descriptor, pick(LOCKS, number), number % 3)
    ),
}


def outcome_of(root, name, path, other, number):
    """Return a step's result, or the name of its error."""
    try:
        return OPERATIONS[name](f"{root}/{path}", f"{root}/{other}", number)
    except OSError as error:
        # If a rename with a trailing slash has two faults, kernels differ in which one they report.
        is_ambiguous = name == "rename" and "/" in (path[-1], other[-1])
        return "refused" if is_ambiguous else errno.errorcode.get(error.errno, type(error).__name__)


def close_all():
    os.umask(0o022)
    while descriptors:
        os.close(descriptors.pop())


def apply(root, steps):
    """Return the outcomes of steps in a new folder."""
    os.mkdir(root)
    try:
        return [outcome_of(root, *step) for step in steps]
    finally:
        close_all()


LOCK_PROBE = """
import fcntl, os, sys
def is_free(lock, file, kind, *where):
    try:
        lock(file, kind | fcntl.LOCK_NB, *where)
    except OSError:
        return 0
    return 1
for name in "a", "b", "c", "a/b", "a/c", "b/a":
    if os.path.isfile(path := f"{sys.argv[1]}/{name}"):
        with open(path, "r+b") as file:
            for kind in fcntl.LOCK_SH, fcntl.LOCK_EX:
                print(name, is_free(fcntl.flock, file, kind), end=" ")
                print(*(is_free(fcntl.lockf, file, kind, 1, start) for start in range(3)))
"""


def one_round(root, steps, *, closes):
    """Return the locks that another process finds, and then the outcomes of steps.

    The descriptors that a save can restore stay open, unless `closes`.
    """
    probe = subprocess.run(
        [sys.executable, "-c", LOCK_PROBE, root], capture_output=True, text=True, check=True
    )
    outcomes = [outcome_of(root, *step) for step in steps]
    for descriptor in [*descriptors]:
        found = os.fstat(descriptor)
        if closes or (stat.S_ISDIR(found.st_mode) and not found.st_nlink):
            close(descriptor, 0)
    os.umask(0o022)  # a native one would apply to the node too
    return [probe.stdout, *outcomes]
