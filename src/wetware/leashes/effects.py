"""Declares which methods have the same effect, so that a rule for one cannot be avoided by calling another.

Every method of `wetware.schema` is listed once (`test_every_method_has_one_entry_in_the_effects_table`).
"""

from __future__ import annotations

from functools import cache
from pkgutil import resolve_name
from typing import TYPE_CHECKING, Final, TypeAlias, cast

from wetware.base.records import record
from wetware.base.values.raw_parts import PROBE_INTERFACE_ID
from wetware.services.capstore.liveness import PING_INTERFACE_ID
from wetware.services.channels.server import MAX_SELECT_CASES

if TYPE_CHECKING:
    from collections.abc import Callable

    from wetware.capnp.client import Client
    from wetware.capnp.runtime import MethodInfo
    from wetware.capnp.wire.message import MessageReader
    from wetware.schema.blobs_capnp import Blobs_FetchParams
    from wetware.schema.channel_capnp import Selectable_SelectParams
    from wetware.schema.core_capnp import Executor_SpawnParams
    from wetware.schema.process_capnp import Process_LogParams
    from wetware.schema.store_capnp import Store_CommitParams

__all__ = [
    "EFFECTS",
    "Effect",
    "Interface",
    "MethodKey",
    "class_names",
    "interface_of",
]

MethodKey: TypeAlias = tuple[int, int]
"""An interface id and a method's ordinal."""

EFFECTS: Final = {
    "accounts:Accounts": "whoami list purge secretsNeeding monitor workRefusal versionRefusal",
    "accounts:Monitor": "overview list work clock killSandbox lostNodes dismissNode",
    "actors:ActorHost": "call",
    "actors:Actors": (
        "call events create purge names keys messages settle restart>settle release "
        "report>names,keys,messages of*"
    ),
    "actors:Rows": "get scan",
    "actors:Turns": "run",
    "backup:Backups": "snapshot restore retain",
    "backup:Restore": "write addBlob commit",
    "backup:Snapshot": "read blobs source",
    "blobs:Blobs,BlobSource": (
        "manifest held missing list read=pieces fetch=upload directory>read,pieces,fetch,upload "
        "pin unpin remove>unpin readOnly* only*"
    ),
    "blobs:Progress": "update",
    "blobs:Upload": "file write finish",
    "capstore:VersionedStore,CapStore": (
        "set=compareAndSet get delete list=watch namespace* readOnly* writeOnly*"
    ),
    "channel:Chan,SendCloser,Sender,Recver,Closer,Selectable,Receivable": (
        "send recv=take receiving>recv,take select close newSender* newCloser* newSendCloser* newRecver*"
    ),
    "channel:Channels": "make",
    "channel:Delivery": "accept reject",
    "channel:Receiving": "next>settle settle",
    "cluster:Signer": "sign",
    "cluster:View": "lookup iter>lookup reverse* snapshot* unaccepted*",
    "cluster:View_Handler": "recv",
    "core:Executor inheritance:Inheritable,Inheritance": (
        "spawn=exec=execCached ps ended find bytecodeCache prepare introduce rest saved linkModules "
        "describe>ps,find "
        "narrowed* dialPeer* inherit* executorOf*"
    ),
    "core:MonitorHandler": "ended",
    "core:PeerLister": "peers",
    "core:ProcessInit": "terminal events provide process reportTree",
    "core:State": "info keep forget",
    "core:Terminal": "login",
    "core:Volume": "writable directory* readOnly*",
    "gateway:Gateway": "open visit>open report",
    "host_object:GuestCalls": "takeReply setIdle",
    "host_object:HostObject": "call",
    "http:Requester,LoopbackGrants": "request get>request post>request narrowed* grantsLoopback",
    "kept:HeldSession": "save end confirm checkpoint",
    "kept:KeptSandbox sandbox:Sandbox,Ports": (
        "keepFiles>file timer connect>file,start "
        "file start>file run>file,start info setTimeout>kill pause resume save kill fork commands attach"
    ),
    "kept:OutputSink": "write",
    "kept:Sandboxes": "create list open hold offer",
    "peering:Half,Witness": "ended undo",
    "peering:LinkEnd": "link",
    "peering:Peering": (
        "sessionFor bytecode process decide offered blobs resume store questions sandboxes saving relayLink "
        "actors"
    ),
    "peering:RelayLink": "dialBack forward connect callBack",
    "process:AddressLease": "derive*",
    "process:BytecodeCache": "put get=part has",
    "process:Events": "pause resume",
    "process:Process": (
        "wait=monitor=reason kill link=linkLocal>kill unlink=unlinkLocal pause=suspend resume id "
        "writeStdin closeStdin readStdout readStderr log bootstrap address>bootstrap,link,linkLocal,kill "
        "info=treeStatus stack>log,readStderr"
    ),
    "program:Leashes": "list revoke",
    "program:Program": "questions leashes",
    "pubsub:Router": "join",
    "pubsub:Topic": "publish=publishAll=publishRow subscribe=follow name",
    "pubsub:Topic_Consumer": "consume lost",
    "pubsub:Topic_Reader": "take=takeRow",
    "questions:Asking": "changed",
    "questions:Questions": "list answer",
    "raft:Raft": (
        "add remove=removeId change>add,remove,removeId put=putSession get items>get send members id "
        "openSession closeSession transfer status snapshot stopped client*"
    ),
    "raft:SnapshotSink": "write done",
    "relay:Relay": "wants",
    "relay:Relay_Receiver": "deliver=deliverRow",
    "sandbox:Command": "write read signal wait",
    "secrets:Secrets": "set list remove",
    "serve:Addresses": "reserve",
    "serve:Site": "url ready drain connect",
    "store:Lease": "end check",
    "store:Member": (
        "copy store raft join alive named keep forget backups compare report remove withdraw dial revoked"
    ),
    "store:Store": (
        "get list=watch>get commit lease recover status removeMember narrow* remake* "
        "measure>list listBack>list"
    ),
    "tcp:Connection,ByteSource": "pull write end",
    "tcp:Dialer": "connect narrowed*",
    "tcp:Revoker": "revoke",
}
"""The methods of each kind of object. A key lists, by schema, the interfaces that such an object can have.

- `a=b`: the methods have the same effect, so a rule for either covers both.
- `a>b,c`: the rules for `b` and `c` also cover `a`, but not the reverse.
- `a*`: the method returns a view: a capability with all or part of the same authority.

`_argument_effects` has the effects that depend on a call's arguments.
"""

