"""The standard Cap'n Proto schemas (`include/capnp/`) and the modules generated from them.

The schemas, including the comments that the modules repeat, are (c) Sandstorm Development Group, Inc.,
Cloudflare, Inc. and contributors under the MIT licence, which is at the top of each `.capnp` file.
"""
