"""Generated from kept.capnp by `python -m wetware.capnp.generate`; do not edit.

Kept sandboxes: interpreters that the cluster saves when they are idle, and wakes on any node.

`options` and `info` are JSON: `SandboxOptions` and `SandboxInfo` of `kept/records.py`. A timeout is in
seconds, and a negative one means none.
"""

# ruff: noqa
# fmt: off
# mypy: disable-error-code="empty-body"

from __future__ import annotations

from wetware.capnp import generated as _rt

_FILE_ID = 0xe4a7c2d91b6f3a85

if _rt.TYPE_CHECKING:
    from . import sandbox_capnp
else:
    sandbox_capnp = _rt.schema_module(globals(), 'sandbox.capnp', 'sandbox_capnp', 0xd3b1c7a95e42f608)

class Sandboxes_CreateParams(_rt.StructReader, size=(0, 2), id=0xad24dfd510d2155e):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Sandboxes_CreateParams_Builder"
    options: _rt.Data = _rt.at(0)
    key: _rt.Text = _rt.at(1)
    @staticmethod
    def new(**fields: _rt.Unpack[Sandboxes_CreateParams_Fields]) -> Sandboxes_CreateParams_Builder:
        return _rt.new_message(Sandboxes_CreateParams_Builder, fields)
class Sandboxes_CreateParams_Builder(Sandboxes_CreateParams, _rt.StructBuilder): __slots__ = ()

class Sandboxes_CreateResults(_rt.StructReader, size=(0, 1), id=0xb1369ee0a4529607):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Sandboxes_CreateResults_Builder"
    info: _rt.Data = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Sandboxes_CreateResults_Fields]) -> Sandboxes_CreateResults_Builder:
        return _rt.new_message(Sandboxes_CreateResults_Builder, fields)
class Sandboxes_CreateResults_Builder(Sandboxes_CreateResults, _rt.StructBuilder): __slots__ = ()
class Sandboxes_CreateResults_Promise(_rt.PendingCall[Sandboxes_CreateResults]): __slots__ = ()

class Sandboxes_ListParams(_rt.StructReader, size=(1, 1), id=0xbe401df4226f5fb4):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Sandboxes_ListParams_Builder"
    after: _rt.Text = _rt.at(0)
    limit: _rt.UInt32 = _rt.at(0)
    by_age: _rt.Bool = _rt.at(32)
    newest_first: _rt.Bool = _rt.at(33)
    @staticmethod
    def new(**fields: _rt.Unpack[Sandboxes_ListParams_Fields]) -> Sandboxes_ListParams_Builder:
        return _rt.new_message(Sandboxes_ListParams_Builder, fields)
class Sandboxes_ListParams_Builder(Sandboxes_ListParams, _rt.StructBuilder): __slots__ = ()

class Sandboxes_ListResults(_rt.StructReader, size=(1, 2), id=0xc6703594c5afd7f7):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Sandboxes_ListResults_Builder"
    infos: _rt.DataList = _rt.at(0)
    next: _rt.Text = _rt.at(1)
    by_age: _rt.Bool = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Sandboxes_ListResults_Fields]) -> Sandboxes_ListResults_Builder:
        return _rt.new_message(Sandboxes_ListResults_Builder, fields)
class Sandboxes_ListResults_Builder(Sandboxes_ListResults, _rt.StructBuilder):
    __slots__ = ()
    init_infos: _rt.InitList[memoryview] = _rt.init("infos")
class Sandboxes_ListResults_Promise(_rt.PendingCall[Sandboxes_ListResults]): __slots__ = ()

class Sandboxes_OpenParams(_rt.StructReader, size=(1, 5), id=0x9aa4cd7b43fcc73d):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Sandboxes_OpenParams_Builder"
    id: _rt.Text = _rt.at(0)
    confirms: _rt.Bool = _rt.at(0)
    known: _rt.Text = _rt.at(1)
    reported: _rt.Text = _rt.at(2)
    known_losses: _rt.UInt32List = _rt.at(3)
    reported_losses: _rt.UInt32List = _rt.at(4)
    @staticmethod
    def new(**fields: _rt.Unpack[Sandboxes_OpenParams_Fields]) -> Sandboxes_OpenParams_Builder:
        return _rt.new_message(Sandboxes_OpenParams_Builder, fields)
class Sandboxes_OpenParams_Builder(Sandboxes_OpenParams, _rt.StructBuilder):
    __slots__ = ()
    init_known_losses: _rt.InitList[int] = _rt.init("known_losses")
    init_reported_losses: _rt.InitList[int] = _rt.init("reported_losses")

class Sandboxes_OpenResults(_rt.StructReader, size=(0, 1), id=0xa20db21eaba374e6):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Sandboxes_OpenResults_Builder"
    sandbox: _rt.Interface[KeptSandbox, KeptSandbox_Server] = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Sandboxes_OpenResults_Fields]) -> Sandboxes_OpenResults_Builder:
        return _rt.new_message(Sandboxes_OpenResults_Builder, fields)
class Sandboxes_OpenResults_Builder(Sandboxes_OpenResults, _rt.StructBuilder): __slots__ = ()
class Sandboxes_OpenResults_Pipeline(_rt.Pipeline):
    __slots__ = ()
    sandbox: _rt.Pipelined[KeptSandbox] = _rt.pipelined(0)
class Sandboxes_OpenResults_Promise(Sandboxes_OpenResults_Pipeline, _rt.PendingCall[Sandboxes_OpenResults]): __slots__ = ()

class Sandboxes_HoldParams(_rt.StructReader, size=(0, 1), id=0xe87de85276cc26be):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Sandboxes_HoldParams_Builder"
    name: _rt.Text = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Sandboxes_HoldParams_Fields]) -> Sandboxes_HoldParams_Builder:
        return _rt.new_message(Sandboxes_HoldParams_Builder, fields)
class Sandboxes_HoldParams_Builder(Sandboxes_HoldParams, _rt.StructBuilder): __slots__ = ()

