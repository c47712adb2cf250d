"""The records and scheduling decisions of durable work. No I/O."""
