"""`ww gateway`, and the commands for its tokens and templates."""
