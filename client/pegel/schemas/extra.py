"""How to install what the extra ``schemas`` needs."""

INSTALL_COMMAND = (
    "pip install avro fastavro googleapis-common-protos grpcio-tools jsonschema protobuf"
)
