"""Keys and values whose schemas are in a schema registry.

``framing`` is what comes before the data, and ``registry`` fetches and registers schemas.
``serializers`` converts objects for programs, with the ``*_codec`` modules. ``reader`` decodes any
record to JSON for people, with ``avro_data`` and ``protobuf_data``.
"""
