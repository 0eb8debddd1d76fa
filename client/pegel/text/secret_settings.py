"""Decides which settings hold secrets, and hides their values in whatever is shown or saved."""

from __future__ import annotations

import re
from typing import Any

HIDDEN = "[hidden]"
# These cover the passwords, private keys and tokens of Kafka, Java's clients and librdkafka. Kafka
# also treats certificates that are given as text as secrets.
_SECRET_NAME = re.compile(
    r"(password|passphrase|secret|secret\.key|jaas\.config|oauthbearer\.config|basic\.auth\.user\.info"
    r"|keystore\.key|key\.pem|ssl_key|[._]token"
    r"|keystore\.certificate\.chain|truststore\.certificates)$",
    re.IGNORECASE,
)
# A setting on a command line, by itself or after "--option="; a colon or a space is a slip for "=".
_SETTING = re.compile(r"((?:--[\w-]+=)?\s*([\w.-]+)\s*[=: ]).*", re.DOTALL)
_LOGIN = re.compile(r"((?:\w+://)?[^:/@\s]*:)(?!//).*(@[^@]*)", re.DOTALL)


def holds_secret(name: str) -> bool:
    """Whether the value of the setting with this name must not be shown."""
    return _SECRET_NAME.search(name.strip()) is not None


def without_secrets(value: Any) -> Any:
    """Return a copy with the secrets hidden, in mappings and in texts.

    A text may be ``KEY=VALUE``, or an address that begins with ``user:password@``.
    """
    if isinstance(value, dict):
        return {
            key: HIDDEN if isinstance(key, str) and holds_secret(key) else without_secrets(item)
            for key, item in value.items()
        }
    if isinstance(value, list | tuple):
        return [without_secrets(item) for item in value]
    if isinstance(value, str) and (found := _SETTING.fullmatch(value)) and holds_secret(found[2]):
        return found[1] + HIDDEN
    if isinstance(value, str) and (found := _LOGIN.fullmatch(value)):
        return found[1] + HIDDEN + found[2]
    return value
