"""Generated from accounts.capnp by `python -m wetware.capnp.generate`; do not edit.

The accounts of a node: their grants, limits and usage.
"""

# ruff: noqa
# fmt: off
# mypy: disable-error-code="empty-body"

from __future__ import annotations

from wetware.capnp import generated as _rt

_FILE_ID = 0xb4d7e1a96c38f052

class Accounts_WhoamiResults(_rt.StructReader, size=(0, 1), id=0xabef12a8ebd02cd3):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Accounts_WhoamiResults_Builder"
    account: _rt.Struct[Account, Account_Builder, Account_Fields] = _rt.at(0)
    has_account = _rt.has("account")
    @staticmethod
    def new(**fields: _rt.Unpack[Accounts_WhoamiResults_Fields]) -> Accounts_WhoamiResults_Builder:
        return _rt.new_message(Accounts_WhoamiResults_Builder, fields)
class Accounts_WhoamiResults_Builder(Accounts_WhoamiResults, _rt.StructBuilder):
    __slots__ = ()
    init_account: _rt.InitStruct[Account_Builder] = _rt.init("account")
class Accounts_WhoamiResults_Promise(_rt.PendingCall[Accounts_WhoamiResults]): __slots__ = ()

class Accounts_ListParams(_rt.StructReader, size=(1, 0), id=0x918985f30a62b937):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Accounts_ListParams_Builder"
    without_usage: _rt.Bool = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Accounts_ListParams_Fields]) -> Accounts_ListParams_Builder:
        return _rt.new_message(Accounts_ListParams_Builder, fields)
class Accounts_ListParams_Builder(Accounts_ListParams, _rt.StructBuilder): __slots__ = ()

class Accounts_ListResults(_rt.StructReader, size=(0, 2), id=0x9a6b6f538313560c):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Accounts_ListResults_Builder"
    accounts: _rt.StructList[Account, Account_Builder, Account_Fields] = _rt.at(0)
    shared_tenants: _rt.TextList = _rt.at(1)
    @staticmethod
    def new(**fields: _rt.Unpack[Accounts_ListResults_Fields]) -> Accounts_ListResults_Builder:
        return _rt.new_message(Accounts_ListResults_Builder, fields)
class Accounts_ListResults_Builder(Accounts_ListResults, _rt.StructBuilder):
    __slots__ = ()
    init_accounts: _rt.InitList[Account_Builder] = _rt.init("accounts")
    init_shared_tenants: _rt.InitList[str] = _rt.init("shared_tenants")
class Accounts_ListResults_Promise(_rt.PendingCall[Accounts_ListResults]): __slots__ = ()

class Accounts_PurgeParams(_rt.StructReader, size=(0, 1), id=0xe64f699e03b91b79):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Accounts_PurgeParams_Builder"
    id: _rt.Text = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Accounts_PurgeParams_Fields]) -> Accounts_PurgeParams_Builder:
        return _rt.new_message(Accounts_PurgeParams_Builder, fields)
class Accounts_PurgeParams_Builder(Accounts_PurgeParams, _rt.StructBuilder): __slots__ = ()

class Accounts_SecretsNeedingParams(_rt.StructReader, size=(0, 1), id=0xd29d1617d756cbb6):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Accounts_SecretsNeedingParams_Builder"
    keys: _rt.DataList = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Accounts_SecretsNeedingParams_Fields]) -> Accounts_SecretsNeedingParams_Builder:
        return _rt.new_message(Accounts_SecretsNeedingParams_Builder, fields)
class Accounts_SecretsNeedingParams_Builder(Accounts_SecretsNeedingParams, _rt.StructBuilder):
    __slots__ = ()
    init_keys: _rt.InitList[memoryview] = _rt.init("keys")

class Accounts_SecretsNeedingResults(_rt.StructReader, size=(1, 0), id=0xda0eafec131bd58b):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Accounts_SecretsNeedingResults_Builder"
    count: _rt.UInt32 = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Accounts_SecretsNeedingResults_Fields]) -> Accounts_SecretsNeedingResults_Builder:
        return _rt.new_message(Accounts_SecretsNeedingResults_Builder, fields)
class Accounts_SecretsNeedingResults_Builder(Accounts_SecretsNeedingResults, _rt.StructBuilder): __slots__ = ()
class Accounts_SecretsNeedingResults_Promise(_rt.PendingCall[Accounts_SecretsNeedingResults]): __slots__ = ()

