"""Authentication for HTTP pages: credentials, how often they are hashed, and rejections."""

from __future__ import annotations

import asyncio
import base64
import logging
from pathlib import Path

import pytest

from dev.support.waiting import until
from pegel.metrics import http
from pegel.metrics.authenticator import (
    MAX_REMEMBERED,
    REMEMBER_SECONDS,
    AccessDeniedError,
    HttpAuthenticator,
    NotKnownYetError,
    PasswordTest,
    RequestCredentials,
)
from pegel.metrics.http import HttpRequest, HttpServer, text_page
from pegel.metrics.users_file import REFRESH_INTERVAL, ListedUsers
from pegel.runtime.disks.disk import ThreadDiskQueue
from pegel.runtime.networks.network import RealNetwork
from pegel.security.password_hashing import HashingLimiter
from tests.client.metrics.served import Served


def basic(user: str, password: str) -> bytes:
    return b"Basic " + base64.b64encode(f"{user}:{password}".encode())


class Now:
    at = 1000.0

    def __call__(self) -> float:
        return self.at


class People:
    """Users with their passwords; counts how often one is hashed."""

    def __init__(self, **passwords: str) -> None:
        self.passwords, self.hashed = passwords, 0

    async def __call__(self, user: str, password: str) -> PasswordTest:
        people, right = self, self.passwords.get(user, "")

        class Test:
            held_against = right.encode()

            def run(self) -> bool:
                people.hashed += 1
                return password == right

        return Test()


def authenticator(people: People, now: Now | None = None, delay: float = 0.0) -> HttpAuthenticator:
    return HttpAuthenticator(now or Now(), b"k", passwords=people, failure_delay=delay)


def shown(header: bytes, certificate: bytes | None = None) -> RequestCredentials:
    return RequestCredentials(header, certificate, "10.0.0.9:5")


async def test_a_verified_password_is_remembered_until_it_is_changed() -> None:
    people, now = People(alice="größe:1"), Now()
    door = authenticator(people, now)
    for _ in range(5):
        assert await door.admit(shown(basic("alice", "größe:1"))) == "alice"
    assert people.hashed == 1
    now.at += REMEMBER_SECONDS
    await door.admit(shown(basic("alice", "größe:1")))
    assert people.hashed == 2
    people.passwords["alice"] = "new"
    with pytest.raises(AccessDeniedError):
        await door.admit(shown(basic("alice", "größe:1")))
    assert (door.successful, door.failed) == (6, 1)


async def test_the_number_of_remembered_passwords_is_limited() -> None:
    names = [f"u{i}" for i in range(MAX_REMEMBERED + 1)]
    people = People(**dict.fromkeys(names, "p"))
    door = authenticator(people)
    for name in [*names, names[-1], names[0]]:
        await door.admit(shown(basic(name, "p")))
    assert people.hashed == len(names) + 1, "the first one was forgotten"


@pytest.mark.parametrize(
    ("header", "why"),
    [
        (
            b"",
            "authentication is required: reload the page, and your browser asks for a user's",
        ),
        (basic("alice", "wrong"), "unknown user or wrong password"),
        (basic("nobody", "p"), "unknown user or wrong password"),
        (basic("", "p"), "no user and password"),
        (basic("alice", ""), "no user and password"),
        (b"Basic ", "no user and password"),
        (b"Basic \xff", "no user and password"),
        (b"Basic " + base64.b64encode(b"\xff:p"), "no user and password"),
        (b"Basic " + base64.b64encode(b"alice"), "no user and password"),
        (b"Bearer p", "unsupported authentication method"),
        (b"p", "unsupported authentication method"),
    ],
)
async def test_rejected_visitors(header: bytes, why: str) -> None:
    with pytest.raises(AccessDeniedError, match=why) as raised:
        await authenticator(People(alice="p")).admit(shown(header))
    assert raised.value.status == 401


async def test_error_messages_name_the_missing_setting_of_prometheus() -> None:
    door = HttpAuthenticator(Now(), b"k", passwords=People(), certificates=bytes.decode)
    for header, why in (
        (b"", "authentication is required"),
        (b"Bearer p", "unsupported authentication method"),
    ):
        with pytest.raises(AccessDeniedError) as raised:
            await door.admit(RequestCredentials(header, None, "10.0.0.9:5", scrapes=True))
        assert str(raised.value) == (
            f"{why}: a user and a password (basic_auth of Prometheus), or a certificate "
            "(tls_config)"
        )


async def test_many_failures_are_logged_as_one_line_and_counted(
    caplog: pytest.LogCaptureFixture,
) -> None:
    with caplog.at_level(logging.WARNING):
        now = Now()
        door = authenticator(People(), now)
        for _ in range(1000):
            with pytest.raises(AccessDeniedError):
                await door.admit(shown(b"Bearer hidden"))
        now.at += 10
        with pytest.raises(AccessDeniedError):
            await door.admit(shown(b"Bearer hidden"))
        assert door.failed == 1001
    first, second = caplog.messages
    assert "peer=10.0.0.9:5" in first
    assert "others_before=999" in second
    assert "hidden" not in caplog.text


async def test_a_certificate_identifies_visitors_without_other_credentials() -> None:
    door = HttpAuthenticator(Now(), b"k", passwords=People(alice="p"), certificates=bytes.decode)
    assert await door.admit(shown(b"", b"prometheus")) == "prometheus"
    assert await door.admit(shown(basic("alice", "p"), b"prometheus")) == "alice"
    with pytest.raises(
        AccessDeniedError, match="or configure a client certificate in your browser"
    ):
        await door.admit(shown(b""))


