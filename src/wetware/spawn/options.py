"""The table of options, which declares each option of every way to run code.

An entry point calls `parse` once, and the layers below it read the frozen `Options`. Lists of names, flags,
stored forms and the keys of files derive from the table when they are needed. `python3 make.py options`
writes the `TypedDict`s, the signature of `Sandbox` and the reference from it.

Invariants:

1. A kind accepts only the options whose rows name it. That also holds for what a node reads from a record.
2. Commands pass options in the table's order, and a durable function's digest depends on it. So rows that
   have a flag keep their order.

Tests: `tests/spawn/test_options.py` and `tests/work/test_stored_arguments.py`.
"""

from __future__ import annotations

import os
from functools import cache
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final, Literal

from wetware.base.keyword_arguments import check_names
from wetware.errors import LocalError
from wetware.spawn import option_checks as checks
from wetware.spawn.option_rows import (
    OPTIONS,
    Flag,
    Form,
    Kind,
    Role,
    Stored,
    Values,
    changed,
    dataclass,
    option,
)

if TYPE_CHECKING:
    from collections.abc import Callable, Collection, KeysView, Mapping, Sequence
    from datetime import timedelta

    from wetware.base.limit_table import LimitSpec
    from wetware.base.typed_values.envelope import Typed
    from wetware.schema.capstore_capnp import CapStore
    from wetware.schema.core_capnp import Volume
    from wetware.spawn.option_rows import Option
    from wetware.spawn.usage import Usage
    from wetware.wasm.limits import Limits
    from wetware.wasm.runtime.wasi_setup import Directory

    Dirs = Sequence[Directory] | Mapping[str, Directory | Path | Volume | str] | None

__all__ = ["OPTIONS", "CallIn", "IsolationMode", "Kind", "Options", "Role", "accepted_by", "as_process"]
__all__ += ["capability_of", "changed", "check_values", "is_shared_by_default", "parse", "with_defaults"]
__all__ += ["with_role"]

IsolationMode = Literal["auto", "shared", "account", "process"]
CallIn = Literal["caller", "thread", "node"]

_AS_GIVEN: Final = Stored(keeps_empty=True)
_SOURCE: Final = Kind.SNIPPETS | Kind.SOURCE_WORK
_WITH_PACKAGES: Final = _SOURCE | Kind.ACTOR | Kind.DURABLE_ACTOR | Kind.TEMPLATE
_REMOTE_PROCESS: Final = "wetware.client.remote_process.RemoteProcess | wetware.spawn.actors.Actor | None"
_OUTPUT: Final = 'Literal["inherit", "capture", "pipe", "null"] | Path'
_OF_A_STEP: Final = {Kind.SESSIONS: "an interpreter does not support {name}: pass it to `run`"}
_OF_A_COMMAND: Final = {Kind.SESSIONS: "an interpreter does not support {name}: use its `commands.run`"}
_NEEDS_ITS_CALLER: Final = {
    Kind.SOURCE_WORK | Kind.SERVICE: "this kind of work cannot take `{name}` as an argument, since it may "
    "run after this program has exited: use `network=True` or `capabilities` instead"
}


