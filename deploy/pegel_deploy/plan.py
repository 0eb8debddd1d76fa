"""Everything that the hosts of a cluster need, as the text of files: settings, users, monitoring.

Nothing here touches a disk; ``hosts_folder`` writes the files.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from ipaddress import ip_address
from shlex import quote
from types import MappingProxyType

from pegel.text.parsing.addresses import write_address
from pegel_broker.config.node_config import KEYS_URL, NodeConfig
from pegel_controller.config.broker_keys import STANDARD_AUTHORIZER
from pegel_deploy.settings import SHARED_FILE, PlanError, Sections, parsed, write_sections

CLIENTS, CONTROLLERS, PAGES = 9092, 9093, 9644
REGISTRY = 8081
# Between the nodes of a host: its second broker has node id 1001 and port 9192, if its first has 1
# and 9092.
ID_STEP, PORT_STEP = 1000, 100
CONFIG_DIR, DATA_DIR = "/etc/pegel", "/var/lib/pegel"
# Ends the part of prometheus.yml that is written anew with each plan.
OWN_SECTIONS = "# Your own sections. They stay when this file is written again."
ALERTING = """\
# Who gets alerts:
# alerting:
#   alertmanagers:
#     - static_configs:
#         - targets: ["localhost:9093"]
"""
ADMIN, PROMETHEUS = "admin", "prometheus"
BOTH, OBSERVER, ARBITER = "broker,controller", "broker", "controller"
_AWAITED_HOSTS = 2
VOTERS_TO_LOSE_ONE, VOTERS_MAX = 3, 5
# The optional packages that a setting needs.
_EXTRAS = {KEYS_URL: "oauth", "schema.registry.url": "schemas"}


@dataclass(frozen=True, slots=True)
class Host:
    """One node of a host.

    ``name``: how clients and the other hosts reach it; a name or an address. ``place``: 1 for the
    host's first node, which has the controller if there is one.
    """

    name: str
    node_id: int
    roles: str
    place: int = 1

    @property
    def is_broker(self) -> bool:
        return self.roles.strip() != ARBITER

    @property
    def settings_file(self) -> str:
        return "server.properties" if self.place == 1 else f"broker-{self.place}.properties"

    @property
    def settings_path(self) -> str:
        """In the folder of the plan."""
        return f"{self.name}/etc/{self.settings_file}"

    @property
    def data_dir(self) -> str:
        return DATA_DIR if self.place == 1 else f"{DATA_DIR}-{self.place}"

    def at(self, port: int) -> str:
        return write_address(self.name, self._own(port))

    def listens(self, port: int) -> str:
        """All addresses of the host: its own name often resolves to a loopback address there.

        If it was planned by its address, only that one.
        """
        return write_address(self.name if _is_address(self.name) else "0.0.0.0", self._own(port))

    def _own(self, port: int) -> int:
        return port + PORT_STEP * (self.place - 1)


@dataclass(frozen=True, slots=True)
class ClusterPlan:
    cluster_id: str
    hosts: tuple[Host, ...]
    registry: bool = False  # whether each host runs a copy of the schema registry

    @property
    def bootstrap(self) -> str:
        return ",".join(host.at(CLIENTS) for host in self.hosts if host.is_broker)

    @property
    def controllers(self) -> str:
        return ",".join(
            f"{host.node_id}@{host.at(CONTROLLERS)}"
            for host in self.hosts
            if host.roles != OBSERVER
        )


def voters_among(nodes: int) -> int:
    """How many nodes of a new cluster have a controller.

    An odd number, as one of four could not fail any more than one of three.
    """
    if nodes < VOTERS_TO_LOSE_ONE:
        return nodes
    return VOTERS_TO_LOSE_ONE if nodes < VOTERS_MAX else VOTERS_MAX


def arrange(
    names: Sequence[str],
    known: Mapping[str, tuple[int, str]],
    last_id: int = 0,
    arbiters: Sequence[str] = (),
) -> tuple[Host, ...]:
    """The hosts with their node ids and roles.

    Hosts that are added later only have a broker, except an arbiter in place of a missing voter.

    Args:
        known: node id and roles of hosts that were planned before; both stay.
        last_id: the highest id of any earlier host, also of one that has left.
        arbiters: hosts that only have a controller; they need not be among ``names``.

    Raises:
        PlanError: there is no host, one is named twice, or one that was planned before is missing;
            or an arbiter cannot get a vote.
    """
    if not names:
        raise PlanError("name the hosts of the new cluster, such as broker-1 broker-2 broker-3")
    names = [*names, *(name for name in arbiters if name not in names)]
    if last_id and not known:
        raise PlanError("none of the hosts belongs to this cluster: give another --output")
    if len({name.lower() for name in names}) < len(names):
        raise PlanError("a host is named twice: each runs one node")
    if missing := sorted(set(known) - set(names)):
        verb = "belongs" if len(missing) == 1 else "belong"
        raise PlanError(
            f"{', '.join(missing)} {verb} to this cluster: name all of its hosts. If a host has "
            "left for good, delete its folder first; if it has a new name, rename its folder"
        )
    new = set(arbiters) - set(known)
    lacks_voter = sum(roles != OBSERVER for _, roles in known.values()) % 2 == 0
    for name in arbiters if known else ():
        has_records = name in known and Host(name, *known[name]).is_broker
        if has_records or (name in new and (len(new) > 1 or not lacks_voter)):
            raise PlanError(
                f"--arbiter {name}: only the first plan chooses the voters. A new host can take "
                "the place of one that has left: delete that one's folder, and name all hosts "
                "that stay. If no host has been installed yet, give another --output"
            )
    voters = 0 if known else voters_among(len(names)) - len(set(arbiters))
    voting = [name for name in names if name not in arbiters][: max(0, voters)]
    next_id = max([last_id, *(node_id for node_id, _ in known.values())]) + 1
    hosts = []
    for name in names:
        if name in known:
            hosts.append(Host(name, *known[name]))
            continue
        roles = ARBITER if name in arbiters else BOTH if name in voting else OBSERVER
        hosts.append(Host(name, next_id, roles))
        next_id += 1
    if not any(host.is_broker for host in hosts):
        raise PlanError("all hosts are arbiters: name at least one that stores records")
    return tuple(hosts)


def several(hosts: Sequence[Host], brokers: int) -> tuple[Host, ...]:
    """The same hosts with this many brokers each; an arbiter has none."""
    return tuple(
        host
        if place == 1
        else Host(host.name, host.node_id + ID_STEP * (place - 1), OBSERVER, place)
        for place in range(1, brokers + 1)
        for host in hosts
        if place == 1 or host.is_broker
    )


def async_ids(plan: ClusterPlan, names: Collection[str]) -> set[int]:
    """Return the ids of the brokers on the hosts that ``--async`` names. Raises PlanError."""
    brokers = [host for host in plan.hosts if host.is_broker]
    if strangers := sorted(set(names) - {host.name for host in brokers}):
        raise PlanError(
            f"--async {strangers[0]}: the plan has no broker on that host; name it among the hosts "
            "that store records"
        )
    if len({host.name for host in brokers}.difference(names)) < _AWAITED_HOSTS:
        raise PlanError(
            f"--async: writes always wait for {_AWAITED_HOSTS} hosts, so the plan needs "
            f"{_AWAITED_HOSTS} other hosts with brokers"
        )
    return {host.node_id for host in brokers if host.name in names}


def server_properties(
    plan: ClusterPlan,
    host: Host,
    *,
    own: str = "",
    shared: Mapping[str, str] = MappingProxyType({}),
    rack: str | None = None,
) -> str:
    """The complete settings of one node.

    Args:
        own: the operator's part of its file.
        shared: the operator's settings for all hosts.
        rack: that of the host's first broker, if the operator gave it one.
    """
    several_brokers = any(host.place > 1 for host in plan.hosts)
    sections: Sections = {
        "The node. Its id never changes, and no other node may get it.": {
            "node.id": str(host.node_id),
            "process.roles": host.roles,
            "cluster.id": plan.cluster_id,
            "data.dir": host.data_dir,
            # Replicas of a partition are placed in different racks, and so on different hosts.
            **({"broker.rack": rack or host.name} if several_brokers else {}),
        },
        "Where it listens, and where the others and the clients find it. All of it is encrypted.": {
            "listeners": f"SASL_SSL://{host.listens(CLIENTS)}",
            "advertised.listeners": f"SASL_SSL://{host.at(CLIENTS)}",
            "controllers": plan.controllers,
            **(
                {} if host.roles == OBSERVER else {"controller.listener": host.listens(CONTROLLERS)}
            ),
            "listener.security.protocol.map": "CONTROLLER:SSL",
            "http.listener": f"https://{host.listens(PAGES)}",
        },
        **access_settings(CONFIG_DIR),
        f"From {SHARED_FILE}. They win over those above.": dict(shared),
    }
    return write_sections(sections, own)


def check_apart(configs: Mapping[Host, NodeConfig]) -> None:
    """Raises PlanError if the operator's settings give two nodes what only one can have."""
    owners: dict[tuple[str, str], Host] = {}
    for host, config in configs.items():
        addresses = [*(each.address for each in config.listeners), config.http]
        claims = [
            ("", f"node id {config.node_id}"),
            ("", f"advertised address {write_address(*(config.advertise or config.listen))}"),
            (host.name, f"data directory {config.data_dir}"),
            *((host.name, f"port {address[1]}") for address in addresses if address),
        ]
        for claim in claims:
            if (other := owners.setdefault(claim, host)) != host:
                raise PlanError(
                    f"{other.settings_path} and {host.settings_path} have the same {claim[1]}: "
                    "correct the settings at their ends"
                )


