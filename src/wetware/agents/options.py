"""The options of an agent's session, and their description for a language model."""

from __future__ import annotations

import inspect
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import TYPE_CHECKING

from wetware.agents.answers import MAX_PROMPT_CHARACTERS, encodable
from wetware.base.distribution.unavailable_packages import ALTERNATIVES
from wetware.base.guest_protocol.installation import ANY_PACKAGE
from wetware.base.limit_table import non_default, resolve
from wetware.base.units import format_duration, format_size
from wetware.capnp.runtime import Server
from wetware.sandbox.agent_limits import AGENT_STEP_SECONDS, step_limits_of, with_agent_defaults
from wetware.sandbox.run import with_default_limits
from wetware.sandbox.specs import SessionSpec
from wetware.spawn.calls.host_objects import exported, exported_method_names
from wetware.spawn.options import Options, changed
from wetware.wasm.limits import Limits
from wetware.wasm.python.data_package import package_name_of
from wetware.wasm.runtime.wasi_setup import Directory

if TYPE_CHECKING:
    from collections.abc import Iterator

    from wetware.sandbox.spawner import Spawner

__all__ = ["SessionSpec", "describe_methods", "describe_sandbox", "limits_of_single_run", "with_agent_limits"]


def with_agent_limits(options: Options, node: Spawner) -> Options:
    """Return the options with the limits that a new session gets on a node."""
    limits = Limits.of(options.limits)
    raised = with_agent_defaults(limits, limits.given, node.max_limits)
    return changed(options, limits=raised, step_limits=step_limits_of(options))


def limits_of_single_run(options: Options, max_deadline: float | None = None) -> Limits:
    """Return the limits of a session that has only one step: the lower of each pair.

    The default deadline is lowered to `max_deadline`.
    """
    budget, step = Limits.of(options.limits), Limits.of(options.step_limits)
    ceiling = non_default(step.given)
    if options.step_limits is None:
        step = budget  # with `step_limits`, a budget must not lengthen the step
    if step.deadline is None:
        ceiling["deadline"] = AGENT_STEP_SECONDS + (step.cpu or 0)
        if budget.deadline is None and max_deadline:
            ceiling["deadline"] = min(ceiling["deadline"], max_deadline)
    return Limits.of(resolve(budget.given, {}, ceiling))


def describe_sandbox(
    options: Options, *, tools: Sequence[str] = (), network: Sequence[str] = (), objects: Sequence[str] = ()
) -> str:
    """Tell a model what its code can use.

    Args:
        options: The session's options.
        tools: The signatures of its tools.
        network: Its hosts, if leashes hide them in `options`.
        objects: The signatures of its capabilities, likewise.
    """
    given = [f"the package {each}" for each in options.packages or () if isinstance(each, str)]
    given += [f"the file {name}" for name in options.files or ()]
    given += [f"the variable {name}" for name in options.values or ()]
    given += _directories(options)
    hosts = network or [*_hosts(options.http), *_hosts(options.tcp)]
    # The model needs only the host names, not the addresses that they map to.
    given += [f"network connections to {place.partition('=')[0]}" for place in hosts]
    given += () if objects else _capabilities(options)
    given += [f"the function {signature}" for signature in (*tools, *objects)]
    lines = [
        "The code runs in Python 3.14 in a sandbox, which has only:",
        *(f"- {each}" for each in ("the standard library", *given)),
        *(["A function returns its result directly, unless it is listed with `await`."] if tools else []),
        *([] if hosts else ["It has no network access."]),
        _installable(options),
        "Files in the current directory and in /mnt/data can be read and written.",
        _limits(options),
    ]
    return encodable("\n".join(lines))


def _installable(options: Options) -> str:
    listed = [each for each in options.installable or () if package_name_of(each) not in ALTERNATIVES]
    if ANY_PACKAGE in listed:
        return "`pip install` can add any package that is pure Python, or has a WebAssembly wheel."
    if listed:
        return f"From an index, `pip install` can add only {', '.join(listed)}."
    return "`pip install` cannot add packages from an index."


def describe_methods(name: str, thing: object) -> list[str]:
    """Return the signatures through which code calls a granted function or object."""
    from wetware.agents.tool_signatures import signature_text  # a `Sandbox` describes nothing

    lines = []
    for method, function in exported(thing).functions.items():
        about = (inspect.getdoc(getattr(function, "func", function)) or "").partition("\n")[0]
        called = signature_text(f"await {name}{'.' if method else ''}{method}", function)
        lines.append(f"{called} ({about.rstrip('.')})" if about else called)
    return lines


def _capabilities(options: Options) -> Iterator[str]:
    for name, thing in (options.capabilities or {}).items():
        is_ours = any(each.__module__.startswith("wetware.") for each in type(thing).__mro__)
        is_exported = isinstance(thing, Server) and exported_method_names(thing) is not None
        # A leash hides its target, and creating an instance of a class could have effects.
        if inspect.isclass(thing) or (is_ours and not is_exported):
            yield f"the capability {name}, whose calls need `await`"
        else:
            yield from (f"the function {signature}" for signature in describe_methods(name, thing))


def _directories(options: Options) -> Iterator[str]:
    dirs = options.dirs or ()
    for path, given in dirs.items() if isinstance(dirs, Mapping) else ((each.guest, each) for each in dirs):
        if isinstance(given, Directory | Path):
            is_writable = isinstance(given, Directory) and given.writable
            yield f"the directory {path}, to {'write' if is_writable else 'read'}"
        else:  # a volume, whose rights only its node knows
            yield f"the directory {path}"


def _hosts(grant: object) -> Sequence[str]:
    from wetware.services.outbound.core.destinations import AllowList

    if grant is None:
        return ()
    if isinstance(grant, Sequence):
        return [grant] if isinstance(grant, str) else grant
    if isinstance(allowed := getattr(grant, "granted", None), AllowList):
        return [str(each) for each in allowed.entries]
    return ["the hosts that the operator permits"]


def _limits(options: Options) -> str:
    budget = Limits.of(options.limits)
    output = with_default_limits(limits_of_single_run(options)).output or 0
    text = (
        f"Each step has {format_size(budget.memory)} of memory, {format_size(output)} of output, "
        f"{_times(with_default_limits(options.step_limits))}."
    )
    if times := _times(budget):
        text += f" A whole session has {times}."
    return f"{text} Answers of more than {MAX_PROMPT_CHARACTERS:,} characters are cut in the middle."


def _times(limits: Limits) -> str:
    times = (limits.cpu, "CPU time"), (limits.deadline, "elapsed time")
    return ", ".join(
        f"{format_duration(seconds)} of {what}" for seconds, what in times if seconds is not None
    )
