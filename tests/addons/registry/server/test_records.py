"""The topic's format: taking over from Confluent's registry, and surviving compaction."""

from __future__ import annotations

import json
import random
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from typing import Any

import pytest

from dev.support.registry_client import record
from dev.support.registry_core import confluents, replay
from dev.support.tiers import quick_first
from pegel_addons.registry.server.core import decisions
from pegel_addons.registry.server.core.decisions import Decision, Policy, Proposal
from pegel_addons.registry.server.core.errors import Code, RegistryError
from pegel_addons.registry.server.core.inquiry import examine
from pegel_addons.registry.server.core.model import ConfigSet, ModeSet, Schema, Version
from pegel_addons.registry.server.core.records import (
    NOOP,
    Record,
    UnreadableRecordError,
    encode,
)
from pegel_addons.registry.server.core.state import State
from pegel_addons.registry.server.examiner import CachingParser

PARSER, POLICY = CachingParser(), Policy(level="NONE")
ONE = record("R", "a")


def register(state: State, subject: str, text: str, **chosen: Any) -> Decision[Version]:
    proposal = Proposal(subject, Schema("AVRO", text), **chosen)
    finding = examine(decisions.inquiry_to_register(state, proposal, POLICY), PARSER)
    return decisions.register(state, proposal, finding, POLICY)


def test_keys_have_confluents_bytes() -> None:
    (version,) = register(State(), "größe", ONE).changes
    assert encode(version).key == confluents("größe", 1, 1, ONE).key
    assert encode(ConfigSet(None, {"compatibilityLevel": "FULL"})) == (
        b'{"keytype":"CONFIG","subject":null,"magic":0}',
        b'{"compatibilityLevel":"FULL"}',
    )
    assert encode(ModeSet("s", None)) == (b'{"keytype":"MODE","subject":"s","magic":0}', None)
    assert NOOP == (b'{"keytype":"NOOP","magic":0}', None)


def test_a_topic_of_confluents_registry_is_taken_over() -> None:
    metadata = {"properties": {"owner": "billing"}}
    state = replay(
        [
            NOOP,
            confluents("s", 1, 5, json.dumps(json.loads(ONE)), metadata=metadata, offset=1, ts=2),
            confluents("gone", 1, 6, record("Gone")),
            confluents(":.other:s", 1, 5, record("OfAnotherContext")),
            Record(
                b'{"keytype":"DELETE_SUBJECT","subject":"gone","magic":0}',
                b'{"subject":"gone","version":1}',
            ),
            Record(
                b'{"keytype":"CONFIG","subject":"s","magic":0}',
                b'{"subject":"s","compatibilityLevel":"FULL","alias":null}',
            ),
            Record(b'{"keytype":"CONTEXT","tenant":"default","magic":0}', b"{}"),
        ]
    )
    assert (state.subjects(), state.subjects(deleted=True)) == (["s"], ["gone", "s"])
    assert state.config("s") == {"compatibilityLevel": "FULL"}
    known = register(state, "s", ONE)
    assert (known.result.id, known.changes) == (5, ()), "although it is spelled differently"
    assert register(state, "t", record("New")).result.id == 7
    (deleted,) = decisions.delete_version(state, "s", 1, permanent=False).changes
    rewritten = json.loads(encode(deleted).value or b"")
    assert (rewritten["metadata"], rewritten["deleted"]) == (metadata, True)


def test_rules_of_another_registry_are_not_dropped_by_a_new_version() -> None:
    state = replay([confluents("s", 1, 1, ONE, ruleSet={"domainRules": [{"type": "ENCRYPT"}]})])
    with pytest.raises(RegistryError) as refused:
        register(state, "s", record("R", "a", b=0))
    assert refused.value.code == Code.INVALID_RULE_SET


@pytest.mark.parametrize("seed", quick_first(range(3), quick=1))
def test_damaged_records_are_read_or_refused(seed: int) -> None:
    rng = random.Random(seed)
    whole = confluents("s", 1, 1, ONE, references=[{"name": "n", "subject": "t", "version": 1}])
    refused = 0
    for _ in range(300):
        parts = [json.loads(part or b"") for part in whole]
        part = rng.choice(parts)
        part[rng.choice([*part, "md5", "guid"])] = rng.choice([None, 1, "", "x", [], [1], {"a": 1}])
        key, value = (json.dumps(part).encode()[: rng.choice([999, 999, 20])] for part in parts)
        try:
            replay([Record(key, value)]).subjects()
        except UnreadableRecordError:
            refused += 1
    assert 0 < refused < 300


def random_request(rng: random.Random) -> Callable[[State], Decision[Any]]:
    subject, text = rng.choice("abc"), record(f"R{rng.randrange(12)}")
    permanent, number = rng.random() < 0.6, rng.randint(1, 4)
    mode = rng.choice(["IMPORT", "READWRITE", "READWRITE"])
    return rng.choice(
        [
            partial(register, subject=subject, text=text),
            partial(register, subject=subject, text=text, id=rng.randint(1, 20)),
            partial(decisions.delete_version, subject=subject, number=number, permanent=permanent),
            partial(decisions.delete_subject, subject=subject, permanent=permanent),
            partial(decisions.update_config, subject=subject, given={"normalize": permanent}),
            partial(decisions.set_mode, subject=subject, mode=mode, force=True),
        ]
    )


def contents(state: State) -> object:
    versions = [state.versions(subject, deleted=True) for subject in state.subjects(deleted=True)]
    return versions, state.highest_id, state.retired, state.configs, state.modes, state.text_size


@pytest.mark.parametrize("seed", quick_first(range(10), quick=1))
def test_compaction_changes_nothing_and_an_id_keeps_its_schema(seed: int) -> None:
    rng = random.Random(seed)
    state, compacted, meanings = State(), dict[bytes, bytes](), dict[int, Schema]()
    for _ in range(300):
        with suppress(RegistryError):
            for change in random_request(rng)(state).changes:
                if isinstance(change, Version):
                    assert meanings.setdefault(change.id, change.schema) == change.schema
                state.apply(change)
                key, value = encode(change)
                compacted.pop(key, None)
                if value is not None:
                    compacted[key] = value
        restarted = replay(Record(*each) for each in compacted.items())
        assert contents(restarted) == contents(state)
        state = rng.choice([state, restarted])
    assert state.retired
