"""Other clients authenticate with each mechanism over TLS, with and without a certificate."""

from __future__ import annotations

import asyncio
import shutil
import ssl
import subprocess
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack
from dataclasses import dataclass
from pathlib import Path

import pytest
from aiokafka import AIOKafkaProducer
from aiokafka.abc import AbstractTokenProvider as AioTokenProvider
from confluent_kafka import Producer
from kafka import KafkaProducer
from kafka.net.sasl.oauth import AbstractTokenProvider

import pegel
from dev.support.certificates import ALICE, AUTHORITY, prepare
from dev.support.identity import AUDIENCE, ISSUER, IdentityServer, identity_server
from dev.support.kafka_jars import CLASSPATH
from pegel.testing import LocalCluster

pytestmark = [pytest.mark.interop, pytest.mark.process, pytest.mark.ci]

PROGRAMS = Path(__file__).parent / "log_ins"
MECHANISMS = ("PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512", "OAUTHBEARER")
PATIENCE = 60


@dataclass(frozen=True)
class Case:
    """``secret``: the password, or a token. ``value`` will be written to ``topic``."""

    bootstrap: str
    topic: str
    mechanism: str
    certificate: str  # "" without one
    secret: str
    token_url: str

    @property
    def value(self) -> str:
        return f"{self.mechanism} {'with' if self.certificate else 'without'} a certificate"


@pytest.fixture(scope="module")
def identity() -> Iterator[IdentityServer]:
    with identity_server() as identity:
        yield identity


@pytest.fixture(scope="module")
def clusters(
    identity: IdentityServer, tmp_path_factory: pytest.TempPathFactory
) -> Iterator[dict[str, LocalCluster]]:
    """Two clusters: one requires client certificates, the other does not."""
    with ExitStack() as stack:
        yield {
            certificate: stack.enter_context(
                LocalCluster(
                    1,
                    prepare(tmp_path_factory.mktemp("cluster") / "data", 1),
                    {
                        "ssl.client.auth": asked,
                        "sasl.enabled.mechanisms": ",".join(MECHANISMS),
                        "sasl.oauthbearer.expected.audience": AUDIENCE,
                        "sasl.oauthbearer.jwks.endpoint.url": identity.keys_url,
                        "sasl.oauthbearer.expected.issuer": ISSUER,
                    },
                    sasl=True,
                    tls=True,
                )
            )
            for certificate, asked in (("", "none"), (ALICE, "required"))
        }


def librdkafka(cases: Sequence[Case], _: Path) -> None:
    for case in cases:
        settings = {
            "bootstrap.servers": case.bootstrap,
            "security.protocol": "SASL_SSL",
            "ssl.ca.location": AUTHORITY,
            "sasl.mechanism": case.mechanism,
        }
        if case.certificate:
            settings |= {"ssl.certificate.location": ALICE, "ssl.key.location": ALICE}
        if case.mechanism == "OAUTHBEARER":
            settings["oauth_cb"] = lambda _, token=case.secret: (token, 4e9)
        else:
            settings |= {"sasl.username": "admin", "sasl.password": case.secret}
        producer = Producer(settings)
        producer.produce(case.topic, case.value)
        assert producer.flush(PATIENCE) == 0, case.value


def kafka_python(cases: Sequence[Case], _: Path) -> None:
    class Tokens(AbstractTokenProvider):
        def token(self) -> str:
            return case.secret

    for case in cases:
        producer = KafkaProducer(
            bootstrap_servers=case.bootstrap,
            security_protocol="SASL_SSL",
            ssl_cafile=AUTHORITY,
            ssl_certfile=case.certificate or None,
            ssl_keyfile=case.certificate or None,
            sasl_mechanism=case.mechanism,
            sasl_plain_username="admin",
            sasl_plain_password=case.secret,
            sasl_oauth_token_provider=Tokens(),
        )
        producer.send(case.topic, case.value.encode()).get(PATIENCE)
        producer.close()


def aiokafka(cases: Sequence[Case], _: Path) -> None:
    class Tokens(AioTokenProvider):
        def __init__(self, token: str) -> None:
            self._token = token

        async def token(self) -> str:
            return self._token

    async def write(case: Case) -> None:
        context = ssl.create_default_context(cafile=AUTHORITY)
        if case.certificate:
            context.load_cert_chain(case.certificate)
        producer = AIOKafkaProducer(
            bootstrap_servers=case.bootstrap,
            security_protocol="SASL_SSL",
            ssl_context=context,
            sasl_mechanism=case.mechanism,
            sasl_plain_username="admin",
            sasl_plain_password=case.secret,
            sasl_oauth_token_provider=Tokens(case.secret),
        )
        async with producer:
            await producer.send_and_wait(case.topic, case.value.encode())

    for case in cases:
        asyncio.run(write(case))