class Sandboxes_HoldResults(_rt.StructReader, size=(0, 4), id=0xd55ff38f39ecd391):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Sandboxes_HoldResults_Builder"
    session: _rt.Interface[HeldSession, HeldSession_Server] = _rt.at(0)
    cid: _rt.Text = _rt.at(1)
    notice: _rt.Text = _rt.at(2)
    losses: _rt.Data = _rt.at(3)
    @staticmethod
    def new(**fields: _rt.Unpack[Sandboxes_HoldResults_Fields]) -> Sandboxes_HoldResults_Builder:
        return _rt.new_message(Sandboxes_HoldResults_Builder, fields)
class Sandboxes_HoldResults_Builder(Sandboxes_HoldResults, _rt.StructBuilder): __slots__ = ()
class Sandboxes_HoldResults_Pipeline(_rt.Pipeline):
    __slots__ = ()
    session: _rt.Pipelined[HeldSession] = _rt.pipelined(0)
class Sandboxes_HoldResults_Promise(Sandboxes_HoldResults_Pipeline, _rt.PendingCall[Sandboxes_HoldResults]): __slots__ = ()

class Sandboxes_OfferParams(_rt.StructReader, size=(0, 2), id=0xc6a79f3d31addffa):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Sandboxes_OfferParams_Builder"
    template: _rt.Text = _rt.at(0)
    id: _rt.Text = _rt.at(1)
    @staticmethod
    def new(**fields: _rt.Unpack[Sandboxes_OfferParams_Fields]) -> Sandboxes_OfferParams_Builder:
        return _rt.new_message(Sandboxes_OfferParams_Builder, fields)
class Sandboxes_OfferParams_Builder(Sandboxes_OfferParams, _rt.StructBuilder): __slots__ = ()

class Sandboxes_OfferResults(_rt.StructReader, size=(2, 4), id=0xe9f9f7d47a75b287):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Sandboxes_OfferResults_Builder"
    holder: _rt.Text = _rt.at(0)
    where: _rt.TextList = _rt.at(1)
    stays: _rt.Bool = _rt.at(0)
    refusal: _rt.Text = _rt.at(2)
    software: _rt.TextList = _rt.at(3)
    memory: _rt.UInt64 = _rt.at(1)
    @staticmethod
    def new(**fields: _rt.Unpack[Sandboxes_OfferResults_Fields]) -> Sandboxes_OfferResults_Builder:
        return _rt.new_message(Sandboxes_OfferResults_Builder, fields)
class Sandboxes_OfferResults_Builder(Sandboxes_OfferResults, _rt.StructBuilder):
    __slots__ = ()
    init_where: _rt.InitList[str] = _rt.init("where")
    init_software: _rt.InitList[str] = _rt.init("software")
class Sandboxes_OfferResults_Promise(_rt.PendingCall[Sandboxes_OfferResults]): __slots__ = ()

class Sandboxes(_rt.Client, id=0x97fcad31f2855335):
    """The kept sandboxes of one account."""
    __slots__ = ()
    CreateParams: _rt.TypeAlias = "Sandboxes_CreateParams"
    CreateResults: _rt.TypeAlias = "Sandboxes_CreateResults"
    ListParams: _rt.TypeAlias = "Sandboxes_ListParams"
    ListResults: _rt.TypeAlias = "Sandboxes_ListResults"
    OpenParams: _rt.TypeAlias = "Sandboxes_OpenParams"
    OpenResults: _rt.TypeAlias = "Sandboxes_OpenResults"
    HoldParams: _rt.TypeAlias = "Sandboxes_HoldParams"
    HoldResults: _rt.TypeAlias = "Sandboxes_HoldResults"
    OfferParams: _rt.TypeAlias = "Sandboxes_OfferParams"
    OfferResults: _rt.TypeAlias = "Sandboxes_OfferResults"
    Server: _rt.TypeAlias = "Sandboxes_Server"
    @_rt.method(0)
    def create(self, **params: _rt.Unpack[Sandboxes_CreateParams_Fields]) -> Sandboxes_CreateResults_Promise:
        """Start a sandbox from a template. While it exists, the same `key` returns it again."""
        ...
    @_rt.method(1)
    def list(self, **params: _rt.Unpack[Sandboxes_ListParams_Fields]) -> Sandboxes_ListResults_Promise:
        """Return a page, ordered by id. `next` is the following page's `after`, or empty.
        With `byAge`, the order is that of `position_of` in `kept/records.py`, and named sessions are left out.
        """
        ...
    @_rt.method(2)
    def open(self, **params: _rt.Unpack[Sandboxes_OpenParams_Fields]) -> Sandboxes_OpenResults_Promise:
        """If the account has no such sandbox, the calls on the result fail.
        A loss is repeated until a client passes its number in `reportedLosses`. Files and commands do not fail for
        `knownLosses`, which the caller has yet to pass on. `reported` and `known` are the text of the same losses,
        which counts only without numbers. Set `confirms`: otherwise a node of 0.5.0 sends a loss only once.
        """
        ...
    @_rt.method(3)
    def hold(self, **params: _rt.Unpack[Sandboxes_HoldParams_Fields]) -> Sandboxes_HoldResults_Promise:
        """Take the lease on a named session whose process the caller runs. `cid` is its last save, or empty."""
        ...
    @_rt.method(4)
    def offer(self, **params: _rt.Unpack[Sandboxes_OfferParams_Fields]) -> Sandboxes_OfferResults_Promise:
        """Say how this node would run a template, or with `id` that of a sandbox, so that a client can choose a node.
        `holder` is the node on which it is awake. `stays` means that the template uses a volume or a capability,
        which differ between nodes, and has no `where`. `refusal` is empty if the node accepts the template.
        `software` and `memory` are what a new sandbox would get. `software` includes a hash of each allowed host.
        The `holder` of a sleeping sandbox is the node that has its writable volumes, if it has any.
        """
        ...
