"""Ready-made settings, in the format of each client library.

With a group they are consumer settings: start at the earliest record, because a test writes first,
and learn of rebalances quickly.
"""

from __future__ import annotations

from importlib import import_module
from typing import Any, NamedTuple

from pegel.security.credentials import Scram256
from pegel.testing.suite.argument_checks import checked

_MECHANISM = Scram256.mechanism
_PROTOCOL = "SASL_PLAINTEXT"
# Members learn of a rebalance with their next heartbeat; the default is three seconds.
_HEARTBEAT_MS = 200


class UserLogin(NamedTuple):
    """The user that a client authenticates as."""

    name: str
    password: str


@checked
class ClientSettings:
    """The settings with which clients reach the cluster. ``more`` is added, and overrides them."""

    def __init__(self, bootstrap: str, who: UserLogin | None = None) -> None:
        self.bootstrap = bootstrap
        self._who = who

    def confluent_kafka(self, group: str | None = None, **more: Any) -> dict[str, Any]:
        """Return settings for confluent-kafka: ``Producer(kafka.confluent_kafka())``.

        In ``more``, write underscores for dots, as in ``enable_idempotence``.
        """
        found: dict[str, Any] = {"bootstrap.servers": self.bootstrap}
        if self._who is not None:
            found |= {
                "security.protocol": _PROTOCOL,
                "sasl.mechanism": _MECHANISM,
                "sasl.username": self._who.name,
                "sasl.password": self._who.password,
            }
        added = {name.replace("_", "."): value for name, value in more.items()}
        if group is not None:
            found |= {"group.id": group, "auto.offset.reset": "earliest"}
            if added.get("group.protocol", "classic") == "classic":  # otherwise the broker decides
                found["heartbeat.interval.ms"] = _HEARTBEAT_MS
        return found | added

    def kafka_python(self, group: str | None = None, **more: Any) -> dict[str, Any]:
        """``KafkaConsumer("orders", **kafka.kafka_python(group="billing"))``."""
        found: dict[str, Any] = {"bootstrap_servers": self.bootstrap.split(",")}
        if self._who is not None:
            found |= {
                "security_protocol": _PROTOCOL,
                "sasl_mechanism": _MECHANISM,
                "sasl_plain_username": self._who.name,
                "sasl_plain_password": self._who.password,
            }
        if group is not None:
            found |= {
                "group_id": group,
                "auto_offset_reset": "earliest",
                "heartbeat_interval_ms": _HEARTBEAT_MS,
            }
        return found | more

    def aiokafka(self, group: str | None = None, **more: Any) -> dict[str, Any]:
        """``AIOKafkaConsumer("orders", **kafka.aiokafka(group="billing"))``."""
        return self.kafka_python(group, **more)

    def faststream(self, **more: Any) -> dict[str, Any]:
        """``KafkaBroker(**kafka.faststream())``."""
        found: dict[str, Any] = {"bootstrap_servers": self.bootstrap.split(",")}
        if self._who is not None:
            found["security"] = import_module("faststream.security").SASLScram256(*self._who)
        return found | more

    def faust(self, **more: Any) -> dict[str, Any]:
        """``faust.App("billing", **kafka.faust())``."""
        found: dict[str, Any] = {"broker": [f"kafka://{one}" for one in self.bootstrap.split(",")]}
        if self._who is not None:
            found["broker_credentials"] = import_module("faust").SASLCredentials(
                username=self._who.name, password=self._who.password, mechanism=_MECHANISM
            )
        return found | more

    def pegel(self, **more: Any) -> dict[str, Any]:
        """``pegel.Client(**kafka.pegel())``, and ``AsyncClient``."""
        who = {} if self._who is None else {"credentials": Scram256(*self._who)}
        return {"bootstrap": self.bootstrap, **who, **more}


class User(ClientSettings):
    """A user that a test has created; the ready-made settings authenticate as this user."""

    def __init__(self, bootstrap: str, who: UserLogin) -> None:
        super().__init__(bootstrap, who)
        self.name, self.password = who
