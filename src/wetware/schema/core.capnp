@0xe82706a772b0927b;
# The session that a guest or a client receives, and its executor.
#
# Wire-compatible with core.capnp of the Go middleware Wetware: the file id, names, ordinals and semantics are
# the same. Additions come last in each interface and struct.

using CapStore = import "capstore.capnp";
using Cluster = import "cluster.capnp";
using Process = import "process.capnp";

interface Terminal {
  login @0 (account :Cluster.Signer) -> (session :Session);
  # Return the capabilities granted to the account. A guest needs no account to log in to its own host.
}

interface PeerLister {
  peers @0 () -> (session :Session);
}

struct Session {
  # All capabilities of a guest or a client. A capability that was not granted is null.

  local :group {
    peer @0 :Text;
    # The peer id of the node.
    server @1 :UInt64;
    # The random number that the node chose when it started.
    host @2 :Text;
    # The host name, as reported by the operating system.
    revision @7 :UInt16;
    # Always 6. Clients of 0.5.0 refuse a node with a lower number.
    coreOnly @9 :Bool;
    # True if the node runs without the built-in features, such as the key-value store and jobs.
    maxOutput @10 :UInt64;
    maxDeadline @11 :Float64;
    # The policy's limits for each process of the logged-in account. 0 for none.
    restrictsNodes @13 :Bool;
    # True if the policy accepts only the nodes that it lists. A client then fails over only to those.
    maxLimits @14 :Limits;
    # The highest `memory`, `descriptors` and `files` that the account may ask for.
    release @15 :Text;
    # The node's version, such as "0.6".
    storeOrigin @16 :Text;
    # Describes the extra `store` for `Store.remake`. Empty if that is leashed.
  }

  view @3 :Cluster.View;
  exec @4 :Executor;
  capStore @5 :CapStore.CapStore;
  extra @6 :List(Extra);
  # Additional named capabilities of any type.
  accounts @8 :Capability;
  # An `accounts.capnp:Accounts` for the logged-in account. Null for guests.
  dialKey @12 :Data;
  # A secret for `Executor.dialPeer` and `describe`. Only a client's session has it; never give it to a program.

  struct Extra {
    name @0 :Text;
    client @1 :Capability;
  }
}

interface Executor {
  # Runs programs as processes. Only the holder's own process and its descendants are visible through an
  # executor, unless access to all processes was granted.

  exec @0 (session :Session, bytecode :Data, ppid :UInt32, args :List(Text)) -> (process :Process.Process);
  # Run a program with only the capabilities in `session`. Its arguments are its pid, its parent's pid, its
  # CID, then `args`. If `ppid` is 0 or not visible to the caller, the caller is the parent. The program
  # starts even if the call is cancelled; it then ends when the caller releases the executor.

  execCached @1 (session :Session, cid :Data, ppid :UInt32, args :List(Text)) -> (process :Process.Process);
  # Like `exec`, for a program in the bytecode cache.

  ps @2 () -> (procs :List(Process.Info));
  # List the live processes visible to the caller, sorted by pid.

  bytecodeCache @3 () -> (cache :Process.BytecodeCache);

  dialPeer @4 (peerId :Data, dialKey :Data) -> (session :Session, self :Bool);
  # Return the caller's session on another node. If the peer is this node, `self` is true and `session` is
  # null. `peerId` is either the 38-byte binary id or the text in `View.Record.peer`. Without the account's
  # `Session.dialKey`, the caller counts as a program, and gets only the capabilities meant for programs.

  spawn @5 (request :SpawnRequest)
    -> (process :Process.Process, isolated :Bool, end :End, started :Started, sandbox :Capability);
  # Run a program with POSIX-style arguments and only the resources that the request lists. `isolated` is true
  # if it runs in its own operating-system process; nodes without that feature return false. If `request.soon`
  # is set and the process ends quickly, `end` is returned instead of `process`. `started` accompanies
  # `process`, and saves a call of `Process.info`.

  find @6 (pid :UInt32, ended :Bool) -> (process :Process.Process);
  # Return a live or detached process that is visible to the caller; with `ended`, also any other that the
  # method `ended` lists.

  narrowed @7 (cluster :Bool) -> (executor :Executor);
  # Return an executor that can access only the processes spawned through it. With `cluster`, it keeps the
  # right to use `SpawnRequest.node`; the call fails if this executor lacks that right.

  introduce @8 (process :Process.Process) -> (capability :Capability);
  # Wait for the capability that a process provides (`Process.bootstrap`). If the process is on another node
  # of the cluster, this node connects to the capability directly, so that local holders need no intermediary.
  # The capability does not keep the process alive.

