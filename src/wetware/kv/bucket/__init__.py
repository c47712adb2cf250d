"""Keeps the blobs that stored values refer to in an S3 bucket, so that no node needs a persistent disk.

`blobs.py` uploads a blob before a value names it. The key-value store lists the bucket's objects in a
catalog, and `collector.py` deletes those that no value refers to. Epochs keep a deletion from racing with a
save: `catalog.py` explains why no needed object is ever deleted. `objects.py` makes the requests to S3.
"""
