"""The engine that stores its data in a PostgreSQL database.

`address` parses `postgres://…`, and is the only module that works without asyncpg. `schema.sql` is the
server's part, which `setup` installs. `connection` runs statements and `batches` joins requests. `engine`
implements the store on them, with `writes`, `leases`, `watches`, `backups` and `status`.
"""
