"""The node's side of durable work: it claims the tasks that are due, and has one runner per kind."""
