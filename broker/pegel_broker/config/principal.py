"""The identity of a client in ACLs and quotas: ``User:alice``."""

from __future__ import annotations

from pegel.security.scram import BROKER_USER, RESERVED_PREFIX

__all__ = ["ANONYMOUS", "BROKER", "BROKER_USER", "principal_of_user"]

# Clients that have not authenticated.
ANONYMOUS = "User:ANONYMOUS"
# Another broker of this cluster, or this one itself. ``principal_of_user`` refuses this name.
BROKER = f"User:{BROKER_USER}"


def principal_of_user(user: str) -> str:
    """The principal of a user, however they authenticated. Raises ValueError."""
    if user.startswith(RESERVED_PREFIX):
        raise ValueError(f"names that begin with {RESERVED_PREFIX} are reserved for brokers")
    return f"User:{user}"
