"""The token issuers that a node accepts, according to its configs."""

from __future__ import annotations

from functools import partial
from urllib.parse import unquote, urlsplit

from pegel.runtime import World
from pegel.runtime.networks.web import fetch
from pegel.security.revocation import GONE
from pegel_broker.config.node_config import KEYS_URL, NodeConfig
from pegel_broker.security.sasl.issuer import Issuer
from pegel_broker.security.sasl.tokens import NoKeysError, TokenRules

# Seconds between readings of a file with keys, as for the other files that grant access.
_FILE_INTERVAL = 5.0


class Issuers:
    """Listeners with the same configs share an issuer."""

    def __init__(self, config: NodeConfig, world: World) -> None:
        self._config, self._world = config, world
        self._made: dict[tuple[object, ...], Issuer] = {}
        self._by_listener = {name: self._new(name) for name in config.takes_tokens}

    def at(self, listener: str = "") -> Issuer | None:
        """For a client listener, or for the HTTP pages; None if tokens are not accepted."""
        return self._by_listener.get(listener)

    def all(self) -> list[Issuer]:
        return list(self._made.values())

    def _read_keys(self, path: str) -> bytes:
        try:
            return self._world.disk.read_small(path)
        except GONE as error:
            raise NoKeysError(error.strerror or str(error)) from None

    def _new(self, listener: str) -> Issuer:
        def text(key: str) -> str:
            return str(self._config.value_at_start(key, listener))

        def number(key: str) -> int:
            found = self._config.value_at_start(key, listener)
            assert isinstance(found, int)
            return found

        url = text(KEYS_URL)
        refresh = number("sasl.oauthbearer.jwks.endpoint.refresh.ms") / 1000
        if url.startswith("file://"):
            load = partial(self._read_keys, unquote(urlsplit(url).path))
            refresh = min(refresh, _FILE_INTERVAL)
        else:
            load = partial(fetch, url)
        audiences = self._config.value_at_start("sasl.oauthbearer.expected.audience", listener)
        assert isinstance(audiences, list)
        rules = TokenRules(
            audiences=tuple(audiences),
            issuer=text("sasl.oauthbearer.expected.issuer"),
            user_claim=text("sasl.oauthbearer.sub.claim.name"),
            scope_claim=text("sasl.oauthbearer.scope.claim.name"),
            clock_skew=number("sasl.oauthbearer.clock.skew.seconds"),
            any_audience=bool(
                self._config.value_at_start("sasl.oauthbearer.allow.unverified.audience", listener)
            ),
        )
        times = (
            refresh,
            number("sasl.oauthbearer.jwks.endpoint.retry.backoff.ms") / 1000,
            number("sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms") / 1000,
        )
        key = (url, rules, times)
        if key not in self._made:
            refresh, retry, retry_max = times
            self._made[key] = Issuer(
                url,
                load,
                rules,
                self._world.clock,
                refresh=refresh,
                retry=retry,
                retry_max=retry_max,
            )
        return self._made[key]
