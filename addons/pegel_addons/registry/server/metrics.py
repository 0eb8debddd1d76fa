"""The registry's metrics."""

from __future__ import annotations

from collections.abc import Iterator

from pegel.metrics import Catalogue, Reading
from pegel.metrics.histogram import SECONDS
from pegel_addons.registry.server.rest.api import RestApi
from pegel_addons.registry.server.storage.topic_store import TopicStore

REGISTRY = Catalogue("pegel_registry_")

REGISTRY.begin("schema registry")
_subjects = REGISTRY.gauge("subjects", "Subjects, including soft-deleted ones.")
_versions = REGISTRY.gauge("versions", "Versions of all subjects, including soft-deleted ones.")
_size = REGISTRY.gauge(
    "schema_bytes", "Size of the schemas of all versions, including soft-deleted ones."
)
_highest_id = REGISTRY.gauge("highest_id", "The highest id that was ever given out.")
_current = REGISTRY.gauge("caught_up", "1 if the last attempt to read the topic succeeded.")
_responses = REGISTRY.counter("responses_total", "Responses of the REST API.", "route", "status")
_durations = REGISTRY.histogram("request_seconds", "Time until a response.", SECONDS, "method")
_retries = REGISTRY.counter(
    "write_retries_total",
    "Failed attempts to write, mostly because another instance of the registry wrote first.",
)
_unreadable = REGISTRY.counter(
    "unreadable_records_total", "Records of the topic that were skipped as malformed."
)


def readings(store: TopicStore, api: RestApi) -> Iterator[Reading]:
    state = store.state
    yield _subjects, [((), state.subject_count)]
    yield _versions, [((), state.version_count)]
    yield _size, [((), state.text_size)]
    yield _highest_id, [((), state.highest_id)]
    yield _current, [((), int(store.is_current))]
    yield _responses, sorted(api.responses.items())
    yield _durations, [((method,), api.durations[method]) for method in sorted(api.durations)]
    yield _retries, [((), store.retries)]
    yield _unreadable, [((), store.unreadable)]
