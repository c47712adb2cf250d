"""Allow-list logic for hosts, ports and addresses, without I/O."""