class Sandboxes_Server(_rt.Server, client=Sandboxes):
    __slots__ = ()
    @_rt.abstractmethod
    async def create(
        self, *, options: memoryview, key: str, context: _rt.CallContext,
    ) -> _rt.Returns[Sandboxes_CreateResults, Sandboxes_CreateResults_Fields]: ...
    @_rt.abstractmethod
    async def list(
        self, *, after: str, limit: int, by_age: bool, newest_first: bool, context: _rt.CallContext,
    ) -> _rt.Returns[Sandboxes_ListResults, Sandboxes_ListResults_Fields]: ...
    @_rt.abstractmethod
    async def open(
        self, *, id: str, confirms: bool, known: str, reported: str, known_losses: _rt.ListReader[int],
        reported_losses: _rt.ListReader[int], context: _rt.CallContext,
    ) -> _rt.Returns[Sandboxes_OpenResults, Sandboxes_OpenResults_Fields]: ...
    @_rt.abstractmethod
    async def hold(
        self, *, name: str, context: _rt.CallContext,
    ) -> _rt.Returns[Sandboxes_HoldResults, Sandboxes_HoldResults_Fields]: ...
    @_rt.abstractmethod
    async def offer(
        self, *, template: str, id: str, context: _rt.CallContext,
    ) -> _rt.Returns[Sandboxes_OfferResults, Sandboxes_OfferResults_Fields]: ...

class KeptSandbox_InfoResults(_rt.StructReader, size=(0, 1), id=0x849c57b9afea1cd9):
    __slots__ = ()
    Builder: _rt.TypeAlias = "KeptSandbox_InfoResults_Builder"
    info: _rt.Data = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[KeptSandbox_InfoResults_Fields]) -> KeptSandbox_InfoResults_Builder:
        return _rt.new_message(KeptSandbox_InfoResults_Builder, fields)
class KeptSandbox_InfoResults_Builder(KeptSandbox_InfoResults, _rt.StructBuilder): __slots__ = ()
class KeptSandbox_InfoResults_Promise(_rt.PendingCall[KeptSandbox_InfoResults]): __slots__ = ()

class KeptSandbox_SetTimeoutParams(_rt.StructReader, size=(1, 0), id=0xf43aae4e4bee5a0a):
    __slots__ = ()
    Builder: _rt.TypeAlias = "KeptSandbox_SetTimeoutParams_Builder"
    timeout: _rt.Float64 = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[KeptSandbox_SetTimeoutParams_Fields]) -> KeptSandbox_SetTimeoutParams_Builder:
        return _rt.new_message(KeptSandbox_SetTimeoutParams_Builder, fields)
class KeptSandbox_SetTimeoutParams_Builder(KeptSandbox_SetTimeoutParams, _rt.StructBuilder): __slots__ = ()

class KeptSandbox_PauseParams(_rt.StructReader, size=(1, 0), id=0x939255df6099b82c):
    __slots__ = ()
    Builder: _rt.TypeAlias = "KeptSandbox_PauseParams_Builder"
    force: _rt.Bool = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[KeptSandbox_PauseParams_Fields]) -> KeptSandbox_PauseParams_Builder:
        return _rt.new_message(KeptSandbox_PauseParams_Builder, fields)
class KeptSandbox_PauseParams_Builder(KeptSandbox_PauseParams, _rt.StructBuilder): __slots__ = ()

class KeptSandbox_PauseResults(_rt.StructReader, size=(1, 0), id=0xcac6eea2f6f394fd):
    __slots__ = ()
    Builder: _rt.TypeAlias = "KeptSandbox_PauseResults_Builder"
    changed: _rt.Bool = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[KeptSandbox_PauseResults_Fields]) -> KeptSandbox_PauseResults_Builder:
        return _rt.new_message(KeptSandbox_PauseResults_Builder, fields)
class KeptSandbox_PauseResults_Builder(KeptSandbox_PauseResults, _rt.StructBuilder): __slots__ = ()
class KeptSandbox_PauseResults_Promise(_rt.PendingCall[KeptSandbox_PauseResults]): __slots__ = ()

class KeptSandbox_SaveParams(_rt.StructReader, size=(1, 0), id=0x8d51f2f3662d6cc2):
    __slots__ = ()
    Builder: _rt.TypeAlias = "KeptSandbox_SaveParams_Builder"
    force: _rt.Bool = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[KeptSandbox_SaveParams_Fields]) -> KeptSandbox_SaveParams_Builder:
        return _rt.new_message(KeptSandbox_SaveParams_Builder, fields)
class KeptSandbox_SaveParams_Builder(KeptSandbox_SaveParams, _rt.StructBuilder): __slots__ = ()

class KeptSandbox_ForkParams(_rt.StructReader, size=(1, 1), id=0xacadbbaff238ba6f):
    __slots__ = ()
    Builder: _rt.TypeAlias = "KeptSandbox_ForkParams_Builder"
    key: _rt.Text = _rt.at(0)
    force: _rt.Bool = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[KeptSandbox_ForkParams_Fields]) -> KeptSandbox_ForkParams_Builder:
        return _rt.new_message(KeptSandbox_ForkParams_Builder, fields)
class KeptSandbox_ForkParams_Builder(KeptSandbox_ForkParams, _rt.StructBuilder): __slots__ = ()

class KeptSandbox_ForkResults(_rt.StructReader, size=(0, 1), id=0xa826833efad6a30b):
    __slots__ = ()
    Builder: _rt.TypeAlias = "KeptSandbox_ForkResults_Builder"
    info: _rt.Data = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[KeptSandbox_ForkResults_Fields]) -> KeptSandbox_ForkResults_Builder:
        return _rt.new_message(KeptSandbox_ForkResults_Builder, fields)
class KeptSandbox_ForkResults_Builder(KeptSandbox_ForkResults, _rt.StructBuilder): __slots__ = ()
class KeptSandbox_ForkResults_Promise(_rt.PendingCall[KeptSandbox_ForkResults]): __slots__ = ()

