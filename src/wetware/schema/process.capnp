@0x9a51e53177277763;
# Processes, and the bytecode that they run.
#
# Wire-compatible with process.capnp of the Go middleware Wetware: the file id, names, ordinals and semantics
# are the same. Additions come last in each interface and struct.

interface BytecodeCache {
  # A cache of programs, indexed by CID (version 1, codec 0x7e4, BLAKE3-512).

  put @0 (bytecode :Data) -> (cid :Data);
  # Store a program and return its CID.

  get @1 (cid :Data) -> (bytecode :Data);
  # Return a program, or null if it is not cached.

  has @2 (cid :Data) -> (has :Bool);
  # Return whether a program is cached, without transferring it.

  part @3 (cid :Data, offset :UInt64, limit :UInt32) -> (chunk :Data, size :UInt64);
  # Read at most `limit` bytes of a program, starting at `offset`. `size` is its total size, or 0 if it is not
  # cached.
}

interface Process {
  # A running or ended process. Once it has ended, all calls return immediately.

  wait @0 () -> (exitCode :UInt32);
  # Wait for the process to end. Returns its exit code, or a code for the reason: 0xffffffff killed,
  # 0xefffffff deadline exceeded, 0xdfffffff trapped, 0xcfffffff another limit exceeded, 0xbfffffff node lost.

  kill @1 () -> ();
  # Kill the process and its descendants. Has no effect if it has already ended.

  link @2 (other :Process, roundtrip :Bool) -> ();
  # Link two processes, so that when one ends, so does the other. `roundtrip` means that the other side is
  # already linked.

  unlink @3 (other :Process, roundtrip :Bool) -> ();
  # Undo `link`. Has no effect if the processes are not linked.

  linkLocal @4 (other :UInt32) -> ();
  unlinkLocal @5 (other :UInt32) -> ();
  # Like `link` and `unlink`, given the pid of a process of the same executor that is visible to the caller.

  monitor @6 () -> (event :Text);
  # Wait until the process has ended and released its resources. Returns a human-readable reason.

  pause @7 () -> ();
  resume @8 () -> ();
  # `pause` and `resume` call the guest's `Events` handler if it has one. Otherwise the scheduler performs
  # them.

  id @9 () -> (id :Int64);
  # Return the process's cluster-wide unique id, chosen randomly at spawn.

  info @10 () -> (info :Info);
  # Return the current state of the process.

  reason @11 () -> (reason :ExitReason);
  # Like `monitor`, but returns a structured reason.

  suspend @12 () -> ();
  # Pause the process in the scheduler, even if it has a handler.

  writeStdin @13 (content :Data) -> stream;
  closeStdin @14 () -> ();
  # `writeStdin` and `closeStdin` require that the process was spawned with a pipe as stdin.

  readStdout @15 (limit :UInt32) -> (content :Data);
  readStderr @16 (limit :UInt32) -> (content :Data);
  # Read captured output: 1 to `limit` bytes, or none at the end of the stream.

  bootstrap @17 () -> (capability :Capability, isExports :Bool);
  # Wait for the capability that the program provides to holders of its process (`ProcessInit.provide`). Once
  # the process has ended, fails with `disconnected` and the exit reason. With `isExports`, the capability is
  # a `HostObject` that calls a component's exported functions.

  address @18 () -> (node :Data, reference :Data, pid :UInt32, lease :AddressLease);
  # Return the node's peer id, and a secret with which other nodes can look up the process. This grants
  # nothing new, since the caller already holds the process. `node` is empty if the node is not in a cluster.
  # The secret stops working once this capability is revoked, or all its holders have released it.

  log @19 (stderr :Bool, offset :UInt64, limit :UInt32, wait :Bool) -> (content :Data, offset :UInt64, ended :Bool);
  # Read captured output from `offset` without consuming it. With `wait`, block until output is available.
  # `ended` is true if no more output will follow.

  treeStatus @20 () -> (status :TreeStatus);
  # Combine the reports of the process and its descendants on all nodes, without `waiting`.

  stack @21 () -> (threads :List(CallStack), tasks :List(CallStack), truncated :Bool);
  # Return where each thread and asyncio task of a Python process is. With `truncated`, some are left out.
  # Fails for other programs, and after the exit.
}

struct CallStack {
  # The calls of one thread or task. The names come from the program.