@dataclass(frozen=True, kw_only=True)
class Options(Values):
    """The options of a program. A field of the type `object` has a class of a higher layer."""

    # --- which sandbox ---
    name: str | None = option(
        None,
        role=Role.SETTING,
        kinds=Kind.LIVE,
        check=checks.TEXT,
        doc="Argument 0; by default the file's name, or the program's CID.",
        forms={
            Kind.SANDBOX: Form(
                "Closing saves it under this name, and the same name opens it again, also in another "
                "program. Pass its grants and `step_limits` again then. `files`, `values`, `packages` and "
                "`imports` apply only to a new one.",
                check=checks.checked_later("text"),
            )
        },
    )
    expires: float | str | None = option(
        None,
        role=Role.SETTING,
        kinds=Kind.SANDBOX,
        check=checks.checked_later("a duration"),
        doc="How long a named sandbox may stay unused before it is deleted; by default forever.",
    )
    cluster: object = option(
        None,
        role=Role.SETTING,
        kinds=Kind.SANDBOX,
        check=checks.checked_later("True, an address or a client"),
        doc="Where it runs: True for the cluster that `wetware.connect()` finds, a node's address, or a "
        "client. By default, in this program.",
        typed_as="wetware.api.placement.Cluster | None",
    )
    template: str | None = option(
        None,
        role=Role.SETTING,
        kinds=Kind.SANDBOX,
        check=checks.checked_later("text"),
        doc="Makes it a kept sandbox, whose packages, grants and limits come from this template of the "
        'cluster; "" is the default one. The only other options are then `name`, `cluster`, `typed` and '
        "`env`, which cannot change later.",
    )
    id: str | None = option(
        None,
        role=Role.SETTING,
        kinds=Kind.SANDBOX,
        check=checks.checked_later("text"),
        doc="Opens the kept sandbox with this id.",
    )

    # --- inputs ---
    args: Sequence[str] = option(
        (),
        role=Role.SETTING,
        kinds=Kind.LIVE | Kind.SERVICE,
        check=checks.STRINGS,
        doc="The command-line arguments after argument 0.",
        stored=_AS_GIVEN,
    )
    values: Mapping[str, object] | None = option(
        None,
        role=Role.FOR_SOURCE | Role.AT_CREATION,
        kinds=_SOURCE,
        check=checks.by_name("a mapping of names to values"),
        doc="Global variables to define, by name.",
        stored=_AS_GIVEN,
    )
    files: Mapping[str, bytes | str] | None = option(
        None,
        role=Role.FOR_SOURCE | Role.AT_CREATION,
        kinds=_SOURCE,
        check=checks.by_name("a mapping of names to text or bytes"),
        doc="Files to create in the current directory, even a granted one. A result has the files that the "
        "code has created or changed.",
        stored=_AS_GIVEN,
        flag=Flag("--file"),
    )
    packages: Sequence[str | Path] = option(
        (),
        role=Role.FOR_SOURCE | Role.AT_CREATION | Role.IN_PROGRAM | Role.POLICY,
        kinds=_WITH_PACKAGES,
        check=checks.list_of("a list of requirements", str, Path),
        doc='What the code may import besides the standard library: requirements such as "jinja2>=3", and '
        "directories of wheels as `Path`. If a directory is given, the package index (PyPI) is not used.",
        forms={Kind.SOURCE_WORK: Form("The requirements that the source may import.", "Sequence[str]")},
        stored=_AS_GIVEN,
        flag=Flag("--package", "A package that may be imported."),
    )
    imports: Sequence[str] = option(
        (),
        role=Role.FOR_SOURCE | Role.AT_CREATION | Role.IN_PROGRAM,
        kinds=_WITH_PACKAGES,
        check=checks.STRINGS,
        doc="Modules to preload, from the standard library or `packages`, so that processes start faster. "
        "They are imported once, in a process without capabilities.",
        stored=_AS_GIVEN,
    )
    typed: Typed = option(
        None,
        role=Role.FOR_SOURCE,
        kinds=_SOURCE | Kind.ACTORS,
        check=checks.TYPED,
        doc="The dataclasses, models, enums and named tuples that results can have. Other ones arrive as "
        "stand-ins (`docs/reference/values.md`). True lists none.",
        forms={Kind.SOURCE_WORK: Form("Has no effect: values always keep their types.", "bool")},
        flag=Flag("--typed", "Has no effect: values always keep their types."),
    )

    # --- grants and the environment ---
    capabilities: Mapping[str, object] | None = option(
        None,
        role=Role.GRANT,
        kinds=Kind.LIVE | Kind.STORED,
        check=checks.by_name("a mapping of names to capabilities"),
        doc="Capabilities to grant, by name: Python functions, objects and classes (see `exported`), Cap'n "
        "Proto clients and servers, and objects that wrap a client, such as a process or a channel. In a "
        "snippet, Python objects become variables, whose calls must be awaited. A class is instantiated for "
        "each process.",
        forms={
            Kind.STORED: Form(
                "The functions and objects that the program may call, by variable. Each is a name in the "
                "cluster's capability store, such as `cluster/shop`; or a queue, a service, `functions`, "
                "durable actors or a store prefix."
            ),
            Kind.DURABLE_ACTOR: Form(
                "What methods can reach with `granted`, such as a worker's name, or another class."
            ),
        },
        stored=_AS_GIVEN,
        flag=Flag("--capability", is_exclusive=True),
    )
    grants: Mapping[str, Mapping[str, object]] | None = option(
        None,
        role=Role.GRANT | Role.POLICY | Role.PER_NODE,
        kinds=Kind.STORED,
        check=checks.by_name("a mapping whose keys are strings"),
        doc="The capabilities that are not names (`work/grant_spec.py`).",
        stored=Stored(part_of="capabilities"),
    )
    env: Mapping[str, str] | None = option(
        None,
        role=Role.AT_CREATION,
        kinds=Kind.LIVE | Kind.STORED,
        check=checks.ENV,
        doc="The complete environment. The process gets none of this program's variables.",
        forms={
            Kind.STORED: Form(
                "The complete environment, apart from the `WW_` variables that describe a job or a replica."
            )
        },
        stored=_AS_GIVEN,
        flag=Flag("--env --env-file"),
    )
    dirs: Dirs = option(
        None,
        role=Role.POLICY | Role.PER_NODE,  # not a grant: a worker that has had a directory is never reused
        kinds=Kind.LIVE | Kind.STORED & ~Kind.DURABLE_ACTOR,
        check=checks.DIRS,
        doc="The directories that the process may use: a sequence, or a mapping keyed by guest path. A local "
        "directory is given as a `Dir`. In a mapping, it may also be a `Path`, which grants read-only "
        "access. The content of a local directory is uploaded if the process runs on another node. On "
        "another node, and for a guest's child, a mapping may also hold a volume or the name of a granted "
        "volume.",
        forms={
            Kind.STORED: Form(
                "Directories by their paths in the program: the name of a volume, or the CID of a blob. A "
                "volume is writable, unless its name is followed by `:ro`.",
                "Mapping[str, str | wetware.services.blobs.core.blob_cid.BlobCid]",
            )
        },
        stored=_AS_GIVEN,
        flag=Flag("--dir --volume"),
    )
    http: object = option(
        None,
        role=Role.GRANT,
        kinds=Kind.ON_HOST,
        check=checks.HOSTS,
        doc="The hosts to which the process may send HTTP requests (`docs/guides/http.md`), or an `Http`. "
        "They are sent from this machine; with `capabilities=node.network`, a remote node sends them.",
        typed_as="wetware.services.outbound.grants.HttpGrant",
        refusals=_NEEDS_ITS_CALLER,
    )
    tcp: object = option(
        None,
        role=Role.GRANT,
        kinds=Kind.ON_HOST,
        check=checks.HOSTS,
        doc="The hosts and ports to which the process may connect, or a `Tcp`, with the rules of `http`.",
        typed_as="wetware.services.outbound.grants.TcpGrant",
        refusals=_NEEDS_ITS_CALLER,
    )
    network: bool = option(
        False,
        role=Role.GRANT | Role.POLICY | Role.PER_NODE,
        kinds=Kind.STORED,
        check=checks.SWITCH,
        doc="Whether to pass on the HTTP and TCP access that the node grants to this account.",
        stored=_AS_GIVEN,
        flag=Flag("--network", "Allow the HTTP and TCP access that the node grants you."),
    )
    installable: Sequence[str] = option(
        (),
        role=Role.GRANT,
        kinds=Kind.SESSIONS | Kind.TEMPLATE,
        check=checks.STRINGS,
        doc="The packages that snippets and commands may add with `pip install`, with their dependencies: "
        'requirements such as "jinja2>=3", or "*" for any. By default, none.',
    )
    isolation: IsolationMode | None = option(
        None,
        role=Role.SETTING,
        kinds=Kind.ON_HOST | Kind.STORED,
        check=checks.one_of(
            "'auto', 'shared', 'account' or 'process'", None, "auto", "shared", "account", "process"
        ),
        doc="By default, it runs in a confined operating-system process, which only runs of the same source "
        'with the same grants reuse. "process" or "auto" is a new one, "account" one that the account\'s '
        'runs use one after another, and "shared" the node\'s own process (`docs/guides/isolation.md`).',
        forms={Kind.TEMPLATE: Form(default="process")},
        flag=Flag("--isolation --isolated", is_exclusive=True),
    )
    isolation_label: str | None = option(
        None,
        role=Role.SETTING,
        kinds=Kind.ON_HOST | Kind.WORK,
        check=checks.TEXT,
        doc="Only runs with the same label can follow each other in one operating-system process. It implies "
        'at least "account", so without `isolation`, the program can get a used process.',
        stored=_AS_GIVEN,
        flag=Flag("--isolation-label"),
    )
    secrets: Mapping[str, str] | None = option(
        None,
        role=Role.GRANT | Role.OFFLINE | Role.POLICY,
        kinds=Kind.STORED & ~Kind.FUNCTION,
        check=checks.by_name("a mapping of the form {VARIABLE: NAME}", "pairs"),
        doc="Further environment variables, each with the name of the secret that provides its value.",
        refusals={
            Kind.FUNCTION: "a function cannot take `secrets`, since its memory is saved unencrypted: use "
            "`secret_headers`, whose values the function never sees, or let the function call an object "
            "that holds the secrets"
        },
        stored=_AS_GIVEN,
        flag=Flag(
            "--secret", "Set an environment variable to the value of a secret (`ww secret`).", "VARIABLE=NAME"
        ),
    )
    secret_headers: Mapping[str, Mapping[str, str]] | None = option(
        None,
        role=Role.GRANT | Role.POLICY,
        kinds=Kind.STORED,
        check=checks.HEADERS,
        doc="Request headers that the program never sees, as `{HOST: {HEADER: SECRET}}`.",
        stored=_AS_GIVEN,
        flag=Flag("--http-secret"),
    )
    executor: object = option(
        False,
        role=Role.GRANT,
        kinds=Kind.LIVE | Kind.SERVICE,
        check=checks.one_of("True, 'cluster' or 'all'", False, True, "cluster", "all", None),
        doc="Whether to grant an executor, with which the process can spawn children and see its "
        'descendants. With "cluster", it can also list the nodes and spawn its children on them. With "all", '
        "it sees the same processes as the spawner.",
        typed_as='bool | Literal["cluster", "all"]',
        forms={
            Kind.SERVICE: Form(
                'True lets each replica spawn children on its node, and "cluster" on any node.',
                'bool | Literal["cluster"]',
            )
        },
        refusals=_NEEDS_ITS_CALLER,
        stored=_AS_GIVEN,
        flag=Flag("--grant", is_exclusive=True),
    )
    cap_store: bool | CapStore = option(
        False,
        role=Role.GRANT | Role.POLICY | Role.PER_NODE,
        kinds=Kind.LIVE | Kind.SERVICE,
        check=checks.object_or("True or a capability store", bool),
        doc="The capability store to grant; True grants the spawner's own store.",
        forms={
            Kind.SERVICE: Form(
                "Whether to pass on the capability store, with the rights that the node grants this account.",
                "bool",
            )
        },
        refusals=_NEEDS_ITS_CALLER,
        flag=Flag("--cap-store"),
    )
    view: object = option(
        False,
        role=Role.GRANT,
        kinds=Kind.REMOTE_SPAWN,
        check=checks.SWITCH,
        doc="Whether to grant the node's view of the cluster.",
        typed_as="bool",
    )
    serve: object = option(
        None,
        role=Role.POLICY | Role.PER_NODE,
        kinds=Kind.SPAWN | Kind.REMOTE_SPAWN | Kind.SERVICE,
        check=checks.object_or("'HOST:PORT' or a `Serve`", str),
        doc="The `HOST:PORT` on its node at which the program serves HTTP (`docs/guides/serving.md`), or a "
        "`Serve`, which has more settings. One process then represents all that run the program.",
        typed_as="str | wetware.serving.settings.Serve | None",
        forms={Kind.SPAWN: Form(typed_as="str | wetware.host.web_applications.ServeSettings | None")},
        stored=_AS_GIVEN,
        flag=Flag("--serve"),
    )

    # --- calls ---
    call_in: CallIn | None = option(
        None,
        role=Role.SETTING,
        kinds=Kind.SNIPPETS,
        check=checks.one_of("'caller', 'thread' or 'node'", "caller", "thread", "node", None),
        doc='Where host functions and tools run: where the "caller" would have called them, in a "thread", '
        'or on the event loop of the "node". The default is "caller" for sandboxes and blocking calls. For '
        'other awaited calls it is "node", and for their tools "thread".',
    )
    call_timeout: float | str | None = option(
        None,
        role=Role.SETTING,
        kinds=Kind.WORK,
        check=checks.object_or("a duration, or None for no limit", str, int, float),
        doc="How long a call waits for a program to provide the called object, or for one turn of a busy "
        "durable actor; 15 seconds by default, and None for no limit.",
        stored=Stored("patience", keeps_empty=True),
    )
    errors: Collection[type[Exception]] = option(
        (),
        role=Role.SETTING,
        kinds=Kind.ACTORS,
        check=checks.checked_later("a list of exception classes"),
        doc="The exception classes that keep their class and fields, in both directions.",
    )
    reported_errors: Sequence[type[Exception]] = option(
        (),
        role=Role.SETTING,
        kinds=Kind.AGENT,
        check=checks.list_of("a list of exception classes", type),
        doc="More exception classes whose messages the model sees if a tool raises them.",
    )

    # --- limits and lifetime ---
    limits: Limits | LimitSpec | None = option(
        None,
        role=Role.POLICY,
        kinds=Kind.LIVE | Kind.STORED,
        check=checks.LIMITS,
        doc="`Limits`, or a mapping with the same keys. The limits are capped at the spawner's own limits.",
        forms={
            Kind.SANDBOX: Form(
                "The limits of each interpreter's whole life; by default 2 GiB of `memory`, 1 GiB of `files` "
                "and 256 `descriptors`. Reaching `deadline` or `cpu` costs the variables, so prefer "
                "`step_limits`."
            ),
            Kind.STORED: Form("The limits of each job, each replica, or each turn of a function."),
            Kind.DURABLE_ACTOR: Form("The limits of each process, which runs many turns, one at a time."),
        },
        stored=_AS_GIVEN,
    )
    step_limits: Limits | LimitSpec | None = option(
        None,
        role=Role.SETTING,
        kinds=Kind.SESSIONS | Kind.TEMPLATE,
        check=checks.LIMITS,
        doc="The `deadline`, `cpu` and `output` of each snippet. A snippet that exceeds one is interrupted. "
        "By default, a resumed session has those that it was saved with.",
        forms={
            Kind.SANDBOX: Form(
                "The `deadline` (by default 300 s), `cpu` and `output` (8 MiB) of each snippet or command."
            )
        },
    )
    timeout: float | str | None = option(
        None,
        role=Role.SETTING,
        kinds=Kind.RUN,
        check=checks.object_or("a duration", str, int, float),
        doc='When the run is stopped: seconds, or text such as "5s". It sets the limit `deadline`, or lowers '
        "one that `limits` has.",
        refusals=_OF_A_STEP,
    )
    stop_timeout: float | str | timedelta | None = option(
        None,
        role=Role.SETTING,
        kinds=Kind.ACTORS,
        check=checks.checked_later("a duration"),
        doc="How long the actor may finish its calls and clean up, when its block, its supervisor, or its "
        'node or client stops it: seconds, or text such as "30s". The default is 5 seconds; 0 kills at once.',
    )
    pool_processes: int | None = option(
        None,
        role=Role.AT_CREATION,
        kinds=Kind.SNIPPETS,
        check=checks.POOL_SIZE,
        doc="The value of `os.cpu_count()`, and so the default size of a process pool.",
    )
    usage: Usage | None = option(
        None,
        role=Role.SETTING,
        kinds=Kind.ON_HOST,
        check=checks.object_or("a `Usage`"),
        doc="Accumulates the resources that the process and its descendants use.",
    )

    # --- streams ---
    stdin: str | bytes | None = option(
        None,
        role=Role.SETTING,
        kinds=Kind.SPAWNS | Kind.RUN | Kind.QUEUE,
        check=checks.INPUT,
        doc="The standard input, as text or bytes.",
        typed_as="str | bytes",
        forms={
            Kind.SPAWNS: Form(
                '"closed", "pipe" (to write to it), "inherit" (local processes only), or the whole input as '
                "bytes.",
                'Literal["closed", "inherit", "pipe"] | bytes',
            )
        },
        refusals={
            Kind.SESSIONS: "an interpreter does not support stdin: each snippet has its own stdin, so pass "
            "it to `run`"
        },
        stored=_AS_GIVEN,
    )
    stdout: object = option(
        None,
        role=Role.SETTING,
        kinds=Kind.SPAWNS,
        check=checks.OUTPUT,
        doc='"capture" (retains the last megabyte of unread output), "pipe" (loses nothing: the process '
        'waits for the reader), "inherit" (the spawner\'s), "null", or for a local process the path of a '
        "file to write.",
        typed_as=_OUTPUT,
    )
    stderr: object = option(
        None,
        role=Role.SETTING,
        kinds=Kind.SPAWNS,
        check=checks.OUTPUT,
        doc="The destination of standard error, with the same choices as `stdout`.",
        typed_as=_OUTPUT,
    )
    on_output: Callable[[str], object] | None = option(
        None,
        role=Role.SETTING,
        kinds=Kind.RUN,
        check=checks.CALLBACK,
        doc="Called with text from stdout and stderr as it is printed. It also receives the output of a run "
        "that is stopped, or whose node is lost.",
        refusals=_OF_A_STEP | _NEEDS_ITS_CALLER,
    )
    channel: Literal["auto", "listener", "stream", "none"] = option(
        "auto",
        role=Role.SETTING,
        kinds=Kind.SPAWN,
        check=checks.one_of("'auto', 'listener', 'stream' or 'none'", "auto", "listener", "stream", "none"),
        doc="The kind of descriptor 3, the process's channel to its spawner (see `Process.channel`). It is "
        '"stream"; "listener", from which the program accepts that one stream as if from a socket; "none"; '
        'or "auto", which is a listener if the program imports `sock_accept`, and else a stream. Directories '
        'start at descriptor 4, or at 3 with "none" or if the process\'s session would be empty.',
    )
    raw: bool = option(
        False,
        role=Role.SETTING,
        kinds=Kind.SPAWN,
        check=checks.SWITCH,
        doc="Whether the spawner gets the raw bytes of the process's channel (`Process.channel`). Otherwise "
        "the channel carries Cap'n Proto RPC to the guest's session.",
    )
    trace: Callable[[str], None] | None = option(
        None,
        role=Role.SETTING,
        kinds=Kind.SPAWN,
        check=checks.CALLBACK,
        doc="Called with one line per RPC message of the process. It shows the caller and the method, but "
        "never values.",
    )

    # --- the program, and its relations ---
    shell: bool = option(
        False,
        role=Role.SETTING,
        kinds=Kind.RUN,
        check=checks.SWITCH,
        doc="Whether the source is a command for `bash -c` instead of Python.",
        refusals=_OF_A_COMMAND,
    )
    cwd: str | None = option(
        None,
        role=Role.SETTING,
        kinds=Kind.RUN,
        check=checks.TEXT,
        doc="The working directory of that command.",
        refusals=_OF_A_COMMAND,
    )
    cid: bytes | None = option(
        None,
        role=Role.SETTING,
        kinds=Kind.GUEST_SPAWN,
        check=checks.object_or("the bytes of a CID", bytes),
        doc="The CID of a program that the host already has, instead of its bytes.",
    )
    numbered: bool = option(
        False,
        role=Role.SETTING,
        kinds=Kind.REMOTE_SPAWN,
        check=checks.SWITCH,
        doc="Whether the arguments start with the pid, the parent's pid and the CID, as programs for the Go "
        "middleware expect. The process's name is then used only for display.",
    )
    parent: object = option(
        None,
        role=Role.SETTING,
        kinds=Kind.SPAWN | Kind.REMOTE_SPAWN,
        check=checks.object_or("a process", int),
        doc="A process on the same node. The new process ends when its parent does.",
        typed_as=_REMOTE_PROCESS,
        forms={
            Kind.SPAWN: Form(
                "The parent process or its pid. The new process is killed when its parent ends. A `Process` "
                "that has ended is rejected; an unknown pid means process 1, whose children end with the "
                "node.",
                "wetware.host.process.Process | int",
            )
        },
    )
    link: object = option(
        None,
        role=Role.SETTING,
        kinds=Kind.SPAWNS,
        check=checks.object_or("a process, or True in a guest", int),
        doc="A process on any node of the cluster. If either process exits, the other ends too.",
        typed_as=_REMOTE_PROCESS,
        forms={
            Kind.SPAWN: Form(
                "A process to link to before the first instruction runs, so that if either process exits, "
                "the other is killed.",
                "wetware.host.process.Process | None",
            ),
            Kind.GUEST_SPAWN: Form(
                "Whether to link the child to this process before it starts, so that when either process "
                "ends, the other ends too.",
                "bool",
            ),
        },
    )
    detached: bool = option(
        False,
        role=Role.SETTING,
        kinds=Kind.REMOTE_SPAWN,
        check=checks.SWITCH,
        doc="Whether the process keeps running after its last capability is released.",
    )

    # --- the sandboxes of a template ---
    has_deadline: bool = option(
        False,
        role=Role.SETTING,
        kinds=Kind.TEMPLATE,
        check=checks.SWITCH,
        doc="Whether the operator has written the deadline of `step_limits`, which then also caps commands.",
        stored=Stored(part_of="step_limits"),
    )
    idle: float | str | None = option(
        None,
        role=Role.SETTING,
        kinds=Kind.TEMPLATE,
        check=checks.checked_later("a duration"),
        doc="The time without a request after which a sandbox is saved and ended.",
    )
    max_lifetime: float | str | None = option(
        None,
        role=Role.SETTING,
        kinds=Kind.TEMPLATE,
        check=checks.checked_later("a duration"),
        doc="The time after which a sandbox is deleted.",
    )
    where: Sequence[str] = option(
        (),
        role=Role.SETTING,
        kinds=Kind.TEMPLATE,
        check=checks.STRINGS,
        doc="The conditions that a node must meet.",
    )
    public_ports: bool = option(
        False,
        role=Role.GRANT,
        kinds=Kind.TEMPLATE,
        check=checks.Check("true or false", lambda given: isinstance(given, bool)),
        doc="Whether a sandbox's ports can be reached without a token.",
    )

    @property
    def is_isolated(self) -> bool:
        """Whether a node in this operating-system process gives the program a worker. Raises `LocalError`."""
        return not is_shared_by_default() if self.isolation is None else self.isolation != "shared"

    @property
    def asks_for_worker(self) -> bool:
        """Whether the program has a mode that needs a worker, whatever the node's default is."""
        return self.isolation not in (None, "shared")

    @property
    def reuse_label(self) -> str:
        """The label under which the program may get a reused worker, or "" if it may not."""
        return (self.isolation_label or "") if self.isolation in (None, "account") else ""

    def having(self, role: Role, unless: Role = Role.SETTING) -> list[str]:
        """Return the names of the options that have a role, and a value that is not empty."""
        return [name for name in with_role(role, unless) if self.given.get(name)]


