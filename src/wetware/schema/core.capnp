@0xe82706a772b0927b;
# What a guest or a client is given: the session, and the executor in it.
#
# Compatible on the wire with the core.capnp of the Go middleware Wetware: file id, names, ordinals and
# meanings. What is new stands at the end of each interface and struct.

using CapStore = import "capstore.capnp";
using Cluster = import "cluster.capnp";
using Process = import "process.capnp";

interface Terminal {
  login @0 (account :Cluster.Signer) -> (session :Session);
  # Everything that the account may use. A guest's own host asks for no account.
}

interface PeerLister {
  peers @0 () -> (session :Session);
}

struct Session {
  # All of a guest's or a client's authority. What is null was not granted.

  local :group {
    peer @0 :Text;
    # The peer id of the node.
    server @1 :UInt64;
    # The number that the node drew at its start.
    host @2 :Text;
    # The host's name, as its operating system reports it.
    revision @7 :UInt16;
    # What its programs and clients can count on: 0 for nodes that do not tell, 1 with `Process.Info.usage` and with
    # `wetware.guest.granted` in Python programs.
  }

  view @3 :Cluster.View;
  exec @4 :Executor;
  capStore @5 :CapStore.CapStore;
  extra @6 :List(Extra);
  # Capabilities by name, of any kind.
  accounts @8 :Capability;
  # An `accounts.capnp:Accounts` for the account that has logged in. Null for guests, and from older nodes.

  struct Extra {
    name @0 :Text;
    client @1 :Capability;
  }
}

interface Executor {
  # Runs programs as processes. What is seen through one executor are the holder's own process and those below it,
  # unless everything was granted.

  exec @0 (session :Session, bytecode :Data, ppid :UInt32, args :List(Text)) -> (process :Process.Process);
  # Run a program with this session as all of its authority. Its arguments are its pid, its parent's, its CID, then
  # `args`. A `ppid` of 0, or one that the caller cannot see, means the caller itself. The program starts also where the
  # call is given up; it then ends with the caller's hold on the executor.

  execCached @1 (session :Session, cid :Data, ppid :UInt32, args :List(Text)) -> (process :Process.Process);
  # The same for a program of the bytecode cache.

  ps @2 () -> (procs :List(Process.Info));
  # The live processes that the caller may see, by pid.

  bytecodeCache @3 () -> (cache :Process.BytecodeCache);

  dialPeer @4 (peerId :Data) -> (session :Session, self :Bool);
  # The session that another node gives to the caller; `self` and none where the peer is this node. The peer id is
  # given as its 38 bytes, or as the text of `View.Record.peer`.

  spawn @5 (request :SpawnRequest) -> (process :Process.Process, isolated :Bool, end :End);
  # Run a program with arguments as a POSIX program expects them, and with exactly what the request lists. `isolated`
  # says whether it has an operating-system process of its own: nodes that do not know that request say no. `end`
  # takes the place of the process where that has ended within `request.soon`.

  find @6 (pid :UInt32) -> (process :Process.Process);
  # A live process that the caller may see.

  narrowed @7 () -> (executor :Executor);
  # The same executor for somebody who is to reach no more than what is spawned through it.

  introduce @8 (process :Process.Process) -> (capability :Capability);
  # What the program of a process offers (`Process.bootstrap`), as soon as it does. The process may be one of another
  # node of the cluster: then the capability is reached from this node over the connection between the two, so that
  # whoever is given it here needs nobody in between. It does not hold the process.

  prepare @9 (cid :Data, source :Process.BytecodeCache) -> (problem :Text);
  # Have a program fetched and compiled, as for a spawn, so that the spawn will be quick. The problem is why it is
  # no program that can run here; empty where it can.

  ended @10 () -> (procs :List(Process.Info));
  # The detached processes that have ended, of those that the node remembers and the caller may see, by pid.

  rest @11 (process :Process.Process) -> (state :State);
  # The state of a Python interpreter that stays, as it will be when it rests next: the caller has it prepare for that
  # after this answer (`guest/runner/guest.wit`).

  saved @12 (cid :Data) -> (state :State);
  # A saved session of the caller's account, from this node or another one of its cluster.
}

interface State {
  # A session of a Python interpreter as it was at one moment. Processes go on from it: `SpawnRequest.state`.

