"""Other clients authenticate with tokens from an identity provider (SASL/OAUTHBEARER)."""

from __future__ import annotations

import asyncio
import shutil
import subprocess
import uuid
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from aiokafka import AIOKafkaProducer
from aiokafka.abc import AbstractTokenProvider as AioTokenProvider
from aiokafka.errors import KafkaError as AioKafkaError
from confluent_kafka import Producer
from kafka import KafkaProducer
from kafka.errors import KafkaError
from kafka.net.sasl.oauth import AbstractTokenProvider

import pegel
from dev.support.identity import AUDIENCE, ISSUER, IdentityServer, identity_server
from dev.support.kafka_jars import CLASSPATH
from pegel.testing import LocalCluster

pytestmark = [pytest.mark.interop, pytest.mark.process, pytest.mark.ci]
JAVA = shutil.which("java")
VALUES = [b"%d" % i for i in range(20)]


@pytest.fixture(scope="module")
def identity() -> Iterator[IdentityServer]:
    with identity_server() as identity:
        yield identity


@pytest.fixture(scope="module")
def cluster(identity: IdentityServer) -> Iterator[LocalCluster]:
    settings = {
        "sasl.enabled.mechanisms": "OAUTHBEARER,SCRAM-SHA-512",
        "sasl.oauthbearer.expected.audience": AUDIENCE,
        "sasl.oauthbearer.jwks.endpoint.url": identity.keys_url,
        "sasl.oauthbearer.expected.issuer": ISSUER,
    }
    with LocalCluster(brokers=1, sasl=True, settings=settings) as cluster:
        yield cluster


@pytest.fixture
def topic(cluster: LocalCluster) -> str:
    name = f"t-{uuid.uuid4().hex[:8]}"
    with pegel.Client(cluster.bootstrap, credentials=cluster.credentials) as client:
        client.create_topic(name, partitions=1)
    return name


def written(cluster: LocalCluster, identity: IdentityServer, topic: str) -> list[bytes | None]:
    """The records that our client reads with a token from the client credentials grant."""
    grant = pegel.ClientCredentials(identity.token_url, "billing", "s3cret")
    found: list[bytes | None] = []
    with (
        pegel.Client(cluster.bootstrap, credentials=pegel.OAuthBearer(grant)) as client,
        client.consumer(topic, offset_reset="earliest") as consumer,
    ):
        while len(found) < len(VALUES):
            found += [record.value for record in consumer.next_batch()]
    return found


def librdkafka(cluster: LocalCluster, topic: str, **settings: Any) -> list[str]:
    """The errors of a producer that writes ``VALUES``."""
    errors: list[str] = []
    producer = Producer(
        {
            "bootstrap.servers": cluster.bootstrap,
            "security.protocol": "SASL_PLAINTEXT",
            "sasl.mechanism": "OAUTHBEARER",
            "log_level": 0,
            "error_cb": lambda error: errors.append(error.name()),
            **settings,
        }
    )
    for value in VALUES:
        producer.produce(topic, value)
    while producer.flush(0.1):
        if "_AUTHENTICATION" in errors:
            producer.purge()
            break
    return errors


def test_librdkafka_with_a_callback(
    cluster: LocalCluster, identity: IdentityServer, topic: str
) -> None:
    def token(_config: str, **claims: object) -> tuple[str, float]:
        return identity.key.token("alice", 600, **claims), 4e9

    assert librdkafka(cluster, topic, oauth_cb=token) == []
    assert written(cluster, identity, topic) == VALUES
    assert "_AUTHENTICATION" in librdkafka(
        cluster, topic, oauth_cb=lambda config: token(config, aud="another")
    )


def test_librdkafka_with_the_client_credentials_grant(
    cluster: LocalCluster, identity: IdentityServer, topic: str
) -> None:
    settings = {
        "sasl.oauthbearer.method": "oidc",
        "sasl.oauthbearer.client.id": "billing",
        "sasl.oauthbearer.client.secret": "s3cret",
        "sasl.oauthbearer.scope": "kafka",
        "sasl.oauthbearer.token.endpoint.url": identity.token_url,
    }
    assert librdkafka(cluster, topic, **settings) == []
    assert written(cluster, identity, topic) == VALUES


