"""Durable work: jobs, services, durable functions and their secrets, stored in the key-value store."""
