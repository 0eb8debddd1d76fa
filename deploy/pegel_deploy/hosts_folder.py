"""The folder of ``pegel deploy plan``: reads what earlier runs left, checks, and then writes."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import asdict, dataclass
from pathlib import Path

from pegel_broker.config.node_config import NodeConfig
from pegel_broker.security.certificate_authority import needs_renewal
from pegel_deploy import files, settings
from pegel_deploy import plan as planning
from pegel_deploy.authority import Authority, is_for, names_in
from pegel_deploy.files import SECRET, read_if_there, save
from pegel_deploy.local_cluster.layout import new_cluster_id
from pegel_deploy.plan import ClusterPlan, Host
from pegel_deploy.settings import SHARED_FILE, PlanError

REGISTRY_UNIT = "pegel-registry.service"
_WITHOUT_ASYNC = "pegel-0.9.0-"  # the wheel that lacks async.brokers


@dataclass(frozen=True, slots=True)
class Options:
    """What stays from one run to the next.

    Attributes:
        hosts: node id and roles, by name.
        last_id: the highest id that a host ever had. That of a removed host is not used again.
        package: the name of the wheel in the folder; "" before the first run.
        registry: whether each host runs a copy of the schema registry.
    """

    cluster_id: str
    hosts: dict[str, tuple[int, str]]
    last_id: int = 0
    brokers: int = 1
    package: str = ""
    registry: bool = False


def write_plan(
    output: Path,
    names: Sequence[str],
    *,
    package: Path | None,
    authority_step: str | None,
    brokers: int | None,
    sync: bool | None,
    registry: bool | None = None,
    arbiters: Sequence[str] = (),
    async_hosts: Sequence[str] = (),
) -> tuple[ClusterPlan, list[str]]:
    """Returns the plan, and what its operator should know. ``None``: as in the last run.

    Raises:
        PlanError: nothing was written.
        OSError: the next run continues.
    """
    earlier, renamed = _earlier_options(output)
    if brokers is not None and brokers < earlier.brokers:
        raise PlanError(
            f"--brokers: each host has {earlier.brokers}, and that number cannot be lowered"
        )
    brokers = brokers or earlier.brokers
    if names:
        names = [*names, *(name for name in dict.fromkeys(async_hosts) if name not in names)]
    known = _staying(output, earlier, names, arbiters)
    if names and not arbiters:  # as before
        names = [*names, *(n for n in known if n not in names and not Host(n, *known[n]).is_broker)]
    hosts = planning.arrange(names or list(known), known, earlier.last_id, arbiters)
    changed = [*renamed, *_deleted_folders(output, earlier, known)]
    registry = earlier.registry if registry is None else registry
    plan = ClusterPlan(earlier.cluster_id, planning.several(hosts, brokers), registry)
    package = package or _planned_package(output, earlier.package)
    if async_hosts and package.name.startswith(_WITHOUT_ASYNC):
        raise PlanError(
            f"--async: {package.name} is older than that feature; give a newer --package"
        )
    found = _Settings(output, plan, sync, async_hosts, earlier.brokers)
    if settings.async_brokers(found.shared) and package.name.startswith(_WITHOUT_ASYNC):
        raise PlanError(
            f"{package.name} is older than async.brokers, so the cluster would refuse its nodes: "
            f"first remove that setting from {SHARED_FILE}, and install the present release "
            "without it on every host"
        )
    wheel = package.read_bytes()

    output.mkdir(mode=0o700, parents=True, exist_ok=True)
    authority = Authority(output, f"Pegel {plan.cluster_id}")
    if authority_step is not None:
        authority.replace(authority_step)
    save(output / package.name, wheel)
    options = Options(
        plan.cluster_id,
        {host.name: (host.node_id, host.roles) for host in hosts},
        max(earlier.last_id, *(host.node_id for host in hosts)),
        brokers,
        package.name,
        registry,
    )
    files.remember(output, asdict(options))
    if earlier.package not in {"", options.package}:
        (output / earlier.package).unlink(missing_ok=True)
    # First this file: it may have taken settings over from the others.
    save(output / SHARED_FILE, found.shared, SECRET)
    for host, text in found.texts.items():
        save(output / host.settings_path, text, SECRET)
    _write_access(output, plan, authority)
    _write_monitoring(output, plan, authority.trusted)
    for host in hosts:
        needed = planning.requirements(options.package, found.by_node.values(), registry=registry)
        _write_service(output / host.name, options, needed, wheel)
    notes = [*changed, *found.notes(), *_notes(plan, options)]
    notes += _new_hosts(hosts, known)
    return plan, notes


def _staying(
    output: Path, earlier: Options, names: Sequence[str], arbiters: Sequence[str]
) -> dict[str, tuple[int, str]]:
    """The hosts of the last run, without those whose folder was deleted and that are left out.

    A broker has also left if its folder was deleted, and its name is now that of an arbiter.
    """
    return {
        name: identity
        for name, identity in earlier.hosts.items()
        if not names
        or (output / name).exists()
        or (not Host(name, *identity).is_broker if name in arbiters else name in names)
    }


def _deleted_folders(output: Path, earlier: Options, staying: Collection[str]) -> Iterator[str]:
    for name, identity in earlier.hosts.items():
        host = Host(name, *identity)
        if name not in staying:
            yield (
                f"node {host.node_id} on {name} has left the plan, as its folder is gone; that "
                "does not remove it from a running cluster (`pegel cluster replace --help`)"
            )
        elif not (output / host.settings_path).exists():
            yield (
                f"{host.settings_path} was missing, and is written anew for node {host.node_id}, "
                "without any settings of your own. If that host has left, delete its folder, and "
                "name the hosts that stay"
            )


def _earlier_options(output: Path) -> tuple[Options, list[str]]:
    """Return the previous plan's options, and a notice to print for each renamed host folder.

    The hosts' files count too: earlier releases keep the options nowhere else.

    Raises:
        PlanError: a folder is damaged, belongs to another cluster, or is a copy.
    """
    hosts, cluster_id = planning.known_hosts(
        (file.parent.parent.name, files.read(file))
        for file in sorted(output.glob("*/etc/server.properties"))
    )
    brokers = 1 + max(
        (len([*home.glob("etc/broker-*.properties")]) for home in output.glob("*")), default=0
    )
    stored = files.remembered(output, Options) or Options(cluster_id or new_cluster_id(), {})
    if cluster_id not in {"", stored.cluster_id}:
        raise PlanError("the folders belong to 2 different clusters: give another --output")
    # A host whose folder was renamed keeps its id, and its former name is forgotten.
    ids = {node_id for node_id, _ in hosts.values()}
    former = {name: one for name, one in stored.hosts.items() if name in hosts or one[0] not in ids}
    renamed = planning.renamed_hosts(stored.hosts, hosts)
    options = Options(
        stored.cluster_id,
        former | hosts,
        stored.last_id,
        max(stored.brokers, brokers),
        stored.package,
        stored.registry,
    )
    return options, [
        f"the folder {old} was renamed, so node {hosts[new][0]} now has the name {new}. If that is "
        "not meant, rename the folder back, and plan again before you install a host"
        for new, old in renamed.items()
    ]


def _planned_package(output: Path, name: str) -> Path:
    """The wheel of the last run. Raises PlanError if there is none.

    The name `pegel` on a package index is not ours, so hosts never install by that name.
    """
    if name:
        copies = [output / name, *sorted(output.glob(f"*/{name}"))]
    else:
        copies = [f.parent / files.read(f).strip() for f in output.glob("*/requirements.txt")]
    found = next((copy for copy in copies if copy.exists()), None)
    if found is not None:
        return found
    if name:
        raise PlanError(f"{output / name} is missing: give it again with --package")
    raise PlanError(
        "the hosts need a wheel of Pegel: build one in a checkout with `PEGEL_COMPILE=1 pip "
        "wheel --no-deps --wheel-dir dist .`, and give it with --package dist/pegel-*.whl"
    )


class _Settings:
    """The settings files of a plan, checked but not yet written. Raises PlanError.

    ``brokers_before`` is the number of brokers on each host in the last run.

    Attributes:
        shared: the text of the file for all hosts.
        texts, by_node: the text of each node's file, and the settings in it.
    """

    def __init__(
        self,
        output: Path,
        plan: ClusterPlan,
        sync: bool | None,
        async_hosts: Sequence[str],
        brokers_before: int,
    ) -> None:
        self._before = {host: read_if_there(output / host.settings_path) for host in plan.hosts}
        for host, text in self._before.items():
            settings.parsed(host.settings_path, text)  # for the right line numbers in errors
        self._own = {host: settings.own_part(text) for host, text in self._before.items() if text}
        self.shared = read_if_there(output / SHARED_FILE) or settings.SHARED_HEADER
        self._shared_before = settings.for_all_hosts(self.shared)
        self._moved = self._share_what_all_have()
        self.shared = settings.with_sync(self.shared, sync)
        if async_hosts:
            self.shared = settings.with_async(self.shared, planning.async_ids(plan, async_hosts))
        elif named := settings.async_brokers(self.shared):
            # A host that gets more brokers stays asynchronous.
            far = {host.name for host in plan.hosts if host.node_id in named}
            added = {h.node_id for h in plan.hosts if h.name in far and h.place > brokers_before}
            if added:
                self.shared = settings.with_async(self.shared, named | added)
        self.texts = {host: self._text(plan, host) for host in plan.hosts}
        self.by_node = {
            host: settings.parsed(host.settings_path, text) for host, text in self.texts.items()
        }
        self._without_effect: list[str] = []
        self._configs = self._check(plan)

    def _share_what_all_have(self) -> list[str]:
        shared = self._shared_before
        keys = settings.common_keys(self._own.values(), shared)
        if keys:
            first = next(iter(self._own.values()))
            lines, _ = settings.split_off(first, set(keys) - set(shared))
            self.shared = settings.with_lines(self.shared, lines)
            self._own = {h: settings.split_off(text, keys)[1] for h, text in self._own.items()}
        return keys

    def _own_settings(self, host: Host) -> Mapping[str, str]:
        return settings.parsed(host.settings_path, self._own.get(host, ""))

    def _text(self, plan: ClusterPlan, host: Host) -> str:
        first = next(one for one in plan.hosts if one.name == host.name)
        return planning.server_properties(
            plan,
            host,
            own=self._own.get(host, ""),
            shared=settings.for_all_hosts(self.shared),
            rack=self._own_settings(first).get("broker.rack"),
        )

    def _check(self, plan: ClusterPlan) -> list[NodeConfig]:
        configs = {}
        for host, text in self.texts.items():
            settings.refuse_to_overwrite(host.settings_path, self._before[host], text, SHARED_FILE)
            try:
                configs[host] = settings.checked(host.settings_path, self.by_node[host])
            except PlanError:
                # Name the file for all hosts instead, if it has a mistake by itself.
                alone = planning.server_properties(plan, host, shared=self._shared_before)
                settings.checked(SHARED_FILE, settings.parsed(SHARED_FILE, alone))
                raise
            parts = {
                SHARED_FILE: settings.for_all_hosts(self.shared),
                host.settings_path: self._own_settings(host),
            }
            self._without_effect += settings.without_effect(configs[host], parts)
        planning.check_apart(configs)
        return list(configs.values())

    def notes(self) -> Iterator[str]:
        if self._moved:
            yield f"all hosts have the same {', '.join(self._moved)}: moved to {SHARED_FILE}"
        yield from dict.fromkeys(self._without_effect)
        yield from settings.exceptions({h.settings_path: self._own_settings(h) for h in self._own})
        yield from planning.demoted_admin(self.by_node.values())
        yield settings.power_failure(self._configs)
        named = settings.async_brokers(self.shared)
        if far := list(dict.fromkeys(host.name for host in self.texts if host.node_id in named)):
            yield (
                f"writes do not wait for {', '.join(far)}: if the other hosts are lost for good, "
                "so are the newest acknowledged records"
            )


def _notes(plan: ClusterPlan, options: Options) -> Iterator[str]:
    voters = [host.name for host in plan.hosts if host.roles != planning.OBSERVER]
    if len(voters) < planning.VOTERS_TO_LOSE_ONE and len(options.hosts) > 1:
        remedy = (
            "add a host that only votes, with --arbiter,"
            if len(voters) > 1
            else "name three or more hosts in the first run"
        )
        yield (
            f"the cluster stops if {' or '.join(voters)} fails, as no other host has a controller; "
            f"{remedy} for a cluster that survives any failure"
        )


def _new_hosts(hosts: Sequence[Host], known: Collection[str]) -> Iterator[str]:
    lacks_voter = sum(host.roles != planning.OBSERVER for host in hosts) % 2 == 0
    for host in hosts:
        if not known or host.name in known:
            continue
        if host.is_broker and lacks_voter:
            yield (
                f"{host.name} becomes a broker without a vote. If you meant an arbiter, delete its "
                f"folder, and plan again with the other hosts and --arbiter {host.name}"
            )
        elif not host.is_broker:
            voter = f"{host.node_id}@{host.at(planning.CONTROLLERS)}"
            yield (
                f"install {host.name} first, and give it a vote with `pegel cluster replace "
                f"--voter {voter}`, or with `pegel cluster quorum add {voter}` if no voter is lost"
            )


def _write_access(output: Path, plan: ClusterPlan, authority: Authority) -> None:
    password = files.kept_secret(output / "admin.password")
    token = files.kept_secret(output / "prometheus" / "prometheus.token")
    save(output / "admin.env", planning.admin_environment(plan, str(output.absolute())))
    for host in plan.hosts:
        if host.place > 1:
            continue
        etc = output / host.name / "etc"
        for name, text in {
            "admin.env": planning.host_environment(plan),
            "authority.pem": authority.trusted,
            **planning.first_users(password, token),
        }.items():
            save(etc / name, text, SECRET)
        if plan.registry:
            save(etc / "registry.env", planning.registry_environment(plan), SECRET)
            save(etc / "registry.password", f"{password}\n", SECRET)
        else:
            (etc / "registry.env").unlink(missing_ok=True)
            (etc / "registry.password").unlink(missing_ok=True)
        own = read_if_there(etc / "node.pem")
        if not own or needs_renewal(own) or not authority.signed(own):
            # Operators also look from the host itself.
            names = [host.name, "localhost", "127.0.0.1", "::1"]
        elif not is_for(own, host.name):
            # Clients may still call it by its former name, and a wrong certificate stops them.
            names = [host.name, *names_in(own)]
        else:
            continue
        save(etc / "node.pem", authority.certify(f"node-{host.node_id}", names), SECRET)


def _write_monitoring(output: Path, plan: ClusterPlan, trusted: str) -> None:
    home = output / "prometheus"
    file = home / "prometheus.yml"
    save(file, planning.prometheus_yml(plan, read_if_there(file)))
    save(home / "authority.pem", trusted)
    for source, folder in ("prometheus/rules", home / "rules"), ("dashboards", output / "grafana"):
        for name, text in files.packaged(source).items():
            save(folder / name, text)


def _write_service(home: Path, options: Options, requirements: str, wheel: bytes) -> None:
    unit = files.template("pegel.service")
    save(home / options.package, wheel)
    for name, text in {
        **planning.firewall_files(options.brokers, registry=options.registry),
        "install.sh": files.template("install.sh"),
        "install.py": files.template("install.py"),
        "pegel.service": unit,
        "pegel@.service": planning.unit_of_further_brokers(unit),
        "pegel-mirror.service": files.template("pegel-mirror.service"),
        "requirements.txt": requirements,
    }.items():
        save(home / name, text)
    if options.registry:
        save(home / REGISTRY_UNIT, files.template(REGISTRY_UNIT))
    else:
        (home / REGISTRY_UNIT).unlink(missing_ok=True)
    for old in home.glob("*.whl"):
        if old.name != options.package:
            old.unlink()
