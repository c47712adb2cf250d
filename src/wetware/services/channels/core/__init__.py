"""The state machine of channels. It does no I/O."""