_FIRST_RESULT: Final = (0,)
_VIEW_PATHS: Final[dict[str, tuple[int, ...]]] = {
    "dialPeer": (0, 3),  # `session.exec`
    "derive": (1,),  # `lease`
}
_BATCH_FIELDS: Final = {"publishAll": "messages", "publishRow": "sizes"}
"""The lists that have an item for each message. Publishers form such batches without being asked."""
_EXEMPT: Final = frozenset({"inherit", "executorOf", "grantsLoopback"})


@record(frozen=True, slots=True)
class Effect:
    """The names under which rules apply to one call.

    Attributes:
        method: The method's name.
        similar: The methods whose rules extend to this one, unless it has its own.
        included: The methods whose work this call does because of its arguments.
        http_method: The HTTP method in upper case, if the call sends an HTTP request.
        count: The number of calls that this one counts as.
    """

    method: str
    similar: tuple[str, ...] = ()
    included: tuple[str, ...] = ()
    http_method: str | None = None
    count: int = 1

    @property
    def required(self) -> tuple[str, ...]:
        """The included methods that `only` must list too: allowing `spawn` does not open up other nodes."""
        return self.included if self.method == "spawn" else ()


class Interface:
    """What a leash knows about the objects of one interface.

    Attributes:
        methods: The methods that rules can name, including those of the object's other interfaces.
        shared: The methods to which rules also apply on other objects that were obtained through the leash.
        views: For each method that returns a view, the view's position in the results.
        exempt: The calls with which a node checks that the object is alive, takes raw parts or grants a
            loopback port, or puts a child's executor on the same leash. They give a holder no authority, so
            they use up no calls and need no approval.
        similar: `Effect.similar` for each method name.
        same: For each method name, the methods with exactly its effect, including itself.
    """

    def __init__(self, kind: type[Client]) -> None:
        self.methods: dict[MethodKey, MethodInfo] = dict(kind.METHODS)
        self.views: dict[MethodKey, tuple[int, ...]] = {}
        self.exempt: set[MethodKey] = {(PING_INTERFACE_ID, 0), (PROBE_INTERFACE_ID, 0)}
        self.similar: dict[str, tuple[str, ...]] = {}
        self.same: dict[str, frozenset[str]] = {}
        bases = {f"{base.__module__}:{base.__name__}" for base in kind.__mro__}
        for heading, entries in EFFECTS.items():
            related = class_names(heading)
            if not bases.isdisjoint(related):
                self._declare([resolve_name(name) for name in related], entries)
        own = {info.name for info in kind.METHODS.values()}
        self.shared = {
            key
            for key, info in self.methods.items()
            if info.name == "select" or not own.isdisjoint((info.name, *self.similar.get(info.name, ())))
        }

    def _declare(self, related: list[type[Client]], entries: str) -> None:
        methods = {key: info for kind in related for key, info in kind.METHODS.items()}
        keys = {info.name: key for key, info in methods.items()}
        self.methods.update(methods)
        for entry in entries.split():
            group, _, wider = entry.rstrip("*").partition(">")
            same = group.split("=")
            for name in same:
                self.same[name] = frozenset(same)
                self.similar[name] = tuple(each for each in same + wider.split(",") if each not in {name, ""})
                if entry.endswith("*"):
                    self.views[keys[name]] = _VIEW_PATHS.get(name, _FIRST_RESULT)
                if name in _EXEMPT:
                    self.exempt.add(keys[name])
                    del self.methods[keys[name]]

    def effect(self, info: MethodInfo, params: MessageReader, http_method: str | None) -> Effect:
        """Return the effect of a call of one of `methods`."""
        if info.name not in self.similar:  # of a user's own schema
            return Effect(info.name)
        batch = _BATCH_FIELDS.get(info.name)
        count = 1 if batch is None else max(1, len(getattr(params.root(info.params), batch)))
        return Effect(info.name, self.similar[info.name], _argument_effects(info, params), http_method, count)