class KeptSandbox_RunParams(_rt.StructReader, size=(2, 7), id=0xdde606f7a3d303da):
    __slots__ = ()
    Builder: _rt.TypeAlias = "KeptSandbox_RunParams_Builder"
    source: _rt.Data = _rt.at(0)
    stdin: _rt.Data = _rt.at(1)
    values: _rt.Data = _rt.at(2)
    files: _rt.StructList[File, File_Builder, File_Fields] = _rt.at(3)
    timeout: _rt.Float64 = _rt.at(0)
    output: _rt.Interface[OutputSink, OutputSink_Server] = _rt.at(4)
    quiet: _rt.Bool = _rt.at(64)
    env: _rt.Data = _rt.at(5)
    env_source: _rt.Data = _rt.at(6)
    exit_code: _rt.Bool = _rt.at(65)
    omit_files: _rt.Bool = _rt.at(66)
    @staticmethod
    def new(**fields: _rt.Unpack[KeptSandbox_RunParams_Fields]) -> KeptSandbox_RunParams_Builder:
        return _rt.new_message(KeptSandbox_RunParams_Builder, fields)
class KeptSandbox_RunParams_Builder(KeptSandbox_RunParams, _rt.StructBuilder):
    __slots__ = ()
    init_files: _rt.InitList[File_Builder] = _rt.init("files")

class KeptSandbox_RunResults(_rt.StructReader, size=(1, 1), id=0xf29a59151b750e6a):
    __slots__ = ()
    Builder: _rt.TypeAlias = "KeptSandbox_RunResults_Builder"
    outcome: _rt.Struct[Outcome, Outcome_Builder, Outcome_Fields] = _rt.at(0)
    has_outcome = _rt.has("outcome")
    used_env: _rt.Bool = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[KeptSandbox_RunResults_Fields]) -> KeptSandbox_RunResults_Builder:
        return _rt.new_message(KeptSandbox_RunResults_Builder, fields)
class KeptSandbox_RunResults_Builder(KeptSandbox_RunResults, _rt.StructBuilder):
    __slots__ = ()
    init_outcome: _rt.InitStruct[Outcome_Builder] = _rt.init("outcome")
class KeptSandbox_RunResults_Promise(_rt.PendingCall[KeptSandbox_RunResults]): __slots__ = ()

class KeptSandbox_CommandsResults(_rt.StructReader, size=(0, 1), id=0xfc141bdf764546af):
    __slots__ = ()
    Builder: _rt.TypeAlias = "KeptSandbox_CommandsResults_Builder"
    commands: _rt.Data = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[KeptSandbox_CommandsResults_Fields]) -> KeptSandbox_CommandsResults_Builder:
        return _rt.new_message(KeptSandbox_CommandsResults_Builder, fields)
class KeptSandbox_CommandsResults_Builder(KeptSandbox_CommandsResults, _rt.StructBuilder): __slots__ = ()
class KeptSandbox_CommandsResults_Promise(_rt.PendingCall[KeptSandbox_CommandsResults]): __slots__ = ()

class KeptSandbox_AttachParams(_rt.StructReader, size=(1, 0), id=0xdf13063f35aad112):
    __slots__ = ()
    Builder: _rt.TypeAlias = "KeptSandbox_AttachParams_Builder"
    pid: _rt.UInt32 = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[KeptSandbox_AttachParams_Fields]) -> KeptSandbox_AttachParams_Builder:
        return _rt.new_message(KeptSandbox_AttachParams_Builder, fields)
class KeptSandbox_AttachParams_Builder(KeptSandbox_AttachParams, _rt.StructBuilder): __slots__ = ()

class KeptSandbox_AttachResults(_rt.StructReader, size=(0, 1), id=0xbf8778c809327a78):
    __slots__ = ()
    Builder: _rt.TypeAlias = "KeptSandbox_AttachResults_Builder"
    command: _rt.Interface[sandbox_capnp.Command, sandbox_capnp.Command_Server] = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[KeptSandbox_AttachResults_Fields]) -> KeptSandbox_AttachResults_Builder:
        return _rt.new_message(KeptSandbox_AttachResults_Builder, fields)
class KeptSandbox_AttachResults_Builder(KeptSandbox_AttachResults, _rt.StructBuilder): __slots__ = ()
class KeptSandbox_AttachResults_Pipeline(_rt.Pipeline):
    __slots__ = ()
    command: _rt.Pipelined[sandbox_capnp.Command] = _rt.pipelined(0)
class KeptSandbox_AttachResults_Promise(KeptSandbox_AttachResults_Pipeline, _rt.PendingCall[KeptSandbox_AttachResults]): __slots__ = ()

