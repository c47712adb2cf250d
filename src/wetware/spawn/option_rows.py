"""The columns of the table of options, and the frozen value that holds what a caller has given.

`options.py` has the rows. ARCHITECTURE.md explains how to add one.
"""

from __future__ import annotations

import enum
from typing import TYPE_CHECKING, Concatenate, Final, NamedTuple, NoReturn, Self, cast

if TYPE_CHECKING:
    from collections.abc import Callable, Container, Mapping
    from dataclasses import dataclass
    from dataclasses import replace as changed

    from wetware.spawn.option_checks import Check

__all__ = ["OPTIONS", "Flag", "Form", "Kind", "Option", "Role", "Stored", "Values", "dataclass", "option"]
__all__ += ["changed"]


class Kind(enum.Flag):
    """What accepts an option. `docs/reference/options.md` names the functions."""

    SANDBOX = enum.auto()
    INTERPRETER = enum.auto()
    RUN = enum.auto()
    AGENT = enum.auto()
    SPAWN = enum.auto()
    REMOTE_SPAWN = enum.auto()
    GUEST_SPAWN = enum.auto()
    ACTOR = enum.auto()  # an actor also takes the options of its spawner's `spawn`
    GUEST_ACTOR = enum.auto()
    QUEUE = enum.auto()
    SERVICE = enum.auto()
    FUNCTION = enum.auto()
    DURABLE_ACTOR = enum.auto()
    TEMPLATE = enum.auto()

    SESSIONS = SANDBOX | INTERPRETER | AGENT
    SNIPPETS = SESSIONS | RUN
    SPAWNS = SPAWN | REMOTE_SPAWN | GUEST_SPAWN
    ACTORS = ACTOR | GUEST_ACTOR
    LIVE = SNIPPETS | SPAWNS
    ON_HOST = SNIPPETS | SPAWN | REMOTE_SPAWN
    SOURCE_WORK = QUEUE | FUNCTION
    WORK = SOURCE_WORK | SERVICE | DURABLE_ACTOR
    STORED = WORK | TEMPLATE


class Role(enum.Flag):
    """What the code that treats all options alike must know about one.

    Attributes:
        SETTING: none of the following.
        GRANT: it lets the program reach something. Runs whose values differ never share a worker, and a
            sandbox without internet does not get it.
        OFFLINE: the grant cannot lead to another host, so a sandbox without internet keeps it.
        POLICY: a node can refuse stored work for it, so a client asks before it stores the work.
        PER_NODE: that answer says nothing about other nodes.
        FOR_SOURCE: only Python source can use it.
        AT_CREATION: a forked or resumed session keeps the original.
        IN_PROGRAM: it is built into the program.
    """

    SETTING = 0
    GRANT = enum.auto()
    OFFLINE = enum.auto()
    POLICY = enum.auto()
    PER_NODE = enum.auto()
    FOR_SOURCE = enum.auto()
    AT_CREATION = enum.auto()
    IN_PROGRAM = enum.auto()


class Form(NamedTuple):
    """What differs from a row for some kinds. For the attributes, see `Option`; None keeps the row's."""

    doc: str | None = None
    typed_as: str | None = None
    default: object = None
    check: Check | None = None


class Stored(NamedTuple):
    """How the records of durable work have an option. Values that are not plain data: `work/stored_spec.py`.

    Attributes:
        key: its key, if that is not its name.
        keeps_empty: whether an empty value is written. A new option must not be: earlier nodes refuse its
            key, and equal settings must have equal bytes.
        since: the release that has added it, such as (0, 6). Earlier nodes leave work with it to later ones,
            and it cannot be submitted until the cluster is upgraded.
        part_of: no caller passes it; it has a part of this other option's value.
    """

    key: str = ""
    keeps_empty: bool = False
    since: tuple[int, int] | None = None
    part_of: str = ""


class Flag(NamedTuple):
    """The flags that set an option in the commands of durable work, and so in application files.

    Attributes:
        names: the flags, separated by spaces.
        help: with it, `cli/work/options.py` derives the flag from the check's shape. Other flags have their
            own code.
        metavar: the syntax of a value.
        is_exclusive: whether an application file must choose between the flag and the option's name. Other
            lists and tables are merged.
    """

    names: str
    help: str = ""
    metavar: str | None = None
    is_exclusive: bool = False


class Option(NamedTuple):
    """A row of the table.

    Attributes:
        default: its value if it is not given.
        role: see `Role`.
        kinds: what accepts it.
        check: its valid values.
        doc: its description in the API reference and in `help`.
        typed_as: the type that callers see, if the field has another. Names from higher layers are dotted.
        forms: what differs for some kinds.
        refusals: the errors for the kinds that do not accept it, if "unexpected argument" would not help.
        stored: see `Stored`.
        flag: see `Flag`.
    """

    default: object
    role: Role
    kinds: Kind
    check: Check
    doc: str
    typed_as: str | None = None
    forms: Mapping[Kind, Form] = {}
    refusals: Mapping[Kind, str] = {}
    stored: Stored = Stored()
    flag: Flag | None = None

    def __set_name__(self, owner: type, name: str) -> None:
        OPTIONS[name] = self
        setattr(owner, name, self.default)

    def as_for(self, kind: Kind) -> Option:
        """Return the row with the forms of one kind applied."""
        forms = [form._asdict() for kinds, form in self.forms.items() if kinds & kind]
        return self._replace(
            **{key: each for form in forms for key, each in form.items() if each is not None}
        )


OPTIONS: Final[dict[str, Option]] = {}
"""All rows by name, once `options.py` is imported."""


def _as_field[T, **P](row: Callable[Concatenate[object, P], Option]) -> Callable[Concatenate[T, P], T]:
    """Tell type checkers that a row in a class's body becomes its default (`Option.__set_name__`)."""
    return cast("Callable[Concatenate[T, P], T]", row)


option: Final = _as_field(Option)


class Values:
    """A frozen value whose instance has only the given fields, in their order. Its class has the defaults.

    A dataclass would lose both facts, and copying it would take time for each field that was not given.
    """

    def __init__(self, /, **given: object) -> None:
        vars(self).update(given)

    def __setattr__(self, name: str, _value: object) -> NoReturn:
        raise AttributeError(f"cannot assign to {name}: use `changed`")

    def __eq__(self, other: object) -> bool:
        return type(other) is type(self) and vars(other) == vars(self)

    __hash__ = None  # type: ignore[assignment]  # the values may be lists

    @property
    def given(self) -> Mapping[str, object]:
        """The fields that were given, even if they equal their defaults."""
        return vars(self)

    def only(self, names: Container[str]) -> Self:
        """Return a copy that has only these fields."""
        return type(self)(**{name: value for name, value in vars(self).items() if name in names})

    def without(self, names: Container[str]) -> Self:
        """Return a copy that lacks these fields."""
        return type(self)(**{name: value for name, value in vars(self).items() if name not in names})


if not TYPE_CHECKING:  # type checkers take a subclass for a dataclass, and so check the names of its fields

    def dataclass(**_parameters: bool) -> Callable[[type], type]:
        """Leave a subclass of `Values` as it is."""
        return lambda cls: cls

    def changed(values: Values, /, **changes: object) -> Values:
        """Return a copy with other values."""
        return type(values)(**vars(values) | changes)
