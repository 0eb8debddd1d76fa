"""A request whose meaning an old version cannot express is not sent."""

from __future__ import annotations

from collections.abc import Iterator

import pytest

from pegel.protocol.api_keys import APIS
from pegel.protocol.codec import encode_request
from pegel.protocol.messages import REQUESTS, RESPONSES
from pegel.protocol.messages.alter_partition_reassignments import AlterPartitionReassignmentsRequest
from pegel.protocol.non_ignorable import NON_IGNORABLE, UnsupportedFieldError
from pegel.protocol.schema import Field, StructType


def test_the_table_contains_fields_that_some_version_lacks() -> None:
    requests = {REQUESTS[key].__name__: REQUESTS[key] for key in APIS}
    for name, meant in NON_IGNORABLE.items():
        fields = {field.name: field for field in requests[name].fields}
        for field in meant:
            assert fields[field].versions[0] > requests[name].versions[0]


def test_only_fields_with_other_values_than_the_default_are_rejected() -> None:
    request = AlterPartitionReassignmentsRequest()
    assert encode_request(request, 0, 1, None)
    request.allow_replication_factor_change = False
    assert encode_request(request, 1, 1, None)
    with pytest.raises(UnsupportedFieldError, match="version 0 cannot carry allow_replication"):
        encode_request(request, 0, 1, None)


def _fields(struct: StructType) -> Iterator[Field]:
    for field in struct.fields:
        yield field
        if field.element is not None:
            yield from _fields(field.element)


def test_no_field_starts_after_the_newest_version_of_its_api() -> None:
    """It would never be sent."""
    for api in APIS.values():
        for struct in (REQUESTS[api.key], RESPONSES[api.key]):
            for field in _fields(struct):
                assert field.versions[0] <= api.max_version, (struct, field.name)