class Accounts_MonitorResults(_rt.StructReader, size=(0, 1), id=0x9e3ce636bc0ca073):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Accounts_MonitorResults_Builder"
    monitor: _rt.Interface[Monitor, Monitor_Server] = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Accounts_MonitorResults_Fields]) -> Accounts_MonitorResults_Builder:
        return _rt.new_message(Accounts_MonitorResults_Builder, fields)
class Accounts_MonitorResults_Builder(Accounts_MonitorResults, _rt.StructBuilder): __slots__ = ()
class Accounts_MonitorResults_Pipeline(_rt.Pipeline):
    __slots__ = ()
    monitor: _rt.Pipelined[Monitor] = _rt.pipelined(0)
class Accounts_MonitorResults_Promise(Accounts_MonitorResults_Pipeline, _rt.PendingCall[Accounts_MonitorResults]): __slots__ = ()

class Accounts_WorkRefusalParams(_rt.StructReader, size=(0, 1), id=0xcf6750773abbab0a):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Accounts_WorkRefusalParams_Builder"
    spec: _rt.Data = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Accounts_WorkRefusalParams_Fields]) -> Accounts_WorkRefusalParams_Builder:
        return _rt.new_message(Accounts_WorkRefusalParams_Builder, fields)
class Accounts_WorkRefusalParams_Builder(Accounts_WorkRefusalParams, _rt.StructBuilder): __slots__ = ()

class Accounts_WorkRefusalResults(_rt.StructReader, size=(0, 1), id=0x9a7c2800105b5afb):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Accounts_WorkRefusalResults_Builder"
    reason: _rt.Text = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Accounts_WorkRefusalResults_Fields]) -> Accounts_WorkRefusalResults_Builder:
        return _rt.new_message(Accounts_WorkRefusalResults_Builder, fields)
class Accounts_WorkRefusalResults_Builder(Accounts_WorkRefusalResults, _rt.StructBuilder): __slots__ = ()
class Accounts_WorkRefusalResults_Promise(_rt.PendingCall[Accounts_WorkRefusalResults]): __slots__ = ()

class Accounts_VersionRefusalParams(_rt.StructReader, size=(1, 1), id=0xd74a92b483243a16):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Accounts_VersionRefusalParams_Builder"
    major: _rt.UInt16 = _rt.at(0)
    minor: _rt.UInt16 = _rt.at(1)
    feature: _rt.Text = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Accounts_VersionRefusalParams_Fields]) -> Accounts_VersionRefusalParams_Builder:
        return _rt.new_message(Accounts_VersionRefusalParams_Builder, fields)
class Accounts_VersionRefusalParams_Builder(Accounts_VersionRefusalParams, _rt.StructBuilder): __slots__ = ()

class Accounts_VersionRefusalResults(_rt.StructReader, size=(0, 1), id=0xce9a1b490f39bcef):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Accounts_VersionRefusalResults_Builder"
    reason: _rt.Text = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Accounts_VersionRefusalResults_Fields]) -> Accounts_VersionRefusalResults_Builder:
        return _rt.new_message(Accounts_VersionRefusalResults_Builder, fields)
class Accounts_VersionRefusalResults_Builder(Accounts_VersionRefusalResults, _rt.StructBuilder): __slots__ = ()
class Accounts_VersionRefusalResults_Promise(_rt.PendingCall[Accounts_VersionRefusalResults]): __slots__ = ()