def demoted_admin(nodes: Iterable[Mapping[str, str]]) -> Iterator[str]:
    """A sentence if the operator's super users take the place of the planned one."""
    listed = ({name.strip() for name in node["super.users"].split(";")} for node in nodes)
    if any(f"User:{ADMIN}" not in names for names in listed):
        yield (
            f"your super.users lacks User:{ADMIN}, so ACLs apply to {ADMIN}, the user of the "
            f"health checks and the schema registry: add ;User:{ADMIN}"
        )


def requirements(
    package: str, nodes: Collection[Mapping[str, str]], *, registry: bool = False
) -> str:
    """For pip: the wheel ``package``, with what the nodes' settings need."""
    extras = {
        extra
        for setting, extra in _EXTRAS.items()
        if any(key.endswith(setting) and value for node in nodes for key, value in node.items())
    }
    if registry:
        extras.add("schemas")
    chosen = f"[{','.join(sorted(extras))}]" if extras else ""
    return f"./{package}{chosen}\n"


def first_users(password: str, token: str) -> dict[str, str]:
    """The files that ``access_settings`` names, by name."""
    return {"tokens": f"{PROMETHEUS}:{token}\n", "users": f"{ADMIN}:{password}\n"}


def access_settings(directory: str) -> Sections:
    """``directory`` has the node's certificate and the files with users and tokens."""
    return {
        "Its certificate, and whose certificates it trusts.": {
            "ssl.keystore.location": f"{directory}/node.pem",
            "ssl.truststore.location": f"{directory}/authority.pem",
        },
        "Who may do what: clients log in, and need rights (`pegel rights`) unless they are super "
        "users.": {
            "sasl.enabled.mechanisms": "SCRAM-SHA-512,SCRAM-SHA-256",
            "sasl.bootstrap.users.file": f"{directory}/users",
            "authorizer.class.name": STANDARD_AUTHORIZER,
            "super.users": f"User:{ADMIN}",
            "http.authentication": "basic,bearer",
            "http.tokens.file": f"{directory}/tokens",
        },
    }


