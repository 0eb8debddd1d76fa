"""Verifies bearer tokens (RFC 7519) with their issuer's keys (RFC 7517).

Pure: the time is an argument. `jwt` (PyJWT) checks the signatures. Unsigned tokens are always
rejected. Apache Kafka accepts them by default, which lets anybody log in as any user.
"""

from __future__ import annotations

import functools
import importlib
import json
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from types import ModuleType
from typing import Any, NamedTuple

from pegel_broker.config.principal import principal_of_user

MAX_KEYS = 100
# What Java's ``String.trim`` removes at both ends.
_TRIMMED = "".join(map(chr, range(33)))
_NO_TIME_ANY_MORE = 2**63
# Algorithms by key type, for keys that do not specify one. None of them is symmetric.
_ALGORITHMS: Mapping[tuple[str, str], tuple[str, ...]] = {
    ("RSA", ""): ("RS256", "RS384", "RS512", "PS256", "PS384", "PS512"),
    ("EC", "P-256"): ("ES256",),
    ("EC", "P-384"): ("ES384",),
    ("EC", "P-521"): ("ES512",),
    ("EC", "secp256k1"): ("ES256K",),
    ("OKP", "Ed25519"): ("EdDSA",),
}


class KeySetError(ValueError):
    """The key set contains no usable keys."""


class NoKeysError(KeySetError):
    """All usable keys were withdrawn: the key set lists none, or its file is gone."""


class TokenRefusedError(Exception):
    """A token is not accepted. The text gives the reason, and nothing from the token."""


class UnknownKeyError(TokenRefusedError):
    """The token's key is not in the key set; it may be new."""


@dataclass(frozen=True, slots=True)
class TokenRules:
    """The claims that a token must have.

    ``clock_skew``: seconds allowed between the issuer's clock and this one.
    ``any_audience``: without ``audiences``, a token may still name one.
    """

    audiences: tuple[str, ...] = ()
    issuer: str = ""
    user_claim: str = "sub"
    scope_claim: str = "scope"
    clock_skew: float = 30.0
    any_audience: bool = False


class VerifiedToken(NamedTuple):
    """The user of a valid token. ``lifetime``: seconds until the token is no longer accepted."""

    user: str
    lifetime: float


class IssuerKey(NamedTuple):
    """One public key of an issuer; ``key`` is in the form that the library uses."""

    key_id: str | None
    key: Any
    algorithms: tuple[str, ...]


@functools.cache
def library() -> ModuleType:
    """``jwt``, imported when tokens are enabled. Raises ImportError."""
    importlib.import_module("cryptography")
    return importlib.import_module("jwt")


def read_key_set(data: bytes) -> tuple[IssuerKey, ...]:
    """The signing keys of a JSON key set.

    Raises:
        KeySetError: there are none.
    """
    try:
        listed = json.loads(data)["keys"]
        entries = [entry for entry in listed if isinstance(entry, dict)]
    except (ValueError, LookupError, TypeError, RecursionError):
        raise KeySetError('it is not a key set, which is JSON with a list "keys"') from None
    found = []
    for entry in entries[:MAX_KEYS]:
        curve = "" if entry.get("kty") == "RSA" else str(entry.get("crv", ""))
        allowed = _ALGORITHMS.get((str(entry.get("kty")), curve), ())
        if (algorithm := entry.get("alg")) is not None:
            allowed = tuple(name for name in allowed if name == algorithm)
        if not allowed or entry.get("use", "sig") != "sig":
            continue
        try:
            made = library().PyJWK(entry, allowed[0])
        except library().PyJWTError:  # the error's text may contain the key
            continue
        key_id = entry.get("kid")
        found.append(IssuerKey(None if key_id is None else str(key_id), made.key, allowed))
    if not found:
        raise NoKeysError("none of its keys can check a signature")
    return tuple(found)