def is_shared_by_default() -> bool:
    """Return whether the nodes in this process run programs without a mode as "shared"."""
    if (mode := os.environ.get("WW_ISOLATION", "")) not in ("", "shared"):
        raise LocalError(f"invalid WW_ISOLATION {mode!r:.60}: use 'shared', or unset it to confine programs")
    return bool(mode)


@cache
def _rows_of(kind: Kind) -> Mapping[str, Option]:
    return {
        name: row.as_for(kind) for name, row in OPTIONS.items() if row.kinds & kind and not row.stored.part_of
    }


@cache
def _defaults_of(kind: Kind) -> Mapping[str, Option]:
    return {name: row for name, row in _rows_of(kind).items() if row.default is not OPTIONS[name].default}


def accepted_by(kind: Kind) -> KeysView[str]:
    """Return the names of the options that any of these kinds accepts, in the table's order."""
    return _rows_of(kind).keys()


@cache
def with_role(role: Role, unless: Role = Role.SETTING) -> KeysView[str]:
    """Return the names of the options that have a role, but not another one, in the table's order."""
    return {name: None for name, row in OPTIONS.items() if role & row.role and not unless & row.role}.keys()


def parse(kind: Kind, given: Mapping[str, object], function: str, others: Collection[str] = ()) -> Options:
    """Check the keyword arguments of a call, and return them as options, with the kind's defaults.

    Stored kinds get their defaults only when they are read, so that a later release can change those.

    Args:
        kind: what the function starts.
        given: the arguments.
        function: the function's name, for error messages.
        others: the names of its arguments that are not options.

    Raises:
        TypeError: the kind does not accept an argument.
        LocalError: a value is invalid, or the table has a better explanation of the `TypeError`.
    """
    rows = _rows_of(kind)
    if not given.keys() <= rows.keys():
        for name in given.keys() & OPTIONS.keys() - rows.keys():
            for kinds, refusal in OPTIONS[name].refusals.items():
                if kinds & kind:
                    raise LocalError(refusal.format(name=name))
        check_names(given, [*rows, *others], function)
        given = {name: value for name, value in given.items() if name in rows}
    check_values(given, rows)
    options = Options(**given)  # type: ignore[arg-type]  # checked above
    return with_defaults(options, kind) if _defaults_of(kind) and not kind & Kind.STORED else options