  name @0 :Text;
  frames @1 :List(StackFrame);
  # The innermost call comes first.
  truncated @2 :Bool;
  # True if outer calls are left out.
}

struct StackFrame {
  function @0 :Text;
  file @1 :Text;
  line @2 :UInt32;
  # 0 if it is unknown.
}

interface AddressLease {
  # Lets a proxy give out a process's address in a form that ends with the proxy.

  derive @0 () -> (reference :Data, lease :AddressLease);
  # Return another secret for the process. It allows only links, and works until `lease` is released.
}

struct Info {
  pid @0 :UInt32;
  ppid @1 :UInt32;
  cid @2 :Data;
  argv @3 :List(Text);
  # The arguments, without the program name.
  time @4 :Int64;
  # The spawn time, in milliseconds since the epoch.

  state @5 :State;
  name @6 :Text;
  cpu @7 :Float64;
  # CPU time in seconds.
  memory @8 :UInt64;
  # Bytes.
  output @9 :UInt64;
  # Bytes written to stdout and stderr.
  reason @10 :ExitReason;
  # Null until the process has ended.
  node @11 :Text;
  # The peer id of its node; empty if the node is not in a cluster.
  usage @12 :Usage;
  # The total usage of the process and its descendants. Null in listings.
  lineage @13 :Lineage;
  # Null unless the process is supervised, or its parent is on another node.
  waiting @14 :List(WaitingChild);
  # From the process's own `TreeStatus`.
  slowedAt @15 :Float64;
  # The value of `cpu` when isolation last slowed its subprocesses; 0 if it never has.
}

struct TreeStatus {
  # The health of supervised children, as reported by their supervisors. Nodes truncate the texts and the list.

  problem @0 :Text;
  # Names a child that keeps failing, and the cause; empty if there is none.
  uptime @1 :Float64;
  # Every child has exited normally, or has had a run of at least this many seconds. It can be infinite.
  obstacle @2 :Text;
  # Names the child that limits `uptime`, if that child has failed or is slow to start.
  waiting @3 :List(WaitingChild);
  warning @4 :Text;
  # Names a child whose exits may be intended, but may also mean that it does no work; empty if there is none.
}

struct WaitingChild {
  # A child that waits for its restart, or that has only just been restarted.

  name @0 :Text;
  restarts @1 :UInt32;
  lastExit @2 :Text;
}

struct Lineage {
  # A process's place in a supervision tree, as reported by its spawner. It grants nothing.

  child @0 :Text;
  # The name by which its supervisor knows it.
  restarts @1 :UInt32;
  parent @2 :Text;
  # `pid@peer id`, if its parent is on another node.
  parentTime @3 :Int64;
  # That parent's `Info.time`.
}

struct Usage {
  cpu @0 :Float64;
  # CPU time in seconds.
  memory @1 :UInt64;
  # Peak memory in bytes.
  calls @2 :UInt64;
  # Capability calls, excluding HTTP.
  requests @3 :UInt64;
  # HTTP requests that were sent.
  bytes @4 :UInt64;
  # Bytes sent and received through capabilities and sockets.
}

enum State {
  starting @0;
  runnable @1;
  running @2;
  waiting @3;
  paused @4;
  ending @5;
  exited @6;
}

struct ExitReason {
  union {
    exited @0 :UInt32;
    killed @1 :UInt32;
    # The pid of the parent whose exit killed the process, or 0 if it was killed on request.
    shutdown @2 :Void;
    linked :group {
      origin @3 :Text;
      via @4 :Text;
      # A pid, or `pid@peer id` for a process that is not on the responding node.
      lost @11 :Bool;
      # True if the origin's node was lost, so that the process itself is not known to have ended.
      cause @13 :Text;
      # How the origin ended, for display. Empty if unknown.
    }
    limit :group {
      which @5 :Text;
      used @6 :Float64;
      allowed @7 :Float64;
      then @8 :Text;
    }
    trapped @9 :Text;
    nodeLost @10 :Text;
  }
  backtrace @12 :List(Text);
  # For `trapped`: the names of the innermost functions, starting with the one that trapped.
  # For a `limit` on time: the innermost calls of a Python program.
}

interface Events {
  # A guest's event handler. Each call returns once the program has handled the event.

  pause @0 () -> ();
  resume @1 () -> ();
}
