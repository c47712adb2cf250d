"""The node side of the core: its processes, their sessions, and its services for other nodes."""
