"""What the registry knows about Avro, Protobuf and JSON Schema, one schema at a time.

``schemas`` is the interface: it parses schemas and says whether a new one may follow earlier ones.
``parsed`` is what a format provides for that, and ``limits`` what it may cost. Each format has a
module that parses, and one with its rules. Libraries are imported when their format is first used.
"""
