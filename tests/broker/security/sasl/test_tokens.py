"""Bearer tokens: what they prove, and which keys are valid."""

from __future__ import annotations

import asyncio
import base64
import hmac
import json
import time
from typing import Any

import jwt
import pytest
from cryptography.hazmat.primitives.asymmetric import ed25519, rsa

from dev.support.identity import AUDIENCE, ISSUER, SigningKey, key_set
from pegel.runtime.clock import RealClock
from pegel.runtime.networks.web import WebError
from pegel_broker.security.sasl import issuer as issuer_module
from pegel_broker.security.sasl.bearer import BearerConversation
from pegel_broker.security.sasl.issuer import Issuer
from pegel_broker.security.sasl.sasl import AuthenticationFailedError
from pegel_broker.security.sasl.tokens import (
    KeySetError,
    TokenRefusedError,
    TokenRules,
    UnknownKeyError,
    prove,
    read_key_set,
)

KEY = SigningKey()
KEYS = read_key_set(key_set(SigningKey("other"), KEY))
RULES = TokenRules((AUDIENCE, "kafka"), ISSUER)


def test_a_valid_token_contains_the_principal_and_its_expiry() -> None:
    now = time.time()
    user, lifetime = prove(KEY.token("alice", exp=now + 600), KEYS, RULES, now)
    assert user == "alice"
    assert 629 < lifetime <= 630
    by_name = TokenRules((AUDIENCE,), ISSUER, user_claim="azp")
    assert prove(KEY.token(azp="billing"), KEYS, by_name, now).user == "billing"
    assert prove(KEY.token(aud=["x", "kafka"], scope=["a", "b"]), KEYS, RULES, now).user == "alice"


def test_a_token_for_another_service_is_accepted_only_if_that_is_asked_for() -> None:
    token, now = KEY.token(aud="another"), time.time()
    assert prove(token, KEYS, TokenRules(any_audience=True), now).user == "alice"
    for rules in (TokenRules(), TokenRules((AUDIENCE,), any_audience=True)):
        with pytest.raises(TokenRefusedError, match="not for"):
            prove(token, KEYS, rules, now)


@pytest.mark.parametrize(
    ("claims", "why"),
    [
        ({"lifetime": -31}, r"expired \d+ s ago"),
        ({"exp": None}, "exp is not a time"),
        ({"exp": "soon"}, "exp"),
        ({"exp": True}, "exp is not a time"),
        ({"iat": None}, "iat is not a time"),
        ({"exp": 10**400}, "exp is not a time"),
        ({"iat": -1}, "iat is not a time"),
        ({"nbf": "now"}, "nbf is not a time"),
        ({"iat": time.time() + 10_000}, "expires before it becomes valid"),
        ({"nbf": time.time() + 10_000}, "expires before it becomes valid"),
        ({"nbf": lambda: time.time() + 300}, "compare the clocks"),
        ({"aud": "another"}, "not for pegel, kafka"),
        ({"aud": None}, "no claim aud"),
        ({"iss": "http://another"}, "not issued by http://identity"),
        ({"iss": None}, "no claim iss"),
        ({"user": ""}, "contains no name"),
        ({"user": " \t"}, "contains no name"),
        ({"sub": 5}, "contains no name"),
        ({"sub": None}, "contains no name"),
        ({"user": "__broker"}, "reserved for brokers"),
        ({"scope": ["a", "a"]}, "not a list of scopes"),
        ({"scope": ["a", ""]}, "not a list of scopes"),
        ({"scope": [5]}, "not a list of scopes"),
        ({"scope": " "}, "not a list of scopes"),
    ],
)
def test_invalid_tokens_are_rejected(claims: dict[str, Any], why: str) -> None:
    now = {name: value() if callable(value) else value for name, value in claims.items()}
    with pytest.raises(TokenRefusedError, match=why):
        prove(KEY.token(**now), KEYS, RULES, time.time())


