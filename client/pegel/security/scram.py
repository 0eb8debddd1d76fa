"""SCRAM credentials (RFC 5802, RFC 7677) as Kafka stores them (KIP-84, KIP-554). Pure.

A broker stores what it needs to verify a password: a salt, the number of iterations and two keys.
The messages of a login are in ``scram_exchange``.
"""

from __future__ import annotations

import hashlib
import hmac
from enum import IntEnum
from typing import NamedTuple

MIN_ITERATIONS = 4096
MAX_ITERATIONS = 16_384
MAX_SALT_BYTES = 255
# Length of the salts that we generate.
SALT_BYTES = 32
# User names with this prefix are reserved.
RESERVED_PREFIX = "__"
# The user name with which brokers authenticate to each other.
BROKER_USER = f"{RESERVED_PREFIX}broker"


class Mechanism(IntEnum):
    """Numbers as in the protocol (KIP-554)."""

    SCRAM_SHA_256 = 1
    SCRAM_SHA_512 = 2

    @property
    def sasl_name(self) -> str:
        return self.name.replace("_", "-")

    @property
    def hash_name(self) -> str:
        return "sha256" if self is Mechanism.SCRAM_SHA_256 else "sha512"

    @classmethod
    def of(cls, sasl_name: str) -> Mechanism:
        """By SASL name, such as ``"SCRAM-SHA-256"``. Raises ValueError."""
        for mechanism in cls:
            if mechanism.sasl_name == sasl_name:
                return mechanism
        raise ValueError(f"{sasl_name!r} is neither SCRAM-SHA-256 nor SCRAM-SHA-512")


class Keys(NamedTuple):
    """The stored key and the server key of a SCRAM credential (RFC 5802)."""

    stored: bytes
    server: bytes


def salt_password(mechanism: Mechanism, password: str, salt: bytes, iterations: int) -> bytes:
    """The expensive step: takes milliseconds, so do not run it on a busy event loop."""
    return hashlib.pbkdf2_hmac(mechanism.hash_name, password.encode(), salt, iterations)


def client_key(mechanism: Mechanism, salted_password: bytes) -> bytes:
    """The key that a client proves to know. Brokers store only its hash."""
    return hmac.digest(salted_password, b"Client Key", mechanism.hash_name)


def derive_keys(mechanism: Mechanism, salted_password: bytes) -> Keys:
    """What a broker stores, from the salted password."""
    client = client_key(mechanism, salted_password)
    server = hmac.digest(salted_password, b"Server Key", mechanism.hash_name)
    return Keys(hashlib.new(mechanism.hash_name, client).digest(), server)


def is_password(
    mechanism: Mechanism, password: str, *, salt: bytes, iterations: int, stored_key: bytes
) -> bool:
    """Whether a stored key belongs to this password. As expensive as ``salt_password``."""
    salted = salt_password(mechanism, password, salt, iterations)
    return hmac.compare_digest(derive_keys(mechanism, salted).stored, stored_key)
