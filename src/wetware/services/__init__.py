"""The services that a node can grant besides its executor, such as blobs, channels and HTTP access."""
