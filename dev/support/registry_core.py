"""The schema registry's decisions on a state in memory, and records as Confluent writes them."""

from __future__ import annotations

import json
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from typing import Any

from dev.support.registry_client import RegistryClient
from pegel_addons.registry.server.core import decisions
from pegel_addons.registry.server.core.decisions import Policy, Proposal
from pegel_addons.registry.server.core.inquiry import examine
from pegel_addons.registry.server.core.model import Schema
from pegel_addons.registry.server.core.records import Record, decode
from pegel_addons.registry.server.core.state import State
from pegel_addons.registry.server.embedded import embedded_registry
from pegel_addons.registry.server.examiner import CachingParser

_POLICY = Policy(level="NONE")


def replay(records: Iterable[Record]) -> State:
    state = State()
    for key, value in records:
        if (change := decode(key, value)) is not None:
            state.apply(change)
    return state


@contextmanager
def serving(records: Iterable[Record]) -> Iterator[RegistryClient]:
    """A registry that has read these records."""
    with embedded_registry(state=replay(records)) as url:
        yield RegistryClient(url)


def confluents(subject: str, version: int, schema_id: int, text: str, **more: object) -> Record:
    key = f'{{"keytype":"SCHEMA","subject":"{subject}","version":{version},"magic":1}}'
    value = {"subject": subject, "version": version, "id": schema_id, "schema": text}
    return Record(key.encode(), json.dumps(value | {"deleted": False} | more).encode())


def setting(keytype: str, subject: str | None, **value: Any) -> Record:
    key = {"keytype": keytype, "subject": subject, "magic": 0}
    return Record(json.dumps(key, separators=(",", ":")).encode(), json.dumps(value).encode())


class Subjects:
    """A registry without HTTP that checks neither compatibility nor defaults."""

    def __init__(self) -> None:
        self._state = replay([setting("CONFIG", None, validateNewSchemas=False)])
        self._parser = CachingParser()

    def register(self, subject: str, schema: Schema, *, normalize: bool = False) -> int:
        """Returns the id. Raises RegistryError."""
        proposal = Proposal(subject, schema, normalize)
        inquiry = decisions.inquiry_to_register(self._state, proposal, _POLICY)
        finding = examine(inquiry, self._parser)
        decision = decisions.register(self._state, proposal, finding, _POLICY)
        for change in decision.changes:
            self._state.apply(change)
        return decision.result.id
