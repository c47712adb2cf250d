"""The arguments of work that outlives its caller, as plain data."""

from __future__ import annotations

import datetime as dt
import math
from collections.abc import Mapping
from dataclasses import asdict
from typing import Any, TypedDict

from wetware.base.keyword_arguments import check_names
from wetware.base.renamed import with_current_names
from wetware.base.units import parse_duration
from wetware.errors import LocalError
from wetware.services.blobs.core.blob_cid import BlobCid
from wetware.wasm.limits import Limits
from wetware.work.grant_spec import split_grants
from wetware.work.node.secret_store import check_name

__all__ = ["NamedSpec", "blobs_in", "seconds_of", "stored_spec"]


class NamedSpec(TypedDict, total=False):
    """The rights of all kinds of work, by names that its node looks up at each start.

    Attributes:
        dirs: directories by their paths in the program: the name of a volume, or the CID of a blob.
        network: whether it may send requests and connect where its node grants that to this account.
        capabilities: the functions and objects that it may call: for each variable, a name in the capability
            store of the cluster, such as `cluster/shop`; or a queue, service, `functions` or store prefix.
        call_timeout: how long a call waits for its object to be offered; None for no limit.
        patience: the former name of `call_timeout`.
        secret_headers: headers of its requests that it never sees: for each host, the names of headers and
            those of their secrets.
    """

    dirs: Mapping[str, str | BlobCid]
    network: bool
    capabilities: Mapping[str, object]
    call_timeout: float | str | None
    patience: float | str | None
    secret_headers: Mapping[str, Mapping[str, str]]


def stored_spec(spec: Mapping[str, Any], declared: type, function: str) -> dict[str, Any]:
    """The arguments as plain data, with names for all that nodes have.

    Args:
        spec: the arguments.
        declared: the `TypedDict` that declares them.
        function: the name of the function that takes them.

    Raises:
        LocalError: one of them would need this program later.
        TypeError: one of them is not declared.
    """
    for name in ("http", "tcp", "executor", "cap_store", "on_output"):
        if name in spec:
            raise LocalError(
                f"work that the cluster keeps cannot be given `{name}`: it may run when this program has "
                "ended. `network=True` gives it what its node grants to this account"
            )
    spec = with_current_names(spec, {"patience": "call_timeout"})
    check_names(spec, declared, function)
    _check_types(spec)
    kept = {"patience" if name == "call_timeout" else name: value for name, value in spec.items()}
    split_grants(kept)
    _check_objects(kept.get("capabilities") or {})
    _check_secrets(kept)
    if "patience" in kept:
        kept["patience"] = math.inf if kept["patience"] is None else seconds_of(kept["patience"])
    if kept.get("limits") is not None:
        limits = asdict(Limits.of(kept["limits"]))
        if zero := [name for name, value in limits.items() if value == 0]:
            raise LocalError(f"invalid limit of 0 on {zero[0]}: nodes cannot be asked for that; use more")
        kept["limits"] = {name: value for name, value in limits.items() if value is not None}
    if dirs := kept.get("dirs"):
        kept["dirs"] = {path: {"blob": str(what)} if _is_blob(what) else what for path, what in dirs.items()}
        if not all(isinstance(what, str | dict) for what in kept["dirs"].values()):
            raise LocalError(
                "directories of this machine may not be there when the work is done: send them with "
                "`blobs.put`, and give the CID"
            )
    return kept


def seconds_of(given: float | str | dt.timedelta) -> float:
    """Return a duration in seconds. Raises `LocalError`."""
    try:
        if isinstance(given, dt.timedelta):
            seconds = given.total_seconds()
        else:
            seconds = parse_duration(given) if isinstance(given, str) else float(given)
    except (TypeError, OverflowError):
        seconds = math.nan
    except ValueError as error:
        raise LocalError(str(error)) from None
    if not 0 <= seconds < math.inf:
        raise LocalError(f"invalid duration {given!r}: use seconds, a timedelta, or text such as '5m'")
    return seconds


def _check_types(spec: Mapping[str, Any]) -> None:
    """Reject arguments that would fail only later, on a node."""
    for name in ("values", "files", "env", "dirs", "capabilities"):
        given = spec.get(name) or {}
        if not isinstance(given, Mapping) or not all(isinstance(key, str) for key in given):
            raise LocalError(f"invalid {name} {given!r:.60}: use a mapping whose keys are strings")
    for name, value in (spec.get("env") or {}).items():
        if not isinstance(value, str):
            raise LocalError(f"the environment variable {name} is a {type(value).__name__}: use a string")
    for name in ("packages", "imports", "args"):
        given = spec.get(name) or ()
        if not isinstance(given, list | tuple) or not all(isinstance(each, str) for each in given):
            raise LocalError(f"invalid {name} {given!r:.60}: use a list of strings")
    if spec.get("isolation", "shared") not in ("shared", "process"):
        raise LocalError(f"invalid isolation {spec['isolation']!r}: use 'shared' or 'process'")
    if not isinstance(spec.get("limits"), Limits | Mapping | None):
        raise LocalError(f"invalid limits {spec['limits']!r:.60}: use `Limits` or a mapping")
    if not isinstance(spec.get("stdin", ""), str | bytes):
        raise LocalError(f"stdin is a {type(spec['stdin']).__name__}: use text or bytes")


def _check_objects(objects: Mapping[str, object]) -> None:
    for variable, name in objects.items():
        if not isinstance(name, str):
            raise LocalError(
                f"{variable!r} may be gone when it is called, as may this program: offer it with "
                f"`cap_store.set('cluster/{variable}', wetware.exported(...))`, and give that name"
            )


def _check_secrets(kept: Mapping[str, Any]) -> None:
    hosts = kept.get("secret_headers") or {}
    if not isinstance(hosts, Mapping):
        raise LocalError("`secret_headers` is a mapping: {HOST: {HEADER: NAME}}")
    if hosts and not kept.get("network"):
        raise LocalError("`secret_headers` go with the requests of `network=True`: give that, too")
    for names in (kept.get("secrets") or {}, *hosts.values()):
        if not isinstance(names, Mapping):
            raise LocalError(
                "secrets are given as mappings: `secrets={VARIABLE: NAME}`, "
                "`secret_headers={HOST: {HEADER: NAME}}`"
            )
        for name in names.values():
            check_name(name)


def blobs_in(kept: Mapping[str, Any]) -> list[str]:
    """The blobs that arguments name: the store has nodes keep them as long as the arguments."""
    return [what["blob"] for what in (kept.get("dirs") or {}).values() if isinstance(what, dict)]


def _is_blob(what: object) -> bool:
    if isinstance(what, str):
        try:
            BlobCid.parse(what)
        except LocalError:
            return False
        return True
    return isinstance(what, BlobCid)