class Accounts(_rt.Client, id=0x9fd903e85e8ef8b7):
    """Every session has one. `list`, `purge` and `secretsNeeding` need the grant `accounts`."""
    __slots__ = ()
    WhoamiParams: _rt.TypeAlias = "_rt.Empty"
    WhoamiResults: _rt.TypeAlias = "Accounts_WhoamiResults"
    ListParams: _rt.TypeAlias = "Accounts_ListParams"
    ListResults: _rt.TypeAlias = "Accounts_ListResults"
    PurgeParams: _rt.TypeAlias = "Accounts_PurgeParams"
    PurgeResults: _rt.TypeAlias = "_rt.Empty"
    SecretsNeedingParams: _rt.TypeAlias = "Accounts_SecretsNeedingParams"
    SecretsNeedingResults: _rt.TypeAlias = "Accounts_SecretsNeedingResults"
    MonitorParams: _rt.TypeAlias = "_rt.Empty"
    MonitorResults: _rt.TypeAlias = "Accounts_MonitorResults"
    WorkRefusalParams: _rt.TypeAlias = "Accounts_WorkRefusalParams"
    WorkRefusalResults: _rt.TypeAlias = "Accounts_WorkRefusalResults"
    VersionRefusalParams: _rt.TypeAlias = "Accounts_VersionRefusalParams"
    VersionRefusalResults: _rt.TypeAlias = "Accounts_VersionRefusalResults"
    Server: _rt.TypeAlias = "Accounts_Server"
    @_rt.method(0)
    def whoami(self) -> Accounts_WhoamiResults_Promise: ...
    @_rt.method(1)
    def list(self, **params: _rt.Unpack[Accounts_ListParams_Fields]) -> Accounts_ListResults_Promise:
        """List the accounts that the policy names or that have processes or data, sorted by id. `sharedTenants` names
        the tenants that may run in shared mode, including the policy's default. `withoutUsage` omits each account's
        `usage`, for which the store may have to visit every key.
        """
        ...
    @_rt.method(2)
    def purge(self, **params: _rt.Unpack[Accounts_PurgeParams_Fields]) -> _rt.Empty_Promise:
        """Delete an account's work, secrets and tenant keys from the key-value store. On this node, also end its processes and
        delete its blobs, saved sessions and capability names. Idempotent.
        """
        ...
    @_rt.method(3)
    def secrets_needing(self, **params: _rt.Unpack[Accounts_SecretsNeedingParams_Fields]) -> Accounts_SecretsNeedingResults_Promise:
        """The number of secrets that are sealed with one of these cluster keys, given by their ids."""
        ...
    @_rt.method(4)
    def monitor(self) -> Accounts_MonitorResults_Promise:
        """Needs no grant."""
        ...
    @_rt.method(5)
    def work_refusal(self, **params: _rt.Unpack[Accounts_WorkRefusalParams_Fields]) -> Accounts_WorkRefusalResults_Promise:
        """Why this node would not start a job, replica or function of the caller's account with these stored arguments (plain
        data); empty if it would.
        """
        ...
    @_rt.method(6)
    def version_refusal(self, **params: _rt.Unpack[Accounts_VersionRefusalParams_Fields]) -> Accounts_VersionRefusalResults_Promise:
        """Why the cluster is too old for a feature of this release, with the nodes to upgrade; empty if it is not."""
        ...
class Accounts_Server(_rt.Server, client=Accounts):
    __slots__ = ()
    @_rt.abstractmethod
    async def whoami(
        self, *, context: _rt.CallContext,
    ) -> _rt.Returns[Accounts_WhoamiResults, Accounts_WhoamiResults_Fields]: ...
    @_rt.abstractmethod
    async def list(
        self, *, without_usage: bool, context: _rt.CallContext,
    ) -> _rt.Returns[Accounts_ListResults, Accounts_ListResults_Fields]: ...
    @_rt.abstractmethod
    async def purge(
        self, *, id: str, context: _rt.CallContext,
    ) -> _rt.Returns[_rt.Empty, _rt.Empty_Fields]: ...
    @_rt.abstractmethod
    async def secrets_needing(
        self, *, keys: _rt.ListReader[memoryview], context: _rt.CallContext,
    ) -> _rt.Returns[Accounts_SecretsNeedingResults, Accounts_SecretsNeedingResults_Fields]: ...
    @_rt.abstractmethod
    async def monitor(
        self, *, context: _rt.CallContext,
    ) -> _rt.Returns[Accounts_MonitorResults, Accounts_MonitorResults_Fields]: ...
    @_rt.abstractmethod
    async def work_refusal(
        self, *, spec: memoryview, context: _rt.CallContext,
    ) -> _rt.Returns[Accounts_WorkRefusalResults, Accounts_WorkRefusalResults_Fields]: ...
    @_rt.abstractmethod
    async def version_refusal(
        self, *, major: int, minor: int, feature: str, context: _rt.CallContext,
    ) -> _rt.Returns[Accounts_VersionRefusalResults, Accounts_VersionRefusalResults_Fields]: ...

