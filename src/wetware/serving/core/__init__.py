"""HTTP server logic, without I/O."""
