"""Client-side placement and supervision logic, without I/O."""
