"""The state machines of topics and mailboxes. They do no I/O."""
