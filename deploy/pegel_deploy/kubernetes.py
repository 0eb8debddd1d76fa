"""The files of a cluster on Kubernetes, as text; ``kubernetes_folder`` writes them."""

from __future__ import annotations

import json
import re
from collections.abc import Mapping
from dataclasses import dataclass, replace
from pathlib import PurePosixPath
from string import Template
from textwrap import indent

from pegel_deploy.files import OPTIONS_FILE
from pegel_deploy.plan import (
    CLIENTS,
    CONTROLLERS,
    PAGES,
    VOTERS_TO_LOSE_ONE,
    access_settings,
    voters_among,
)
from pegel_deploy.settings import PlanError, write_sections

SECRETS_DIR = "/etc/kafka/secrets"
# The files of each Secret. Whoever may read one of them, such as Prometheus, learns no more.
SECRETS = {
    "pegel-admin": ("admin.password",),
    "pegel-authority": ("authority.pem",),
    "pegel-monitoring": ("prometheus.token",),
    "pegel-node": ("node.pem", "tokens", "users"),
}
# The variables in `kubernetes.yaml` take precedence over these settings.
# Where pegel.yaml mounts a pod's persistent volume, and the one that ends with the pod.
_VOLUME, _TEMPORARY = "/var/lib/kafka/data", "/tmp"
OF_EACH_POD = frozenset(("advertised.listeners", "broker.id", "broker.rack", "node.id"))
# Seconds until everybody finds a new pod by its name: DNS caches keep the old address for 30, and
# Kubernetes needs a moment to publish the new one.
_NAME_DELAY = 35
_LABEL = re.compile(r"[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?")
_SUBDOMAIN = re.compile(rf"{_LABEL.pattern}(\.{_LABEL.pattern})*")
# No volume has so few bytes: a shorter number lacks its unit.
_DIGITS_OF_BYTES = 8
_QUANTITY = re.compile(r"[1-9][0-9]*([kMGTPE]|[KMGTPE]i)?")


@dataclass(frozen=True, slots=True)
class Options:
    """What stays from one run to the next.

    Attributes:
        voters: so many of the first pods have a controller; the others only have a broker.
        storage_class: "" for the default of the Kubernetes cluster.
        registry: whether there is a schema registry.
    """

    cluster_id: str
    image: str = ""
    namespace: str = "default"
    nodes: int = 3
    voters: int = 3
    storage: str = "20Gi"
    storage_class: str = ""
    registry: bool = False


def new_cluster(options: Options) -> Options:
    """Chooses its voters. Raises PlanError."""
    if 1 < options.nodes < VOTERS_TO_LOSE_ONE:
        raise PlanError("--nodes: a cluster of two stops if either fails: choose 1, or 3 or more")
    return replace(options, voters=voters_among(options.nodes))


def options_in(manifests: str, settings: Mapping[str, str]) -> Options | None:
    """The options of a folder of an earlier release, which keeps them only in these two files.

    Raises:
        PlanError: they are not as it wrote them.
    """
    if not settings:
        return None
    controllers = settings.get("controllers", "")
    namespace = re.search(r"\.pegel-nodes\.([^.]+)\.svc", controllers)
    image = re.search(r'^ +image: "?([^"\s]+)', manifests, re.MULTILINE)
    storage = re.search(r"\{storage: (\w+)\}", manifests)
    if not (namespace and image and storage and "cluster.id" in settings):
        raise PlanError("pegel.yaml or server.properties is damaged: restore it from your copy")
    voters = controllers.count("@")
    return Options(settings["cluster.id"], image[1], namespace[1], voters, voters, storage[1])


def changes(earlier: Options, options: Options) -> list[str]:
    """What the operator has to do besides applying the files.

    Raises:
        PlanError: a cluster cannot be changed like this.
    """
    if options.namespace != earlier.namespace:
        raise PlanError(
            f"this cluster is in the namespace {earlier.namespace}, and stays there: give another "
            "--output for a new cluster"
        )
    if options.nodes < max(earlier.nodes, earlier.voters):
        raise PlanError(
            f"--nodes: this cluster has {earlier.nodes}, and fewer would take replicas away. The "
            f"first {earlier.voters} have to stay. Empty the last of the others with `pegel "
            f'cluster drain`, and then lower "nodes" in {OPTIONS_FILE}'
        )
    notes = []
    if options.nodes > earlier.nodes:
        notes.append("when the new pods are ready, `pegel cluster balance --execute` fills them")
        if options.voters == 1:
            notes.append("the cluster still stops if pegel-1 fails: no other pod has a controller")
    if earlier.registry and not options.registry:
        notes.append(
            "applying leaves the schema registry running: `kubectl delete deployment,service,pdb "
            f"pegel-registry --namespace {options.namespace}` removes it"
        )
    if (options.storage, options.storage_class) != (earlier.storage, earlier.storage_class):
        notes.append(
            "existing volumes keep their size and class, and Kubernetes refuses this change of a "
            f"StatefulSet: first run `kubectl delete statefulset pegel --cascade=orphan "
            f"--namespace {options.namespace}`, which leaves the pods running"
        )
    return notes


def certificate_names(namespace: str, *, registry: bool = False) -> list[str]:
    """What clients and nodes call the pods; one certificate serves all of them."""
    services = ["pegel", "pegel-nodes", *(["pegel-registry"] if registry else [])]
    domains = f"{namespace}.svc", f"{namespace}.svc.cluster.local", namespace
    names = [f"{name}.{domain}" for name in ("*.pegel-nodes", *services) for domain in domains]
    return [*names, *services, "localhost", "127.0.0.1", "::1"]


