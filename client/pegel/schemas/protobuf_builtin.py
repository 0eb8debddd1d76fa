"""The .proto files that every schema registry knows, and that serializers never register."""

from __future__ import annotations

import re
from importlib import import_module

from google.protobuf.descriptor_pb2 import FileDescriptorProto
from google.protobuf.text_format import Parse

FOLDERS = ("google/protobuf/", "google/type/", "confluent/")
# Declares Confluent's options, such as ``confluent.field_meta``.
META_FILE = "confluent/meta.proto"
# The packages protobuf and googleapis-common-protos have a module for each of these.
_GOOGLE = re.compile(r"(google/(?:protobuf|type)/[a-z_]+)\.proto")


def _field(name: str, number: int, kind: str, label: str = "OPTIONAL", more: str = "") -> str:
    """A field in the text format of descriptors; ``kind`` is a scalar type or a message's name."""
    typed = f'TYPE_MESSAGE type_name: "{kind}"' if "." in kind else f"TYPE_{kind.upper()}"
    return f'{{ name: "{name}" number: {number} label: LABEL_{label} type: {typed} {more} }}'


def _meta_option(name: str, options: str) -> str:
    extendee = f'extendee: ".google.protobuf.{options}Options"'
    return _field(f"{name}_meta", 1088, ".confluent.Meta", more=extendee)


# The only package with Confluent's files contains all of librdkafka, so they are declared here.
_CONFLUENT = {
    "confluent/type/decimal.proto": f"""
        package: "confluent.type"
        message_type {{
            name: "Decimal"
            field {_field("value", 1, "bytes")}
            field {_field("precision", 2, "uint32")}
            field {_field("scale", 3, "int32")}
        }}""",
    # Where confluent-kafka for Python used to have that file.
    "confluent/types/decimal.proto": """
        dependency: "confluent/type/decimal.proto"
        public_dependency: 0""",
    "confluent/type/variant.proto": f"""
        package: "confluent.type"
        message_type {{
            name: "Variant"
            field {_field("metadata", 1, "bytes")}
            field {_field("value", 2, "bytes")}
        }}""",
    META_FILE: f"""
        package: "confluent"
        dependency: "google/protobuf/descriptor.proto"
        message_type {{
            name: "Meta"
            field {_field("doc", 1, "string")}
            field {_field("params", 2, ".confluent.Meta.ParamsEntry", "REPEATED")}
            field {_field("tags", 3, "string", "REPEATED")}
            field {_field("rules", 4, ".confluent.Rule", "REPEATED")}
            nested_type {{
                name: "ParamsEntry"
                field {_field("key", 1, "string")}
                field {_field("value", 2, "string")}
                options {{ map_entry: true }}
            }}
        }}
        message_type {{
            name: "Rule"
            field {_field("name", 1, "string")}
            field {_field("doc", 2, "string")}
            field {_field("expr", 3, "string")}
            field {_field("sql", 4, "string")}
        }}
        extension {_meta_option("file", "File")}
        extension {_meta_option("message", "Message")}
        extension {_meta_option("field", "Field")}
        extension {_meta_option("enum", "Enum")}
        extension {_meta_option("enum_value", "EnumValue")}""",
}


def builtin_file(name: str) -> FileDescriptorProto | None:
    """The file that is imported by this name; None if it is not built in."""
    if name in _CONFLUENT:
        return Parse(_CONFLUENT[name], FileDescriptorProto(name=name, syntax="proto3"))
    google = _GOOGLE.fullmatch(name)
    if google is None:
        return None
    try:
        module = import_module(f"{google[1].replace('/', '.')}_pb2")
    except ModuleNotFoundError as error:
        if str(error.name).endswith("_pb2"):
            return None
        raise
    return FileDescriptorProto.FromString(module.DESCRIPTOR.serialized_pb)
