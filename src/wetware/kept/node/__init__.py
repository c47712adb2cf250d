"""The part of kept sandboxes that runs in a node."""
