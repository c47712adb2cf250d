"""The state of a sandbox's processes and signals, without I/O."""
