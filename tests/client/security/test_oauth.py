"""Tokens from the client credentials grant: caching, renewal, and errors."""

from __future__ import annotations

import pytest

from dev.support.identity import identity_server
from pegel import AuthenticationError, ClientCredentials, ConnectionFailedError, OAuthBearer
from pegel.runtime.clock import RealClock
from pegel.runtime.networks.web import WebError, fetch, wrong_url
from pegel.security import oauth


def test_a_token_is_cached_and_renewed_in_time(monkeypatch: pytest.MonkeyPatch) -> None:
    now = [1000.0]
    monkeypatch.setattr(RealClock, "monotonic", lambda _clock: now[0])
    with identity_server() as identity:
        identity.token_lifetime = 100
        grant = ClientCredentials(identity.token_url, "billing", "s3cret")
        first = grant()
        now[0] += 79
        assert grant() == first
        now[0] += 1
        second = grant()
        assert second != first
        now[0] += 99
        identity.is_away = True
        assert grant() == second, "it is good for another second"
        now[0] += 1
        with pytest.raises(ConnectionFailedError, match="answered 503"):
            grant()
        identity.is_away = False
        assert grant() not in (first, second)


def test_no_lock_is_held_while_a_logging_handler_runs(monkeypatch: pytest.MonkeyPatch) -> None:
    """The handler may send its line to Pegel, and need a token for that."""
    now, is_locked = [1000.0], []
    monkeypatch.setattr(RealClock, "monotonic", lambda _clock: now[0])
    monkeypatch.setattr(oauth._log, "warning", lambda *_: is_locked.append(grant._lock.locked()))
    with identity_server() as identity:
        identity.token_lifetime = 100
        grant = ClientCredentials(identity.token_url, "billing", "s3cret")
        grant()
        now[0] += 99
        identity.is_away = True
        grant()
    assert is_locked == [False]


def test_errors_are_explained_without_the_secret() -> None:
    with identity_server() as identity:
        wrong = ClientCredentials(identity.token_url, "billing", "hidden")
        with pytest.raises(AuthenticationError, match="invalid_client: who is that") as raised:
            wrong()
        elsewhere = ClientCredentials(identity.keys_url, "billing", "hidden")
        with pytest.raises(ConnectionFailedError, match="is it the token endpoint"):
            elsewhere()
    with pytest.raises(ConnectionFailedError, match="cannot be reached"):
        wrong()
    for text in (str(raised.value), repr(wrong), repr(OAuthBearer("hidden")), repr(elsewhere)):
        assert "hidden" not in text
    for arguments in (("http://identity.example", "a", "b"), ("https://identity.example", "", "b")):
        with pytest.raises(ValueError, match=r"https://|empty"):
            ClientCredentials(*arguments)


def test_responses_have_a_size_limit_and_redirects_are_not_followed() -> None:
    with identity_server() as identity:
        identity.redirects_to = identity.token_url
        with pytest.raises(WebError, match="answered 302 and redirects to http://127"):
            fetch(identity.keys_url)
        assert identity.asked == ["/keys"]
        identity.redirects_to = ""
        with pytest.raises(WebError, match="more than 10 bytes"):
            fetch(identity.keys_url, bytes_max=10)


@pytest.mark.parametrize(
    ("url", "good"),
    [
        ("https://identity.example/keys", True),
        ("http://localhost:8080/keys", True),
        ("http://[::1]/keys", True),
        ("http://127.0.0.1.example/keys", False),
        ("ftp://identity.example", False),
        ("file:///keys", False),
        ("https://", False),
        ("https://[::1", False),
        ("https://identity.example:port", False),
    ],
)
def test_which_urls_may_receive_secrets(url: str, good: bool) -> None:
    assert (wrong_url(url) == "") is good