def with_defaults(options: Options, kind: Kind) -> Options:
    """Add the defaults in which a kind differs from the others."""
    given = options.given
    added = {name: row.default for name, row in _defaults_of(kind).items() if given.get(name) is None}
    return changed(options, **added)  # type: ignore[arg-type]  # each has the type of its field


def check_values(given: Mapping[str, object], rows: Mapping[str, Option] = OPTIONS) -> None:
    """Raise `LocalError` if one of these options has an invalid value."""
    for name, value in given.items():
        if not (check := rows[name].check).is_valid(value):
            raise LocalError(f"invalid {name} {value!r:.60}: use {check.expected}")


def as_process[T](given: T) -> T:
    """Return an actor's process, and any other value unchanged."""
    return getattr(given, "_actor_process", given)


def capability_of(value: Any) -> Any:
    """Return the capability inside a wetware object such as a channel. Return other values unchanged.

    The caller's own objects are never unwrapped, because a capability that they hold may be private.
    """
    from wetware.capnp.client import Client
    from wetware.capnp.runtime import Server

    ours = any(kind.__module__.startswith("wetware.") for kind in type(value).__mro__)
    if ours and not isinstance(value, Client | Server):
        for name in ("capability", "client"):
            if isinstance(found := getattr(value, name, None), Client | Server):
                return found
    return value
