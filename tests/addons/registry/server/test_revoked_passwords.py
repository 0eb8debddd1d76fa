"""The registry asks the cluster again for a password that it has accepted."""

from types import SimpleNamespace
from unittest.mock import AsyncMock

from pegel import AuthenticationError
from pegel_addons.registry.server.security import ClusterPasswords


async def test_a_revoked_password_stops_working_within_five_seconds():
    client, clock = AsyncMock(), SimpleNamespace(monotonic=lambda: 0.0)
    client.__aenter__.return_value, client.__aexit__.return_value = client, False
    passwords = ClusterPasswords(lambda _user, _password: client, clock)
    assert (await passwords.test("alice", "old")).run()
    client.admin.describe_cluster.side_effect = AuthenticationError("no such user")
    assert (await passwords.test("alice", "old")).run()
    clock.monotonic = lambda: 5.0
    assert not (await passwords.test("alice", "old")).run()
