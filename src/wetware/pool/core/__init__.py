"""The scheduling decisions of a pool, without I/O."""
