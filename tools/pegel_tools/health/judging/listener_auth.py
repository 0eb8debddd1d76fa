"""Determines from a broker's configs whether its listeners authenticate clients. Pure."""

from __future__ import annotations

from collections.abc import Mapping


def tells_users_apart(settings: Mapping[str, str | None]) -> bool:
    """Whether any listener requires SASL or client certificates; otherwise, all are ``ANONYMOUS``.

    ``settings`` are the broker's configs. Also true if they do not include the listeners.
    """

    def words(key: str) -> list[str]:
        return [word.strip() for word in (settings.get(key) or "").split(",") if word.strip()]

    protocols = {
        name.upper(): protocol.upper()
        for name, _, protocol in (
            word.partition(":") for word in words("listener.security.protocol.map")
        )
    }
    names = {address.partition("://")[0].upper() for address in words("listeners")}
    names -= {name.upper() for name in words("controller.listener.names")}

    def asks(name: str) -> bool:
        own = settings.get(f"listener.name.{name.lower()}.ssl.client.auth")
        shown = own or settings.get("ssl.client.auth") or "none"
        protocol = protocols.get(name, name)
        return protocol.startswith("SASL_") or (protocol == "SSL" and shown != "none")

    return not names or any(map(asks, names))
