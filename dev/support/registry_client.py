"""Plain HTTP requests to a schema registry, and schemas to send."""

from __future__ import annotations

import json
import ssl
import urllib.error
import urllib.request
from base64 import b64encode
from collections.abc import Mapping
from typing import Any, NamedTuple


class Response(NamedTuple):
    status: int
    body: Any


def record(name: str, *fields: str, **defaults: int) -> str:
    """An Avro record of ints, spelled as the registry stores it."""
    listed: list[dict[str, object]] = [{"name": field, "type": "int"} for field in fields]
    listed += [{"name": field, "type": "int", "default": n} for field, n in defaults.items()]
    return json.dumps({"type": "record", "name": name, "fields": listed}, separators=(",", ":"))


class RegistryClient:
    """``login`` is ``user:password``. Calls raise OSError or HTTPException without a response."""

    def __init__(
        self, url: str, *, login: str = "", tls: ssl.SSLContext | None = None, timeout: float = 180
    ) -> None:
        self._url, self._timeout = url, timeout
        self._headers = {"content-type": "application/vnd.schemaregistry.v1+json"}
        if login:
            self._headers["authorization"] = f"Basic {b64encode(login.encode()).decode()}"
        self._opener = urllib.request.build_opener(
            urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=tls)
        )

    def ask(
        self, line: str, body: object = None, headers: Mapping[str, str] | None = None
    ) -> Response:
        """``line`` is like "GET /subjects". A body is sent as JSON, unless it is bytes."""
        method, path = line.split(" ", 1)
        data = body if body is None or isinstance(body, bytes) else json.dumps(body).encode()
        request = urllib.request.Request(
            self._url + path, data, {**self._headers, **(headers or {})}, method=method
        )
        try:
            response = self._opener.open(request, timeout=self._timeout)
        except urllib.error.HTTPError as error:
            response = error
        with response:
            text = response.read().decode()
            is_json = text and "json" in response.headers["content-type"]
            return Response(response.status, json.loads(text) if is_json else text)

    def ok(self, line: str, body: object = None) -> Any:
        response = self.ask(line, body)
        assert response.status == 200, f"{line}: {response}"
        return response.body

    def error(self, line: str, body: object = None) -> int:
        """The error code of a refusal."""
        response = self.ask(line, body)
        assert response.status != 200, f"{line}: {response}"
        assert str(response.body["error_code"]).startswith(str(response.status))
        return int(response.body["error_code"])

    def register(self, subject: str, schema: str, **fields: object) -> int:
        """Returns the id."""
        return int(
            self.ok(f"POST /subjects/{subject}/versions", {"schema": schema, **fields})["id"]
        )
