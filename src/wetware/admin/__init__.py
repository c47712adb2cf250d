"""What `ww` and the dashboard share: access to all nodes, their health, and errors with remedies."""
