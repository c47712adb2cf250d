"""The key-value store's state machines, which do no I/O."""
