"""The descriptions of kept sandboxes that clients and nodes exchange as JSON. No I/O."""

from __future__ import annotations

import hashlib
import json
import secrets
import time
from dataclasses import dataclass, field, fields, replace
from typing import TYPE_CHECKING, Final, Literal, NamedTuple, Self

from wetware.base.keyword_arguments import to_seconds
from wetware.errors import BrokenError, LocalError, SandboxBusyError
from wetware.sandbox.core.losses import Loss, Losses, notice_of
from wetware.spawn.option_checks import is_text
from wetware.spawn.options import check_values

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

__all__ = [
    "ID_LENGTH",
    "NO_INTERNET_MARK",
    "NO_TIMEOUT",
    "CommandInfo",
    "JsonRecord",
    "NoSandboxError",
    "SandboxBusyError",
    "SandboxInfo",
    "SandboxOptions",
    "StateLostError",
    "check_key",
    "checked_seconds",
    "new_id",
    "position_of",
    "timeout_from_wire",
]

ID_LENGTH: Final = 20
NO_TIMEOUT: Final = -1.0
NO_INTERNET_MARK: Final = " (without internet, which needs a newer node)"
"""Follows the name of a template in requests and records."""
MAX_OPTIONS_BYTES: Final = 16 << 10
MAX_STEP_ENV_BYTES: Final = 2 << 20
MAX_KEY_LENGTH: Final = 256


class NoSandboxError(LocalError, LookupError):
    """The account has no sandbox with this id."""

    error_code = "no-sandbox"
    PREFIX: Final = "there is no sandbox "

    @classmethod
    def of(cls, sandbox: str) -> Self:
        """Return the error for an id."""
        return cls(f"{cls.PREFIX}{sandbox[:60]!r}: it may have expired or been killed; create a new one")


class StateLostError(BrokenError):
    """The sandbox has lost its unsaved state. The request had no effect, and can be repeated.

    Attributes:
        losses: What has happened, and what was kept.
    """

    error_code = "state-lost"
    PREFIX: Final = "changes were lost before this request. "
    losses: Sequence[Loss] = ()

    @classmethod
    def of_losses(cls, losses: Sequence[Loss]) -> Self:
        """Return the error for some losses."""
        error = cls.of(notice_of(losses))
        error.losses = losses
        return error

    @classmethod
    def of(cls, notice: str) -> Self:
        """Return the error for a notice."""
        return cls(cls.PREFIX + notice.removesuffix("."))

    @property
    def notice(self) -> str:
        """The sentence that `KeptSandbox.notice` would have."""
        return f"{str(self).removeprefix(self.PREFIX)}."


@dataclass(frozen=True, kw_only=True)
class JsonRecord:
    """A dataclass that is sent or stored as a JSON object."""

    def encode(self) -> bytes:
        """Return the JSON."""
        return json.dumps(vars(self), separators=(",", ":")).encode()

    @classmethod
    def decode(cls, content: bytes | memoryview) -> Self:
        """Parse the JSON, and ignore the fields of later versions. Raises `LocalError`."""
        try:
            return cls._from_fields(dict(json.loads(bytes(content))))
        except (ValueError, TypeError, RecursionError) as error:
            raise LocalError(f"invalid description of a sandbox: {error!s:.200}") from None

    @classmethod
    def _from_fields(cls, found: Mapping[str, object]) -> Self:
        return cls(**{each.name: found[each.name] for each in fields(cls) if each.name in found})


@dataclass(frozen=True, kw_only=True)
class SandboxOptions(JsonRecord):
    """The arguments of `KeptSandboxes.create`. None of them grants anything.

    Attributes:
        template: Its name, and `NO_INTERNET_MARK` if that applies.
        defaults: The names in `env` that the template overrides. None, up to format 9, means all.
        public: Whether it asks for public ports; in a stored record, whether it has got them.
    """

    template: str = ""
    env: Mapping[str, str] = field(default_factory=dict)
    defaults: Sequence[str] | None = None
    metadata: Mapping[str, str] = field(default_factory=dict)
    timeout: float | None = None
    on_timeout: Literal["kill", "pause"] = "kill"
    idle: float | None = None
    public: bool = False

    @property
    def template_name(self) -> str:
        """The name of its template."""
        return self.template.removesuffix(NO_INTERNET_MARK)

    @property
    def internet(self) -> bool:
        """Whether it gets the network, the objects and the installer that its template grants."""
        return not self.template.endswith(NO_INTERNET_MARK)

    @property
    def overrides(self) -> dict[str, str]:
        """The variables that take precedence over the template's `env`."""
        defaults = set(self.env if self.defaults is None else self.defaults)
        return {name: value for name, value in self.env.items() if name not in defaults}

    @classmethod
    def from_client(cls, content: memoryview) -> Self:
        """Parse and check the options in a request. Raises `LocalError`."""
        _check_size(len(content))
        return cls.decode(content).checked()

    @classmethod
    def variables_from_client(cls, content: memoryview) -> Mapping[str, str]:
        """Parse and check the variables of one snippet. They are not stored, so they may be larger."""
        _check_size(len(content), MAX_STEP_ENV_BYTES)
        (options := cls.decode(content))._check_values()  # noqa: SLF001 - of this class
        return options.env

    def checked(self) -> Self:
        """Return the options. Raises `LocalError` if one is invalid."""
        timeout, idle = checked_seconds("timeout", self.timeout), checked_seconds("idle", self.idle)
        options = replace(self, timeout=timeout, idle=idle)
        options._check_values()  # noqa: SLF001 - of this class
        _check_size(len(options.encode()))
        return options

    def _check_values(self) -> None:
        check_key("template", self.template)
        check_values({"env": self.env})
        for name, given in ("env", self.env), ("metadata", self.metadata):
            if not isinstance(given, dict) or not all(map(is_text, (*given, *given.values()))):
                raise LocalError(f"invalid {name} {given!r:.60}: map text to text, without NUL")
        if not isinstance(self.defaults, list | None) or not all(map(is_text, self.defaults or ())):
            raise LocalError(f"invalid defaults {self.defaults!r:.60}: use a list of names")
        if not isinstance(self.public, bool):
            raise LocalError(f"invalid public {self.public!r:.60}: use True or False")
        if self.on_timeout not in ("kill", "pause"):
            raise LocalError(f"invalid on_timeout {self.on_timeout!r:.60}: use 'kill' or 'pause'")
        for name, seconds in ("timeout", self.timeout), ("idle", self.idle):
            if isinstance(seconds, str):  # a stored record is used without conversion
                raise LocalError(f"invalid {name} {seconds!r:.60}: use a number of seconds")
            if type(seconds) is not bool:  # records of format 6 can hold True
                checked_seconds(name, seconds)