class KeptSandbox(sandbox_capnp.Sandbox, id=0xf8818186526acb00):
    """A call that needs the process wakes it, or is forwarded to the node on which it is awake."""
    __slots__ = ()
    InfoParams: _rt.TypeAlias = "_rt.Empty"
    InfoResults: _rt.TypeAlias = "KeptSandbox_InfoResults"
    SetTimeoutParams: _rt.TypeAlias = "KeptSandbox_SetTimeoutParams"
    SetTimeoutResults: _rt.TypeAlias = "_rt.Empty"
    PauseParams: _rt.TypeAlias = "KeptSandbox_PauseParams"
    PauseResults: _rt.TypeAlias = "KeptSandbox_PauseResults"
    ResumeParams: _rt.TypeAlias = "_rt.Empty"
    ResumeResults: _rt.TypeAlias = "_rt.Empty"
    SaveParams: _rt.TypeAlias = "KeptSandbox_SaveParams"
    SaveResults: _rt.TypeAlias = "_rt.Empty"
    KillParams: _rt.TypeAlias = "_rt.Empty"
    KillResults: _rt.TypeAlias = "_rt.Empty"
    ForkParams: _rt.TypeAlias = "KeptSandbox_ForkParams"
    ForkResults: _rt.TypeAlias = "KeptSandbox_ForkResults"
    RunParams: _rt.TypeAlias = "KeptSandbox_RunParams"
    RunResults: _rt.TypeAlias = "KeptSandbox_RunResults"
    CommandsParams: _rt.TypeAlias = "_rt.Empty"
    CommandsResults: _rt.TypeAlias = "KeptSandbox_CommandsResults"
    AttachParams: _rt.TypeAlias = "KeptSandbox_AttachParams"
    AttachResults: _rt.TypeAlias = "KeptSandbox_AttachResults"
    Server: _rt.TypeAlias = "KeptSandbox_Server"
    @_rt.method(0)
    def info(self) -> KeptSandbox_InfoResults_Promise: ...
    @_rt.method(1)
    def set_timeout(self, **params: _rt.Unpack[KeptSandbox_SetTimeoutParams_Fields]) -> _rt.Empty_Promise: ...
    @_rt.method(2)
    def pause(self, **params: _rt.Unpack[KeptSandbox_PauseParams_Fields]) -> KeptSandbox_PauseResults_Promise: ...
    @_rt.method(3)
    def resume(self) -> _rt.Empty_Promise: ...
    @_rt.method(4)
    def save(self, **params: _rt.Unpack[KeptSandbox_SaveParams_Fields]) -> _rt.Empty_Promise: ...
    @_rt.method(5)
    def kill(self) -> _rt.Empty_Promise: ...
    @_rt.method(6)
    def fork(self, **params: _rt.Unpack[KeptSandbox_ForkParams_Fields]) -> KeptSandbox_ForkResults_Promise: ...
    @_rt.method(7)
    def run(self, **params: _rt.Unpack[KeptSandbox_RunParams_Fields]) -> KeptSandbox_RunResults_Promise:
        """Run a snippet. `values` is plain data, or empty. Cancelling the call interrupts the snippet.
        With `quiet`, an interpreter that reports an "error" does not also print its traceback.
        With `env`, which is `SandboxOptions` with only variables, `envSource` runs instead of `source`, and the
        variables end with it. `usedEnv` confirms that.
        With `exitCode`, `sys.exit` gives the snippet its code.
        With `omitFiles`, the outcome has no files.
        """
        ...
    @_rt.method(8)
    def commands(self) -> KeptSandbox_CommandsResults_Promise:
        """Return the running commands, as a JSON list of `CommandInfo`."""
        ...
    @_rt.method(9)
    def attach(self, **params: _rt.Unpack[KeptSandbox_AttachParams_Fields]) -> KeptSandbox_AttachResults_Promise:
        """Return a running command, or null."""
        ...
class KeptSandbox_Server(sandbox_capnp.Sandbox_Server, client=KeptSandbox):
    __slots__ = ()
    @_rt.abstractmethod
    async def info(
        self, *, context: _rt.CallContext,
    ) -> _rt.Returns[KeptSandbox_InfoResults, KeptSandbox_InfoResults_Fields]: ...
    @_rt.abstractmethod
    async def set_timeout(
        self, *, timeout: float, context: _rt.CallContext,
    ) -> _rt.Returns[_rt.Empty, _rt.Empty_Fields]: ...
    @_rt.abstractmethod
    async def pause(
        self, *, force: bool, context: _rt.CallContext,
    ) -> _rt.Returns[KeptSandbox_PauseResults, KeptSandbox_PauseResults_Fields]: ...
    @_rt.abstractmethod
    async def resume(self, *, context: _rt.CallContext) -> _rt.Returns[_rt.Empty, _rt.Empty_Fields]: ...
    @_rt.abstractmethod
    async def save(
        self, *, force: bool, context: _rt.CallContext,
    ) -> _rt.Returns[_rt.Empty, _rt.Empty_Fields]: ...
    @_rt.abstractmethod
    async def kill(self, *, context: _rt.CallContext) -> _rt.Returns[_rt.Empty, _rt.Empty_Fields]: ...
    @_rt.abstractmethod
    async def fork(
        self, *, key: str, force: bool, context: _rt.CallContext,
    ) -> _rt.Returns[KeptSandbox_ForkResults, KeptSandbox_ForkResults_Fields]: ...
    @_rt.abstractmethod
    async def run(
        self, *, source: memoryview, stdin: memoryview, values: memoryview, files: _rt.ListReader[File],
        timeout: float, output: OutputSink, quiet: bool, env: memoryview, env_source: memoryview,
        exit_code: bool, omit_files: bool, context: _rt.CallContext,
    ) -> _rt.Returns[KeptSandbox_RunResults, KeptSandbox_RunResults_Fields]: ...
    @_rt.abstractmethod
    async def commands(
        self, *, context: _rt.CallContext,
    ) -> _rt.Returns[KeptSandbox_CommandsResults, KeptSandbox_CommandsResults_Fields]: ...
    @_rt.abstractmethod
    async def attach(
        self, *, pid: int, context: _rt.CallContext,
    ) -> _rt.Returns[KeptSandbox_AttachResults, KeptSandbox_AttachResults_Fields]: ...

class OutputSink_WriteParams(_rt.StructReader, size=(0, 2), id=0xb34c79cc1e2066c1):
    __slots__ = ()
    Builder: _rt.TypeAlias = "OutputSink_WriteParams_Builder"
    stdout: _rt.Data = _rt.at(0)
    stderr: _rt.Data = _rt.at(1)
    @staticmethod
    def new(**fields: _rt.Unpack[OutputSink_WriteParams_Fields]) -> OutputSink_WriteParams_Builder:
        return _rt.new_message(OutputSink_WriteParams_Builder, fields)
class OutputSink_WriteParams_Builder(OutputSink_WriteParams, _rt.StructBuilder): __slots__ = ()

class OutputSink(_rt.Client, id=0x90c64363e97efbe9):
    __slots__ = ()
    WriteParams: _rt.TypeAlias = "OutputSink_WriteParams"
    WriteResults: _rt.TypeAlias = "_rt.Empty"
    Server: _rt.TypeAlias = "OutputSink_Server"
    @_rt.method(0)
    def write(self, **params: _rt.Unpack[OutputSink_WriteParams_Fields]) -> _rt.Empty_Promise:
        """Receives the beginning of a snippet's output while it runs. `Outcome` has all of it."""
        ...
class OutputSink_Server(_rt.Server, client=OutputSink):
    __slots__ = ()
    @_rt.abstractmethod
    async def write(
        self, *, stdout: memoryview, stderr: memoryview, context: _rt.CallContext,
    ) -> _rt.Returns[_rt.Empty, _rt.Empty_Fields]: ...

