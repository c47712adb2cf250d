"""Which modules are compiled to native code, and how: `python compiled_modules.py build/compiled`.

mypyc makes extension modules of the same typed files that run as Python elsewhere. An extension module stands
beside its source, and Python imports it first; where there is none, the source runs.

Rules that hold here:

1. A module is in the list where a profile names it. `tests/test_compiled.py` says what a module must be like.
2. Not in the list: what users and generated modules derive from, unless it is marked for that
   (`base/native.py`); modules of records alone; I/O, whose time is not that of the interpreter.
3. Modules that call each other are one group, so that these are calls of C. Those of Raft and the store call
   no others, and are a group of their own: two C files are compiled side by side, and in less time than one.
4. mypyc believes what mypy does: an attribute that was compared with None is taken for that later in the
   function, also after a call that has changed it. Read it into a variable, or ask in another function.
5. Nothing is written into `src/`.
6. mypyc knows no weak references to native classes. Those that declare an attribute `_weakrefs` get them
   (`_add_weak_references`).
"""

from __future__ import annotations

import os
import re
import shutil
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parent
SOURCES = ROOT / "src"

GROUP = "wetware._compiled"
"""The extension module that holds the code; those of the list refer to it, or to the same with `_raft`."""

MODULES = (
    # messages and calls
    "base/loop_turns.py",
    "capnp/hooks.py",
    "capnp/rpc/core/agenda.py",
    "capnp/rpc/core/answers.py",
    "capnp/rpc/core/bootstrap_answer.py",
    "capnp/rpc/core/capability.py",
    "capnp/rpc/core/connection.py",
    "capnp/rpc/core/decode.py",
    "capnp/rpc/core/embargoes.py",
    "capnp/rpc/core/encode.py",
    "capnp/rpc/core/exports.py",
    "capnp/rpc/core/imports.py",
    "capnp/rpc/core/layout.py",
    "capnp/rpc/core/local.py",
    "capnp/rpc/core/payload.py",
    "capnp/rpc/core/peer.py",
    "capnp/rpc/core/promise.py",
    "capnp/rpc/core/question.py",
    "capnp/rpc/core/questions.py",
    "capnp/rpc/core/remote.py",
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
    # requests and answers of programs that serve
    "serving/connection.py",
    "serving/core/answer.py",
    "serving/core/dispatcher.py",
    "serving/wire/records.py",
    "serving/worker.py",
)


_FLAGS = ("-fvisibility=hidden", "-fno-semantic-interposition", "-fno-plt", "-include", "c/errors.h")
"""With these, functions of the group call each other directly, not through a table of the dynamic linker."""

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
"""Code that leads to these functions stands apart, so that the rest takes less of the processor's caches."""


def _add_weak_references(folder: Path) -> None:
    """Have Python keep weak references in the attribute `_weakrefs` of native classes, as `__weakref__` does.

    Raises `SystemExit` where the C code is not the expected one: the modules then stay Python.
    """
    field = "__weakrefs"
    # Python owns the list: the collector does not visit it, and only an object that is freed ends it
    ends = f"if (self->{field} && Py_REFCNT(self) == 0) PyObject_ClearWeakRefs((PyObject *)self);"
    header = "".join(file.read_text() for file in folder.rglob("*.h"))
    structs = re.findall(r"typedef struct \{([^}]*)\} (\w+);", header)
    kinds = [name for content, name in structs if f"*{field};" in content]
    visits = clears = places = 0
    for file in folder.rglob("*.c"):
        text = file.read_text()
        visits += text.count(f"Py_VISIT(self->{field});")
        clears += text.count(f"Py_CLEAR(self->{field});")
        text = text.replace(f"Py_VISIT(self->{field});", "").replace(f"Py_CLEAR(self->{field});", ends)
        text = re.sub(r'\{"_weakrefs",\s*\(getter\)\w+, \(setter\)\w+,\s*NULL, NULL\},', "", text)
        for kind in kinds:
            size = f".tp_basicsize = sizeof({kind}),"
            places += text.count(size)
            text = text.replace(size, f"{size} .tp_weaklistoffset = offsetof({kind}, {field}),")
        file.write_text(text)
    found = (visits, clears, places)
    if not kinds or found != (len(kinds), 2 * len(kinds), len(kinds)):
        raise SystemExit(f"no weak references for {len(kinds)} classes: mypyc writes other C code {found}")


def build(target: Path, *, optimization: str = "2") -> list[Path]:
    """Copy the package into the directory `target`, with its compiled modules; the files of those.

    Needs mypy, setuptools and a C compiler with Python's headers. Raises whatever goes wrong with them,
    `SystemExit` included.
    """
    target = target.resolve()
    package = target / "wetware"
    shutil.rmtree(package, ignore_errors=True)
    ignored = shutil.ignore_patterns("__pycache__", "*.so")
    shutil.copytree(SOURCES / "wetware", package, ignore=ignored)
    before = Path.cwd()
    os.chdir(target)  # mypyc names the modules by their paths from here
    try:
        from mypyc.build import mypycify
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
        _add_weak_references(Path("c"))
        Path("c", "errors.h").write_text(_ERRORS)
        for extension in extensions:
            extension.extra_compile_args.extend(_FLAGS)
        command = Distribution({"name": "wetware", "ext_modules": extensions}).get_command_obj("build_ext")
        command.build_lib, command.build_temp = ".", "objects"
        command.parallel = True
        command.ensure_finalized()
        command.run()
    finally:
        os.chdir(before)
    return sorted(package.rglob("*.so"))


if __name__ == "__main__":
    made = build(Path(sys.argv[1]), optimization=sys.argv[2] if len(sys.argv) > 2 else "2")
    print(f"{len(made)} extension modules in {sys.argv[1]}")
