"""List the modules to compile to native code, and build them.

    python build_hooks/compiled_modules.py [--unless-current] build/compiled [OPTIMIZATION]

mypyc builds extension modules from the same typed files that otherwise run as Python. Python prefers an
extension module to the source next to it, and runs the source if there is none.

Rules:

1. A module is listed only if profiling shows that it matters. `tests/test_compiled.py` checks the
   requirements for listed modules.
2. Not listed: base classes of user or generated code, unless they are marked for that (`base/native.py`);
   modules that only define records; and I/O, whose time is not spent in the interpreter.
3. Modules that call each other form one group, so that their calls are C calls. The Raft and key-value store
   modules call no others and form a second group, because two C files compile in parallel and faster than
   one.
4. mypyc trusts mypy's narrowing: after an attribute is compared with None, it keeps the narrowed type for the
   rest of the function, even if a call changes it. Read it into a variable, or test it in another function.
5. Nothing is written into `src/`.
6. A native class supports weak references only if it and its bases are marked for that (`base/native.py`).
"""

from __future__ import annotations

import argparse
import hashlib
import os
import shutil
import sys
from importlib import metadata
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
SOURCES = ROOT / "src"

GROUP = "wetware._compiled"
"""The extension module that holds the code. Listed modules refer to it, or to its `_raft` counterpart."""

MODULES = (
    # messages and calls
    "base/loop_turns.py",
    "capnp/hooks.py",
    "capnp/rpc/core/agenda.py",
    "capnp/rpc/core/answers.py",
    "capnp/rpc/core/bootstrap_answer.py",
    "capnp/rpc/core/call_queue.py",
    "capnp/rpc/core/capability.py",
    "capnp/rpc/core/connection.py",
    "capnp/rpc/core/decode.py",
    "capnp/rpc/core/embargoes.py",
    "capnp/rpc/core/encode.py",
    "capnp/rpc/core/exports.py",
    "capnp/rpc/core/flow_control.py",
    "capnp/rpc/core/frames.py",
    "capnp/rpc/core/imports.py",
    "capnp/rpc/core/layout.py",
    "capnp/rpc/core/local.py",
    "capnp/rpc/core/payload.py",
    "capnp/rpc/core/peer.py",
    "capnp/rpc/core/promise.py",
    "capnp/rpc/core/question.py",
    "capnp/rpc/core/questions.py",
    "capnp/rpc/core/remote.py",
    "capnp/rpc/core/room.py",
    "capnp/rpc/core/tables.py",
    "capnp/rpc/membrane.py",
    "capnp/rpc/runner.py",
    "capnp/rpc/socket_transport.py",
    "capnp/rpc/streaming_order.py",
    "capnp/rpc/transport.py",
    "capnp/rpc/turns.py",
    "capnp/wire/arena.py",
    "capnp/wire/builder.py",
    "capnp/wire/framer.py",
    "capnp/wire/list_at.py",
    "capnp/wire/message_reader.py",
    "capnp/wire/pointers.py",
    "capnp/wire/segments.py",
    "cluster/net/tls_transport.py",
    # consensus, and members
    "raft/core/candidate.py",
    "raft/core/confchange.py",
    "raft/core/election.py",
    "raft/core/follower.py",
    "raft/core/leader.py",
    "raft/core/log.py",
    "raft/core/messages.py",
    "raft/core/quorum.py",
    "raft/core/raft.py",
    "raft/core/rawnode.py",
    "raft/core/reads.py",
    "raft/core/replication.py",
    "raft/core/state.py",
    "raft/core/storage_messages.py",
    "raft/core/tracker/inflights.py",
    "raft/core/tracker/progress.py",
    "raft/core/tracker/tracker.py",
    "raft/core/unstable.py",
    "raft/log/index.py",
    "raft/log/records.py",
    "raft/node/core/applying.py",
    "raft/node/core/codec.py",
    "raft/node/core/commit_notifications.py",
    "raft/node/core/member.py",
    "raft/node/core/outbound.py",
    "raft/node/core/proposals.py",
    "raft/node/core/reads.py",
    "raft/node/core/replica.py",
    "raft/node/core/snapshots.py",
    "raft/node/core/thrifty.py",
    "raft/node/core/writes.py",
    "raft/sessions.py",
    "kv/core/entries.py",
    "kv/core/keyspace.py",
    "kv/core/transaction.py",
    "kv/transaction_reader.py",
    # services
    "base/quota.py",
    "services/capstore/core/table.py",
    "services/channels/core/channel.py",
    "services/pubsub/core/subscriber_queue.py",
    "services/pubsub/core/topics.py",
    "services/pubsub/packed_messages.py",
    # requests and responses of web applications
    "serving/connection.py",
    "serving/core/response.py",
    "serving/core/dispatcher.py",
    "base/guest_protocol/request_records.py",
    "serving/worker.py",
)


