"""A schema registry on loopback, with what Confluent's serializers and our readers need."""

from __future__ import annotations

import json
import re
import threading
import uuid
from collections.abc import Iterator
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler
from typing import Any
from urllib.parse import parse_qs, unquote, urlsplit

from pegel.runtime.networks.threaded_http import ThreadedHttpServer

_TEXT = 'syntax = "proto3";\n// the text of a compiled schema\n'


def guid(number: int) -> str:
    """An alternative identifier of a schema."""
    return str(uuid.uuid5(uuid.NAMESPACE_OID, str(number)))


def _kept(schema: dict[str, Any]) -> dict[str, Any]:
    names = ("schema", "schemaType", "references")
    given = {name: schema[name] for name in names if schema.get(name) is not None}
    return {"schemaType": "AVRO", "references": []} | given


class SchemaRegistry:
    """``compiles``: it returns Protobuf schemas in compiled form on request."""

    def __init__(self) -> None:
        self.url = ""
        self.compiles = True
        self.is_away = False
        self.fails_with: list[int] = []  # the statuses of the next responses
        self.soft_deleted: set[str] = set()  # subjects
        self.is_strict = False  # a subject takes one schema only
        self.redirects_to = ""
        self.proof = ""  # the header that every request must have
        self.asked: list[str] = []
        self.answers = threading.Event()  # while it is not set, requests wait
        self.answers.set()
        self._schemas: list[dict[str, Any]] = []
        self._subjects: dict[str, list[int]] = {}

    def register(self, subject: str, schema: dict[str, Any]) -> int:
        """Register a schema, and return its id, counted from 1."""
        kept = _kept(schema)
        if kept not in self._schemas:
            self._schemas.append(kept)
        number = self._schemas.index(kept) + 1
        versions = self._subjects.setdefault(subject, [])
        if number not in versions:
            versions.append(number)
        return number

    def _find(self, subject: str, schema: dict[str, Any]) -> int | None:
        numbers = self._subjects.get(subject, [])
        return next((n for n in numbers if self._schemas[n - 1] == _kept(schema)), None)

    def answer(self, method: str, url: str, body: bytes, proof: str) -> tuple[int, object]:
        parts = urlsplit(url)
        path, form = unquote(parts.path), parse_qs(parts.query).get("format", [""])[0]
        if self.fails_with:
            return self.fails_with.pop(0), {"error_code": 50001, "message": "try again"}
        if self.is_away:
            return 503, {"error_code": 50302, "message": "away"}
        if self.proof and proof != self.proof:
            return 401, {"error_code": 401, "message": "Unauthorized"}
        if path == "/subjects":
            return 200, list(self._subjects)
        if path == "/config":
            return 200, {"compatibilityLevel": "BACKWARD"}
        if (found := re.fullmatch(r"/subjects/(.+)/versions", path)) and method == "GET":
            if found[1] not in self._subjects:
                return 404, {"error_code": 40401, "message": "Subject not found."}
            return 200, list(range(1, len(self._subjects[found[1]]) + 1))
        if found := re.fullmatch(r"/subjects/(.+)/versions", path):
            if self.is_strict and self._find(found[1], json.loads(body)) is None:
                return 409, {
                    "error_code": 409,
                    "message": "The new schema is incompatible",
                }
            number = self.register(found[1], json.loads(body))
            return 200, {"id": number, "guid": guid(number)}
        if (found := re.fullmatch(r"/subjects/([^/]+)", path)) and method == "POST":
            number = self._find(found[1], json.loads(body))
            if number is None:
                return 404, {"error_code": 40403, "message": "Schema not found"}
            version = self._subjects[found[1]].index(number) + 1
            told = {"subject": found[1], "version": version, "id": number, "guid": guid(number)}
            return 200, self._told(number, "") | told
        if found := re.fullmatch(r"/subjects/(.+)/versions/(\d+|latest)", path):
            versions = self._subjects.get(found[1], [])
            if found[1] in self.soft_deleted and "deleted=true" not in parts.query:
                versions = []
            version = len(versions) if found[2] == "latest" else int(found[2])
            if 0 < version <= len(versions):
                number = versions[version - 1]
                place = {"subject": found[1], "version": version, "id": number}
                return 200, self._told(number, form) | place
            return 404, {"error_code": 40402, "message": "Version not found."}
        if found := re.fullmatch(r"/schemas/ids/(\d+)", path):
            if 0 < int(found[1]) <= len(self._schemas):
                return 200, self._told(int(found[1]), form)
            return 404, {"error_code": 40403, "message": "Schema not found"}
        if found := re.fullmatch(r"/schemas/guids/(.+)", path):
            for number in range(1, len(self._schemas) + 1):
                if guid(number) == found[1]:
                    return 200, self._told(number, form)
            return 404, {"error_code": 40403, "message": "Schema not found"}
        return 404, {"error_code": 404, "message": f"HTTP 404 Not Found: {path}"}

    def _told(self, number: int, form: str) -> dict[str, Any]:
        """For Avro, the type and an empty list of references are omitted."""
        kept = self._schemas[number - 1]
        found = {name: value for name, value in kept.items() if value not in ("AVRO", [])}
        if kept["schemaType"] == "PROTOBUF" and not (form == "serialized" and self.compiles):
            found["schema"] = _TEXT
        return found


@contextmanager
def schema_registry() -> Iterator[SchemaRegistry]:
    """Run it on a free port until the end of the block."""
    registry = SchemaRegistry()

    class Handler(BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            registry.asked.append(self.path)
            registry.answers.wait(20)
            sent = self.rfile.read(int(self.headers.get("Content-Length") or 0))
            proof = self.headers.get("Authorization") or ""
            status, told = registry.answer(self.command, self.path, sent, proof)
            body = json.dumps(told).encode()
            self.send_response(302 if registry.redirects_to else status)
            if registry.redirects_to:
                self.send_header("Location", registry.redirects_to)
            self.send_header("Content-Type", "application/vnd.schemaregistry.v1+json")
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)

        do_POST = do_GET

        def log_message(self, *_: object) -> None:
            pass

    server = ThreadedHttpServer(("127.0.0.1", 0), Handler)
    registry.url = f"http://127.0.0.1:{server.server_port}"
    thread = threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True)
    thread.start()
    try:
        yield registry
    finally:
        server.shutdown()
        server.server_close()
        thread.join()
