@0xd3a97c41e6b8205f;
# How a node puts a child's executor behind the same proxies as the executor that its spawner has passed.

using Core = import "core.capnp";

interface Inheritable {
  # Implemented by a node's executors. The node calls it through the proxies, which wrap the results.

  inherit @0 (token :Data) -> (source :Inheritance);
  # Fails unless this node has issued `token` for a pending spawn of the executor's account.
}

interface Inheritance {
  executorOf @0 (pid :UInt32) -> (executor :Core.Executor);
  # Return the executor for a process that this spawn has started. Succeeds once per process.
}