class HeldSession_SaveParams(_rt.StructReader, size=(2, 1), id=0xbcac87d441d6fb1b):
    __slots__ = ()
    Builder: _rt.TypeAlias = "HeldSession_SaveParams_Builder"
    state: _rt.Interface[core_capnp.State, core_capnp.State_Server] = _rt.at(0)
    timeout: _rt.Float64 = _rt.at(0)
    last: _rt.Bool = _rt.at(64)
    @staticmethod
    def new(**fields: _rt.Unpack[HeldSession_SaveParams_Fields]) -> HeldSession_SaveParams_Builder:
        return _rt.new_message(HeldSession_SaveParams_Builder, fields)
class HeldSession_SaveParams_Builder(HeldSession_SaveParams, _rt.StructBuilder): __slots__ = ()

class HeldSession_SaveResults(_rt.StructReader, size=(0, 1), id=0xde3149f66fda0107):
    __slots__ = ()
    Builder: _rt.TypeAlias = "HeldSession_SaveResults_Builder"
    cid: _rt.Text = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[HeldSession_SaveResults_Fields]) -> HeldSession_SaveResults_Builder:
        return _rt.new_message(HeldSession_SaveResults_Builder, fields)
class HeldSession_SaveResults_Builder(HeldSession_SaveResults, _rt.StructBuilder): __slots__ = ()
class HeldSession_SaveResults_Promise(_rt.PendingCall[HeldSession_SaveResults]): __slots__ = ()

class HeldSession_EndParams(_rt.StructReader, size=(1, 0), id=0x8833ebc02d7ef617):
    __slots__ = ()
    Builder: _rt.TypeAlias = "HeldSession_EndParams_Builder"
    delete: _rt.Bool = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[HeldSession_EndParams_Fields]) -> HeldSession_EndParams_Builder:
        return _rt.new_message(HeldSession_EndParams_Builder, fields)
class HeldSession_EndParams_Builder(HeldSession_EndParams, _rt.StructBuilder): __slots__ = ()

class HeldSession_EndResults(_rt.StructReader, size=(1, 0), id=0x8aac598fa1c3873d):
    __slots__ = ()
    Builder: _rt.TypeAlias = "HeldSession_EndResults_Builder"
    deleted: _rt.Bool = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[HeldSession_EndResults_Fields]) -> HeldSession_EndResults_Builder:
        return _rt.new_message(HeldSession_EndResults_Builder, fields)
class HeldSession_EndResults_Builder(HeldSession_EndResults, _rt.StructBuilder): __slots__ = ()
class HeldSession_EndResults_Promise(_rt.PendingCall[HeldSession_EndResults]): __slots__ = ()

class HeldSession_ConfirmParams(_rt.StructReader, size=(1, 2), id=0xf120b93685e43fd2):
    __slots__ = ()
    Builder: _rt.TypeAlias = "HeldSession_ConfirmParams_Builder"
    process: _rt.Interface[process_capnp.Process, process_capnp.Process_Server] = _rt.at(0)
    files: _rt.Interface[core_capnp.State, core_capnp.State_Server] = _rt.at(1)
    timeout: _rt.Float64 = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[HeldSession_ConfirmParams_Fields]) -> HeldSession_ConfirmParams_Builder:
        return _rt.new_message(HeldSession_ConfirmParams_Builder, fields)
class HeldSession_ConfirmParams_Builder(HeldSession_ConfirmParams, _rt.StructBuilder): __slots__ = ()

class HeldSession_ConfirmResults(_rt.StructReader, size=(1, 1), id=0xb0fce307ae2141cf):
    __slots__ = ()
    Builder: _rt.TypeAlias = "HeldSession_ConfirmResults_Builder"
    frozen: _rt.Bool = _rt.at(0)
    warnings: _rt.Data = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[HeldSession_ConfirmResults_Fields]) -> HeldSession_ConfirmResults_Builder:
        return _rt.new_message(HeldSession_ConfirmResults_Builder, fields)
class HeldSession_ConfirmResults_Builder(HeldSession_ConfirmResults, _rt.StructBuilder): __slots__ = ()
class HeldSession_ConfirmResults_Promise(_rt.PendingCall[HeldSession_ConfirmResults]): __slots__ = ()

class HeldSession_CheckpointParams(_rt.StructReader, size=(0, 1), id=0x81a13d62ec01c74f):
    __slots__ = ()
    Builder: _rt.TypeAlias = "HeldSession_CheckpointParams_Builder"
    state: _rt.Interface[core_capnp.State, core_capnp.State_Server] = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[HeldSession_CheckpointParams_Fields]) -> HeldSession_CheckpointParams_Builder:
        return _rt.new_message(HeldSession_CheckpointParams_Builder, fields)
class HeldSession_CheckpointParams_Builder(HeldSession_CheckpointParams, _rt.StructBuilder): __slots__ = ()