async def test_before_users_are_known_visitors_are_told_to_retry() -> None:
    async def nobody(_user: str, _password: str) -> PasswordTest:
        raise NotKnownYetError("it is starting")

    with pytest.raises(AccessDeniedError, match="yet: it is starting") as raised:
        await HttpAuthenticator(Now(), b"k", passwords=nobody).admit(shown(basic("alice", "p")))
    assert raised.value.status == 503


@pytest.mark.real_time
async def test_the_time_spent_on_hashing_is_limited() -> None:
    """Ten checks of 5 ms each, after which their slots pause twice as long."""
    import time

    places, began = HashingLimiter(1, 1 / 3), time.monotonic()
    await asyncio.gather(*(places.run(lambda: time.sleep(0.005) is None) for _ in range(10)))
    assert time.monotonic() - began >= 0.14


async def test_a_file_of_visitors_is_reloaded_when_it_changes(tmp_path: Path) -> None:
    file, now = tmp_path / "tokens", Now()
    file.write_text("# who may look\r\nprometheus:t1\r\n")
    listed = ListedUsers(str(file), lambda path: Path(path).read_bytes(), now, "token")
    assert await listed.of_token(b"t1") == "prometheus"
    assert await listed.of_token(b"") is None
    file.write_text("prometheus:t2\n")
    assert await listed.of_token(b"t1") == "prometheus", "not looked at again yet"
    now.at += REFRESH_INTERVAL
    assert await listed.of_token(b"t1") is None
    assert await listed.of_token(b"t2") == "prometheus"
    file.write_text("prometheus:t2\nhalf")
    now.at += REFRESH_INTERVAL
    assert await listed.of_token(b"t2") == "prometheus"
    assert (await listed.password_test("prometheus", "t2")).run()
    assert not (await listed.password_test("nobody", "")).run()
    with pytest.raises(ValueError, match="cannot be read: No such file"):
        ListedUsers(str(tmp_path / "none"), lambda path: Path(path).read_bytes(), now, "token")


class Asked:
    """A server with a page that shows the visitor's name, and a public probe."""

    def __init__(self, door: HttpAuthenticator) -> None:
        self.server = HttpServer(
            RealNetwork(),
            ThreadDiskQueue,
            {"/probe": self.page, "/who": self.page},
            {"/slow": self.page},
            authenticator=door,
            open_paths=("/probe",),
        )

    @staticmethod
    def page(request: HttpRequest) -> http.Page:
        return text_page(f"<{request.user}>")

    async def __aenter__(self) -> Served:
        return Served(self.server, (await self.server.start("127.0.0.1", 0))[1])

    async def __aexit__(self, *_: object) -> None:
        await self.server.close()


def get(path: bytes, header: bytes = b"") -> bytes:
    more = b"authorization: " + header + b"\r\n" if header else b""
    return b"GET " + path + b" HTTP/1.1\r\nhost: x\r\n" + more + b"\r\n"


async def test_pages_know_their_visitor_and_probes_are_public() -> None:
    async with Asked(authenticator(People(alice="p", bob="q"))) as served:
        assert (await served.ask(get(b"/probe"))).endswith(b"<None>")
        for path in (b"/who", b"/slow"):
            assert (await served.ask(get(path, basic("alice", "p")))).endswith(b"<alice>")
            assert (await served.ask(get(path, basic("bob", "q")))).endswith(b"<bob>")
            refused = await served.ask(get(path))
            assert refused.startswith(b"HTTP/1.1 401 ")
            assert b'www-authenticate: Basic realm="pegel"' in refused
            assert b"reload the page" in refused
        assert b"(basic_auth of Prometheus)" in await served.ask(get(b"/metrics"))
        assert b" 401 " in await served.ask(get(b"/nothing")), "nobody learns what there is"


async def test_rejected_visitors_keep_nobody_out(monkeypatch: pytest.MonkeyPatch) -> None:
    """Their responses are delayed, but their connections make room for others."""
    monkeypatch.setattr(http, "MAX_CONNECTIONS", 3)

    async with Asked(authenticator(People(alice="p"), delay=60.0)) as served:
        waiting = [await served.connect() for _ in range(3)]
        for _, writer in waiting:
            writer.write(get(b"/who", basic("alice", "wrong")))
        await until(lambda: all(c.is_turned_away for c in served.server.connections))
        assert (await served.ask(get(b"/probe"))).endswith(b"<None>")
        assert await waiting[0][0].read() == b""
        for _, writer in waiting:
            writer.close()


def test_until_rights_are_known_a_token_opens_only_the_own_pages_of_a_server() -> None:
    async def tokens(token: bytes) -> str | None:
        return "prometheus" if token == b"right" else None

    def may_look(_user: str, _address: str) -> bool:
        raise NotKnownYetError("it is starting")

    async def status(token: bytes, *, browses: bool) -> int:
        authenticator = HttpAuthenticator(lambda: 0.0, b"key", tokens=tokens, may_look=may_look)
        try:
            await authenticator.admit(
                RequestCredentials(b"Bearer " + token, None, "host:1", browses=browses)
            )
        except AccessDeniedError as error:
            return error.status
        return 200

    assert asyncio.run(status(b"right", browses=False)) == 200
    assert asyncio.run(status(b"right", browses=True)) == 503
    assert asyncio.run(status(b"wrong", browses=False)) == 401