def prove(token: str, keys: Sequence[IssuerKey], rules: TokenRules, now: float) -> VerifiedToken:
    """Verify a token; ``now`` in seconds since the epoch.

    Raises:
        TokenRefusedError: the token is not accepted.
    """
    jwt = library()
    try:
        header = jwt.get_unverified_header(token)
    except jwt.PyJWTError:
        raise TokenRefusedError("it is not a signed JSON Web Token") from None
    key_id, algorithm = header.get("kid"), header.get("alg")
    if str(algorithm).lower() == "none":
        raise TokenRefusedError("it is not signed")
    if not keys:
        raise UnknownKeyError("the keys of its issuer are not known yet")
    candidates = [key for key in keys if key_id is None or key.key_id in (key_id, None)]
    if not candidates:
        raise UnknownKeyError("it is signed with a key that its issuer does not list")
    claims: Mapping[str, object] | None = None
    for key in candidates:
        if algorithm in key.algorithms:
            claims = _verified(token, key, rules)
        if claims is not None:
            break
    else:
        raise TokenRefusedError("its signature does not match a key of its issuer")
    return _bearer(claims, rules, now)


def _verified(token: str, key: IssuerKey, rules: TokenRules) -> Mapping[str, object] | None:
    """The claims; None if it was signed with another key."""
    jwt = library()
    try:
        claims: Mapping[str, object] = jwt.decode(
            token,
            key.key,
            algorithms=list(key.algorithms),
            audience=list(rules.audiences) or None,
            issuer=rules.issuer or None,
            options={
                "verify_aud": bool(rules.audiences) or not rules.any_audience,
                # Times are compared with ``now`` below.
                "verify_exp": False,
                "verify_nbf": False,
                "verify_iat": False,
                "verify_sub": False,
                "verify_jti": False,
            },
        )
    except jwt.InvalidSignatureError:
        return None
    except jwt.InvalidAudienceError:
        asked = ", ".join(rules.audiences) or "nobody (sasl.oauthbearer.expected.audience)"
        raise TokenRefusedError(f"it is not for {asked}") from None
    except jwt.MissingRequiredClaimError as error:
        raise TokenRefusedError(f"it has no claim {error.claim}") from None
    except jwt.InvalidIssuerError:
        raise TokenRefusedError(f"it was not issued by {rules.issuer}") from None
    except jwt.PyJWTError as error:
        raise TokenRefusedError(f"it cannot be checked: {type(error).__name__}") from None
    return claims


def _bearer(claims: Mapping[str, object], rules: TokenRules, now: float) -> VerifiedToken:
    """Interprets claims like Apache Kafka and its library, which allow a future issue time."""
    expires, issued = _time(claims, "exp"), _time(claims, "iat")
    begins = None if claims.get("nbf") is None else _time(claims, "nbf")
    if expires + rules.clock_skew <= now:
        raise TokenRefusedError(f"it expired {now - expires:.0f} s ago")
    if expires < (issued if begins is None else max(issued, begins)):
        raise TokenRefusedError("it expires before it becomes valid")
    if begins is not None and begins - rules.clock_skew > now:
        raise TokenRefusedError(f"it becomes valid in {begins - now:.0f} s; compare the clocks")
    _check_scopes(claims.get(rules.scope_claim), rules.scope_claim)
    found = claims.get(rules.user_claim)
    user = found.strip(_TRIMMED) if isinstance(found, str) else ""
    if not user:
        raise TokenRefusedError(f"its claim {rules.user_claim} contains no name")
    try:
        principal_of_user(user)
    except ValueError as error:
        raise TokenRefusedError(str(error)) from None
    return VerifiedToken(user, expires + rules.clock_skew - now)


def _time(claims: Mapping[str, object], name: str) -> int:
    """In whole seconds."""
    found = claims.get(name)
    if (
        isinstance(found, bool)
        or not isinstance(found, int | float)
        or not 0 <= found < _NO_TIME_ANY_MORE
    ):
        raise TokenRefusedError(f"its claim {name} is not a time")
    return int(found)


def _check_scopes(found: object, name: str) -> None:
    """A string, a list of different strings, or nothing; Kafka rejects anything else."""
    scopes = found if isinstance(found, list) else [found] if isinstance(found, str) else []
    texts = [scope.strip(_TRIMMED) for scope in scopes if isinstance(scope, str)]
    if len(texts) != len(scopes) or "" in texts or len(set(texts)) != len(texts):
        raise TokenRefusedError(f"its claim {name} is not a list of scopes")
