"""The decisions about work, without I/O."""
