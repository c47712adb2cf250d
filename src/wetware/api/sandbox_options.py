"""The keyword arguments of functions, for editors and type checkers.

`python3 make.py options` writes this from `spawn/options.py`. Do not edit it.
"""

# ruff: noqa: A002 - `id` is a released name
from __future__ import annotations

from typing import TYPE_CHECKING, Literal, Never

from wetware.sandbox.specs import InterpreterSpec

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence
    from pathlib import Path

    from wetware.api.placement import Cluster
    from wetware.base.limit_table import LimitSpec
    from wetware.base.typed_values.envelope import Typed
    from wetware.schema.capstore_capnp import CapStore
    from wetware.services.outbound.grants import HttpGrant, TcpGrant
    from wetware.spawn.options import CallIn, Dirs, IsolationMode
    from wetware.spawn.usage import Usage
    from wetware.wasm.limits import Limits


class SandboxOptions(InterpreterSpec, total=False):
    """The options of a `Sandbox`: those of `InterpreterSpec`, and the following.

    Attributes:
        expires: How long a named sandbox may stay unused before it is deleted; by default forever.
        cluster: Where it runs: True for the cluster that `wetware.connect()` finds, a node's address, or a
            client. By default, in this program.
        template: Makes it a kept sandbox, whose packages, grants and limits come from this template of the
            cluster; "" is the default one. The only other options are then `name`, `cluster`, `typed` and
            `env`, which cannot change later.
        id: Opens the kept sandbox with this id.
    """

    expires: float | str | None
    cluster: Cluster | None
    template: str | None
    id: str | None


class SandboxConstructor:
    """The constructor of `Sandbox` and `AsyncSandbox`."""

    def __init__(
        self,
        *,
        name: str | None = None,
        expires: float | str | None = None,
        cluster: Cluster | None = None,
        template: str | None = None,
        id: str | None = None,
        args: Sequence[str] = (),
        values: Mapping[str, object] | None = None,
        files: Mapping[str, bytes | str] | None = None,
        packages: Sequence[str | Path] = (),
        imports: Sequence[str] = (),
        typed: Typed = None,
        capabilities: Mapping[str, object] | None = None,
        env: Mapping[str, str] | None = None,
        dirs: Dirs = None,
        http: HttpGrant = None,
        tcp: TcpGrant = None,
        installable: Sequence[str] = (),
        isolation: IsolationMode | None = None,
        isolation_label: str | None = None,
        executor: bool | Literal["cluster", "all"] = False,
        cap_store: bool | CapStore = False,
        call_in: CallIn | None = None,
        limits: Limits | LimitSpec | None = None,
        step_limits: Limits | LimitSpec | None = None,
        pool_processes: int | None = None,
        usage: Usage | None = None,
        **options: Never,
    ) -> None:
        """Create a sandbox.

        Args:
            name: Closing saves it under this name, and the same name opens it again, also in another program.
                Pass its grants and `step_limits` again then. `files`, `values`, `packages` and `imports`
                apply only to a new one.
            expires: How long a named sandbox may stay unused before it is deleted; by default forever.
            cluster: Where it runs: True for the cluster that `wetware.connect()` finds, a node's address, or
                a client. By default, in this program.
            template: Makes it a kept sandbox, whose packages, grants and limits come from this template of
                the cluster; "" is the default one. The only other options are then `name`, `cluster`, `typed`
                and `env`, which cannot change later.
            id: Opens the kept sandbox with this id.
            args: The command-line arguments after argument 0.
            values: Global variables to define, by name.
            files: Files to create in the current directory, even a granted one. A result has the files that
                the code has created or changed.
            packages: What the code may import besides the standard library: requirements such as "jinja2>=3",
                and directories of wheels as `Path`. If a directory is given, the package index (PyPI) is not
                used.
            imports: Modules to preload, from the standard library or `packages`, so that processes start
                faster. They are imported once, in a process without capabilities.
            typed: The dataclasses, models, enums and named tuples that results can have. Other ones arrive as
                stand-ins (`docs/reference/values.md`). True lists none.
            capabilities: Capabilities to grant, by name: Python functions, objects and classes (see
                `exported`), Cap'n Proto clients and servers, and objects that wrap a client, such as a
                process or a channel. In a snippet, Python objects become variables, whose calls must be
                awaited. A class is instantiated for each process.
            env: The complete environment. The process gets none of this program's variables.
            dirs: The directories that the process may use: a sequence, or a mapping keyed by guest path. A
                local directory is given as a `Dir`. In a mapping, it may also be a `Path`, which grants
                read-only access. The content of a local directory is uploaded if the process runs on another
                node. On another node, and for a guest's child, a mapping may also hold a volume or the name
                of a granted volume.
            http: The hosts to which the process may send HTTP requests (`docs/guides/http.md`), or an `Http`.
                They are sent from this machine; with `capabilities=node.network`, a remote node sends them.
            tcp: The hosts and ports to which the process may connect, or a `Tcp`, with the rules of `http`.
            installable: The packages that snippets and commands may add with `pip install`, with their
                dependencies: requirements such as "jinja2>=3", or "*" for any. By default, none.
            isolation: By default, it runs in a confined operating-system process, which only runs of the same
                source with the same grants reuse. "process" or "auto" is a new one, "account" one that the
                account's runs use one after another, and "shared" the node's own process
                (`docs/guides/isolation.md`).
            isolation_label: Only runs with the same label can follow each other in one operating-system
                process. It implies at least "account", so without `isolation`, the program can get a used
                process.
            executor: Whether to grant an executor, with which the process can spawn children and see its
                descendants. With "cluster", it can also list the nodes and spawn its children on them. With
                "all", it sees the same processes as the spawner.
            cap_store: The capability store to grant; True grants the spawner's own store.
            call_in: Where host functions and tools run: where the "caller" would have called them, in a
                "thread", or on the event loop of the "node". The default is "caller" for sandboxes and
                blocking calls. For other awaited calls it is "node", and for their tools "thread".
            limits: The limits of each interpreter's whole life; by default 2 GiB of `memory`, 1 GiB of
                `files` and 256 `descriptors`. Reaching `deadline` or `cpu` costs the variables, so prefer
                `step_limits`.
            step_limits: The `deadline` (by default 300 s), `cpu` and `output` (8 MiB) of each snippet or
                command.
            pool_processes: The value of `os.cpu_count()`, and so the default size of a process pool.
            usage: Accumulates the resources that the process and its descendants use.
            **options: Any other argument raises an error that names the right one.
        """
        passed, defaults = locals(), SandboxConstructor.__init__.__kwdefaults__ or {}
        given = {key: passed[key] for key, default in defaults.items() if passed[key] is not default}
        self._create(given | options)

    def _create(self, given: Mapping[str, object]) -> None:
        raise NotImplementedError
