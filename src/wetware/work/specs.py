"""The keyword arguments of functions, for editors and type checkers.

`python3 make.py options` writes this from `spawn/options.py`. Do not edit it.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Literal, TypedDict

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence
    from pathlib import Path

    from wetware.base.limit_table import LimitSpec
    from wetware.services.blobs.core.blob_cid import BlobCid
    from wetware.serving.settings import Serve
    from wetware.spawn.options import IsolationMode
    from wetware.wasm.limits import Limits


class CommonWorkSpec(TypedDict, total=False):
    """The options of jobs, services and durable functions.

    Attributes:
        capabilities: The functions and objects that the program may call, by variable. Each is a name in the
            cluster's capability store, such as `cluster/shop`; or a queue, a service, `functions`, durable
            actors or a store prefix.
        env: The complete environment, apart from the `WW_` variables that describe a job or a replica.
        dirs: Directories by their paths in the program: the name of a volume, or the CID of a blob. A volume
            is writable, unless its name is followed by `:ro`.
        network: Whether to pass on the HTTP and TCP access that the node grants to this account.
        isolation: By default, it runs in a confined operating-system process, which only runs of the same
            source with the same grants reuse. "process" or "auto" is a new one, "account" one that the
            account's runs use one after another, and "shared" the node's own process
            (`docs/guides/isolation.md`).
        isolation_label: Only runs with the same label can follow each other in one operating-system process.
            It implies at least "account", so without `isolation`, the program can get a used process.
        secret_headers: Request headers that the program never sees, as `{HOST: {HEADER: SECRET}}`.
        call_timeout: How long a call waits for a program to provide the called object, or for one turn of a
            busy durable actor; 15 seconds by default, and None for no limit.
        limits: The limits of each job, each replica, or each turn of a function.
    """

    capabilities: Mapping[str, object] | None
    env: Mapping[str, str] | None
    dirs: Mapping[str, str | BlobCid]
    network: bool
    isolation: IsolationMode | None
    isolation_label: str | None
    secret_headers: Mapping[str, Mapping[str, str]] | None
    call_timeout: float | str | None
    limits: Limits | LimitSpec | None


class SourceWorkSpec(CommonWorkSpec, total=False):
    """The options of work that runs Python source: those of `CommonWorkSpec`, and the following.

    Attributes:
        values: Global variables to define, by name.
        files: Files to create in the current directory, even a granted one. A result has the files that the
            code has created or changed.
        packages: The requirements that the source may import.
        imports: Modules to preload, from the standard library or `packages`, so that processes start faster.
            They are imported once, in a process without capabilities.
        typed: Has no effect: values always keep their types.
    """

    values: Mapping[str, object] | None
    files: Mapping[str, bytes | str] | None
    packages: Sequence[str]
    imports: Sequence[str]
    typed: bool


class JobSpec(SourceWorkSpec, total=False):
    """The options of each job: those of `SourceWorkSpec`, and the following.

    Attributes:
        secrets: Further environment variables, each with the name of the secret that provides its value.
        stdin: The standard input, as text or bytes.
    """

    secrets: Mapping[str, str] | None
    stdin: str | bytes


class FunctionSpec(SourceWorkSpec, total=False):
    """The options of a durable function: those of `SourceWorkSpec`."""


class ServiceSpec(CommonWorkSpec, total=False):
    """The options of each replica: those of `CommonWorkSpec`, and the following.

    Attributes:
        args: The command-line arguments after argument 0.
        secrets: Further environment variables, each with the name of the secret that provides its value.
        executor: True lets each replica spawn children on its node, and "cluster" on any node.
        cap_store: Whether to pass on the capability store, with the rights that the node grants this account.
        serve: The `HOST:PORT` on its node at which the program serves HTTP (`docs/guides/serving.md`), or a
            `Serve`, which has more settings. One process then represents all that run the program.
    """

    args: Sequence[str]
    secrets: Mapping[str, str] | None
    executor: bool | Literal["cluster"]
    cap_store: bool
    serve: str | Serve | None


class ActorClassSpec(TypedDict, total=False):
    """The options of a class of durable actors.

    Attributes:
        packages: What the code may import besides the standard library: requirements such as "jinja2>=3", and
            directories of wheels as `Path`. If a directory is given, the package index (PyPI) is not used.
        imports: Modules to preload, from the standard library or `packages`, so that processes start faster.
            They are imported once, in a process without capabilities.
        capabilities: What methods can reach with `granted`, such as a worker's name, or another class.
        env: The complete environment, apart from the `WW_` variables that describe a job or a replica.
        network: Whether to pass on the HTTP and TCP access that the node grants to this account.
        isolation: By default, it runs in a confined operating-system process, which only runs of the same
            source with the same grants reuse. "process" or "auto" is a new one, "account" one that the
            account's runs use one after another, and "shared" the node's own process
            (`docs/guides/isolation.md`).
        isolation_label: Only runs with the same label can follow each other in one operating-system process.
            It implies at least "account", so without `isolation`, the program can get a used process.
        secrets: Further environment variables, each with the name of the secret that provides its value.
        secret_headers: Request headers that the program never sees, as `{HOST: {HEADER: SECRET}}`.
        call_timeout: How long a call waits for a program to provide the called object, or for one turn of a
            busy durable actor; 15 seconds by default, and None for no limit.
        limits: The limits of each process, which runs many turns, one at a time.
    """

    packages: Sequence[str | Path]
    imports: Sequence[str]
    capabilities: Mapping[str, object] | None
    env: Mapping[str, str] | None
    network: bool
    isolation: IsolationMode | None
    isolation_label: str | None
    secrets: Mapping[str, str] | None
    secret_headers: Mapping[str, Mapping[str, str]] | None
    call_timeout: float | str | None
    limits: Limits | LimitSpec | None
