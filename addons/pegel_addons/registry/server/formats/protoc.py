"""Compiles the text of a .proto file with the real protoc, from the package grpcio-tools.

It runs in a process of its own, so that it can be limited in time and memory, and a crash cannot
take the registry with it. The files that the text imports are passed in compiled form.
"""

from __future__ import annotations

import os
import re
import subprocess
import sys
from collections.abc import Iterable
from importlib.util import find_spec
from itertools import pairwise
from pathlib import Path
from tempfile import TemporaryDirectory

from google.protobuf.descriptor_pb2 import DescriptorProto, FileDescriptorProto, FileDescriptorSet

from pegel_addons.registry.server.formats.limits import (
    PROTOBUF_NESTING_MAX,
    PROTOC_BYTES_MAX,
    PROTOC_SECONDS_MAX,
    InvalidSchemaError,
    SchemaTooLargeError,
)

# The name of the file that is compiled. No import may have it.
FILE_NAME = "<schema>"
_PROGRAM = f"""
import contextlib, os, resource, sys
from grpc_tools import _protoc_compiler
for limit, most in (
    (resource.RLIMIT_CORE, 0),
    (resource.RLIMIT_CPU, {PROTOC_SECONDS_MAX}),
    (resource.RLIMIT_DATA, {PROTOC_BYTES_MAX}),
):
    with contextlib.suppress(ValueError, OSError):  # the limit is lower already
        resource.setrlimit(limit, (most, most))
sys.exit(_protoc_compiler.run_main([b"protoc", *map(os.fsencode, sys.argv[1:])]))
"""
_ERRORS_MAX = 5
# A comment or string that is never closed is a token too, so that the search takes linear time.
_COMMENT_OR_STRING = re.compile(
    r"""//[^\n]*+|/\*.*?(?:\*/|\Z)|"(?:[^"\\\n]|\\.)*+"?|'(?:[^'\\\n]|\\.)*+'?""", re.DOTALL
)
_TOKEN = re.compile(rf"{_COMMENT_OR_STRING.pattern}|\w++|\S", re.DOTALL | re.ASCII)
# Confluent's serializer for Java spells out the message behind a map, with an option that protoc
# refuses. A nested enum takes the place of that option while protoc runs.
_MAP_ENTRY_OPTION = ["option", "map_entry", "=", "true", ";"]
_MAP_ENTRY_MARK = "PegelMapEntry"
_CONFLUENT_OPTION = re.compile(r"\( (\. )?confluent \. \w+_meta \)")
_GOOGLE_FILE = re.compile(r"google/protobuf/(compiler/)?[a-z_]+\.proto")
_DECLARATION = re.compile(r"(?:\b(\w++)\s++|[>{};]\s*+)(\w++)\s*+=\s*+(?=[-\d])")