class Monitor_OverviewResults(_rt.StructReader, size=(0, 1), id=0xfd4d6562edb43419):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Monitor_OverviewResults_Builder"
    json: _rt.Text = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Monitor_OverviewResults_Fields]) -> Monitor_OverviewResults_Builder:
        return _rt.new_message(Monitor_OverviewResults_Builder, fields)
class Monitor_OverviewResults_Builder(Monitor_OverviewResults, _rt.StructBuilder): __slots__ = ()
class Monitor_OverviewResults_Promise(_rt.PendingCall[Monitor_OverviewResults]): __slots__ = ()

class Monitor_ListParams(_rt.StructReader, size=(1, 6), id=0xabcb6bde185c2976):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Monitor_ListParams_Builder"
    kind: _rt.Text = _rt.at(0)
    account: _rt.Text = _rt.at(1)
    name: _rt.Text = _rt.at(2)
    state: _rt.Text = _rt.at(3)
    search: _rt.Text = _rt.at(4)
    offset: _rt.UInt32 = _rt.at(0)
    sort: _rt.Text = _rt.at(5)
    @staticmethod
    def new(**fields: _rt.Unpack[Monitor_ListParams_Fields]) -> Monitor_ListParams_Builder:
        return _rt.new_message(Monitor_ListParams_Builder, fields)
class Monitor_ListParams_Builder(Monitor_ListParams, _rt.StructBuilder): __slots__ = ()

class Monitor_ListResults(_rt.StructReader, size=(0, 1), id=0xe4bb30c16d9186e3):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Monitor_ListResults_Builder"
    json: _rt.Text = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Monitor_ListResults_Fields]) -> Monitor_ListResults_Builder:
        return _rt.new_message(Monitor_ListResults_Builder, fields)
class Monitor_ListResults_Builder(Monitor_ListResults, _rt.StructBuilder): __slots__ = ()
class Monitor_ListResults_Promise(_rt.PendingCall[Monitor_ListResults]): __slots__ = ()

class Monitor_WorkParams(_rt.StructReader, size=(0, 1), id=0xebbf10e2ca66deaa):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Monitor_WorkParams_Builder"
    account: _rt.Text = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Monitor_WorkParams_Fields]) -> Monitor_WorkParams_Builder:
        return _rt.new_message(Monitor_WorkParams_Builder, fields)
class Monitor_WorkParams_Builder(Monitor_WorkParams, _rt.StructBuilder): __slots__ = ()

class Monitor_WorkResults(_rt.StructReader, size=(0, 2), id=0xaf08e0f8cedb349d):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Monitor_WorkResults_Builder"
    records: _rt.Capability = _rt.at(0)
    blobs: _rt.Capability = _rt.at(1)
    @staticmethod
    def new(**fields: _rt.Unpack[Monitor_WorkResults_Fields]) -> Monitor_WorkResults_Builder:
        return _rt.new_message(Monitor_WorkResults_Builder, fields)
class Monitor_WorkResults_Builder(Monitor_WorkResults, _rt.StructBuilder): __slots__ = ()
class Monitor_WorkResults_Pipeline(_rt.Pipeline):
    __slots__ = ()
    records: _rt.Pipelined[_rt.AnyClient] = _rt.pipelined(0)
    blobs: _rt.Pipelined[_rt.AnyClient] = _rt.pipelined(1)
class Monitor_WorkResults_Promise(Monitor_WorkResults_Pipeline, _rt.PendingCall[Monitor_WorkResults]): __slots__ = ()

class Monitor_ClockResults(_rt.StructReader, size=(1, 0), id=0xbf76c3f7779afc8b):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Monitor_ClockResults_Builder"
    time: _rt.Float64 = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Monitor_ClockResults_Fields]) -> Monitor_ClockResults_Builder:
        return _rt.new_message(Monitor_ClockResults_Builder, fields)
class Monitor_ClockResults_Builder(Monitor_ClockResults, _rt.StructBuilder): __slots__ = ()
class Monitor_ClockResults_Promise(_rt.PendingCall[Monitor_ClockResults]): __slots__ = ()

class Monitor_KillSandboxParams(_rt.StructReader, size=(0, 2), id=0x8563d14267d07a35):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Monitor_KillSandboxParams_Builder"
    account: _rt.Text = _rt.at(0)
    sandbox: _rt.Text = _rt.at(1)
    @staticmethod
    def new(**fields: _rt.Unpack[Monitor_KillSandboxParams_Fields]) -> Monitor_KillSandboxParams_Builder:
        return _rt.new_message(Monitor_KillSandboxParams_Builder, fields)