  prepare @9 (cid :Data, source :Process.BytecodeCache) -> (problem :Text);
  # Fetch and compile a program in advance, so that a later spawn is fast. `problem` explains why the program
  # cannot run on this node, and is empty if it can.

  ended @10 () -> (procs :List(Process.Info));
  # List the ended processes that the node still has records of and the caller may see, sorted by pid.

  rest @11 (process :Process.Process, limits :Limits) -> (state :State);
  # Capture the state of a persistent Python interpreter when it next becomes idle. After this call returns,
  # the caller must make the interpreter call `prepare-rest` (`guest/runner/guest.wit`). The state has the
  # process's limits, lowered to `limits`: the caller enforces a session's `output` limit itself.

  saved @12 (cid :Data) -> (state :State);
  # Return a saved session of the caller's account, from any node of the cluster.

  linkModules @13 (process :Process.Process, state :State) -> (state :State);
  # Return a state whose interpreter also has the native modules that pip has installed among its files, or
  # null if it lacks none. `state` is from `rest` of the running `process`, which has the limits and pays.

  describe @14 (pid :UInt32, time :Int64, dialKey :Data) -> (json :Text);
  # Return the relatives, limits, grants and open calls of the live process with this pid and `Info.time`, as
  # in `ww describe --json`. Only for clients of its account, and operators, who prove with `Session.dialKey`
  # that they are not programs.
}

interface State {
  # A snapshot of a Python interpreter. To resume a process from it, set `SpawnRequest.state`.

  info @0 () -> (memory :UInt64, limits :Limits, filesAreNewer :Bool);
  # Return its memory size in bytes, and its limits. Without memory it has only files; see `Sandbox.keepFiles`.

  keep @1 (copies :UInt32, until :Int64, now :Int64) -> (cid :Data);
  # Save the snapshot for the requesting account on `copies` nodes, and return its CID. `until` is the expiry
  # time in seconds since the epoch, or 0 for no expiry. `now` is the caller's time, or 0 to use the node's.

  forget @2 () -> ();
  # Delete the saved snapshot. Processes that were resumed from it keep running.
}

struct SpawnRequest {
  program :union {
    bytecode @0 :Data;
    cid @1 :Data;
  }
  name @2 :Text;
  # The program's argv[0]. Defaults to its CID.
  args @3 :List(Text);
  env @4 :List(Variable);
  session @5 :Session;
  # The capabilities to grant; null grants none.

  stdin @6 :Input;
  stdinContent @7 :Data;
  # The input, if `stdin` is `content`.
  stdout @8 :Output;
  stderr @9 :Output;

  limits @10 :Limits;
  link @11 :Bool;
  # Link the process to the caller before it executes its first instruction.
  monitor @12 :MonitorHandler;
  # Notified when the process ends.
  channel @13 :Channel;
  # How the host connection is presented to the program. By default, this is inferred from its imports.

  detached @14 :Bool;
  # Keep the process running after the caller releases it. By default, a process spawned by a client or from
  # another node ends once both its `Process` and the `Executor` are released, for example when the connection
  # is lost.
  parent @15 :Process.Process;
  # The parent, which must be on the same node. Defaults to the caller, or to no parent if the caller is
  # remote.
  source @16 :Process.BytecodeCache;
  # Where to fetch the program `cid` if the node does not have it.
  dirs @17 :List(Directory);
  # The only directories that the program can access.
  numbered @18 :Bool;
  # Pass the pid, the parent's pid and the CID before `args`, as `exec` does. `name` is then for display only.
  isolated @19 :Bool;
  # Run it in a confined operating-system process, as a second isolation layer. Without this and `shared`, a
  # process's child is isolated if its parent is, and any other program gets the node's default.

  soon @20 :Bool;
  # Wait briefly for the process to end and return its result, so that a short run needs only one call.
  state @21 :State;
  # Resume from this snapshot instead of starting a program.
  sandbox @22 :Bool;
  # Also return the `sandbox.capnp:Sandbox` of a Python program. It is null if the caller is a program.
  retainStdout @23 :Bool;
  retainStderr @24 :Bool;
  # If the stream is `null` or `inherit`, retain its last bytes for `Process.log`. Nothing is retained of a
  # stream that is inherited from a process which discards it.