_FLAGS = ("-fvisibility=hidden", "-fno-semantic-interposition", "-fno-plt", "-include", "c/errors.h")
"""These flags make calls within a group direct, bypassing the dynamic linker's table."""

_ERRORS = """struct _object;
#define Object struct _object
#define COLD __attribute__((cold)) void
COLD CPy_TypeError(const char *, Object *);
COLD CPy_AddTraceback(const char *, const char *, int, Object *);
COLD CPy_TypeErrorTraceback(const char *, const char *, int, Object *, const char *, Object *);
COLD CPy_AttributeError(const char *, const char *, const char *, const char *, int, Object *);
#undef COLD
#undef Object
"""
"""Code that leads to these functions is placed separately, so the hot code uses less CPU cache."""


def _write_corrected_runtime(source: Path, folder: Path) -> None:
    """Copy the file of mypyc's runtime that passes an exception on to an awaited object, with a correction.

    It calls `throw` with three arguments, which is deprecated. So each cancellation would
    warn, and with `-W error` it would raise that warning instead of `CancelledError`.
    """
    text = (source / "misc_ops.c").read_text()
    folder.mkdir(exist_ok=True)
    (folder / "misc_ops.c").write_text(
        text.replace("(_m, type, value, traceback, NULL)", "(_m, value, NULL)")
    )


def build(target: Path, *, optimization: str = "2") -> list[Path]:
    """Copy the package into `target`, compile its modules, and return the compiled files.

    Needs mypy, setuptools, a C compiler and the Python headers. Their errors propagate, including
    `SystemExit`.
    """
    target = target.resolve()
    package = target / "wetware"
    shutil.rmtree(package, ignore_errors=True)
    ignored = shutil.ignore_patterns("__pycache__", "*.so")
    shutil.copytree(SOURCES / "wetware", package, ignore=ignored)
    before = Path.cwd()
    os.chdir(target)  # mypyc derives module names from relative paths
    try:
        from mypyc.build import include_dir, mypycify
        from setuptools import Distribution

        options = ["--config-file=", "--explicit-package-bases", "--follow-imports=silent"]
        modules = [f"wetware/{module}" for module in MODULES]
        raft = [one for one in modules if one.startswith(("wetware/raft/", "wetware/kv/core/"))]
        others = [module for module in modules if module not in raft]
        extensions = mypycify(
            [*options, *modules],
            opt_level=optimization,
            debug_level="0",
            target_dir="c",
            separate=[(others, GROUP), (raft, f"{GROUP}_raft")],
        )
        Path("c", "errors.h").write_text(_ERRORS)
        _write_corrected_runtime(Path(include_dir()), Path("c", "corrected"))
        for extension in extensions:
            extension.include_dirs.insert(0, "c/corrected")
            extension.extra_compile_args.extend(_FLAGS)
        command = Distribution({"name": "wetware", "ext_modules": extensions}).get_command_obj("build_ext")
        command.build_lib, command.build_temp = ".", "objects"
        command.parallel = True
        command.ensure_finalized()
        command.run()
    finally:
        os.chdir(before)
    return sorted(package.rglob("*.so"))


def fingerprint(optimization: str) -> str:
    """Return a hash of the package's files, this script, and the versions of Python and mypy."""
    digest = hashlib.sha256(f"{optimization} {sys.version} {metadata.version('mypy')}".encode())
    for path in (Path(__file__).resolve(), *sorted((SOURCES / "wetware").rglob("*"))):
        if path.is_file() and "__pycache__" not in path.parts:
            name = os.path.relpath(path, SOURCES)  # another checkout can use the same build
            digest.update(os.fsencode(name) + hashlib.sha256(path.read_bytes()).digest())
    return digest.hexdigest()


def main(arguments: list[str]) -> None:
    """Build into a folder, and record in it what was built."""
    parser = argparse.ArgumentParser(description="Compile wetware's listed modules to native code.")
    parser.add_argument("target", type=Path)
    level = os.environ.get("WETWARE_COMPILE_LEVEL", "2")
    parser.add_argument("optimization", nargs="?", default=level, help="the C compiler's level")
    parser.add_argument("--unless-current", action="store_true", help="keep a build of the same sources")
    given = parser.parse_args(arguments)
    stamp, wanted = given.target / "fingerprint", fingerprint(given.optimization)
    if given.unless_current and stamp.is_file() and stamp.read_text() == wanted:
        print(f"{given.target} is up to date")
        return
    stamp.unlink(missing_ok=True)  # or an interrupted build could pass for the previous one
    made = build(given.target, optimization=given.optimization)
    stamp.write_text(wanted)
    print(f"{len(made)} extension modules in {given.target}")


if __name__ == "__main__":
    main(sys.argv[1:])