class Monitor_KillSandboxParams_Builder(Monitor_KillSandboxParams, _rt.StructBuilder): __slots__ = ()

class Monitor_LostNodesResults(_rt.StructReader, size=(0, 1), id=0xbc7fb626e4dc271e):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Monitor_LostNodesResults_Builder"
    json: _rt.Text = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Monitor_LostNodesResults_Fields]) -> Monitor_LostNodesResults_Builder:
        return _rt.new_message(Monitor_LostNodesResults_Builder, fields)
class Monitor_LostNodesResults_Builder(Monitor_LostNodesResults, _rt.StructBuilder): __slots__ = ()
class Monitor_LostNodesResults_Promise(_rt.PendingCall[Monitor_LostNodesResults]): __slots__ = ()

class Monitor_DismissNodeParams(_rt.StructReader, size=(0, 1), id=0xb0724fa4f7f160db):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Monitor_DismissNodeParams_Builder"
    peer: _rt.Text = _rt.at(0)
    @staticmethod
    def new(**fields: _rt.Unpack[Monitor_DismissNodeParams_Fields]) -> Monitor_DismissNodeParams_Builder:
        return _rt.new_message(Monitor_DismissNodeParams_Builder, fields)
class Monitor_DismissNodeParams_Builder(Monitor_DismissNodeParams, _rt.StructBuilder): __slots__ = ()

class Monitor(_rt.Client, id=0x97db3dbdbefca72a):
    """Reports on durable work, for `ww ui` and `ww doctor`. All methods except `clock` need the grant `jobs`. They cover the
    caller's own work or, with the grant "all", that of every account. `work/monitor/reports.py` defines the JSON.
    """
    __slots__ = ()
    OverviewParams: _rt.TypeAlias = "_rt.Empty"
    OverviewResults: _rt.TypeAlias = "Monitor_OverviewResults"
    ListParams: _rt.TypeAlias = "Monitor_ListParams"
    ListResults: _rt.TypeAlias = "Monitor_ListResults"
    WorkParams: _rt.TypeAlias = "Monitor_WorkParams"
    WorkResults: _rt.TypeAlias = "Monitor_WorkResults"
    ClockParams: _rt.TypeAlias = "_rt.Empty"
    ClockResults: _rt.TypeAlias = "Monitor_ClockResults"
    KillSandboxParams: _rt.TypeAlias = "Monitor_KillSandboxParams"
    KillSandboxResults: _rt.TypeAlias = "_rt.Empty"
    LostNodesParams: _rt.TypeAlias = "_rt.Empty"
    LostNodesResults: _rt.TypeAlias = "Monitor_LostNodesResults"
    DismissNodeParams: _rt.TypeAlias = "Monitor_DismissNodeParams"
    DismissNodeResults: _rt.TypeAlias = "_rt.Empty"
    Server: _rt.TypeAlias = "Monitor_Server"
    @_rt.method(0)
    def overview(self) -> Monitor_OverviewResults_Promise:
        """Totals, and the most urgent problems."""
        ...
    @_rt.method(1)
    def list(self, **params: _rt.Unpack[Monitor_ListParams_Fields]) -> Monitor_ListResults_Promise:
        """One page of queues, jobs, services, functions, schedules, sandboxes or problems. An empty filter matches everything.
        `sort` is a column, after "-" for descending order. The reply repeats it.
        """
        ...
    @_rt.method(2)
    def work(self, **params: _rt.Unpack[Monitor_WorkParams_Fields]) -> Monitor_WorkResults_Promise:
        """The `jobs` and `blobs` capabilities of an account. `blobs` is null if the account has none."""
        ...
    @_rt.method(3)
    def clock(self) -> Monitor_ClockResults_Promise:
        """The node's time, in seconds since the epoch."""
        ...
    @_rt.method(4)
    def kill_sandbox(self, **params: _rt.Unpack[Monitor_KillSandboxParams_Fields]) -> _rt.Empty_Promise:
        """Delete a kept sandbox or named session, if it exists."""
        ...
    @_rt.method(5)
    def lost_nodes(self) -> Monitor_LostNodesResults_Promise:
        """The nodes that this one has seen go without stopping (`cluster/core/lost_nodes.py`). Needs only the grant `view`."""
        ...
    @_rt.method(6)
    def dismiss_node(self, **params: _rt.Unpack[Monitor_DismissNodeParams_Fields]) -> _rt.Empty_Promise:
        """Make this node forget one of them. Needs the grant "all"."""
        ...