def prometheus_yml(plan: ClusterPlan, before: str = "") -> str:
    """Scrapes all hosts; the files that it names are beside it.

    ``before``: the file that this one replaces.
    """
    jobs = _scrape_job("pegel", [host.at(PAGES) for host in plan.hosts])
    if plan.registry:
        copies = [host.at(REGISTRY) for host in plan.hosts if host.place == 1]
        jobs += _scrape_job("pegel-registry", copies)
    return f"""\
global:
  scrape_interval: 5s
  evaluation_interval: 5s

rule_files:
  - rules/*.yml

scrape_configs:
{jobs}
{OWN_SECTIONS}
{before.partition(OWN_SECTIONS)[2].lstrip() or ALERTING}"""


def _scrape_job(name: str, addresses: Sequence[str]) -> str:
    targets = "\n".join(f'          - "{address}"' for address in addresses)
    return f"""\
  - job_name: {name}
    scheme: https
    tls_config: {{ca_file: authority.pem}}
    authorization: {{credentials_file: prometheus.token}}
    static_configs:
      - labels: {{cluster: pegel}}
        targets:
{targets}
"""


def firewall_files(brokers: int = 1, *, registry: bool = False) -> dict[str, str]:
    """The ports of a host as services of firewalld and ufw, by file name."""
    further = range(PORT_STEP, brokers * PORT_STEP, PORT_STEP)
    ports = [CLIENTS, CONTROLLERS, PAGES, *(p + n for n in further for p in (CLIENTS, PAGES))]
    if registry:
        ports.append(REGISTRY)
    lines = "\n".join(f'  <port protocol="tcp" port="{port}"/>' for port in ports)
    return {
        "firewalld.xml": f'<?xml version="1.0" encoding="utf-8"?>\n<service>\n'
        f"  <short>Pegel</short>\n{lines}\n</service>\n",
        "ufw.profile": "[Pegel]\ntitle=Pegel\ndescription=Clients, controllers, monitoring\n"
        f"ports={','.join(map(str, ports))}/tcp\n",
    }


