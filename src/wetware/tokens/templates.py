"""Templates: the named packages, limits and grants from which all code behind a token runs."""

from __future__ import annotations

from dataclasses import dataclass, replace
from typing import TYPE_CHECKING, Final, cast

from wetware.base.guest_protocol.installation import ANY_PACKAGE
from wetware.base.keyword_arguments import to_seconds
from wetware.base.limit_table import resolve
from wetware.durable_actors.written_grant import parse_actor_grant
from wetware.errors import LocalError
from wetware.packages.index_wheels import check_requirements
from wetware.sandbox.agent_limits import AGENT_STEP_SECONDS, with_agent_defaults
from wetware.sandbox.step_limits import checked_step_limits
from wetware.spawn.arguments import check_values
from wetware.wasm.limits import Limits
from wetware.wasm.python.data_package import (
    CORE_PACKAGES,
    INTERPRETER_PACKAGES,
    installed_requirements,
    package_name_of,
    usual_imports,
)
from wetware.work.job_types import JobSpec
from wetware.work.placement import stored_conditions
from wetware.work.stored_spec import stored_spec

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

_JOB_KEYS: Final = (
    *("packages", "imports", "env", "limits", "isolation"),
    *("network", "dirs", "capabilities", "secrets", "secret_headers"),
)
_ANY_INSTALLABLE: Final = "installable", ANY_PACKAGE
TEMPLATE_KEYS: Final = (
    "accounts",
    *_JOB_KEYS,
    "step_limits",
    "installable",
    "idle",
    "max_lifetime",
    "where",
    "public_ports",
)


@dataclass(frozen=True, slots=True)
class Template:
    """A valid template.

    Attributes:
        accounts: the peer ids and names of the accounts that may use it; None for all.
        sandbox_spec: the arguments of a sandbox, in stored form (`work/stored_spec.py`).
        run_spec: those of a single run or a job, whose limits are the lower of `limits` and `step_limits`.
        given_limits: the limits that the operator has written.
        extras: the packages that a sandbox gets if this node's extras have them, each with its dependencies.
    """

    accounts: frozenset[str] | None
    sandbox_spec: Mapping[str, object]
    run_spec: Mapping[str, object]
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
        common = {key: given[key] for key in _JOB_KEYS if key in given}
        if isinstance(granted := common.get("capabilities"), dict):
            common["capabilities"] = {name: parse_actor_grant(each) or each for name, each in granted.items()}
        spec: dict[str, object] = stored_spec({"isolation": "process", **common}, JobSpec, "template")
        for key in given.keys() & {"packages", "installable"}:
            check_requirements([each for each in _strings(given, key) if (key, each) != _ANY_INSTALLABLE])

        check_values({"step_limits": given.get("step_limits")})
        step = checked_step_limits(cast("Mapping[str, object] | None", given.get("step_limits")))
        if 0 in (step.deadline, step.cpu, step.output):
            raise LocalError("invalid step limit of 0: use a positive value")
        named = {"deadline": step.deadline or AGENT_STEP_SECONDS, "cpu": step.cpu, "output": step.output}
        step_limits = {name: limit for name, limit in named.items() if limit is not None}
        limits = Limits.of(cast("Mapping[str, object] | None", spec.get("limits")))
        single_run = Limits.of(resolve(limits.given, {}, step_limits))

        sandbox = {**spec, "step_limits": step_limits}
        if step.deadline is not None:
            sandbox["has_deadline"] = True
        if "installable" in given:
            sandbox["installable"] = _strings(given, "installable")
        if "max_lifetime" in given:
            sandbox["max_lifetime"] = to_seconds("max_lifetime", given["max_lifetime"], minimum=1)
        if "where" in given:
            sandbox["where"] = stored_conditions(_strings(given, "where"))
        if "idle" in given:
            sandbox["idle"] = to_seconds("idle", given["idle"])
        if not isinstance(is_public := given.get("public_ports", False), bool):
            raise LocalError(f"invalid public_ports {is_public!r:.60}: use true or false")
        if "public_ports" in given:
            sandbox["public_ports"] = is_public
        given_limits = Limits.of(cast("Mapping[str, object] | None", given.get("limits")))
        return cls(accounts, sandbox, {**spec, "limits": single_run.stored()}, given_limits)

    def with_defaults(self, allowed: Limits) -> Template:
        """Return a copy whose sandboxes have the default limits of agents, as far as a policy allows."""
        limits = with_agent_defaults(self.given_limits, self.given_limits.given, allowed.as_dict())
        return replace(self, sandbox_spec={**self.sandbox_spec, "limits": limits.stored()})

    def with_extras(self, packages: Collection[str]) -> Template:
        """Return a copy that offers those of the packages that need no download."""
        return replace(self, extras=tuple(installed_requirements(packages).items()))

    def with_core_extras(self) -> Template:
        """Return a copy that offers only `CORE_PACKAGES`."""
        return replace(self, extras=tuple(each for each in self.extras if each[0] in CORE_PACKAGES))

    def sandbox_spec_for(self, allowed: Collection[str] | None) -> Mapping[str, object]:
        """Return `sandbox_spec` for an account whose policy allows these packages; None allows all."""
        spec = dict(self.sandbox_spec)
        if extras := [name for name, needed in self.extras if allowed is None or needed.issubset(allowed)]:
            spec["packages"] = extras
            memory = Limits.of(cast("Mapping[str, object] | None", spec.get("limits"))).memory
            # A shared image has no `HOME`, so a module that reads it makes the image useless for E2B.
            if spec.get("isolation", "shared") != "shared" and memory >= MIN_PRELOADING_MEMORY_BYTES:
                spec.setdefault("imports", usual_imports(extras))
        if allowed is not None:
            listed = cast("list[str]", spec.get("installable", []))
            named = [each for each in listed if package_name_of(each) in allowed]
            spec["installable"] = [*named, *sorted(allowed)] if ANY_PACKAGE in listed else named
        return spec

    def permits(self, account: str, policy: Policy) -> bool:
        """Return whether an account may use this template."""
        if self.accounts is None or account in self.accounts:
            return True
        # Not `Policy.has_name`: without a policy file, that gives every name to every account.
        return any(str(policy.names[name]) == account for name in self.accounts & policy.names.keys())


def _strings(given: Mapping[str, object], key: str) -> list[str]:
    value = given[key]
    if not isinstance(value, list) or not all(isinstance(each, str) for each in value):
        raise LocalError(f"invalid {key} {value!r:.60}: use a list of strings")
    return value
