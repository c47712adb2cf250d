@0xc5b6a29bd6b1b0e3;
# The interfaces that a node exposes only to other nodes of its cluster.

using Actors = import "actors.capnp";
using Blobs = import "blobs.capnp";
using Core = import "core.capnp";
using Kept = import "kept.capnp";
using Process = import "process.capnp";
using Questions = import "questions.capnp";
using Store = import "store.capnp";

interface Peering {
  # Issued to one peer node, which is identified by its key.

  sessionFor @0 (account :Data, forProgram :Bool) -> (session :Core.Session);
  # Return the session that this node's policy grants to an account that the calling node vouches for.
  # With `forProgram`, it has only the capabilities that a sandboxed program may hold.

  bytecode @1 () -> (cache :Process.BytecodeCache);
  # Return this node's program cache.

  process @2 (reference :Data) -> (id :Int64, pid :UInt32, end :LinkEnd, account :Text);
  # Look up a local process by the reference from `Process.address`, to link it to a process of the calling
  # node. Called by the node that coordinates links between the two: the one with the bytewise smaller key.

  decide @3 (reference :Data, linked :Bool, id :Int64, pid :UInt32, end :LinkEnd, account :Text);
  # Ask this node to link or unlink a local process and a process of the calling node. Called by the node that
  # does not coordinate links.
  #
  # `reference` identifies the local process. The other parameters describe the calling node's process.
  # Here, in `process` and in `LinkEnd.link`, `account` decides whose descriptions show the process's address.
  # It is empty for the node itself.

  offered @4 (reference :Data) -> (capability :Capability);
  # Return the capability that a local process provides (`Process.bootstrap`). `reference` is from
  # `Process.address`.

  blobs @5 () -> (source :Blobs.BlobSource);
  # Return a source from which this node's blobs can be fetched by CID.

  resume @6 (connection :Data, held :List(UInt32)) -> (found :List(Found));
  # Recover the capabilities that local programs exported to the calling node over a lost connection, if this
  # node still retains them. Other capabilities do not outlive their connection.
  #
  # `connection` is the id that the handshake derived. `held` lists the export ids that are still needed.
  # `found` has one entry for each, in the same order.

  store @7 () -> (member :Store.Member);
  # Return this node's member of the cluster's key-value store.

  questions @8 (account :Data) -> (questions :Questions.Questions);
  # Return this node's approval requests for an account that the calling node vouches for.

  sandboxes @9 (account :Data) -> (sandboxes :Kept.Sandboxes);
  # Return the kept sandboxes of an account that the calling node vouches for.

  saving @10 () -> (saving :Bool);
  # Return whether this node is stopping, and still needs the store to save its sandboxes.

  relayLink @11 (caller :RelayLink) -> (callee :RelayLink);
  # Make this connection a relay link. It replaces the link that the calling node has opened before.

  actors @12 (account :Data) -> (host :Actors.ActorHost);
  # Return this node's durable actors of an account that the calling node vouches for.

  struct Found {
    union {
      unknown @0 :Void;
      capability @1 :Capability;
      ended @2 :Void;
      # The program that exported the capability has ended.
    }
  }
}

interface RelayLink {
  # One end of a control connection between two nodes. Each of them can act as a relay for the other.

  dialBack @0 () -> (reached :Bool);
  # Test whether this node can open a direct connection to the calling member.

  forward @1 (to :Data, datagram :Data);
  # Pass a sealed membership datagram to a member, or to this node itself if `to` is empty. It may be dropped.

  connect @2 (to :Data) -> (ticket :Data);
  # Prepare a stream to a member. To use it, open a TCP connection to this node, and send a hello that has the
  # ticket as its challenge. All further bytes are exchanged with the member.

  callBack @3 (ticket :Data, relayed :Bool);
  # Open a TCP connection to the calling node, present the ticket, and treat the connection as an incoming
  # one. `relayed` is false if the stream ends at the calling node.
}

interface LinkEnd {
  # A process, as an endpoint for links to processes on one other node.

  link @0 (id :Int64, pid :UInt32, witness :Witness, account :Text) -> (half :Half);
  # Create this node's half of a link to a remote process. Takes effect immediately, and replaces any existing
  # half.
}

interface Witness {
  # Observes a process without granting control over it.

  ended @0 () -> (reason :Process.ExitReason);
  # Returns when the process has ended.
}

interface Half extends(Witness) {
  # The half of a link that one `link` call created. It is also a witness of the process at that end.

  undo @0 ();
  # Remove this half immediately. Has no effect if it was already removed or replaced.
}
