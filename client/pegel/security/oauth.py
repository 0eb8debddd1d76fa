"""Gets bearer tokens from an identity provider by client credentials (RFC 6749, section 4.4)."""

from __future__ import annotations

import json
import logging
import threading
from base64 import b64encode
from urllib.parse import urlencode

from pegel.errors import AuthenticationError, NoTokenError, PegelError
from pegel.runtime.clock import RealClock
from pegel.runtime.networks.web import WebError, fetch, wrong_url

_log = logging.getLogger("pegel.network")

# Share of a token's lifetime after which a new one is requested, while the old one is still valid.
_RENEW_SHARE = 0.8
_REFUSALS = (400, 401, 403)


class ClientCredentials:
    """A token source for ``OAuthBearer``; reuses each token while it is valid.

    ::

        pegel.OAuthBearer(pegel.ClientCredentials("https://login.example/token", "billing", "…"))
    """

    def __init__(
        self, token_endpoint: str, client_id: str, client_secret: str, scope: str = ""
    ) -> None:
        """Store the settings; the secret is never printed.

        Raises:
            ValueError: the endpoint is not safe to send a secret to, or a value is empty.
        """
        if problem := wrong_url(token_endpoint):
            raise ValueError(f"the token endpoint: {problem}")
        if not client_id or not client_secret:
            raise ValueError("the client id or the client secret is empty")
        self.token_endpoint, self.client_id, self.scope = token_endpoint, client_id, scope
        self._secret = client_secret
        # Clients with different event loops may share this object; each calls it from a thread.
        self._lock = threading.Lock()
        self._token, self._renew_at, self._ends_at = "", 0.0, 0.0

    def __repr__(self) -> str:
        return f"ClientCredentials({self.token_endpoint!r}, {self.client_id!r}, …)"

    def __call__(self) -> str:
        """A token that is valid for a while. Blocks.

        Raises:
            AuthenticationError: the server does not know this client, or refuses to issue the
                token.
            NoTokenError: the server is unreachable, or has an internal problem.
        """
        with self._lock:
            now = RealClock().monotonic()
            if now < self._renew_at:
                return self._token
            try:
                token, lifetime = self._ask()
            except PegelError as error:
                if now >= self._ends_at:
                    raise
                token, trouble = self._token, str(error)
            else:
                self._token = token
                self._renew_at, self._ends_at = now + lifetime * _RENEW_SHARE, now + lifetime
                return token
        # Without the lock, because a logging handler may need a token to send this line.
        _log.warning("keeping the previous token: %s", trouble)
        return token

    def _ask(self) -> tuple[str, float]:
        """A new token, and its lifetime in seconds; 0 if the server does not say."""
        form = {"grant_type": "client_credentials"} | ({"scope": self.scope} if self.scope else {})
        proof = b64encode(f"{self.client_id}:{self._secret}".encode()).decode()
        try:
            answer = fetch(
                self.token_endpoint, urlencode(form).encode(), {"Authorization": f"Basic {proof}"}
            )
            found = json.loads(answer)
            return str(found["access_token"]), float(found.get("expires_in") or 0)
        except WebError as error:
            if error.status in _REFUSALS:
                raise AuthenticationError(
                    f"{self.token_endpoint} refuses a token to client {self.client_id!r}: "
                    f"{_reason(error)}; check the client id, its secret and the scope"
                ) from None
            raise NoTokenError(f"no token to log in with: {error}") from None
        except (ValueError, LookupError, TypeError, AttributeError, RecursionError):
            raise NoTokenError(
                f"the response of {self.token_endpoint} has no token: is it the token endpoint?"
            ) from None


def _reason(error: WebError) -> str:
    """The reason from an error response (RFC 6749, section 5.2)."""
    try:
        told = json.loads(error.body)
        texts = [told.get("error"), told.get("error_description")]
    except (ValueError, AttributeError, RecursionError):
        texts = []
    return ": ".join(str(text)[:200] for text in texts if text) or f"status {error.status}"
