"""The core of a node: its processes, their sessions, and the services that it offers to other nodes."""
