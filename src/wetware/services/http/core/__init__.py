"""HTTP request and response logic, without I/O."""