class Monitor_Server(_rt.Server, client=Monitor):
    __slots__ = ()
    @_rt.abstractmethod
    async def overview(
        self, *, context: _rt.CallContext,
    ) -> _rt.Returns[Monitor_OverviewResults, Monitor_OverviewResults_Fields]: ...
    @_rt.abstractmethod
    async def list(
        self, *, kind: str, account: str, name: str, state: str, search: str, offset: int, sort: str,
        context: _rt.CallContext,
    ) -> _rt.Returns[Monitor_ListResults, Monitor_ListResults_Fields]: ...
    @_rt.abstractmethod
    async def work(
        self, *, account: str, context: _rt.CallContext,
    ) -> _rt.Returns[Monitor_WorkResults, Monitor_WorkResults_Fields]: ...
    @_rt.abstractmethod
    async def clock(
        self, *, context: _rt.CallContext,
    ) -> _rt.Returns[Monitor_ClockResults, Monitor_ClockResults_Fields]: ...
    @_rt.abstractmethod
    async def kill_sandbox(
        self, *, account: str, sandbox: str, context: _rt.CallContext,
    ) -> _rt.Returns[_rt.Empty, _rt.Empty_Fields]: ...
    @_rt.abstractmethod
    async def lost_nodes(
        self, *, context: _rt.CallContext,
    ) -> _rt.Returns[Monitor_LostNodesResults, Monitor_LostNodesResults_Fields]: ...
    @_rt.abstractmethod
    async def dismiss_node(
        self, *, peer: str, context: _rt.CallContext,
    ) -> _rt.Returns[_rt.Empty, _rt.Empty_Fields]: ...

class Account_Usage(_rt.StructReader, size=(2, 1), id=0xf7aa4d170128edbb):
    __slots__ = ()
    Builder: _rt.TypeAlias = "Account_Usage_Builder"
    resource: _rt.Text = _rt.at(0, doc=""""processes" and "blobs" on this node; "store", "jobs" and "secrets" in the cluster.""")
    used: _rt.UInt64 = _rt.at(0)
    limit: _rt.Int64 = _rt.at(1, default=-1, doc="""Negative: no limit.""")
    @staticmethod
    def new(**fields: _rt.Unpack[Account_Usage_Fields]) -> Account_Usage_Builder:
        return _rt.new_message(Account_Usage_Builder, fields)
class Account_Usage_Builder(Account_Usage, _rt.StructBuilder): __slots__ = ()
class Account_Usage_Promise(_rt.PendingCall[Account_Usage]): __slots__ = ()

class Account(_rt.StructReader, size=(1, 5), id=0x942422ab3a00b894):
    __slots__ = ()
    Usage: _rt.TypeAlias = "Account_Usage"
    Builder: _rt.TypeAlias = "Account_Builder"
    id: _rt.Text = _rt.at(0)
    name: _rt.Text = _rt.at(1)
    admitted: _rt.Bool = _rt.at(0, doc="""Whether this node's policy allows the account to log in.""")
    grants: _rt.TextList = _rt.at(2)
    usage: _rt.StructList[Account_Usage, Account_Usage_Builder, Account_Usage_Fields] = _rt.at(3)
    isolation: _rt.Text = _rt.at(4, doc="""The least isolation that this node's policy requires. Empty means "shared".""")
    packages_listed: _rt.Bool = _rt.at(1, doc="""Whether this node's policy lists the packages that the account's work may have.""")
    @staticmethod
    def new(**fields: _rt.Unpack[Account_Fields]) -> Account_Builder:
        return _rt.new_message(Account_Builder, fields)
class Account_Builder(Account, _rt.StructBuilder):
    __slots__ = ()
    init_grants: _rt.InitList[str] = _rt.init("grants")
    init_usage: _rt.InitList[Account_Usage_Builder] = _rt.init("usage")
class Account_Promise(_rt.PendingCall[Account]): __slots__ = ()

