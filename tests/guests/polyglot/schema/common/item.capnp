@0xc1a7d2e94b6f3a85;
# Has annotations for Go, which must not disturb the other languages.
using Go = import "/go.capnp";
$Go.package("other");
$Go.import("example.test/other");

struct Item {
  number @0 :UInt32;
}
