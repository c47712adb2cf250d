"""The messages, names and numbers on which a host and its Python guests agree."""
