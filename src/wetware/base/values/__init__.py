"""Plain data: the values that cross between a host and a guest, their conversion and their encoding."""
