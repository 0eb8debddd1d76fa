"""Decodes keys and values written with a schema registry, as JSON.

``framing`` parses what serializers write before the data, ``registry`` fetches schemas, and
``avro_data`` and ``protobuf_data`` decode with them. ``reader`` combines these.
"""
