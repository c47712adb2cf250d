"""The client API: connects to a cluster, chooses nodes, and runs and supervises processes on them."""
