"""Replaces the pods of the manifests one by one under load, while DNS is behind. Needs root.

Each new pod has a new address, and the old address is silent. No acknowledged record may be lost,
and no write or commit may wait for DNS. The update keeps the pace that the manifests give it.
"""

from __future__ import annotations

import argparse
import signal
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from itertools import count, cycle
from pathlib import Path
from typing import Any

import pegel
from dev.campaigns.kubernetes.pods import NODES, SERVICE, Pods
from dev.support.load import ConfluentLoad, Pace, ThreadedLoad
from dev.support.waiting import wait_until
from pegel_bench.chaos.lan import why_not

PARTITIONS = 6
PACE = Pace(burst=5, pause=0.05, in_flight=50)
# A hand-over takes a fraction of this, even on a busy machine; waiting for DNS takes longer.
WAIT_MAX = 10.0
# Longer waits are printed when they end, so that they can be found in the logs.
_NOTABLE = 2.0
_PATIENCE = 300.0


def say(text: str) -> None:
    print(f"{time.strftime('%H:%M:%S')} {text}", flush=True)


class Probes:
    """Repeats calls, each kind in a thread, and remembers their longest waits and their errors."""

    def __init__(self) -> None:
        self.longest: dict[str, float] = {}
        self.errors: list[str] = []

    @contextmanager
    def repeating(self, name: str, call: Callable[[int], object], pause: float) -> Iterator[None]:
        """During the block, call ``call`` with each partition's number in turn."""
        stop = threading.Event()

        def repeat() -> None:
            numbers = cycle(range(PARTITIONS))
            while not stop.wait(pause):
                began = time.monotonic()
                try:
                    call(next(numbers))
                except Exception as error:
                    self.errors.append(f"{name}: {error!r}")
                took = time.monotonic() - began
                self.longest[name] = max(took, self.longest.get(name, 0.0))
                if took > _NOTABLE:
                    say(f"  {name} took {took:.1f} s")

        for number in range(PARTITIONS):  # the first calls create internal topics
            call(number)
        thread = threading.Thread(target=repeat, daemon=True)
        thread.start()
        try:
            yield
        finally:
            stop.set()
            thread.join(_PATIENCE)


def start_probes(stack: ExitStack, probes: Probes, login: dict[str, Any]) -> None:
    """Keep every broker busy as a leader, and as a coordinator of groups and of transactions."""
    client = stack.enter_context(pegel.Client(SERVICE, **login))
    offsets = count()
    places = [("probes", partition) for partition in range(PARTITIONS)]
    groups = [
        stack.enter_context(client.consumer(partitions=places, group=f"group-{n}"))
        for n in range(PARTITIONS)
    ]
    producers = [
        stack.enter_context(client.producer(transactional_id=f"writer-{n}"))
        for n in range(PARTITIONS)
    ]

    def write(number: int) -> None:
        client.send("probes", b"probe", partition=number)

    def write_with_new_client(number: int) -> None:
        with pegel.Client(SERVICE, **login) as new:
            new.send("probes", b"probe", partition=number)

    def commit(number: int) -> None:
        groups[number].commit({places[0]: next(offsets)})

    def transact(number: int) -> None:
        with producers[number].transaction():
            producers[number].send("probes", b"probe", partition=number)

    for name, call, pause in (
        ("writes of Pegel's client", write, 0.05),
        ("writes of a new client", write_with_new_client, 1.0),
        ("offset commits", commit, 0.1),
        ("transactions", transact, 0.2),
    ):
        stack.enter_context(probes.repeating(name, call, pause))