class HeldSession(_rt.Client, id=0xdbe1a27afe3bb4ab):
    """Releasing this capability ends the lease."""
    __slots__ = ()
    SaveParams: _rt.TypeAlias = "HeldSession_SaveParams"
    SaveResults: _rt.TypeAlias = "HeldSession_SaveResults"
    EndParams: _rt.TypeAlias = "HeldSession_EndParams"
    EndResults: _rt.TypeAlias = "HeldSession_EndResults"
    ConfirmParams: _rt.TypeAlias = "HeldSession_ConfirmParams"
    ConfirmResults: _rt.TypeAlias = "HeldSession_ConfirmResults"
    CheckpointParams: _rt.TypeAlias = "HeldSession_CheckpointParams"
    CheckpointResults: _rt.TypeAlias = "_rt.Empty"
    Server: _rt.TypeAlias = "HeldSession_Server"
    @_rt.method(0)
    def save(self, **params: _rt.Unpack[HeldSession_SaveParams_Fields]) -> HeldSession_SaveResults_Promise:
        """Replace the saved state. Fails if the lease has ended. With `last`, the process runs no more code. If such a
        save fails because of the bucket, the node keeps the state and the name, and saves it when the bucket is back.
        """
        ...
    @_rt.method(1)
    def end(self, **params: _rt.Unpack[HeldSession_EndParams_Fields]) -> HeldSession_EndResults_Promise:
        """Give up the name. With `delete`, also delete the session."""
        ...
    @_rt.method(2)
    def confirm(self, **params: _rt.Unpack[HeldSession_ConfirmParams_Fields]) -> HeldSession_ConfirmResults_Promise:
        """Fails if the name was taken or deleted. While the node cannot tell, it freezes `process`, and this call waits a
        few seconds. A node that stops saves `process`, or else `files` (from `Sandbox.keepFiles`; may be null).
        It also fails if `process` has another directory than before as a writable volume. `warnings` is like `losses`.
        """
        ...
    @_rt.method(3)
    def checkpoint(self, **params: _rt.Unpack[HeldSession_CheckpointParams_Fields]) -> _rt.Empty_Promise:
        """Replace the saved state while the confirmed process continues. If `state` is null, save its current files,
        with the variables of the last save. It does not wait for a slow bucket, whose error the next call reports.
        """
        ...
class HeldSession_Server(_rt.Server, client=HeldSession):
    __slots__ = ()
    @_rt.abstractmethod
    async def save(
        self, *, state: core_capnp.State, timeout: float, last: bool, context: _rt.CallContext,
    ) -> _rt.Returns[HeldSession_SaveResults, HeldSession_SaveResults_Fields]: ...
    @_rt.abstractmethod
    async def end(
        self, *, delete: bool, context: _rt.CallContext,
    ) -> _rt.Returns[HeldSession_EndResults, HeldSession_EndResults_Fields]: ...
    @_rt.abstractmethod
    async def confirm(
        self, *, process: process_capnp.Process, files: core_capnp.State, timeout: float,
        context: _rt.CallContext,
    ) -> _rt.Returns[HeldSession_ConfirmResults, HeldSession_ConfirmResults_Fields]: ...
    @_rt.abstractmethod
    async def checkpoint(
        self, *, state: core_capnp.State, context: _rt.CallContext,
    ) -> _rt.Returns[_rt.Empty, _rt.Empty_Fields]: ...

class File(_rt.StructReader, size=(0, 2), id=0x8a6549e581bed3e1):
    __slots__ = ()
    Builder: _rt.TypeAlias = "File_Builder"
    name: _rt.Data = _rt.at(0)
    content: _rt.Data = _rt.at(1)
    @staticmethod
    def new(**fields: _rt.Unpack[File_Fields]) -> File_Builder:
        return _rt.new_message(File_Builder, fields)
class File_Builder(File, _rt.StructBuilder): __slots__ = ()
class File_Promise(_rt.PendingCall[File]): __slots__ = ()

class Outcome(_rt.StructReader, size=(3, 7), id=0x9e8f0379a5aa896e):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Outcome_Builder"
    stdout: _rt.Data = _rt.at(0)
    stderr: _rt.Data = _rt.at(1)
    reason: _rt.Struct[process_capnp.ExitReason, process_capnp.ExitReason_Builder, process_capnp.ExitReason_Fields] = _rt.at(2)
    has_reason = _rt.has("reason")
    shown: _rt.Data = _rt.at(3, doc="""Plain data: the "value", "repr", "error" and "display" of the snippet.""")
    files: _rt.StructList[File, File_Builder, File_Fields] = _rt.at(4)
    cpu: _rt.Float64 = _rt.at(0)
    memory: _rt.UInt64 = _rt.at(1)
    seconds: _rt.Float64 = _rt.at(2)
    notice: _rt.Text = _rt.at(5, doc="""Unused.""")
    losses: _rt.Data = _rt.at(6, doc="""JSON: the `Losses` of `sandbox/core/losses.py` that no client has acknowledged. Usually empty.""")
    @staticmethod
    def new(**fields: _rt.Unpack[Outcome_Fields]) -> Outcome_Builder:
        return _rt.new_message(Outcome_Builder, fields)
class Outcome_Builder(Outcome, _rt.StructBuilder):
    __slots__ = ()
    init_reason: _rt.InitStruct[process_capnp.ExitReason_Builder] = _rt.init("reason")
    init_files: _rt.InitList[File_Builder] = _rt.init("files")
class Outcome_Promise(_rt.PendingCall[Outcome]): __slots__ = ()

if _rt.TYPE_CHECKING:
    from . import core_capnp
else:
    core_capnp = _rt.schema_module(globals(), 'core.capnp', 'core_capnp', 0xe82706a772b0927b)
if _rt.TYPE_CHECKING:
    from . import process_capnp
else:
    process_capnp = _rt.schema_module(globals(), 'process.capnp', 'process_capnp', 0x9a51e53177277763)

