"""Plain data: the values that cross between a host and a guest, their conversion and their encoding.

`plain_values.py` converts an object, such as a date or a record, to plain data. `declared_fields.py` decides
which of a record's fields may cross. `plain_data.py` encodes and decodes the data, and `plain_steps.py` does
the same in steps, for large values. `message_pack_library.py` imports `msgpack` in a host or a guest. To keep
a value's types, see `base/typed_values/`.
"""
