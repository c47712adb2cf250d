"""The three parts of a session: its running interpreter, its owner, and the place of its saved state."""