if _rt.TYPE_CHECKING:  # structs as keywords and dictionaries
    Sandboxes_CreateParams_Fields = _rt.TypedDict("Sandboxes_CreateParams_Fields", {
        "options": "_rt.Bytes | None", "key": "str | None",
    }, total=False)
    Sandboxes_CreateResults_Fields = _rt.TypedDict("Sandboxes_CreateResults_Fields", {
        "info": "_rt.Bytes",
    }, total=False)
    Sandboxes_ListParams_Fields = _rt.TypedDict("Sandboxes_ListParams_Fields", {
        "after": "str | None", "limit": "int", "by_age": "bool", "newest_first": "bool",
    }, total=False)
    Sandboxes_ListResults_Fields = _rt.TypedDict("Sandboxes_ListResults_Fields", {
        "infos": "_rt.Iterable[_rt.Bytes]", "next": "str", "by_age": "bool",
    }, total=False)
    Sandboxes_OpenParams_Fields = _rt.TypedDict("Sandboxes_OpenParams_Fields", {
        "id": "str | None", "confirms": "bool", "known": "str | None", "reported": "str | None",
        "known_losses": "_rt.Iterable[int] | None", "reported_losses": "_rt.Iterable[int] | None",
    }, total=False)
    Sandboxes_OpenResults_Fields = _rt.TypedDict("Sandboxes_OpenResults_Fields", {
        "sandbox": "KeptSandbox | KeptSandbox_Server | None",
    }, total=False)
    Sandboxes_HoldParams_Fields = _rt.TypedDict("Sandboxes_HoldParams_Fields", {
        "name": "str | None",
    }, total=False)
    Sandboxes_HoldResults_Fields = _rt.TypedDict("Sandboxes_HoldResults_Fields", {
        "session": "HeldSession | HeldSession_Server | None", "cid": "str", "notice": "str",
        "losses": "_rt.Bytes",
    }, total=False)
    Sandboxes_OfferParams_Fields = _rt.TypedDict("Sandboxes_OfferParams_Fields", {
        "template": "str | None", "id": "str | None",
    }, total=False)
    Sandboxes_OfferResults_Fields = _rt.TypedDict("Sandboxes_OfferResults_Fields", {
        "holder": "str", "where": "_rt.Iterable[str]", "stays": "bool", "refusal": "str",
        "software": "_rt.Iterable[str]", "memory": "int",
    }, total=False)
    KeptSandbox_InfoResults_Fields = _rt.TypedDict("KeptSandbox_InfoResults_Fields", {
        "info": "_rt.Bytes",
    }, total=False)
    KeptSandbox_SetTimeoutParams_Fields = _rt.TypedDict("KeptSandbox_SetTimeoutParams_Fields", {
        "timeout": "float",
    }, total=False)
    KeptSandbox_PauseParams_Fields = _rt.TypedDict("KeptSandbox_PauseParams_Fields", {
        "force": "bool",
    }, total=False)
    KeptSandbox_PauseResults_Fields = _rt.TypedDict("KeptSandbox_PauseResults_Fields", {
        "changed": "bool",
    }, total=False)
    KeptSandbox_SaveParams_Fields = _rt.TypedDict("KeptSandbox_SaveParams_Fields", {
        "force": "bool",
    }, total=False)
    KeptSandbox_ForkParams_Fields = _rt.TypedDict("KeptSandbox_ForkParams_Fields", {
        "key": "str | None", "force": "bool",
    }, total=False)
    KeptSandbox_ForkResults_Fields = _rt.TypedDict("KeptSandbox_ForkResults_Fields", {
        "info": "_rt.Bytes",
    }, total=False)
    KeptSandbox_RunParams_Fields = _rt.TypedDict("KeptSandbox_RunParams_Fields", {
        "source": "_rt.Bytes | None", "stdin": "_rt.Bytes | None", "values": "_rt.Bytes | None",
        "files": "_rt.Iterable[File | File_Fields] | None", "timeout": "float",
        "output": "OutputSink | OutputSink_Server | None", "quiet": "bool", "env": "_rt.Bytes | None",
        "env_source": "_rt.Bytes | None", "exit_code": "bool", "omit_files": "bool",
    }, total=False)
    KeptSandbox_RunResults_Fields = _rt.TypedDict("KeptSandbox_RunResults_Fields", {
        "outcome": "Outcome | Outcome_Fields", "used_env": "bool",
    }, total=False)
    KeptSandbox_CommandsResults_Fields = _rt.TypedDict("KeptSandbox_CommandsResults_Fields", {
        "commands": "_rt.Bytes",
    }, total=False)
    KeptSandbox_AttachParams_Fields = _rt.TypedDict("KeptSandbox_AttachParams_Fields", {
        "pid": "int",
    }, total=False)
    KeptSandbox_AttachResults_Fields = _rt.TypedDict("KeptSandbox_AttachResults_Fields", {
        "command": "sandbox_capnp.Command | sandbox_capnp.Command_Server | None",
    }, total=False)
    OutputSink_WriteParams_Fields = _rt.TypedDict("OutputSink_WriteParams_Fields", {
        "stdout": "_rt.Bytes | None", "stderr": "_rt.Bytes | None",
    }, total=False)
    HeldSession_SaveParams_Fields = _rt.TypedDict("HeldSession_SaveParams_Fields", {
        "state": "core_capnp.State | core_capnp.State_Server | None", "timeout": "float", "last": "bool",
    }, total=False)
    HeldSession_SaveResults_Fields = _rt.TypedDict("HeldSession_SaveResults_Fields", {
        "cid": "str",
    }, total=False)
    HeldSession_EndParams_Fields = _rt.TypedDict("HeldSession_EndParams_Fields", {
        "delete": "bool",
    }, total=False)
    HeldSession_EndResults_Fields = _rt.TypedDict("HeldSession_EndResults_Fields", {
        "deleted": "bool",
    }, total=False)
    HeldSession_ConfirmParams_Fields = _rt.TypedDict("HeldSession_ConfirmParams_Fields", {
        "process": "process_capnp.Process | process_capnp.Process_Server | None",
        "files": "core_capnp.State | core_capnp.State_Server | None", "timeout": "float",
    }, total=False)
    HeldSession_ConfirmResults_Fields = _rt.TypedDict("HeldSession_ConfirmResults_Fields", {
        "frozen": "bool", "warnings": "_rt.Bytes",
    }, total=False)
    HeldSession_CheckpointParams_Fields = _rt.TypedDict("HeldSession_CheckpointParams_Fields", {
        "state": "core_capnp.State | core_capnp.State_Server | None",
    }, total=False)
    File_Fields = _rt.TypedDict("File_Fields", {"name": "_rt.Bytes", "content": "_rt.Bytes"}, total=False)
    Outcome_Fields = _rt.TypedDict("Outcome_Fields", {
        "stdout": "_rt.Bytes", "stderr": "_rt.Bytes",
        "reason": "process_capnp.ExitReason | process_capnp.ExitReason_Fields", "shown": "_rt.Bytes",
        "files": "_rt.Iterable[File | File_Fields]", "cpu": "float", "memory": "int", "seconds": "float",
        "notice": "str", "losses": "_rt.Bytes",
    }, total=False)