def check_data_directory(directory: str) -> list[str]:
    """What the operator should know. Raises PlanError if a pod would lose its records."""
    path = PurePosixPath(directory)
    if path.is_relative_to(_TEMPORARY):
        raise PlanError(
            f"the records would be in {directory}, which is emptied whenever a pod is replaced: "
            f"delete log.dirs or data.dir from your settings, or choose a directory in {_VOLUME}"
        )
    if path.is_relative_to(_VOLUME):
        return []
    note = (
        f"{directory} is not on the volume at {_VOLUME}, so pods cannot start unless a patch of "
        "Kustomize mounts one there: otherwise, delete log.dirs or data.dir from your settings"
    )
    return [note]


def server_properties(options: Options, own: str = "") -> str:
    """The settings that all pods share; ``own``: the operator's part of the file."""
    controllers = ",".join(
        f"{number}@pegel-{number}.pegel-nodes.{options.namespace}.svc:{CONTROLLERS}"
        for number in range(1, options.voters + 1)
    )
    return write_sections(
        {
            "All nodes. pegel.yaml sets what differs between them.": {
                "process.roles": "broker,controller",
                "cluster.id": options.cluster_id,
                "log.dirs": f"{_VOLUME}/pegel",
                "listeners": f"SASL_SSL://0.0.0.0:{CLIENTS}",
                "controllers": controllers,
                "controller.listener": f"0.0.0.0:{CONTROLLERS}",
                "listener.security.protocol.map": "CONTROLLER:SSL",
                "http.listener": f"https://0.0.0.0:{PAGES}",
            },
            "A new pod leads only when DNS caches no longer have the address of the old one.": {
                "leader.imbalance.check.interval.seconds": str(_NAME_DELAY),
            },
            **access_settings(SECRETS_DIR),
        },
        own,
    )


def manifests(template: str, options: Options) -> str:
    """``template``: the text of `kubernetes.yaml`.

    Raises:
        PlanError: Kubernetes would refuse one of the values.
    """
    namespace, storage, storage_class = options.namespace, options.storage, options.storage_class
    if not _LABEL.fullmatch(namespace):
        raise PlanError(f"{namespace!r} cannot be a namespace: use a-z, 0-9 and hyphens")
    if not _QUANTITY.fullmatch(storage):
        raise PlanError(f"{storage!r} is not a size that Kubernetes knows, such as 20Gi")
    if storage.isdigit() and len(storage) < _DIGITS_OF_BYTES:
        raise PlanError(f"{storage!r} would be bytes: write {storage}Gi for gibibytes")
    if storage_class and not _SUBDOMAIN.fullmatch(storage_class):
        raise PlanError(f"{storage_class!r} cannot be a storage class: see `kubectl get sc`")
    if not options.image.strip():
        raise PlanError("the name of the image is empty: give it with --image")
    if "/" not in options.image:
        raise PlanError(
            f"Kubernetes would pull {options.image} from Docker Hub, where Pegel has no image: "
            f"give --image REGISTRY/{options.image}, with your own registry, or tag and load the "
            f"image on the nodes as localhost/{options.image}"
        )
    return Template(template).substitute(
        namespace=namespace,
        nodes=options.nodes,
        voters=options.voters,
        # A single pod has no other to wait for it, and its clients need the Service at once.
        name_delay=_NAME_DELAY if options.nodes > 1 else 0,
        image=json.dumps(options.image),
        storage=storage,
        # An empty name would mean "no class" rather than the default.
        storage_class=f"storageClassName: {json.dumps(storage_class)}"
        if storage_class
        else "# of the default storage class",
    )


def kustomization(namespace: str) -> str:
    """A change of the settings gives the ConfigMap a new name, and so restarts the pods."""
    secrets = "\n".join(
        f"  - name: {secret}\n"
        "    options: {disableNameSuffixHash: true}\n"
        f"    files: [{', '.join(f'secrets/{name}' for name in names)}]"
        for secret, names in SECRETS.items()
    )
    return f"""\
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: {json.dumps(namespace)}
resources:
  - pegel.yaml
configMapGenerator:
  - name: pegel
    files:
      - server.properties
secretGenerator:
{secrets}
"""


def service_monitor(namespace: str) -> str:
    """For the Prometheus operator."""
    return f"""\
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: pegel
  namespace: {json.dumps(namespace)}
spec:
  jobLabel: app
  selector:
    matchLabels:
      monitoring: pegel
  endpoints:
    - port: pages
      scheme: https
      # The alerts tell clusters apart by this label.
      relabelings:
        - sourceLabels: [__meta_kubernetes_namespace]
          targetLabel: cluster
      authorization:
        credentials:
          name: pegel-monitoring
          key: prometheus.token
      tlsConfig:
        serverName: pegel.{namespace}.svc
        ca:
          secret:
            name: pegel-authority
            key: authority.pem
"""


def prometheus_rule(namespace: str, file: str, rules: str) -> str:
    """The same for the rules that this file of Prometheus has."""
    return f"""\
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: pegel-{file.partition(".")[0]}
  namespace: {json.dumps(namespace)}
spec:
{indent(rules, "  ")}"""
