@0xe4a7c2d91b6f3a85;
# Kept sandboxes: interpreters that the cluster saves when they are idle, and wakes on any node.
#
# `options` and `info` are JSON: `SandboxOptions` and `SandboxInfo` of `kept/records.py`. A timeout is in
# seconds, and a negative one means none.

using Core = import "core.capnp";
using Process = import "process.capnp";
using Sandbox = import "sandbox.capnp";

interface Sandboxes {
  # The kept sandboxes of one account.

  create @0 (options :Data, key :Text) -> (info :Data);
  # Start a sandbox from a template. While it exists, the same `key` returns it again.

  list @1 (after :Text, limit :UInt32, byAge :Bool, newestFirst :Bool)
    -> (infos :List(Data), next :Text, byAge :Bool);
  # Return a page, ordered by id. `next` is the following page's `after`, or empty.
  # With `byAge`, the order is that of `position_of` in `kept/records.py`, and named sessions are left out.

  open @2 (id :Text, confirms :Bool, known :Text, reported :Text, knownLosses :List(UInt32),
           reportedLosses :List(UInt32)) -> (sandbox :KeptSandbox);
  # If the account has no such sandbox, the calls on the result fail.
  # A loss is repeated until a client passes its number in `reportedLosses`. Files and commands do not fail for
  # `knownLosses`, which the caller has yet to pass on. `reported` and `known` are the text of the same losses,
  # which counts only without numbers. Set `confirms`: otherwise a node of 0.5.0 sends a loss only once.

  hold @3 (name :Text) -> (session :HeldSession, cid :Text, notice :Text, losses :Data);
  # Take the lease on a named session whose process the caller runs. `cid` is its last save, or empty.

  offer @4 (template :Text, id :Text)
    -> (holder :Text, where :List(Text), stays :Bool, refusal :Text, software :List(Text), memory :UInt64);
  # Say how this node would run a template, or with `id` that of a sandbox, so that a client can choose a node.
  # `holder` is the node on which it is awake. `stays` means that the template uses a volume or a capability,
  # which differ between nodes, and has no `where`. `refusal` is empty if the node accepts the template.
  # `software` and `memory` are what a new sandbox would get. `software` includes a hash of each allowed host.
  # The `holder` of a sleeping sandbox is the node that has its writable volumes, if it has any.
}

interface KeptSandbox extends(Sandbox.Sandbox) {
  # A call that needs the process wakes it, or is forwarded to the node on which it is awake.

  info @0 () -> (info :Data);
  setTimeout @1 (timeout :Float64) -> ();
  pause @2 (force :Bool) -> (changed :Bool);
  resume @3 () -> ();
  save @4 (force :Bool) -> ();
  kill @5 () -> ();
  fork @6 (key :Text, force :Bool) -> (info :Data);

  run @7 (source :Data, stdin :Data, values :Data, files :List(File), timeout :Float64, output :OutputSink,
          quiet :Bool, env :Data, envSource :Data, exitCode :Bool, omitFiles :Bool)
    -> (outcome :Outcome, usedEnv :Bool);
  # Run a snippet. `values` is plain data, or empty. Cancelling the call interrupts the snippet.
  # With `quiet`, an interpreter that reports an "error" does not also print its traceback.
  # With `env`, which is `SandboxOptions` with only variables, `envSource` runs instead of `source`, and the
  # variables end with it. `usedEnv` confirms that.
  # With `exitCode`, `sys.exit` gives the snippet its code.
  # With `omitFiles`, the outcome has no files.

  commands @8 () -> (commands :Data);
  # Return the running commands, as a JSON list of `CommandInfo`.

  attach @9 (pid :UInt32) -> (command :Sandbox.Command);
  # Return a running command, or null.
}

interface OutputSink {
  write @0 (stdout :Data, stderr :Data) -> ();
  # Receives the beginning of a snippet's output while it runs. `Outcome` has all of it.
}

interface HeldSession {
  # Releasing this capability ends the lease.

  save @0 (state :Core.State, timeout :Float64, last :Bool) -> (cid :Text);
  # Replace the saved state. Fails if the lease has ended. With `last`, the process runs no more code. If such a
  # save fails because of the bucket, the node keeps the state and the name, and saves it when the bucket is back.

  end @1 (delete :Bool) -> (deleted :Bool);
  # Give up the name. With `delete`, also delete the session.

  confirm @2 (process :Process.Process, files :Core.State, timeout :Float64) -> (frozen :Bool, warnings :Data);
  # Fails if the name was taken or deleted. While the node cannot tell, it freezes `process`, and this call waits a
  # few seconds. A node that stops saves `process`, or else `files` (from `Sandbox.keepFiles`; may be null).
  # It also fails if `process` has another directory than before as a writable volume. `warnings` is like `losses`.

  checkpoint @3 (state :Core.State) -> ();
  # Replace the saved state while the confirmed process continues. If `state` is null, save its current files,
  # with the variables of the last save. It does not wait for a slow bucket, whose error the next call reports.
}

struct File {
  name @0 :Data;
  content @1 :Data;
}

struct Outcome {
  stdout @0 :Data;
  stderr @1 :Data;
  reason @2 :Process.ExitReason;
  shown @3 :Data;
  # Plain data: the "value", "repr", "error" and "display" of the snippet.
  files @4 :List(File);
  cpu @5 :Float64;
  memory @6 :UInt64;
  seconds @7 :Float64;
  notice @8 :Text;
  # Unused.
  losses @9 :Data;
  # JSON: the `Losses` of `sandbox/core/losses.py` that no client has acknowledged. Usually empty.
}