class StatefulSet:
    """Starts and replaces pods, like the controller of a StatefulSet and the kubelets."""

    def __init__(self, pods: Pods, dns_lag: float) -> None:
        self._pods, self._dns_lag = pods, dns_lag
        self._running = {node: pods.start(node) for node in NODES}
        self._publishing: list[threading.Timer] = []

    def update(self) -> None:
        pods = self._pods
        for node in reversed(NODES):
            say(f"pegel-{node} is deleted")
            grace = pods.spec["terminationGracePeriodSeconds"]
            deadline = time.monotonic() + grace
            with pods.before_stop(node) as hook:
                assert hook.wait(grace) == 0, f"the cluster could not spare pegel-{node}"
            say(f"the cluster can spare pegel-{node}")
            self._running[node].terminate()
            code = self._running[node].wait(deadline - time.monotonic())
            assert code == 0, f"pegel-{node} has exited with {code}"
            self._running[node] = pods.replace(node)
            say(f"pegel-{node} starts at a new address")
            self._publishing.append(threading.Timer(self._dns_lag, self._publish, [node]))
            self._publishing[-1].start()
            probe = pods.container["readinessProbe"]
            time.sleep(probe.get("initialDelaySeconds", 0))
            self.wait_until_ready(node, probe["periodSeconds"])
            say(f"pegel-{node} is ready")
            time.sleep(pods.stateful_set.get("minReadySeconds", 0))
        for timer in self._publishing:
            timer.join()

    def wait_until_ready(self, node: int, period: float) -> None:
        wait_until(lambda: self._pods.is_ready(node), f"pegel-{node} is ready", pause=period)

    def _publish(self, node: int) -> None:
        self._pods.publish(node)
        say(f"DNS has the new address of pegel-{node}")

    def close(self) -> None:
        for timer in self._publishing:
            timer.cancel()
        for process in self._running.values():
            process.kill()
            process.wait()


def _is_balanced(client: pegel.Client) -> bool:
    topics = client.admin.list_topics(internal=True)
    return all(one.leader == one.replicas[0] for topic in topics for one in topic.partitions)


def run(plan: Path, root: Path, dns_lag: float) -> list[str]:
    """Return what went wrong."""
    pods, probes = Pods(plan, root), Probes()
    own = pods.environment(1)
    password = Path(own["PEGEL_PASSWORD_FILE"]).read_text().strip()
    login: dict[str, Any] = {
        "tls": own["PEGEL_TLS_CA"],
        "credentials": pegel.Scram512(own["PEGEL_USER"], password),
    }
    librdkafka = {
        "security.protocol": "SASL_SSL",
        "ssl.ca.location": own["PEGEL_TLS_CA"],
        "sasl.mechanism": "SCRAM-SHA-512",
        "sasl.username": own["PEGEL_USER"],
        "sasl.password": password,
        "log_level": 0,
    }
    ours = ThreadedLoad(SERVICE, "pegel", PARTITIONS, login, pace=PACE)
    theirs = ConfluentLoad(SERVICE, "librdkafka", PARTITIONS, librdkafka, pace=PACE)
    stateful_set = StatefulSet(pods, dns_lag)
    try:
        for node in NODES:
            stateful_set.wait_until_ready(node, 1.0)
        with ExitStack() as stack:
            client = stack.enter_context(pegel.Client(SERVICE, **login))
            for topic in "pegel", "librdkafka", "probes":
                client.create_topic(topic, partitions=PARTITIONS)
            start_probes(stack, probes, login)
            stack.enter_context(ours)
            stack.enter_context(theirs)
            stateful_set.update()
            wait_until(lambda: _is_balanced(client), "the preferred replicas lead", pause=1.0)
            say("the preferred replicas lead")
            time.sleep(WAIT_MAX)
        for load in ours, theirs:
            load.assert_nothing_lost(SERVICE, **login)
    finally:
        stateful_set.close()
    say(f"all {sum(ours.sent + theirs.sent):,} acknowledged records are there, once and in order")
    longest = probes.longest | {"writes of librdkafka": theirs.longest_write}
    for name, seconds in longest.items():
        say(f"longest wait for {name}: {seconds:.1f} s")
    return probes.errors + [
        f"{name} waited too long" for name, s in longest.items() if s > WAIT_MAX
    ]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--dns-lag", type=float, default=30.0, help="in seconds (default: 30)")
    parser.add_argument("--plan", type=Path, help="other manifests, for the namespace default")
    parser.add_argument("--keep", type=Path, help="a new folder for the pods' logs and volumes")
    options = parser.parse_args()
    if reason := why_not():
        sys.exit(f"this campaign {reason}")
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    with tempfile.TemporaryDirectory(prefix="pegel-rolling-update-") as scratch:
        plan = options.plan or Path(scratch, "plan")
        if options.plan is None:
            words = ["deploy", "kubernetes", "--image", "localhost/pegel", "--output", plan]
            subprocess.run([sys.executable, "-m", "pegel", *words], check=True, capture_output=True)
        problems = run(plan, (options.keep or Path(scratch, "pods")).resolve(), options.dns_lag)
    sys.exit("\n".join(problems) or 0)


if __name__ == "__main__":
    main()
