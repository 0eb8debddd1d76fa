"""Restarts the pods of `pegel.yaml`, adds one, and prints its observations as JSON.

Run it as a separate process; see ``Pods``.
"""

from __future__ import annotations

import json
import sys
from pathlib import Path

import pegel
from dev.campaigns.kubernetes.pods import ADDED, NODES, SERVICE, Pods
from dev.support.waiting import wait_until

PATIENCE = 120.0


def _is_fenced(client: pegel.Client, node: int) -> bool:
    return any(b.fenced and b.node_id == node for b in client.admin.describe_cluster().brokers)


def rolling_restart(pods: Pods) -> dict[str, object]:
    nodes = {node: pods.start(node) for node in NODES}
    try:
        for node in NODES:
            wait_until(lambda node=node: pods.is_ready(node), f"pod {node} is ready", pause=0.1)
        own = pods.environment(1)
        password = Path(own["PEGEL_PASSWORD_FILE"]).read_text().strip()
        exits, hooks, in_sync, sent = [], [], [], 0
        with pegel.Client(
            SERVICE,
            tls=own["PEGEL_TLS_CA"],
            credentials=pegel.Scram512(own["PEGEL_USER"], password),
        ) as client:
            client.create_topic("orders", partitions=6)
            for node in reversed(NODES):  # the order of a StatefulSet
                hooks.append(pods.before_stop(node).wait(PATIENCE))
                nodes[node].terminate()
                for _ in range(100):
                    client.send("orders", b"%d" % sent)
                    sent += 1
                exits.append(nodes[node].wait(pods.spec["terminationGracePeriodSeconds"]))
                client.send("orders", b"%d" % sent)
                sent += 1
                nodes[node] = pods.replace(node)
                pods.publish(node)
                wait_until(
                    lambda node=node: pods.is_ready(node), f"pod {node} is ready again", pause=0.1
                )
                topic = client.admin.describe_topic("orders")
                in_sync.append(min(len(one.isr) for one in topic.partitions))
            # One pod is deleted while another is down. The hook outlasts one that gives up.
            nodes[1].kill()
            nodes[1].wait()
            wait_until(lambda: _is_fenced(client, 1), "pod 1 is missed", pause=0.1)
            waiting = pods.before_stop(2)
            hooks.append(pods.run(2, ["pegel", "deploy", "before-stop", "8"]).wait(PATIENCE))
            hooks.append(waiting.poll())
            nodes[1] = pods.start(1)
            hooks.append(waiting.wait(PATIENCE))
            nodes[ADDED] = pods.start(ADDED)
            wait_until(lambda: pods.is_ready(ADDED), "the added pod is ready", pause=0.1)
            wait_until(
                lambda: len(client.admin.describe_cluster().brokers) > len(NODES),
                "it is known",
                pause=0.1,
            )
            brokers = sorted(one.node_id for one in client.admin.describe_cluster().brokers)
            voters = sorted(one.node_id for one in client.admin.describe_quorum().voters)
            with client.consumer("orders", offset_reset="earliest") as consumer:
                read = {int(record.value) for _, record in zip(range(sent), consumer, strict=False)}
        told = pods.run(1, ["pegel", "cluster", "health"]).communicate(timeout=PATIENCE)[0]
        return {
            "exits": exits,
            "hooks": hooks,
            "in sync": in_sync,
            "lost": sent - len(read),
            "health": told.strip(),
            "brokers": brokers,
            "voters": voters,
        }
    finally:
        for process in nodes.values():
            process.kill()
            process.wait()


if __name__ == "__main__":
    print(json.dumps(rolling_restart(Pods(Path(sys.argv[1]), Path(sys.argv[2])))))
