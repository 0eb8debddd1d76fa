"""AlterClientQuotas (KIP-546): validates quotas as Kafka does and plans the records."""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping
from ipaddress import ip_address
from math import inf, isfinite

from pegel.protocol.errors import ErrorCode
from pegel.security.acl.hosts import canonical
from pegel_controller.config.kinds import INT_MAX, LONG_MAX
from pegel_controller.control.proposed_state import ProposedState
from pegel_controller.control.topics import TopicError
from pegel_controller.metadata.quotas import (
    CLIENT_ID,
    CONNECTION_CREATION_RATE,
    CONSUMER_BYTE_RATE,
    CONTROLLER_MUTATION_RATE,
    ENTITY_TYPES,
    IP,
    MAX_NAME_BYTES,
    PRODUCER_BYTE_RATE,
    REQUEST_PERCENTAGE,
    RESOURCE_QUOTA,
    USER,
    Entity,
    entity_of,
    kept,
    setting,
)
from pegel_controller.metadata.records import ConfigRecord, Record
from pegel_controller.rpc.quota_messages import AlterQuotasRequest, QuotaAlteration, QuotaResult

# One request may change at most this many limits. The changes are planned and applied as one Raft
# entry.
MAX_CHANGES = 1_000
TOO_MANY_CHANGES = f"More than {MAX_CHANGES:,} limits in a request: send several requests"

# The largest value of each limit. Only those without one may have fractions.
_OF_CLIENTS = {
    PRODUCER_BYTE_RATE: LONG_MAX,
    CONSUMER_BYTE_RATE: LONG_MAX,
    REQUEST_PERCENTAGE: inf,
    CONTROLLER_MUTATION_RATE: inf,
}
_OF_ADDRESSES = {CONNECTION_CREATION_RATE: INT_MAX}


def plan_quotas(
    proposed: ProposedState, request: AlterQuotasRequest
) -> tuple[list[Record], list[QuotaResult]]:
    """Return the records and one result per entity.

    For each entity, either all changes are made or none.
    """
    alterations = request.alterations
    if sum(len(a.limits) for a in alterations) > MAX_CHANGES:
        code = ErrorCode.INVALID_REQUEST
        return [], [QuotaResult(a.entity, code, TOO_MANY_CHANGES) for a in alterations]
    now = kept(proposed.image)
    named = Counter(frozenset(a.entity) for a in alterations)
    records: list[Record] = []
    results: dict[frozenset[tuple[str, str | None]], QuotaResult] = {}
    for alteration in alterations:
        parts = frozenset(alteration.entity)
        try:
            if named[parts] > 1:
                raise _refused("The request names this entity twice.")
            made = _plan(now, alteration)
        except TopicError as error:
            results[parts] = QuotaResult(alteration.entity, error.code, error.message)
        else:
            results[parts] = QuotaResult(alteration.entity)
            records += made
    return [] if request.validate_only else records, list(results.values())


def _refused(message: str) -> TopicError:
    return TopicError(ErrorCode.INVALID_REQUEST, message)


def _plan(now: Mapping[str, str], alteration: QuotaAlteration) -> list[Record]:
    entity = _checked(alteration.entity)
    allowed = _OF_ADDRESSES if entity[0][0] == IP else _OF_CLIENTS
    records: list[Record] = []
    for key, times in Counter(key for key, _ in alteration.limits).items():
        if times > 1:
            raise _refused(f"Duplicate quota key {key}")
    for key, rate in alteration.limits:
        value = None
        if rate is not None:
            if key not in allowed:
                raise _refused(f"Invalid configuration key {key}")
            _check(key, rate, allowed[key])
            value = repr(rate)
        name = setting(entity, key)
        if now.get(name) != value:
            records.append(ConfigRecord(RESOURCE_QUOTA, "", name, value))
    return records


def _check(key: str, rate: float, most: float) -> None:
    if not isfinite(rate):
        raise _refused(f"Quota {key} must be a finite number")
    if rate <= 0:
        raise _refused(f"Quota {key} must be greater than 0")
    if rate > most:
        raise _refused(f"{key} must be at most {most}.")
    if most < inf and rate % 1 > 1e-6:
        raise _refused(f"{key} must be a whole number.")


def _checked(parts: tuple[tuple[str, str | None], ...]) -> Entity:
    names = dict(parts)
    if not names:
        raise _refused("A quota needs a user, a client id or an address")
    if len(names) < len(parts):
        raise _refused("The entity names a type more than once")
    for kind, name in parts:
        if kind not in ENTITY_TYPES:
            raise _refused(f"Quotas are for the types user, client-id and ip, not {kind}")
        if name == "":
            raise _refused(f"The {kind} is empty")
        if name is not None and len(name.encode()) > MAX_NAME_BYTES:
            raise _refused(f"The {kind} is longer than {MAX_NAME_BYTES:,} bytes")
    if IP in names:
        if USER in names or CLIENT_ID in names:
            raise _refused("A quota for an address cannot name a user or a client id as well")
        address = names[IP]
        if address is not None:
            names[IP] = _address(address)
    return entity_of(names)


def _address(text: str) -> str:
    """Return the address in the form that brokers use.

    Host names are refused, because a host's address can change.
    """
    try:
        ip_address(text)
    except ValueError:
        raise _refused(f"{text} is not a valid IP address.") from None
    return canonical(text)
