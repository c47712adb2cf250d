@0xd3b1c7a95e42f608;
# The files and commands of a sandbox: a Python process with its subprocesses.
#
# Paths and arguments are `Data`, because they need not be UTF-8. An `errno` is a Linux error number, or 0 for
# success. Once the sandbox has ended, calls fail with `disconnected`, except `Command.read` and `signal`.

using Core = import "core.capnp";
using Process = import "process.capnp";
using Tcp = import "tcp.capnp";

interface Ports {
  # Reaches the listeners on a sandbox's own loopback, and nothing else.

  connect @0 (port :UInt16, request :Data, isVisitor :Bool)
    -> (connection :Tcp.Connection, errno :UInt16, reply :Data);
  # Connect to a port. This neither wakes a kept sandbox nor counts as its use; a paused one gives EHOSTDOWN.
  # A `request` of at most 64 KiB is written first, and `reply` then has the result of the first `pull`.
  # With `isVisitor`, the call cannot take the last connections, which are left for the sandbox's owner.
}

interface Sandbox extends(Ports) {
  # Gives all authority of the sandbox's subprocesses. Only `Executor.spawn` returns it.

  file @0 (operation :Text, path :Data, offset :UInt64, content :Data, target :Data)
    -> (errno :UInt16, content :Data, entries :List(FileInfo));
  # Perform one bounded operation; see `wasm/posix/sandbox_access.py:FileRequest`.

  start @1 (argv :List(Data), env :List(Data), cwd :Data, mergeStderr :Bool, timeout :Float64)
    -> (command :Command, pid :UInt32, errno :UInt16, problem :Text, stepOutput :UInt64);
  # Start a command in a new process group. `env` has the form NAME=value, and is added to the sandbox's.
  # A `timeout` other than 0 makes it a step: a kept sandbox's node kills it after these seconds (if negative,
  # a snippet's), or at the template's step limits. `stepOutput` is then the bytes of output that a step may
  # have. If that is 0, the caller must enforce its limits.

  keepFiles @2 (start :Core.State, limits :Core.Limits) -> (state :Core.State);
  # Make the files outlive the sandbox. Once that has ended, `state` has them, with the memory of `start`.
  # If `start` has only files, they replace the sandbox's. Call it once; `limits` is as in `Executor.rest`.

  timer @3 (seconds :Float64) -> (starved :Bool);
  # Return once the sandbox has had this time, without its waits for a CPU; or, with `starved`, at the bound on
  # elapsed time (`host/run_clock.py`). A client times its steps with it.
}

interface Command {
  # Releasing a command closes its stdin and discards its output, but does not end it.

  write @0 (content :Data, last :Bool) -> (refused :Bool);
  # Write to stdin, and with `last` close it. Make one call at a time. `refused` means that it was closed.

  read @1 () -> (stdout :Data, stderr :Data, ended :Bool);
  # Wait for output. The command blocks while its buffers are full.

  signal @2 (number :UInt8) -> ();
  # Send a signal to the command's process group.

  wait @3 () -> (exitCode :UInt32, limit :Process.ExitReason);
  # Wait for the command's first process. A signal gives 128 plus its number. `limit` is a limit only if the
  # node has killed a step for it.
}

struct FileInfo {
  name @0 :Data;
  mode @1 :UInt32;
  size @2 :UInt64;
  modified @3 :Float64;
  # Seconds since the epoch.
}
