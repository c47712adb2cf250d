"""The client API: connects to a cluster, runs processes on its nodes, and fails over between them."""