@pytest.mark.parametrize(
    ("claims", "user"),
    [
        ({"iat": time.time() + 300}, "alice"),  # it may come from a clock that is ahead
        ({"iat": 1.5, "nbf": 1.5}, "alice"),
        ({"user": " alice\n", "scope": " a "}, "alice"),
        ({"user": "alice\u00a0"}, "alice\u00a0"),
        ({"scope": None}, "alice"),
        ({"scope": {"a": 1}}, "alice"),
    ],
)
def test_claims_are_read_as_in_kafka(claims: dict[str, Any], user: str) -> None:
    assert prove(KEY.token(**claims), KEYS, RULES, time.time()).user == user


def test_a_small_clock_difference_is_allowed() -> None:
    now = time.time()
    assert 19 < prove(KEY.token(exp=now - 10, iat=1), KEYS, RULES, now).lifetime <= 20


def _part(value: object) -> str:
    return base64.urlsafe_b64encode(json.dumps(value).encode()).decode().rstrip("=")


def test_tokens_with_another_signature_are_rejected() -> None:
    claims = {"sub": "alice", "iat": 1, "exp": time.time() + 60, "iss": ISSUER, "aud": AUDIENCE}
    header, payload, signature = KEY.token().split(".")
    unsigned = f"{_part({'alg': 'none'})}.{_part(claims)}."
    for token in (unsigned, unsigned.replace(_part({"alg": "none"}), _part({"alg": "NoNe"}))):
        with pytest.raises(TokenRefusedError, match="not signed"):
            prove(token, KEYS, RULES, time.time())
    # The public key as a shared secret.
    text = f"{_part({'alg': 'HS256', 'kid': KEY.key_id})}.{_part(claims)}"
    secret = json.dumps(KEY.public).encode()
    proof = hmac.digest(secret, text.encode(), "sha256")
    forged = f"{text}.{base64.urlsafe_b64encode(proof).decode().rstrip('=')}"
    other = SigningKey(KEY.key_id).token()
    changed = f"{header}.{_part({**claims, 'sub': 'bob'})}.{signature}"
    for token in (forged, other, changed, f"{header}.{payload}.", f"{header}.{payload}.AAAA"):
        with pytest.raises(TokenRefusedError, match=r"does not match a key|cannot be checked"):
            prove(token, KEYS, RULES, time.time())
    for garbage in ("", "a", "a.b.c", "." * 1000, payload):
        with pytest.raises(TokenRefusedError, match="not a signed JSON Web Token"):
            prove(garbage, KEYS, RULES, time.time())


def test_a_key_is_used_only_with_its_algorithm_and_never_as_a_secret() -> None:
    claims = {"sub": "a", "iat": 1, "exp": time.time() + 60}
    private = rsa.generate_private_key(65537, 2048)
    entry = jwt.algorithms.RSAAlgorithm.to_jwk(private.public_key(), as_dict=True)
    silent, strict = ({**entry, "kid": "r"}, {**entry, "kid": "r", "alg": "RS256"})
    rules = TokenRules()
    for named in ("RS256", "PS512"):
        token = jwt.encode(claims, private, named, headers={"kid": "r"})
        keys = read_key_set(json.dumps({"keys": [silent]}).encode())
        assert prove(token, keys, rules, time.time()).user == "a"
        keys = read_key_set(json.dumps({"keys": [strict]}).encode())
        if named != "RS256":
            with pytest.raises(TokenRefusedError, match="does not match a key"):
                prove(token, keys, rules, time.time())
    edwards = ed25519.Ed25519PrivateKey.generate()
    entry = jwt.algorithms.OKPAlgorithm.to_jwk(edwards.public_key(), as_dict=True)
    keys = read_key_set(json.dumps({"keys": [entry]}).encode())
    assert prove(jwt.encode(claims, edwards, "EdDSA"), keys, rules, time.time()).user == "a"
    secret = {"kty": "oct", "k": "c2VjcmV0", "alg": "HS256"}
    for useless in (
        b"",
        b"{",
        b"[]",
        b'{"keys": 5}',
        b'{"keys": []}',
        b'{"keys": ["a"]}',
        b"[" * 100_000,
        json.dumps({"keys": [secret, {**entry, "use": "enc"}, {"kty": "RSA", "n": "x"}]}).encode(),
    ):
        with pytest.raises(KeySetError):
            read_key_set(useless)


