"""Keeps the blobs that stored values refer to in an S3 bucket, so that no node needs a persistent disk.

`catalog.py` explains why no needed object is ever deleted.
"""
