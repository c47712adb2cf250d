"""Templates: the named packages, limits and grants from which all code behind a token runs."""

from __future__ import annotations

from dataclasses import dataclass, replace
from typing import TYPE_CHECKING, Final

from wetware.base.guest_protocol.installation import ANY_PACKAGE
from wetware.base.keyword_arguments import to_seconds
from wetware.base.limit_table import resolve
from wetware.durable_actors.written_grant import parse_actor_grant
from wetware.errors import LocalError
from wetware.packages.index_wheels import check_requirements
from wetware.sandbox.agent_limits import AGENT_STEP_SECONDS, with_agent_defaults
from wetware.sandbox.step_limits import checked_step_limits
from wetware.spawn.options import Kind, Options, accepted_by, changed, parse
from wetware.wasm.limits import Limits
from wetware.wasm.python.data_package import (
    CORE_PACKAGES,
    INTERPRETER_PACKAGES,
    installed_requirements,
    package_name_of,
    usual_imports,
)
from wetware.work.placement import stored_conditions
from wetware.work.stored_spec import read_stored_spec, stored_spec

if TYPE_CHECKING:
    from collections.abc import Collection, Mapping

    from wetware.cluster.core.policy import Policy

__all__ = ["BUILT_IN_TEMPLATE", "DEFAULT_TEMPLATE", "E2B_HOME", "E2B_TEMPLATES", "TEMPLATE_KEYS", "Template"]

DEFAULT_TEMPLATE: Final = "default"
BUILT_IN_TEMPLATE: Final[Mapping[str, object]] = {"accounts": "all"}
"""The default template, until the operator replaces it: the standard library, and no grant."""
E2B_HOME: Final = "/home/user"
E2B_TEMPLATES: Final[Mapping[str, tuple[str, ...]]] = {
    "base": (),
    "code-interpreter-v1": tuple(INTERPRETER_PACKAGES),
}
"""The names that E2B's clients use by default, and the packages that their programs expect."""
MIN_PRELOADING_MEMORY_BYTES: Final = 512 << 20
"""Below this limit, modules that a sandbox may never use would crowd out its data."""

TEMPLATE_KEYS: Final = ("accounts", *accepted_by(Kind.TEMPLATE))


@dataclass(frozen=True, slots=True)
class Template:
    """A valid template.

    Attributes:
        accounts: the peer ids and names of the accounts that may use it; None for all.
        sandbox: the options of a sandbox, whose resources are names (`work/stored_spec.py`).
        run: those of a single run or a job, whose limits are the lower of `limits` and `step_limits`.
        given_limits: the limits that the operator has written.
        extras: the packages that a sandbox gets if this node's extras have them, each with its dependencies.
    """

    accounts: frozenset[str] | None
    sandbox: Options
    run: Options
    given_limits: Limits
    extras: tuple[tuple[str, frozenset[str]], ...] = ()

    @classmethod
    def parse(cls, given: Mapping[str, object]) -> Template:
        """Validate the table that an operator has written. Raises `LocalError`."""
        for key in given:
            if key not in TEMPLATE_KEYS:
                raise LocalError(
                    f"a template has no key {key!r:.60}: valid keys are {', '.join(TEMPLATE_KEYS)}"
                )
        if "accounts" not in given:
            raise LocalError('a template must say who may use it: set `accounts` to "all" or a list')
        accounts = None if given["accounts"] == "all" else frozenset(_strings(given, "accounts"))
        if isinstance(granted := given.get("capabilities"), dict):
            parsed = {name: parse_actor_grant(each) or each for name, each in granted.items()}
            given = {**given, "capabilities": parsed}
        written = parse(Kind.TEMPLATE, given, "template", ("accounts",))
        run = read_stored_spec(stored_spec(written.only(accepted_by(Kind.QUEUE))), Kind.TEMPLATE)
        packages, installable, where = (_strings(given, key) for key in ("packages", "installable", "where"))
        check_requirements([*packages, *(each for each in installable if each != ANY_PACKAGE)])

        step = checked_step_limits(written.step_limits)
        if 0 in (step.deadline, step.cpu, step.output):
            raise LocalError("invalid step limit of 0: use a positive value")
        named = {"deadline": step.deadline or AGENT_STEP_SECONDS, "cpu": step.cpu, "output": step.output}
        step_limits = {name: limit for name, limit in named.items() if limit is not None}
        idle, lifetime = written.idle, written.max_lifetime
        sandbox = changed(
            run,
            step_limits=Limits.of(step_limits),
            has_deadline=step.deadline is not None,
            installable=installable,
            where=stored_conditions(where),
            idle=to_seconds("idle", idle) if "idle" in given else None,
            max_lifetime=to_seconds("max_lifetime", lifetime, minimum=1) if "max_lifetime" in given else None,
            public_ports=written.public_ports,
        )
        single_run = Limits.of(resolve(Limits.of(run.limits).given, {}, step_limits))
        return cls(accounts, sandbox, changed(run, limits=single_run), Limits.of(written.limits))

    def with_defaults(self, allowed: Limits) -> Template:
        """Return a copy whose sandboxes have the default limits of agents, as far as a policy allows."""
        limits = with_agent_defaults(self.given_limits, self.given_limits.given, allowed.as_dict())
        return replace(self, sandbox=changed(self.sandbox, limits=limits))

    def with_extras(self, packages: Collection[str]) -> Template:
        """Return a copy that offers those of the packages that need no download."""
        return replace(self, extras=tuple(installed_requirements(packages).items()))

    def with_core_extras(self) -> Template:
        """Return a copy that offers only `CORE_PACKAGES`."""
        return replace(self, extras=tuple(each for each in self.extras if each[0] in CORE_PACKAGES))

    def sandbox_for(self, allowed: Collection[str] | None) -> Options:
        """Return `sandbox` for an account whose policy allows these packages; None allows all."""
        options = self.sandbox
        if extras := [name for name, needed in self.extras if allowed is None or needed.issubset(allowed)]:
            options = changed(options, packages=extras)
            # A shared image has no `HOME`, so a module that reads it makes the image useless for E2B.
            may_preload = (
                options.is_isolated and Limits.of(options.limits).memory >= MIN_PRELOADING_MEMORY_BYTES
            )
            if may_preload and "imports" not in options.given:
                options = changed(options, imports=usual_imports(extras))
        if allowed is None:
            return options
        named = [each for each in options.installable if package_name_of(each) in allowed]
        return changed(
            options, installable=[*named, *sorted(allowed)] if ANY_PACKAGE in options.installable else named
        )

    def permits(self, account: str, policy: Policy) -> bool:
        """Return whether an account may use this template."""
        if self.accounts is None or account in self.accounts:
            return True
        # Not `Policy.has_name`: without a policy file, that gives every name to every account.
        return any(str(policy.names[name]) == account for name in self.accounts & policy.names.keys())


def _strings(given: Mapping[str, object], key: str) -> list[str]:
    value = given.get(key, [])
    if not isinstance(value, list) or not all(isinstance(each, str) for each in value):
        raise LocalError(f"invalid {key} {value!r:.60}: use a list of strings")
    return value