@pytest.mark.parametrize(
    ("message", "token"),
    [
        (b"n,,\x01auth=Bearer a.b.c\x01\x01", "a.b.c"),
        (b"n,a=alice,\x01auth=bearer  a.b-_c\x01\x01", "a.b-_c"),
        (b"n,,\x01auth=Bearer a\x01logicalCluster=lkc-1\x01pool=x y\x01\x01", "a"),
        (b"n,,\x01host=h\x01auth=Bearer a\x01\x01", "a"),
        (b"", None),
        (b"\x01", None),
        (b"n,,\x01\x01", None),
        (b"n,,\x01auth=Bearer\x01\x01", None),
        (b"n,,\x01auth=Basic abc\x01\x01", None),
        (b"n,,\x01auth=Bearer a b\x01\x01", None),
        (b"n,,\x01auth=Bearer a\x01", None),
        (b"y,,\x01auth=Bearer a\x01\x01", None),
        (b"n,,\x01auth=Bearer \xff\x01\x01", None),
        # A name in which the message could start again, to test for quadratic backtracking.
        (b"n,a=b,\x01,\x01auth=Bearer a\x01\x01", None),
        (b"n,a=b=,\x01auth=Bearer a\x01\x01", None),
        (b"n,a=b=2C=3D,\x01auth=Bearer a\x01\x01", "a"),
    ],
)
def test_the_message_with_the_token_is_parsed(message: bytes, token: str | None) -> None:
    if token is None:
        with pytest.raises(AuthenticationFailedError, match="contains no bearer token"):
            BearerConversation().step(message)
    else:
        assert BearerConversation().step(message).text == token


class Place:
    """The location of the keys, which counts how often they are loaded."""

    def __init__(self, *keys: SigningKey) -> None:
        self.keys, self.looks = keys, 0

    def load(self) -> bytes:
        self.looks += 1
        if not self.keys:
            raise WebError("away")
        return key_set(*self.keys)


class Hours(RealClock):
    """A monotonic clock that stands still until it is set ahead."""

    ahead = 0.0

    def monotonic(self) -> float:  # type: ignore[override]
        return self.ahead


async def test_new_keys_are_loaded_and_old_ones_kept_while_their_location_is_unavailable() -> None:
    place, clock = Place(KEY), Hours()
    issuer = Issuer(
        "place", place.load, RULES, clock, refresh=3600.0, retry=3600.0, retry_max=3600.0
    )
    assert (await issuer.prove(KEY.token())).user == "alice", "the first one waits for keys"
    await issuer.prove(KEY.token())
    assert place.looks == 1
    new = SigningKey("new")
    place.keys = (KEY, new)
    for _ in range(3):
        with pytest.raises(UnknownKeyError):
            await issuer.prove(new.token())
    assert place.looks == 1, "made-up names of keys have nobody asked all the time"
    clock.ahead = issuer_module.UNKNOWN_KEY_INTERVAL
    found = await asyncio.gather(*(issuer.prove(new.token()) for _ in range(5)))
    assert {proven.user for proven in found} == {"alice"}
    assert place.looks == 2
    place.keys = ()
    clock.ahead *= 2
    with pytest.raises(UnknownKeyError):
        await issuer.prove(SigningKey("newer").token())
    assert place.looks == 3
    assert (await issuer.prove(new.token())).user == "alice"


def test_a_token_is_valid_exactly_within_its_times_and_the_skew() -> None:
    token = KEY.token(iat=0, nbf=1000, exp=1000, jti=5)
    assert [prove(token, KEYS, RULES, now).lifetime for now in (970, 1029)] == [60, 1]
    for now in 969, 1030:
        with pytest.raises(TokenRefusedError):
            prove(token, KEYS, RULES, now)


def test_useless_keys_do_not_hide_a_good_one_without_an_id() -> None:
    good = {name: value for name, value in KEY.public.items() if name != "kid"} | {"use": "sig"}
    entries = [{"kty": "oct", "alg": "HS256"}, good | {"use": "enc"}, {"kty": "RSA"}, good]
    (key,) = read_key_set(json.dumps({"keys": entries}).encode())
    assert prove(KEY.token(), [key], RULES, time.time()).user == "alice"
