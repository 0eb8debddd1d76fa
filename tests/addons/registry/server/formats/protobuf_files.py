"""Protobuf schemas that use every feature of the language."""

from __future__ import annotations

EVERYTHING = [
    r"""
    syntax = "proto3"; package shop; // a comment
    import "google/type/date.proto"; import public "confluent/meta.proto";
    option java_package = "com.shop";
    message Order {
      message Before {}
      map<string, Order> by_name = 7;
      message After { enum Kind { option allow_alias = true; A = 0; B = 0; reserved 3 to 5; } }
      optional string note = 3 [json_name = "n", (confluent.field_meta) = {doc: "K\"öln\n"}];
      oneof due { google.type.Date day = 5; int32 import = 2 [deprecated = true]; }
      reserved 9 to max; reserved "old";
    }
    service Shop { rpc Watch(Order) returns (stream Order); }
    """,
    r"""
    import "google/protobuf/descriptor.proto";
    extend google.protobuf.MessageOptions { repeated float weights = 50000; }
    message Old {
      option (weights) = 0.1; option (weights) = -inf;
      required bytes mark = 1 [default = "\001\"x"];
      repeated group Part = 2 { optional string text = 1 [default = "é\\"]; }
      extensions 100 to 200;
      extend Old { optional sint32 more = 100 [default = -1]; }
    }
    """,
    """edition = "2023";
    message New { int32 a = 1 [features.field_presence = IMPLICIT]; reserved b;
      New next = 2 [features.message_encoding = DELIMITED]; }
    """,
]