  info @0 () -> (memory :UInt64, limits :Limits);
  # Bytes of its memory, and its limits.

  keep @1 (copies :UInt32, until :Int64) -> (cid :Data);
  # Save it for the account that has asked for it, on so many nodes, until that moment: seconds from the epoch, or 0 for
  # ever. Its name there.

  forget @2 () -> ();
  # Remove it from where it was saved. Processes that have gone on from it stay.
}

struct SpawnRequest {
  program :union {
    bytecode @0 :Data;
    cid @1 :Data;
  }
  name @2 :Text;
  # Its argument 0; by default its CID.
  args @3 :List(Text);
  env @4 :List(Variable);
  session @5 :Session;
  # Its authority: null for none at all.

  stdin @6 :Input;
  stdinContent @7 :Data;
  # For `content`.
  stdout @8 :Output;
  stderr @9 :Output;

  limits @10 :Limits;
  link @11 :Bool;
  # Link it with the caller before its first instruction.
  monitor @12 :MonitorHandler;
  # Told of its end.
  channel @13 :Channel;
  # How it sees the connection to its host; by default what its imports say.

  detached @14 :Bool;
  # Let it outlive the caller's hold on it. By default a process that was spawned from another node or by a client
  # ends when neither its `Process` nor the `Executor` is held any more: when the connection is lost, for one.
  parent @15 :Process.Process;
  # A process of the same node under which it is to stand; by default the caller, or nobody where that is elsewhere.
  source @16 :Process.BytecodeCache;
  # Where the bytes of `cid` can be read if the node does not have them.
  dirs @17 :List(Directory);
  # Its files: none but those.
  numbered @18 :Bool;
  # Its arguments are its pid, its parent's, its CID, then `args`, as with `exec`; `name` is only shown.
  isolated @19 :Bool;
  # Give it an operating-system process of its own, and a second wall around it.

  soon @20 :Bool;
  # Wait a moment for its end, and answer with that, so that a short run takes one call.
  state @21 :State;
  # Go on from there, in place of the beginning of a program.

  struct Directory {
    path @0 :Text;
    # Where the program finds it.
    volume @1 :Volume;
    # One of the node on which the program runs.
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
    # The last megabyte is kept.
    inherit @2;
    # The caller's own.
    pipe @3;
    # All is kept: the program waits while a megabyte waits to be read.
  }

  enum Channel {
    automatic @0;
    stream @1;
    listener @2;
    none @3;
  }
}

struct End {
  # The end of a process, with what was not read of its output.

  info @0 :Process.Info;
  stdout @1 :Data;
  stderr @2 :Data;
}

interface Volume {
  # A directory of a node, which whoever holds this may hand to programs of that node. While one may write to it, no
  # other process is given it, nor what is above or below.

  directory @0 (name :Text) -> (volume :Volume);
  # A directory in it; made when it is first handed to a program that may write.

  readOnly @1 () -> (volume :Volume);
  # The same for programs that are to read only.

  writable @2 () -> (writable :Bool);
  # Whether programs may write to it.
}

struct Limits {
  # What a process may use; 0 is the default of the node, which is finite for memory, children and descriptors.

  memory @0 :UInt64;
  deadline @1 :Float64;
  cpu @2 :Float64;
  output @3 :UInt64;
  children @4 :UInt32;
  descriptors @5 :UInt32;

  totalProcesses @6 :UInt32;
  totalMemory @7 :UInt64;
  totalCpu @8 :Float64;
  # What the process and all below it may use together; 0 is no limit but those of the processes above it.
}

interface MonitorHandler {
  ended @0 (reason :Process.ExitReason) -> ();
}

interface ProcessInit {
  # What a guest bootstraps from its host, which also answers as `Terminal`.

  terminal @0 () -> (terminal :Terminal);
  events @1 (handler :Process.Events) -> ();
  # The guest's handler of pause and resume.

  provide @2 (capability :Capability) -> ();
  # The capability that `Process.bootstrap` gives to whoever holds the process; null takes it back.

  process @3 () -> (process :Process.Process);
  # The process itself: to be linked, watched or paused, by itself or by whomever it hands that to. Whoever has
  # this has no executor with it: pids that it names are those of the process and of what is below it.
}
