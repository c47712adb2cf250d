"""`ww apply`: reads an application file, compares it with the cluster, and deploys it."""
