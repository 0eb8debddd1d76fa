"""Parses ``KEY=VALUE``, as typed on a command line or in pytest's settings."""

from __future__ import annotations

from pegel.text.secret_settings import without_secrets


def split_pair(text: str, form: str = "KEY=VALUE") -> tuple[str, str]:
    """Return the key without spaces around it, and the value as it was typed.

    Raises:
        ValueError: the text does not have this ``form``. The message quotes it, without secrets.
    """
    key, equals, value = text.partition("=")
    if not equals or not key.strip():
        raise ValueError(f"{without_secrets(text)!r:.200} is not {form}")
    return key.strip(), value


def split_setting(text: str, form: str = "KEY=VALUE") -> tuple[str, str]:
    """Like ``split_pair``, but as in a properties file, spaces around the value are dropped too."""
    key, value = split_pair(text, form)
    return key, value.strip()
