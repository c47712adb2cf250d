"""State machines for the node side. They do no I/O."""
