"""The lifecycle of a session, and its losses of state. No I/O."""