@dataclass(frozen=True, kw_only=True)
class SandboxInfo(JsonRecord):
    """The state of a kept sandbox. Times are Unix times.

    Attributes:
        id: Identifies it within its account.
        name: The `keep` of a named session; empty for a sandbox from a template.
        template, metadata, on_timeout, internet: See `KeptSandboxes.create`.
        created: When it was created.
        expires: When its timeout ends, or 0 for never.
        lifetime_ends: When its template's `max_lifetime` deletes it, even if it is paused; 0 for never.
        saved: When it was last saved, or 0.
        paused: Whether it was paused, and has not been used since.
        awake: Whether it has a process.
        memory: Its memory limit in bytes, as of its creation.
        losses, notice: The losses of state that no request has reported yet, and their text; usually empty.
        unsaved_since: When its oldest unsaved change was made, or 0. It appears within a few seconds.
        save_error: Why its last save failed, until one succeeds; usually empty.
        seconds_left: The rest of its timeout, if it has one and the node reports it.
        directory: The `PWD` in its `env`, where its code starts; usually empty.
        key: The `key` of `KeptSandboxes.create`. It is empty for a fork, and up to format 11.
        public: Whether a gateway serves its ports without a token, while its template allows that.
        unapplied_env: Only from `create`: the names in its `env` whose values the existing sandbox lacks.
    """

    id: str
    name: str
    template: str
    metadata: Mapping[str, str]
    on_timeout: Literal["kill", "pause"]
    created: float
    expires: float
    saved: float
    paused: bool
    awake: bool
    memory: int
    notice: str
    unsaved_since: float = 0.0
    save_error: str = ""
    losses: Sequence[Loss] = ()
    seconds_left: float | None = field(default=None, compare=False)
    internet: bool = True
    key: str = ""
    directory: str = ""
    public: bool = False
    lifetime_ends: float = 0.0
    unapplied_env: Sequence[str] = field(default=(), compare=False)

    def encode(self) -> bytes:
        """Return the JSON."""
        content = {**vars(self), "losses": Losses(tuple(self.losses)).to_json()}
        return json.dumps(content, separators=(",", ":")).encode()

    @classmethod
    def _from_fields(cls, found: Mapping[str, object]) -> Self:
        losses = Losses.from_json(found.get("losses")).pending
        return super()._from_fields({**found, "losses": losses})

    @property
    def next_end(self) -> float:
        """The earlier of `expires` and `lifetime_ends`, or 0 for never."""
        return min(filter(None, (self.expires, self.lifetime_ends)), default=0.0)

    def expires_within(self, seconds: float) -> bool:
        """Return whether its timeout can end within this time, even if a wall clock is wrong."""
        is_near = self.seconds_left is not None and self.seconds_left < seconds
        return is_near or 0 < self.expires < time.time() + seconds


class CommandInfo(NamedTuple):
    """A running command, as it was started. Very long arguments and variables are cut off."""

    pid: int
    argv: list[str]
    cwd: str
    env: dict[str, str]


def new_id(account: str, purpose: str, key: str) -> str:
    """Return the id that a key always gives for a purpose, or a random id for an empty key."""
    check_key("key or name", key)
    seed = f"{account}\0{purpose}\0{key}".encode() if key else secrets.token_bytes()
    return hashlib.sha256(seed).hexdigest()[:ID_LENGTH]


def position_of(created: float, sandbox: str) -> str:
    """Return a text that sorts sandboxes by age."""
    return f"{created:018.6f}{sandbox}"


def check_key(what: str, given: str) -> None:
    """Raise `LocalError` unless a name or key is short text."""
    if not is_text(given) or len(given) > MAX_KEY_LENGTH:
        raise LocalError(f"invalid {what} {given!r:.60}: use text of at most {MAX_KEY_LENGTH} characters")


def checked_seconds(what: str, given: object) -> float | None:
    """Convert a duration to seconds, and pass None on. Raises `LocalError` for anything else."""
    return None if given is None else to_seconds(what, given)


def timeout_from_wire(seconds: float) -> float | None:
    """Convert a timeout of `kept.capnp`. Raises `LocalError`."""
    return None if seconds < 0 else checked_seconds("timeout", seconds)


def _check_size(size: int, allowed: int = MAX_OPTIONS_BYTES) -> None:
    if size > allowed:
        raise LocalError(
            f"a sandbox's env and metadata have {size} bytes, but at most {allowed} are allowed: "
            "put large values into files"
        )
