"""Authentication with Pegel and Apache Kafka: the same users, the same results.

``PEGEL_TEST_LOGIN=user:password@host:port,…`` names a cluster of Apache Kafka that accepts this
user with PLAIN, and others with SCRAM. Without it, one broker of Apache Kafka is started.
"""

from __future__ import annotations

import os
import uuid
from collections.abc import Iterator
from dataclasses import dataclass, replace

import pytest

import pegel
from dev.compatibility.releases import LOGIN_VARIABLE
from dev.support.processes import PATIENT, WAIT
from dev.support.waiting import wait_until
from pegel.security.credentials import Credentials
from pegel.testing import LocalCluster
from tests.client.suite.conftest import SYSTEMS
from tests.client.suite.flavours import FLAVOURS, OPTIONS, connect

pytestmark = [pytest.mark.process, pytest.mark.ci]
SCRAM = [pegel.Scram256, pegel.Scram512]


@dataclass(frozen=True)
class Guarded:
    """A cluster with authentication, and its administrator."""

    bootstrap: str
    admin: Credentials


@pytest.fixture(scope="module", params=SYSTEMS)
def guarded(request: pytest.FixtureRequest) -> Iterator[Guarded]:
    if request.param == "kafka":
        given = os.environ.get(LOGIN_VARIABLE) or request.getfixturevalue("apache_kafka").login
        login, _, bootstrap = given.rpartition("@")
        yield Guarded(bootstrap, pegel.Plain(*login.split(":", 1)))
        return
    with LocalCluster(brokers=1, sasl=True, settings=PATIENT) as cluster:
        own = cluster.credentials
        yield Guarded(cluster.bootstrap, pegel.Plain(own.user, own.password))


@pytest.mark.parametrize("flavour", FLAVOURS)
@pytest.mark.parametrize("kind", SCRAM)
def test_a_user_is_created_logs_in_and_is_deleted(
    flavour: str, guarded: Guarded, kind: type
) -> None:
    user, topic = f"user-{uuid.uuid4().hex[:8]},=", f"t-{uuid.uuid4().hex[:8]}"
    options = replace(OPTIONS, topic_grace=5.0)

    def known(*iterations: int) -> bool:
        try:
            (found,) = admin.admin.describe_users([user])
        except pegel.BrokerError as error:
            if error.code is not pegel.ErrorCode.RESOURCE_NOT_FOUND:
                raise
            return not iterations
        return [(c.mechanism, c.iterations) for c in found.credentials] == [
            (mechanism, n) for n in iterations for mechanism in ("SCRAM-SHA-256", "SCRAM-SHA-512")
        ]

    with connect(flavour, guarded.bootstrap, guarded.admin) as admin:
        admin.create_topic(topic, partitions=1, replication=1)
        admin.admin.set_user(user, "first password")
        wait_until(lambda: known(4096), pause=0.02)
        right = kind(user, "first password")
        wait_until(lambda: _lets_in(guarded.bootstrap, right), pause=0.02)
        with connect(flavour, guarded.bootstrap, right, options) as client:
            client.send(topic, b"hello")
            with client.consumer(topic, offset_reset="earliest") as consumer:
                batch = consumer.next_batch(timeout=WAIT)
                assert [bytes(value) for value in batch.values] == [b"hello"]
        admin.admin.set_user(user, "second password", iterations=8192)
        wait_until(lambda: known(8192) and not _lets_in(guarded.bootstrap, right), pause=0.02)
        _refused(flavour, guarded.bootstrap, right)
        with connect(flavour, guarded.bootstrap, kind(user, "second password")) as client:
            client.admin.describe_cluster()
        admin.admin.delete_user(user)
        right = kind(user, "second password")
        wait_until(lambda: known() and not _lets_in(guarded.bootstrap, right), pause=0.02)
        _refused(flavour, guarded.bootstrap, right)
        with pytest.raises(pegel.BrokerError) as raised:
            admin.admin.delete_user(user)
        assert raised.value.code is pegel.ErrorCode.RESOURCE_NOT_FOUND


@pytest.mark.parametrize("flavour", FLAVOURS)
@pytest.mark.parametrize("kind", [pegel.Plain, *SCRAM])
def test_wrong_credentials_raise_one_clear_error(
    flavour: str, guarded: Guarded, kind: type
) -> None:
    for user in (guarded.admin.user, "nobody"):
        _refused(flavour, guarded.bootstrap, kind(user, "hunter2"))


def _lets_in(bootstrap: str, credentials: Credentials) -> bool:
    with connect("sync", bootstrap, credentials) as client:
        try:
            client.admin.describe_cluster()
        except pegel.AuthenticationError:
            return False
        return True


def _refused(flavour: str, bootstrap: str, credentials: Credentials) -> None:
    with (
        connect(flavour, bootstrap, credentials) as client,
        pytest.raises(pegel.AuthenticationError) as raised,
    ):
        client.admin.describe_cluster()
    text = str(raised.value)
    assert raised.value.code is pegel.ErrorCode.SASL_AUTHENTICATION_FAILED
    assert not raised.value.retriable
    assert f"{bootstrap.split(',', maxsplit=1)[0].rpartition(':')[0]}:" in text
    assert f"user {credentials.user!r} ({credentials.mechanism})" in text
    assert credentials.password not in text


@pytest.mark.parametrize("flavour", FLAVOURS)
def test_without_credentials_the_error_says_what_may_be_missing(
    flavour: str, guarded: Guarded
) -> None:
    with (
        connect(flavour, guarded.bootstrap) as client,
        pytest.raises(pegel.ConnectionFailedError, match="if it requires authentication, give"),
    ):
        client.admin.describe_cluster()


@pytest.mark.parametrize("flavour", FLAVOURS)
def test_a_weak_credential_is_rejected(flavour: str, guarded: Guarded) -> None:
    with (
        connect(flavour, guarded.bootstrap, guarded.admin) as admin,
        pytest.raises(pegel.BrokerError) as raised,
    ):
        admin.admin.set_user("weak", "password", iterations=1000)
    assert raised.value.code is pegel.ErrorCode.UNACCEPTABLE_CREDENTIAL
