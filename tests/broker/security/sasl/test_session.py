"""Whom a connection belongs to and for how long, with tokens that are just names."""

from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from pegel.protocol.api_keys import ApiKey
from pegel.protocol.errors import ErrorCode
from pegel_broker.config.principal import ANONYMOUS
from pegel_broker.security.errors import CloseConnectionError
from pegel_broker.security.sasl.bearer import MAX_MESSAGE_BYTES, OAUTHBEARER
from pegel_broker.security.sasl.session import LoginCounters, SaslServer, SaslSession, token_of
from pegel_broker.security.sasl.tokens import VerifiedToken

NOW, MECHANISMS = 100, [OAUTHBEARER, "PLAIN"]


def new_session(lifetime: float = 0) -> tuple[SaslSession, LoginCounters]:
    async def prove(text: str) -> VerifiedToken:
        return VerifiedToken(text.replace("+", ","), lifetime=60)

    issuer = SimpleNamespace(prove=prove)
    server = SaslServer(
        Mock(), MECHANISMS, lambda: NOW, failure_delay=0, lifetime=lifetime, issuer=issuer
    )
    return SaslSession(server, "127.0.0.1:1"), server.counters


def message(token: str, acts_as: str = "") -> bytes:
    return f"n,a={acts_as},\x01auth=Bearer {token}\x01\x01".encode()


async def log_in(session: SaslSession, sent: bytes):
    assert session.shake(OAUTHBEARER, 1).mechanisms == MECHANISMS
    return await session.authenticate(token_of(sent))


def may_send(session: SaslSession, api: ApiKey, now: float = NOW) -> bool:
    try:
        session.check_allowed(api, now)
    except CloseConnectionError:
        return False
    return True


@pytest.mark.parametrize(("limit", "seconds"), [(0, 60), (90, 60), (20, 20)])
async def test_a_session_ends_with_its_token_or_at_the_listeners_limit(limit, seconds):
    session, counters = new_session(limit)
    assert not may_send(session, ApiKey.FETCH)
    for _ in range(2):
        response = await log_in(session, message("a+b=c", acts_as="a=2Cb=3Dc"))
        assert (response.error_code, response.auth_bytes, response.session_lifetime_ms) == (
            0,
            b"",
            1000 * seconds,
        )
    assert (session.principal, session.outdated, counters) == (
        "User:a,b=c",
        False,
        LoginCounters(successful=2),
    )
    assert may_send(session, ApiKey.FETCH, NOW + seconds - 1)
    assert not may_send(session, ApiKey.FETCH, NOW + seconds)
    assert may_send(session, ApiKey.SASL_HANDSHAKE, NOW + seconds)


@pytest.mark.parametrize(
    "sent",
    [
        pytest.param(message("alice", acts_as="bob"), id="another user"),
        pytest.param(message("__broker"), id="a reserved name"),
        pytest.param(message("a" * (MAX_MESSAGE_BYTES + 1 - len(message("")))), id="too long"),
        pytest.param(b"", id="no token"),
    ],
)
async def test_a_refused_connection_may_send_nothing_more(sent):
    session, counters = new_session()
    assert (await log_in(session, sent)).error_code == ErrorCode.SASL_AUTHENTICATION_FAILED
    assert (session.principal, counters) == (ANONYMOUS, LoginCounters(failed=1))
    assert not may_send(session, ApiKey.SASL_HANDSHAKE)


async def test_a_connection_keeps_its_user_and_its_mechanism():
    session, counters = new_session()
    await log_in(session, message("alice"))
    response = session.shake("PLAIN", 1)
    assert (response.error_code, response.mechanisms) == (
        ErrorCode.UNSUPPORTED_SASL_MECHANISM,
        MECHANISMS,
    )
    assert (
        await log_in(session, message("bob"))
    ).error_code == ErrorCode.SASL_AUTHENTICATION_FAILED
    assert (session.user, counters.failed) == ("alice", 2)
    assert not may_send(session, ApiKey.FETCH)


@pytest.mark.parametrize("is_logged_in", [False, True])
async def test_a_second_handshake_ends_only_a_connection_without_a_user(is_logged_in):
    session, _ = new_session()
    if is_logged_in:
        await log_in(session, message("alice"))
    session.shake(OAUTHBEARER, 1)
    response = session.shake(OAUTHBEARER, 1)
    assert (response.error_code, response.mechanisms) == (ErrorCode.ILLEGAL_SASL_STATE, MECHANISMS)
    assert may_send(session, ApiKey.API_VERSIONS) == is_logged_in
