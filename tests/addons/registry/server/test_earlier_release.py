"""A topic that 0.2.0 has written, with the responses that 0.2.0 gave for it.

It has all three formats, references, deletions, an import, records of Confluent's registry, and
versions that 0.2.0 told apart although they are the same schema.
"""

from __future__ import annotations

import json
from pathlib import Path

import pytest

from dev.support.registry_core import replay, serving
from pegel_addons.registry.server.core.records import Record, decode, encode
from pegel_addons.registry.server.examiner import CachingParser

RECORDED = json.loads(Path(__file__).with_name("topic_of_0_2_0.json").read_text(encoding="utf-8"))
RECORDS = [Record(key.encode(), value and value.encode()) for key, value in RECORDED["records"]]

pytestmark = [pytest.mark.process, pytest.mark.ci]


@pytest.mark.parametrize("compacted", [False, True])
def test_subjects_ids_and_guids_are_unchanged(compacted):
    last = {record.key: record for record in RECORDS}
    kept = [each for each in RECORDS if each is last[each.key] and each.value is not None]
    with serving(kept if compacted else RECORDS) as api:
        for each in RECORDED["exchanges"]:
            line, body = each["request"], each["body"]
            assert api.ok(line, body) == each["response"], line
            if body is not None:
                assert api.ok(f"{line}/versions", body) == each["response"], line


def test_records_are_written_with_the_same_bytes():
    changes = [(record, decode(*record)) for record in RECORDS[2:]]  # after Confluent's own
    assert all(encode(change) == record for record, change in changes if change is not None)
    assert replay(RECORDS).unrecorded == {}


def test_schemas_are_stored_with_the_same_text():
    """A copy of 0.2.0 beside this one finds a schema only by that text."""
    state, parser = replay(RECORDS), CachingParser()
    sent = [each for each in RECORDED["exchanges"] if each["body"] is not None]
    for each in sent:
        stored = state.with_id(each["response"]["id"])[0]
        if stored.foreign is None:
            schema = stored.schema._replace(text=each["body"]["schema"])
            parsed = parser.parse(schema, state.referenced_by([schema]))
            normalizes = state.config(stored.subject).get("normalize")
            assert (parsed.normalized_text if normalizes else parsed.text) == stored.schema.text
    assert len(sent) == 15
