"""The fixture for other languages: start a test, inject faults and end it over HTTP.

``POST /tests`` starts a test and returns its ``bootstrap``; ``POST /tests/1/kill`` is a call, with
its arguments as JSON; ``DELETE /tests/1/faults/2`` ends a fault, ``DELETE /tests/1`` the test.
"""

from __future__ import annotations

import json
import threading
from http import HTTPStatus
from http.server import BaseHTTPRequestHandler
from typing import Any

from pegel.errors import PegelError
from pegel.runtime.networks.free_ports import HOST
from pegel.runtime.networks.threaded_http import ThreadedHttpServer
from pegel.testing.suite.faults import Fault
from pegel.testing.suite.kafka import Kafka, Snapshot
from pegel.testing.suite.remote.calls import CallError, call
from pegel.testing.suite.session import FaultUnavailableError, Session
from pegel.testing.suite.shared_cluster.home import ClusterSpec, SharedClusterError

_BODY_MAX = 16 * 1024 * 1024


class Tests:
    """The running tests. Each is a separate user of the cluster, so many can run at once."""

    def __init__(self, wanted: ClusterSpec, bootstrap: str = "") -> None:
        self._wanted, self._bootstrap = wanted, bootstrap
        self._lock = threading.Lock()
        self._begun = 0
        self._running: dict[str, tuple[Session, Kafka, list[Fault]]] = {}
        # Keeps the cluster running between two tests.
        self._first = Session(wanted, bootstrap)
        self._snapshots: dict[int, Snapshot] = {}  # shared by all tests

    def begin(self) -> dict[str, Any]:
        session = Session(self._wanted, self._bootstrap, background=self._first)
        kafka = Kafka(session)
        with self._lock:
            self._begun += 1
            name = str(self._begun)
            self._running[name] = session, kafka, []
        return {"test": name, "bootstrap": kafka.bootstrap}

    def call(self, test: str, name: str, arguments: dict[str, Any]) -> dict[str, Any]:
        _, kafka, faults = self._found(test)
        if "snapshot" in arguments:
            arguments |= {"snapshot": self._snapshot(arguments["snapshot"])}
        found = call(kafka, name, arguments)
        if isinstance(found, Snapshot):
            with self._lock:
                number = max(self._snapshots, default=0) + 1
                self._snapshots[number] = found
            return {"snapshot": number}
        if isinstance(found, Fault):
            faults.append(found)
            return {"fault": len(faults), "text": found.text}
        return {"result": found}

    def _snapshot(self, number: object) -> Snapshot:
        if not isinstance(number, int) or number not in self._snapshots:
            raise CallError(f"there is no snapshot {number}")
        return self._snapshots[number]

    def heal(self, test: str, number: str) -> dict[str, Any]:
        _, _, faults = self._found(test)
        if not number.isdecimal() or not 0 < int(number) <= len(faults):
            raise CallError(f"test {test} has no fault {number}")
        faults[int(number) - 1].heal()
        return {"result": None}

    def end(self, test: str) -> dict[str, Any]:
        session, kafka, _ = self._found(test)
        with self._lock:
            self._running.pop(test, None)
        kafka.close()
        session.close()
        return {"result": None}

    def close(self) -> None:
        for test in list(self._running):
            self.end(test)
        self._snapshots.clear()
        self._first.close()

    def _found(self, test: str) -> tuple[Session, Kafka, list[Fault]]:
        found = self._running.get(test)
        if found is None:
            raise CallError(f"no test {test} is running")
        return found


class _Handler(BaseHTTPRequestHandler):
    """One request; errors are ``{"error": …}`` with a status that says whose fault it is."""

    protocol_version = "HTTP/1.1"
    server: _Server

    def _answer(self) -> None:
        try:
            status, found = HTTPStatus.OK, self._do()
        except (CallError, FaultUnavailableError, ValueError, TypeError, AttributeError) as error:
            status, found = HTTPStatus.BAD_REQUEST, {"error": str(error)}
        except (PegelError, SharedClusterError, TimeoutError) as error:
            text = str(error) or "the call timed out"
            status, found = HTTPStatus.INTERNAL_SERVER_ERROR, {"error": text}
        body = json.dumps(found).encode()
        self.send_response(status)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    do_GET = do_POST = do_DELETE = _answer  # noqa: N815

    def _do(self) -> dict[str, Any]:
        size = int(self.headers.get("Content-Length") or 0)
        if not 0 <= size <= _BODY_MAX:
            self.close_connection = True
            raise CallError(f"the body is too large: {size} bytes")
        body = self.rfile.read(size)
        if self.headers.get("Origin"):  # web pages in a browser must not use this
            raise CallError("not for browsers")
        try:
            arguments = json.loads(body) if body else {}
        except ValueError as error:
            raise CallError(f"the arguments must be a JSON object: {error}") from None
        if not isinstance(arguments, dict):
            raise CallError("the arguments must be a JSON object")
        tests = self.server.tests
        match self.command, *self.path.strip("/").split("/"):
            case "POST", "tests":
                return tests.begin()
            case "POST", "tests", test, name:
                return tests.call(test, name, arguments)
            case "DELETE", "tests", test, "faults", number:
                return tests.heal(test, number)
            case "DELETE", "tests", test:
                return tests.end(test)
        raise CallError(
            f"there is no {self.command} {self.path}: calls are POST /tests/NUMBER/CALL, with "
            "their arguments as a JSON object"
        )

    def log_message(self, *_: Any, **__: Any) -> None:
        """Requests are not logged: they are the test's own business."""


class _Server(ThreadedHttpServer):
    daemon_threads = True

    def __init__(self, port: int, tests: Tests) -> None:
        super().__init__((HOST, port), _Handler)
        self.tests = tests


def serve(tests: Tests, port: int) -> ThreadedHttpServer:
    """Serve in a thread until ``shutdown``; port 0 picks a free one. Raises OSError."""
    server = _Server(port, tests)
    threading.Thread(target=server.serve_forever, name="pegel-testing", daemon=True).start()
    return server