if _rt.TYPE_CHECKING:  # structs as keywords and dictionaries
    Accounts_WhoamiResults_Fields = _rt.TypedDict("Accounts_WhoamiResults_Fields", {
        "account": "Account | Account_Fields",
    }, total=False)
    Accounts_ListParams_Fields = _rt.TypedDict("Accounts_ListParams_Fields", {
        "without_usage": "bool",
    }, total=False)
    Accounts_ListResults_Fields = _rt.TypedDict("Accounts_ListResults_Fields", {
        "accounts": "_rt.Iterable[Account | Account_Fields]", "shared_tenants": "_rt.Iterable[str]",
    }, total=False)
    Accounts_PurgeParams_Fields = _rt.TypedDict("Accounts_PurgeParams_Fields", {
        "id": "str | None",
    }, total=False)
    Accounts_SecretsNeedingParams_Fields = _rt.TypedDict("Accounts_SecretsNeedingParams_Fields", {
        "keys": "_rt.Iterable[_rt.Bytes] | None",
    }, total=False)
    Accounts_SecretsNeedingResults_Fields = _rt.TypedDict("Accounts_SecretsNeedingResults_Fields", {
        "count": "int",
    }, total=False)
    Accounts_MonitorResults_Fields = _rt.TypedDict("Accounts_MonitorResults_Fields", {
        "monitor": "Monitor | Monitor_Server | None",
    }, total=False)
    Accounts_WorkRefusalParams_Fields = _rt.TypedDict("Accounts_WorkRefusalParams_Fields", {
        "spec": "_rt.Bytes | None",
    }, total=False)
    Accounts_WorkRefusalResults_Fields = _rt.TypedDict("Accounts_WorkRefusalResults_Fields", {
        "reason": "str",
    }, total=False)
    Accounts_VersionRefusalParams_Fields = _rt.TypedDict("Accounts_VersionRefusalParams_Fields", {
        "major": "int", "minor": "int", "feature": "str | None",
    }, total=False)
    Accounts_VersionRefusalResults_Fields = _rt.TypedDict("Accounts_VersionRefusalResults_Fields", {
        "reason": "str",
    }, total=False)
    Monitor_OverviewResults_Fields = _rt.TypedDict("Monitor_OverviewResults_Fields", {
        "json": "str",
    }, total=False)
    Monitor_ListParams_Fields = _rt.TypedDict("Monitor_ListParams_Fields", {
        "kind": "str | None", "account": "str | None", "name": "str | None", "state": "str | None",
        "search": "str | None", "offset": "int", "sort": "str | None",
    }, total=False)
    Monitor_ListResults_Fields = _rt.TypedDict("Monitor_ListResults_Fields", {"json": "str"}, total=False)
    Monitor_WorkParams_Fields = _rt.TypedDict("Monitor_WorkParams_Fields", {
        "account": "str | None",
    }, total=False)
    Monitor_WorkResults_Fields = _rt.TypedDict("Monitor_WorkResults_Fields", {
        "records": "_rt.AnyClient | _rt.AnyServer | None", "blobs": "_rt.AnyClient | _rt.AnyServer | None",
    }, total=False)
    Monitor_ClockResults_Fields = _rt.TypedDict("Monitor_ClockResults_Fields", {"time": "float"}, total=False)
    Monitor_KillSandboxParams_Fields = _rt.TypedDict("Monitor_KillSandboxParams_Fields", {
        "account": "str | None", "sandbox": "str | None",
    }, total=False)
    Monitor_LostNodesResults_Fields = _rt.TypedDict("Monitor_LostNodesResults_Fields", {
        "json": "str",
    }, total=False)
    Monitor_DismissNodeParams_Fields = _rt.TypedDict("Monitor_DismissNodeParams_Fields", {
        "peer": "str | None",
    }, total=False)
    Account_Usage_Fields = _rt.TypedDict("Account_Usage_Fields", {
        "resource": "str", "used": "int", "limit": "int",
    }, total=False)
    Account_Fields = _rt.TypedDict("Account_Fields", {
        "id": "str", "name": "str", "admitted": "bool", "grants": "_rt.Iterable[str]",
        "usage": "_rt.Iterable[Account_Usage | Account_Usage_Fields]", "isolation": "str",
        "packages_listed": "bool",
    }, total=False)
