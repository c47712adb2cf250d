"""The store without I/O."""
