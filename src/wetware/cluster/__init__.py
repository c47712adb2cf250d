"""Clustering: node identity, TLS, discovery, heartbeats, and the routing table with its queries."""