def class_names(heading: str) -> list[str]:
    """Return the importable names of the interfaces in a key of `EFFECTS`."""
    parts = (part.split(":") for part in heading.split())
    return [f"wetware.schema.{schema}_capnp:{name}" for schema, names in parts for name in names.split(",")]


interface_of: Final = cast("Callable[[type[Client]], Interface]", cache(Interface))
"""Returns the `Interface` of a generated class. Cached, because a node creates leashes at each login."""


def _argument_effects(info: MethodInfo, params: MessageReader) -> tuple[str, ...]:
    if info.name == "select":
        cases = cast("Selectable_SelectParams", params.root(info.params)).cases
        sends = {case.channel.which == "send" for case in cases[:MAX_SELECT_CASES]}  # the host refuses more
        return ("send",) * (True in sends) + ("recv", "take") * (False in sends)
    if info.name == "fetch" and cast("Blobs_FetchParams", params.root(info.params)).pin:
        return ("pin",)
    if info.name == "commit" and info.interface_name == "Store":  # a failed expectation returns the value
        return (
            ("get",) if len(cast("Store_CommitParams", params.root(info.params)).transaction.expected) else ()
        )
    if info.name == "spawn" and cast("Executor_SpawnParams", params.root(info.params)).request.node:
        return ("dialPeer",)
    if info.name == "log":
        return ("readStderr" if cast("Process_LogParams", params.root(info.params)).stderr else "readStdout",)
    return ()