def unit_of_further_brokers(unit: str) -> str:
    """The systemd unit ``pegel@2`` of a host's second broker, and so on, from that of the first."""
    return unit.replace("server.properties", "broker-%i.properties").replace(
        "StateDirectory=pegel", "StateDirectory=pegel-%i"
    )


def admin_environment(plan: ClusterPlan, directory: str) -> str:
    """For a shell: `pegel` commands reach the cluster as its administrator."""
    return _environment(plan, directory, PEGEL_PASSWORD_FILE=f"{directory}/admin.password")


def host_environment(plan: ClusterPlan) -> str:
    """The same on a host, where commands ask for the password."""
    return _environment(plan, CONFIG_DIR)


def registry_environment(plan: ClusterPlan) -> str:
    """For systemd: how the schema registry of a host reaches the cluster."""
    lines = _environment(plan, CONFIG_DIR, PEGEL_PASSWORD_FILE=f"{CONFIG_DIR}/registry.password")
    return lines.replace("export ", "")


def _environment(plan: ClusterPlan, directory: str, **more: str) -> str:
    values = {
        "PEGEL_BOOTSTRAP": plan.bootstrap,
        "PEGEL_USER": ADMIN,
        **more,
        "PEGEL_TLS_CA": f"{directory}/authority.pem",
    }
    return "".join(f"export {name}={quote(value)}\n" for name, value in values.items())


def known_hosts(files: Iterable[tuple[str, str]]) -> tuple[dict[str, tuple[int, str]], str]:
    """Node id and roles of the hosts planned before, and the cluster's id.

    Args:
        files: the name of each host and its properties file.

    Raises:
        PlanError: a file is damaged, or the hosts belong to different clusters.
    """
    hosts, clusters = {}, set()
    for name, text in files:
        found = parsed(f"{name}/etc/server.properties", text)
        try:
            hosts[name] = int(found["node.id"]), found["process.roles"]
            clusters.add(found["cluster.id"])
        except (KeyError, ValueError) as error:
            raise PlanError(f"{name}/etc/server.properties is damaged: {error}") from None
    if len(clusters) > 1:
        raise PlanError(
            f"the folders belong to {len(clusters)} different clusters: give another --output"
        )
    return hosts, clusters.pop() if clusters else ""


def renamed_hosts(
    planned: Mapping[str, Sequence[object]], folders: Mapping[str, tuple[int, str]]
) -> dict[str, str]:
    """The former name of each host that has a new one. Both arguments have node id and roles.

    Raises:
        PlanError: a folder is the copy of another.
    """
    name_of = {node_id: name for name, (node_id, _) in planned.items()}
    renamed = {}
    for name, (node_id, _) in folders.items():
        if node_id not in name_of or name == name_of[node_id]:
            continue
        twins = [other for other in folders if other != name and folders[other][0] == node_id]
        if twins and name not in planned:
            raise PlanError(
                f"the folder {name} is a copy of {twins[0]}: both have node id {node_id}. Move the "
                "copy out of the plan's folder. To add a host, name it with the others; to rename "
                "one, keep only the folder with its new name"
            )
        if not twins:
            renamed[name] = name_of[node_id]
    return renamed


def _is_address(name: str) -> bool:
    try:
        ip_address(name)
    except ValueError:
        return False
    return True