def test_kafka_python(cluster: LocalCluster, identity: IdentityServer, topic: str) -> None:
    class Tokens(AbstractTokenProvider):
        def __init__(self, **claims: object) -> None:
            self.claims = claims

        def token(self) -> str:
            return identity.key.token(**self.claims)  # type: ignore[arg-type]

    settings = {
        "bootstrap_servers": cluster.bootstrap.split(","),
        "security_protocol": "SASL_PLAINTEXT",
        "sasl_mechanism": "OAUTHBEARER",
    }
    producer = KafkaProducer(**settings, sasl_oauth_token_provider=Tokens())
    for value in VALUES:
        producer.send(topic, value)
    producer.flush(timeout=180)
    producer.close()
    assert written(cluster, identity, topic) == VALUES
    with pytest.raises(KafkaError):
        KafkaProducer(
            **settings,
            sasl_oauth_token_provider=Tokens(lifetime=-100),
            bootstrap_timeout_ms=3_000,
            max_block_ms=3_000,
        ).send(topic, b"").get(5)


def test_aiokafka(cluster: LocalCluster, identity: IdentityServer, topic: str) -> None:
    class Tokens(AioTokenProvider):
        def __init__(self, **claims: object) -> None:
            self.claims = claims

        async def token(self) -> str:
            return identity.key.token(**self.claims)  # type: ignore[arg-type]

    def producer(**claims: object) -> AIOKafkaProducer:
        return AIOKafkaProducer(
            bootstrap_servers=cluster.bootstrap,
            security_protocol="SASL_PLAINTEXT",
            sasl_mechanism="OAUTHBEARER",
            sasl_oauth_token_provider=Tokens(**claims),
        )

    async def main() -> None:
        async with producer() as writer:
            for value in VALUES:
                await writer.send_and_wait(topic, value)
        refused = producer(lifetime=-100)
        with pytest.raises(AioKafkaError):
            await refused.start()
        await refused.stop()

    asyncio.run(main())
    assert written(cluster, identity, topic) == VALUES


@pytest.mark.nightly
@pytest.mark.java
def test_java_with_its_login_callback_handler(
    cluster: LocalCluster, identity: IdentityServer, topic: str, tmp_path: Path
) -> None:
    """Records are written with ``kafka-console-producer`` and read with
    ``kafka-console-consumer``."""
    package = "org.apache.kafka.common.security.oauthbearer"
    config = tmp_path / "client.properties"
    config.write_text(
        "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=OAUTHBEARER\n"
        f"sasl.login.callback.handler.class={package}.OAuthBearerLoginCallbackHandler\n"
        f"sasl.oauthbearer.token.endpoint.url={identity.token_url}\n"
        f"sasl.jaas.config={package}.OAuthBearerLoginModule required "
        'clientId="billing" clientSecret="s3cret" scope="kafka";\n'
    )

    def java(tool: str, *arguments: str, stdin: str = "") -> subprocess.CompletedProcess[str]:
        allowed = f"-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls={identity.token_url}"
        return subprocess.run(
            [
                str(JAVA),
                "-Xmx128m",
                allowed,
                "-cp",
                CLASSPATH,
                f"org.apache.kafka.tools.{tool}",
                "--bootstrap-server",
                cluster.bootstrap,
                "--topic",
                topic,
                "--command-config",
                str(config),
                *arguments,
            ],
            input=stdin,
            capture_output=True,
            text=True,
            timeout=80,
            check=False,
        )

    done = java("ConsoleProducer", stdin="".join(f"{value.decode()}\n" for value in VALUES))
    assert done.returncode == 0, done.stderr + done.stdout
    done = java("consumer.ConsoleConsumer", "--from-beginning", "--max-messages", str(len(VALUES)))
    assert done.stdout.split() == [value.decode() for value in VALUES], done.stderr