def java(cases: Sequence[Case], folder: Path) -> None:
    common = "org.apache.kafka.common.security"
    modules = {
        "PLAIN": f"{common}.plain.PlainLoginModule",
        "SCRAM-SHA-256": f"{common}.scram.ScramLoginModule",
        "SCRAM-SHA-512": f"{common}.scram.ScramLoginModule",
        "OAUTHBEARER": f"{common}.oauthbearer.OAuthBearerLoginModule",
    }
    files = []
    for case in cases:
        settings = {
            "bootstrap.servers": case.bootstrap,
            "topic": case.topic,
            "value": case.value,
            "security.protocol": "SASL_SSL",
            "ssl.truststore.type": "PEM",
            "ssl.truststore.location": AUTHORITY,
            "sasl.mechanism": case.mechanism,
        }
        if case.certificate:
            settings |= {"ssl.keystore.type": "PEM", "ssl.keystore.location": case.certificate}
        who = f'username="admin" password="{case.secret}"'
        if case.mechanism == "OAUTHBEARER":
            who = 'clientId="billing" clientSecret="s3cret"'
            handler = f"{common}.oauthbearer.OAuthBearerLoginCallbackHandler"
            settings["sasl.login.callback.handler.class"] = handler
            settings["sasl.oauthbearer.token.endpoint.url"] = case.token_url
        settings["sasl.jaas.config"] = f"{modules[case.mechanism]} required {who};"
        files.append(folder / f"{len(files)}.properties")
        files[-1].write_text("".join(f"{key}={value}\n" for key, value in settings.items()))
    allowed = f"-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls={cases[0].token_url}"
    run("java", "-Xmx128m", allowed, "-cp", CLASSPATH, PROGRAMS / "LogIn.java", *files)


def franz_go(cases: Sequence[Case], folder: Path) -> None:
    run("go", "build", "-o", folder / "login", ".", within=PROGRAMS / "go")
    for case in cases:
        own = [case.certificate] if case.certificate else []
        run(
            folder / "login",
            case.bootstrap,
            case.topic,
            case.value,
            case.mechanism,
            "admin",
            case.secret,
            AUTHORITY,
            *own,
        )


def run(*command: str | Path, within: Path | None = None) -> None:
    done = subprocess.run(
        command, cwd=within, capture_output=True, text=True, timeout=240, check=False
    )
    assert done.returncode == 0, done.stderr + done.stdout


@pytest.mark.parametrize(
    "write",
    [
        librdkafka,
        kafka_python,
        aiokafka,
        pytest.param(
            java,
            marks=[pytest.mark.java, pytest.mark.nightly],
        ),
        pytest.param(
            franz_go,
            marks=[
                pytest.mark.nightly,  # Go brings the client from its index
                pytest.mark.skipif(not shutil.which("go"), reason="there is no go here"),
            ],
        ),
    ],
)
def test_each_mechanism_with_and_without_a_certificate(
    write: Callable[[Sequence[Case], Path], None],
    clusters: dict[str, LocalCluster],
    identity: IdentityServer,
    tmp_path: Path,
) -> None:
    topic = write.__name__
    for certificate, cluster in clusters.items():
        tls = pegel.Tls(ca=AUTHORITY, certificate=certificate or None)
        with pegel.Client(cluster.bootstrap, credentials=cluster.credentials, tls=tls) as client:
            client.create_topic(topic, partitions=1)
            cases = [
                Case(
                    cluster.bootstrap,
                    topic,
                    mechanism,
                    certificate,
                    identity.key.token()
                    if mechanism == "OAUTHBEARER"
                    else cluster.credentials.password,
                    identity.token_url,
                )
                for mechanism in MECHANISMS
            ]
            write(cases, tmp_path)
            with client.consumer(topic, offset_reset="earliest") as consumer:
                found: list[str] = []
                while len(found) < len(cases):
                    batch = consumer.next_batch(timeout=PATIENCE)
                    found += [bytes(value).decode() for value in batch.values]
            assert found == [case.value for case in cases]
