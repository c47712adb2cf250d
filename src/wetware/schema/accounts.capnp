@0xb4d7e1a96c38f052;
# The accounts of a node: their grants, limits and usage.

interface Accounts {
  # Every session has one. `list`, `purge` and `secretsNeeding` need the grant `accounts`.

  whoami @0 () -> (account :Account);

  list @1 (withoutUsage :Bool) -> (accounts :List(Account), sharedTenants :List(Text));
  # List the accounts that the policy names or that have processes or data, sorted by id. `sharedTenants` names
  # the tenants that may run in shared mode, including the policy's default. `withoutUsage` omits each account's
  # `usage`, for which the store may have to visit every key.

  purge @2 (id :Text) -> ();
  # Delete an account's work, secrets and tenant keys from the key-value store. On this node, also end its processes and
  # delete its blobs, saved sessions and capability names. Idempotent.

  secretsNeeding @3 (keys :List(Data)) -> (count :UInt32);
  # The number of secrets that are sealed with one of these cluster keys, given by their ids.

  monitor @4 () -> (monitor :Monitor);
  # Needs no grant.

  workRefusal @5 (spec :Data) -> (reason :Text);
  # Why this node would not start a job, replica or function of the caller's account with these stored arguments (plain
  # data); empty if it would.

  versionRefusal @6 (major :UInt16, minor :UInt16, feature :Text) -> (reason :Text);
  # Why the cluster is too old for a feature of this release, with the nodes to upgrade; empty if it is not.
}

interface Monitor {
  # Reports on durable work, for `ww ui` and `ww doctor`. All methods except `clock` need the grant `jobs`. They cover the
  # caller's own work or, with the grant "all", that of every account. `work/monitor/reports.py` defines the JSON.

  overview @0 () -> (json :Text);
  # Totals, and the most urgent problems.

  list @1 (kind :Text, account :Text, name :Text, state :Text, search :Text, offset :UInt32, sort :Text) -> (json :Text);
  # One page of queues, jobs, services, functions, schedules, sandboxes or problems. An empty filter matches everything.
  # `sort` is a column, after "-" for descending order. The reply repeats it.

  work @2 (account :Text) -> (records :Capability, blobs :Capability);
  # The `jobs` and `blobs` capabilities of an account. `blobs` is null if the account has none.

  clock @3 () -> (time :Float64);
  # The node's time, in seconds since the epoch.

  killSandbox @4 (account :Text, sandbox :Text) -> ();
  # Delete a kept sandbox or named session, if it exists.

  lostNodes @5 () -> (json :Text);
  # The nodes that this one has seen go without stopping (`cluster/core/lost_nodes.py`). Needs only the grant `view`.

  dismissNode @6 (peer :Text) -> ();
  # Make this node forget one of them. Needs the grant "all".
}

struct Account {
  id @0 :Text;
  name @1 :Text;
  admitted @2 :Bool;
  # Whether this node's policy allows the account to log in.
  grants @3 :List(Text);
  usage @4 :List(Usage);
  isolation @5 :Text;
  # The least isolation that this node's policy requires. Empty means "shared".
  packagesListed @6 :Bool;
  # Whether this node's policy lists the packages that the account's work may have.

  struct Usage {
    resource @0 :Text;
    # "processes" and "blobs" on this node; "store", "jobs" and "secrets" in the cluster.
    used @1 :UInt64;
    limit @2 :Int64 = -1;
    # Negative: no limit.
  }
}
