"""The state machine of the capability store. It does no I/O."""
