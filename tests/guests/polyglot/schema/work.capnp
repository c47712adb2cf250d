@0xe4b19c7a52d8f063;
using Item = import "common/item.capnp".Item;
using Channel = import "/wetware/schema/channel.capnp";
using Process = import "/wetware/schema/process.capnp";

interface Worker {
  double @0 (item :Item) -> (number :UInt32);
  echo @1 (content :Data) -> (content :Data);
  attach @2 (process :Process.Process, items :Channel.Chan(Item)) -> stream;
}
