"""The scripts that health checks call: each succeeds only if the cluster answers."""

from __future__ import annotations

import argparse
from contextlib import closing
from pathlib import Path

from pegel.text.parsing.addresses import write_address
from pegel_deploy.image.scripts.connecting import Say, ScriptError, attempts, client_for, parser_of
from pegel_deploy.image.zookeeper import ZooKeeper, accepts_connections


def api_versions(name: str, arguments: list[str], say: Say) -> None:
    with client_for(parser_of(name).parse_args(arguments)) as client:
        for broker in client.admin.describe_cluster().brokers:
            address = write_address(broker.host, broker.port)
            say(f"{address} (id: {broker.node_id} rack: {broker.rack})")


def cluster(name: str, arguments: list[str], say: Say) -> None:
    chosen = _only("cluster-id", parser_of(name), arguments, instead="cluster")
    with client_for(chosen) as client:
        say(f"Cluster ID: {client.admin.describe_cluster().cluster_id}")


def metadata_quorum(name: str, arguments: list[str], say: Say) -> None:
    parser = parser_of(name)
    view = parser.add_mutually_exclusive_group()
    for option in "--status", "--replication":
        view.add_argument(option, action="store_true")
    chosen = _only("describe", parser, arguments, instead="cluster quorum")
    with client_for(chosen) as client:
        quorum = client.admin.describe_quorum()
        cluster_id = client.admin.describe_cluster().cluster_id
    if chosen.replication:
        say("NodeId\tLogEndOffset\tStatus")
        for role, replicas in ("Follower", quorum.voters), ("Observer", quorum.observers):
            for one in replicas:
                status = "Leader" if one.node_id == quorum.leader_id else role
                say(f"{one.node_id}\t{one.log_end_offset}\t{status}")
        return
    for label, value in (
        ("ClusterId:", cluster_id),
        ("LeaderId:", quorum.leader_id),
        ("LeaderEpoch:", quorum.leader_epoch),
        ("HighWatermark:", quorum.high_watermark),
        ("CurrentVoters:", [one.node_id for one in quorum.voters]),
        ("CurrentObservers:", [one.node_id for one in quorum.observers]),
    ):
        say(f"{label:<24}{value}")


def consumer_groups(name: str, arguments: list[str], say: Say) -> None:
    chosen = _only("--list", parser_of(name), arguments, instead="groups")
    with client_for(chosen) as client:
        for group in client.admin.list_groups():
            say(group.group)


def _only(
    action: str, parser: argparse.ArgumentParser, arguments: list[str], instead: str
) -> argparse.Namespace:
    """Parses the arguments of a script of which the image has one action."""
    if action not in arguments:
        raise ScriptError(f"{parser.prog} of this image has only {action}: use `pegel {instead}`")
    return parser.parse_args([word for word in arguments if word != action])


def confluent_utility(name: str, arguments: list[str], _say: Say) -> None:
    """Confluent's `cub`, `dub` and their successor `ub`, as far as they wait for something."""
    parser = argparse.ArgumentParser(name)
    actions = parser.add_subparsers(dest="action", required=True)
    kafka = actions.add_parser("kafka-ready")
    kafka.add_argument("brokers", type=int)
    kafka.add_argument(
        "-b", "--bootstrap_broker_list", "--bootstrap-servers", dest="bootstrap_server"
    )
    kafka.add_argument("-z", "--zookeeper_connect", "--zookeeper-connect", dest="zookeeper")
    kafka.add_argument("-c", "--config", dest="command_config", type=Path)
    # It picks one of the listeners that ZooKeeper has for a broker, and here there is only one.
    kafka.add_argument("-s", "--security-protocol")
    zookeeper = actions.add_parser("zk-ready")
    zookeeper.add_argument("connect")
    # The schema registry of this image opens its port when it is ready.
    port = actions.add_parser("wait", aliases=["sr-ready"])
    port.add_argument("host")
    port.add_argument("port", type=int)
    for action in kafka, zookeeper, port:
        action.add_argument("timeout", type=float)
    chosen = parser.parse_args(arguments)
    if not _is_ready_in_time(chosen):
        raise ScriptError(f"{' '.join(arguments)}: not ready within {chosen.timeout:g} s")


def _is_ready_in_time(chosen: argparse.Namespace) -> bool:
    if chosen.action == "kafka-ready":
        with client_for(chosen, chosen.timeout) as client:
            clusters = (client.admin.describe_cluster() for _ in attempts(chosen.timeout))
            live = (sum(not broker.fenced for broker in one.brokers) for one in clusters)
            return any(count >= chosen.brokers for count in live)
    if chosen.action == "zk-ready":
        with closing(ZooKeeper(chosen.connect)) as zookeeper:
            return zookeeper.wait(chosen.timeout)
    return any(accepts_connections((chosen.host, chosen.port)) for _ in attempts(chosen.timeout))
