"""Clients that register and delete schemas through randomly chosen copies."""

from __future__ import annotations

import itertools
import random
import threading
from collections.abc import Sequence
from http.client import HTTPException
from typing import Any

from dev.campaigns.addons.registry.failover.history import Entry, History
from dev.support.registry_client import RegistryClient, record

# Few, so that copies compete for the same version numbers, and so for the same keys.
_SHARED_SUBJECTS = ("a", "b", "c")
# Seconds. Longer than most pauses, so that the responses of a copy that wakes up are judged too.
_TIMEOUT = 15.0


def stored_in(url: str) -> set[Entry]:
    return set(map(_entry, RegistryClient(url).ok("GET /schemas?deleted=true")))


def _entry(document: dict[str, Any]) -> Entry:
    return Entry(*(document[name] for name in Entry._fields))


class Client:
    def __init__(
        self, name: str, urls: Sequence[str], history: History, rng: random.Random
    ) -> None:
        self._copies = [RegistryClient(url, timeout=_TIMEOUT) for url in urls]
        self._history, self._rng = history, rng
        self._names = (f"{name}_{number}" for number in itertools.count())

    def run(self, stopped: threading.Event) -> None:
        while not stopped.wait(self._rng.uniform(0, 0.05)):
            if self._rng.random() < 0.3:
                self.register_and_delete()
            else:
                # Now and then a schema that other clients send too.
                name = self._rng.choice([next(self._names), f"Common{self._rng.randrange(200)}"])
                self.register(self._rng.choice(_SHARED_SUBJECTS), record(name))

    def register(self, subject: str, schema: str) -> bool:
        document = self._ask(f"POST /subjects/{subject}/versions", {"schema": schema})
        if document is not None:
            self._history.acknowledged.append(_entry(document)._replace(schema=schema))
        return document is not None

    def register_and_delete(self) -> bool:
        """Leaves no record with the newest id, once the topic is compacted."""
        name = next(self._names)
        if not self.register(name, record(name)):
            return False
        self._history.deleting.add(name)
        for query in "", "?permanent=true":
            if self._ask(f"DELETE /subjects/{name}{query}") is None:
                return False
        self._history.deleted.add(name)
        return True

    def _ask(self, line: str, body: object = None) -> Any:
        """None if the outcome is unknown. Each request builds on those before, at any copy."""
        try:
            status, document = self._rng.choice(self._copies).ask(line, body)
        except (OSError, HTTPException):
            self._history.unanswered.append(line)
            return None
        if status == 200:
            return document
        if document["error_code"] in {50001, 50002}:
            self._history.unanswered.append(line)
        else:
            self._history.unexpected.append(f"{line}: {document}")
        return None