  node @25 :Text;
  # The peer id of the node on which a process wants its child to run; by default its own. Another node needs
  # an executor from `narrowed(cluster = true)` or a node-wide one, and excludes `detached`, `parent`, `state`
  # and `dirs`. The child ends with the caller.
  lineage @26 :Process.Lineage;
  # With `lineage.parent`, the process ends when the `Executor` is released, even if its `Process` is held.
  reuseLabel @27 :Text;
  # With `isolated`: the operating-system process may be one that the account has used, or will use, for the
  # same program with the same label. The sender must give different labels to different grants.
  mayShare @28 :Bool;
  # With `isolated`: the caller has chosen no mode, so the default applies. Nodes of 0.5.0, whose default is
  # their own process, isolate the program if their system can.
  modulesOf @29 :State;
  # Link the native modules that are installed in this snapshot's files into a Python `program`, which is about
  # to get those files.
  needsMain @30 :Bool;
  # The caller will wait for the process to end, so refuse a component that would only wait for calls. `soon`
  # implies this.

  logPipes @31 :Bool;
  # Retain the last bytes of a `pipe` for `Process.log`, even after they were read.
  shared @32 :Bool;
  # Without `isolated`: run it in the node's own process, unless a policy or the caller's isolation forbids that.

  struct Directory {
    path @0 :Text;
    # The mount point inside the guest.
    volume @1 :Volume;
    # A volume of the node on which the program runs.
  }

  struct Variable {
    name @0 :Text;
    value @1 :Text;
  }

  enum Input {
    closed @0;
    content @1;
    pipe @2;
  }

  enum Output {
    null @0;
    capture @1;
    # Retain the last megabyte.
    inherit @2;
    # Use the caller's stream or, if the caller is not a process, that of `parent`.
    pipe @3;
    # Drop nothing: the program blocks while a megabyte is unread.
  }

  enum Channel {
    automatic @0;
    stream @1;
    listener @2;
    none @3;
  }
}

struct Started {
  # The identity of a new process. The fields are those of `Process.Info`.

  pid @0 :UInt32;
  time @1 :Int64;
  cid @2 :Data;
  reason @3 :Process.ExitReason;
  # Null unless the process has already exited and released its resources.
  fixedCode @4 :Bool;
  # True if it is isolated, and needs a new process to use the native modules that it installs.
}

struct End {
  # The final state of a process, and its unread output.

  info @0 :Process.Info;
  stdout @1 :Data;
  stderr @2 :Data;
}

interface Volume {
  # A directory on a node, which the holder can mount in programs on that node. While a process has write
  # access, no other process can mount the directory, its ancestors or its descendants.

  directory @0 (name :Text) -> (volume :Volume);
  # Return a subdirectory. It is created when it is first mounted with write access.

  readOnly @1 () -> (volume :Volume);
  # Return a read-only view of the volume.

  writable @2 () -> (writable :Bool);
  # Return whether programs may write to the volume.
}

struct Limits {
  # The resource limits of a process. 0 selects the node's default, which is finite for memory, children and
  # descriptors.

  memory @0 :UInt64;
  deadline @1 :Float64;
  cpu @2 :Float64;
  output @3 :UInt64;
  children @4 :UInt32;
  descriptors @5 :UInt32;

  totalProcesses @6 :UInt32;
  totalMemory @7 :UInt64;
  totalCpu @8 :Float64;
  # The `total` limits apply to the process and its descendants together. With 0, only its ancestors' limits
  # apply.

  files @9 :UInt64;
  # The size of a sandbox's in-memory files.
  subprocesses @10 :UInt32;
  # The number of a sandbox's live subprocesses plus one, so that 1 allows none.

  named @11 :List(NamedLimit);
  # Limits of 0, and limits without a field. A node refuses a name that it does not know. Before revision 4,
  # nodes ignore this list.

  step @12 :Limits;
  # Only in the limits of a `State`: those of each snippet, which the session's client enforces.
}

struct NamedLimit {
  name @0 :Text;
  # The name in the Python API, such as `total_cpu`.
  value @1 :Float64;
  # Bytes, seconds or a count.
}

interface MonitorHandler {
  ended @0 (reason :Process.ExitReason) -> ();
}

interface ProcessInit {
  # The bootstrap capability that a guest gets from its host. It also implements `Terminal`.

  terminal @0 () -> (terminal :Terminal);
  events @1 (handler :Process.Events) -> ();
  # Register the guest's handler for pause and resume events.

  provide @2 (capability :Capability) -> ();
  # Set the capability that `Process.bootstrap` returns to holders of the process. Null withdraws it.

  process @3 () -> (process :Process.Process);
  # Return the guest's own process, which it or another holder can link, monitor or pause. This does not grant
  # an executor: pids passed to it can refer only to the process and its descendants.

  reportTree @4 (status :Process.TreeStatus) -> ();
  # Report on the children that the guest supervises. This replaces its previous report.
}
