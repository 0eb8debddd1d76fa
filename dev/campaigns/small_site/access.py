"""Clients that a node turns away because of their login, their rights or their quotas."""

from __future__ import annotations

import pegel
from dev.campaigns.small_site.refusals import PLAIN, Refusal, batch, frame_of, request
from pegel.protocol.codec import decode_response
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.create_topics import (
    CreatableTopic,
    CreateTopicsRequest,
    CreateTopicsResponse,
)
from pegel.protocol.messages.sasl_authenticate import (
    SaslAuthenticateRequest,
    SaslAuthenticateResponse,
)
from pegel.protocol.messages.sasl_handshake import SaslHandshakeRequest, SaslHandshakeResponse

# Clients of the listener without SASL may do everything, as they may by default.
SETTINGS = {
    "sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-256",
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "super.users": "User:ANONYMOUS",
}
_PASSWORD = "small-site"
_LOGIN_BYTES = 500_000  # just below sasl.server.max.receive.size
_SASL_VERSION, _CREATE_VERSION = 1, 7


async def prepare(client: pegel.AsyncClient) -> None:
    """Add a user without rights, and one with tiny quotas."""
    for user in ("guest", "greedy"):
        await client.admin.set_user(user, _PASSWORD)
    await client.admin.allow("greedy", "write", topic=PLAIN)
    await client.admin.allow("greedy", "create", cluster=True)
    limits = {"producer_byte_rate": 1000, "controller_mutation_rate": 0.001}
    await client.admin.set_quota(limits, user="greedy")


def _handshake(mechanism: str) -> bytes:
    return frame_of(SaslHandshakeRequest(mechanism=mechanism), _SASL_VERSION)


def _password(user: str, password: str) -> bytes:
    token = f"\0{user}\0{password}".encode()
    return frame_of(SaslAuthenticateRequest(auth_bytes=token), _SASL_VERSION)


def _creation(topic: str) -> bytes:
    wanted = CreatableTopic(name=topic, num_partitions=5, replication_factor=1)
    return frame_of(CreateTopicsRequest(topics=[wanted]), _CREATE_VERSION)


def _handshake_error(body: memoryview) -> int:
    return decode_response(SaslHandshakeResponse, _SASL_VERSION, body).error_code


def _login_error(body: memoryview) -> int:
    return decode_response(SaslAuthenticateResponse, _SASL_VERSION, body).error_code


def _creation_error(body: memoryview) -> int:
    return decode_response(CreateTopicsResponse, _CREATE_VERSION, body).topics[0].error_code


async def use_up_quota(port: int) -> None:
    """The first creation is allowed, and leaves its user in debt for more than an hour."""
    await Refusal(_creation("allowed"), ErrorCode.NONE, _login("greedy"), _creation_error).send(
        port
    )


def _login(user: str) -> tuple[bytes, bytes]:
    return _handshake("PLAIN"), _password(user, _PASSWORD)


def refusals() -> dict[str, Refusal]:
    """These are for a listener with SASL."""
    code, failed = ErrorCode, ErrorCode.SASL_AUTHENTICATION_FAILED
    plain, scram = (_handshake("PLAIN"),), (_handshake("SCRAM-SHA-256"),)
    guest, greedy = _login("guest"), _login("greedy")
    long = "x" * _LOGIN_BYTES
    in_transaction = batch(producer_id=9, producer_epoch=0, base_sequence=0, transactional=True)
    return {
        "no login": Refusal(request(batch(_LOGIN_BYTES)), None),
        "unknown mechanism": Refusal(
            _handshake("GSSAPI"), code.UNSUPPORTED_SASL_MECHANISM, (), _handshake_error
        ),
        "password too long": Refusal(_password("guest", long), failed, plain, _login_error),
        "wrong password": Refusal(_password("guest", "wrong"), failed, plain, _login_error),
        "unknown user": Refusal(_password("nobody", _PASSWORD), failed, plain, _login_error),
        "malformed SCRAM": Refusal(_password("guest", "wrong"), failed, scram, _login_error),
        "login too large": Refusal(_password("guest", 2 * long), None, plain),
        "no right to write": Refusal(request(batch()), code.TOPIC_AUTHORIZATION_FAILED, guest),
        "no right to write, with acks=0": Refusal(request(batch(), acks=0), None, guest),
        "no right to the transactional id": Refusal(
            request(in_transaction, transactional_id="theirs"),
            code.TRANSACTIONAL_ID_AUTHORIZATION_FAILED,
            guest,
        ),
        "no right to create": Refusal(
            _creation("refused"), code.TOPIC_AUTHORIZATION_FAILED, guest, _creation_error
        ),
        "over the byte quota": Refusal(request(batch()), code.THROTTLING_QUOTA_EXCEEDED, greedy),
        "over the mutation quota": Refusal(
            _creation("refused"), code.THROTTLING_QUOTA_EXCEEDED, greedy, _creation_error
        ),
    }
