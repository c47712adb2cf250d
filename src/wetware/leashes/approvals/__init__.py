"""Approvals: requests that programs send to people, and the routing of the replies."""