class SourceText:
    """The text of a .proto file, and what has to be known about it before protoc may see it."""

    def __init__(self, text: str) -> None:
        """Raises InvalidSchemaError."""
        self._text = text
        self._tokens = [t for t in _TOKEN.finditer(text) if not t[0].startswith(("//", "/*"))]
        self._words = [token[0] for token in self._tokens]
        depth = 0
        for word in self._words:
            depth += (word in {"{", "<"}) - (word in {"}", ">"})
            if depth > PROTOBUF_NESTING_MAX:
                raise SchemaTooLargeError(
                    f"the schema has more than {PROTOBUF_NESTING_MAX} levels of braces: define "
                    "inner messages at the top level"
                )

    def imports(self) -> list[str]:
        """The names of the files that protoc would look for. Raises InvalidSchemaError."""
        found = []
        for at, word in enumerate(self._words):
            if word != "import":
                continue
            following = [*self._words[at + 1 : at + 4], "", "", ""]
            name, end = following[following[0] in {"public", "weak", "option"} :][:2]
            if not name.startswith(('"', "'")):
                continue  # a field that is named "import"
            if "\\" in name or end != ";":
                raise InvalidSchemaError(
                    f"import {name:.200}: write one string without escapes, and a semicolon"
                )
            found.append(name[1:-1])
        return found

    def has_map_fields(self) -> bool:
        """Whether a field is declared as ``map<K, V>``, so that protoc creates its entry."""
        return ("map", "<") in pairwise(self._words)

    def uses_confluent_options(self) -> bool:
        """Whether an option such as ``(confluent.field_meta)`` is used but not declared."""
        words = " ".join(self._words)
        declares_them = "package confluent ;" in words and "extend" in self._words
        return not declares_them and _CONFLUENT_OPTION.search(words) is not None

    def compile(self, imported: Iterable[FileDescriptorProto]) -> FileDescriptorProto:
        """``imported`` must contain all ``imports``, or protoc would look for them on the disk.

        Raises InvalidSchemaError, and ImportError without grpcio-tools.
        """
        files = FileDescriptorSet(file=imported)
        assert set(self.imports()) <= {file.name for file in files.file}
        if find_spec("grpc_tools") is None:
            raise ModuleNotFoundError("No module named 'grpc_tools'", name="grpc_tools")
        with TemporaryDirectory(prefix="pegel-protoc-") as folder:
            Path(folder, "text").write_bytes(self._marked().encode())
            Path(folder, "imported").write_bytes(files.SerializeToString())
            _run(folder)
            file = FileDescriptorSet.FromString(Path(folder, "compiled").read_bytes()).file[0]
        _restore_map_entries(file.message_type)
        return file

    def _marked(self) -> str:
        pieces, done = [], 0
        for at, word in enumerate(self._words):
            if word == "option" and self._words[at : at + 5] == _MAP_ENTRY_OPTION:
                pieces.append(self._text[done : self._tokens[at].start()])
                pieces.append(f"enum {_MAP_ENTRY_MARK} {{ PEGEL_MAP_ENTRY = 0; }}")
                done = self._tokens[at + 4].end()
        return "".join([*pieces, self._text[done:]])


def declared_names(text: str) -> frozenset[str]:
    """The names of the fields and enum values in a .proto file, found without compiling it.

    They are equal for all ways to write a schema. So "key" and "value" are left out, which appear
    where the entry of a map is spelled out.
    """
    code = _COMMENT_OR_STRING.sub(" ", text)
    names = {name for before, name in _DECLARATION.findall(code) if before != "option"}
    return frozenset(names - {"key", "value"})


def bundled_source(name: str) -> str | None:
    """The text of one of Google's files that come with protoc, such as the features of editions."""
    package = find_spec("grpc_tools")
    if not _GOOGLE_FILE.fullmatch(name) or package is None or package.origin is None:
        return None
    path = Path(package.origin).with_name("_proto") / name
    return path.read_text(encoding="utf-8") if os.path.isfile(path) else None


def _restore_map_entries(messages: Iterable[DescriptorProto]) -> None:
    for message in messages:
        if [enum.name for enum in message.enum_type] == [_MAP_ENTRY_MARK]:
            del message.enum_type[:]
            message.options.map_entry = True
        _restore_map_entries(message.nested_type)


def _run(folder: str) -> None:
    arguments = [
        f"--proto_path={FILE_NAME}=text",  # this one file, and no folder
        "--descriptor_set_in=imported",
        "--descriptor_set_out=compiled",
        FILE_NAME,
    ]
    # A file, because a schema can have a mistake in every other byte.
    with Path(folder, "errors").open("w+", errors="replace") as errors:
        status = subprocess.call(
            [sys.executable, "-P", "-c", _PROGRAM, *arguments],
            cwd=folder,
            stdin=subprocess.DEVNULL,
            stdout=errors,
            stderr=errors,
        )
        errors.seek(0)
        output = errors.read(100_000)
    if status < 0:
        raise SchemaTooLargeError(
            f"protoc cannot compile the schema in {PROTOC_SECONDS_MAX} seconds and "
            f"{PROTOC_BYTES_MAX >> 20} MiB: split it into several files"
        )
    if status == 0:
        return
    mistakes = [
        f"line {line}, column {column}: {text:.300}" if line else f"{text:.300}"
        for line, column, text in re.findall(
            r"^(?:text|<schema>):(?:(\d+):(\d+):)? (.*)", output, re.M
        )
        if not text.startswith("warning:")
    ]
    if not mistakes and "Traceback" in output:
        raise OSError(f"protoc cannot be started: {output[-500:]}")
    raise InvalidSchemaError(" ".join(mistakes[:_ERRORS_MAX]) or f"protoc says: {output:.500}")
