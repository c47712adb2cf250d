@0xd3a85f1c7b92e640;

struct Item {
  number @0 :UInt32;
}

interface Results {
  record @0 (number :UInt32, steps :UInt32);
  # Idempotent: a number can be processed more than once.
}
