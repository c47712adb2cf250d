"""Applies lists of file operations. `test_files_like_linux.py` runs this file natively and in the sandbox."""

# pathlib would remove the trailing slashes that are tested here.
# ruff: noqa: PTH101, PTH102, PTH104, PTH106, PTH108, PTH114, PTH115, PTH116, PTH119, PTH121, PTH123, PTH208
# ruff: noqa: PTH211

import errno
import fcntl
import os
import shutil
import stat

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
    "truncate": lambda path, _, number: os.truncate(path, number % 5),
    "chmod": lambda path, _, number: os.chmod(path, pick(MODES, number)),
    "executable": lambda path, *_: os.access(path, os.X_OK),
    "umask": umask,
    "open": open_descriptor,
    "close": on_descriptor(close),
    "fstat": on_descriptor(lambda descriptor, _: described(os.fstat(descriptor))),
    "fchmod": on_descriptor(lambda descriptor, number: os.fchmod(descriptor, pick(MODES, number))),
    "send": on_descriptor(lambda descriptor, _: os.write(descriptor, b"abc")),
    "receive": on_descriptor(lambda descriptor, _: os.read(descriptor, 2)),
    "flock": on_descriptor(
        lambda descriptor, number: fcntl.flock(descriptor, pick(LOCKS, number) | fcntl.LOCK_NB)
    ),
    "lockf": on_descriptor(
        lambda descriptor, number: fcntl.lockf(descriptor, pick(LOCKS, number), number % 3)
    ),
}


def apply(root, steps):
    """Return each step's result, or the name of its error."""
    os.mkdir(root)
    outcomes = []
    try:
        for name, path, other, number in steps:
            try:
                outcomes.append(OPERATIONS[name](f"{root}/{path}", f"{root}/{other}", number))
            except OSError as error:
                # If a rename with a trailing slash has two faults, kernels differ in which one they report.
                is_ambiguous = name == "rename" and "/" in (path[-1], other[-1])
                outcomes.append(
                    "refused" if is_ambiguous else errno.errorcode.get(error.errno, type(error).__name__)
                )
    finally:
        os.umask(0o022)
        while descriptors:
            os.close(descriptors.pop())
    return outcomes
