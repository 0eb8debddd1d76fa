"""Settings that apply only to the first start warn later."""

from __future__ import annotations

from pegel.security.scram import Mechanism
from pegel_broker.config.node_config import NodeConfig
from pegel_broker.config.server_properties import node_config
from pegel_broker.network.authentication import way_to_users
from pegel_broker.node.first_start_settings import ignored
from pegel_controller.metadata import MetadataImage


def _ignored(voters: tuple[int, ...] = (1,), users: bool = True, **settings: str) -> list[str]:
    named = {name.replace("_", "."): value for name, value in settings.items()}
    config = NodeConfig(1, "/data", {1: ("127.0.0.1", 9093)}, settings=named)
    credentials = {("alice", Mechanism.SCRAM_SHA_256): object()} if users else {}
    image = MetadataImage(configs={(4, ""): {"min.insync.replicas": "1"}}, credentials=credentials)  # type: ignore[arg-type]
    return ignored(config, image, voters)


def test_settings_without_effect_after_the_first_start_are_reported() -> None:
    users = {"sasl_enabled_mechanisms": "PLAIN", "sasl_bootstrap_users_file": "users"}
    assert _ignored() == _ignored(users=False, **users) == _ignored(min_insync_replicas="1") == []
    (told,) = _ignored(**users)
    assert told.startswith("sasl.bootstrap.users.file is ignored: the cluster already has users")
    (told,) = _ignored(min_insync_replicas="2")
    assert told.startswith("min.insync.replicas=2 is overruled: an operator or another node")
    (told,) = _ignored(voters=(2, 3))
    assert "that are not voters: 1" in told


def test_a_cluster_without_users_says_how_to_create_one() -> None:
    def told(listeners: str) -> str:
        named = {"node.id": "1", "data.dir": "d", "controllers": "1@a:9093", "listeners": listeners}
        return way_to_users(node_config(named))

    assert "sasl.bootstrap.users.file" in told("SASL_PLAINTEXT://a:9092")
    beside = told("SASL_PLAINTEXT://a:9094,PLAINTEXT://a:9092")
    assert beside == "`pegel users add NAME` creates one, at the listener PLAINTEXT"
