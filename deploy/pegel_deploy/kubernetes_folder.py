"""The folder of ``pegel deploy kubernetes``: reads what earlier runs left, checks, and writes."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import asdict, replace
from pathlib import Path
from typing import Any

from pegel_deploy import files, settings
from pegel_deploy import kubernetes as kube
from pegel_deploy import plan as planning
from pegel_deploy.authority import Authority
from pegel_deploy.files import SECRET, read_if_there, save
from pegel_deploy.kubernetes import Options
from pegel_deploy.local_cluster.layout import new_cluster_id

SETTINGS_FILE = "server.properties"


def write_manifests(output: Path, given: Mapping[str, Any], sync: bool | None) -> list[str]:
    """Returns what the operator should know. ``given``: the ``Options`` on the command line.

    Raises:
        PlanError: nothing was written.
        OSError: the next run continues.
    """
    before = read_if_there(output / SETTINGS_FILE)
    settings_before = settings.parsed(SETTINGS_FILE, before)
    earlier = files.remembered(output, Options) or kube.options_in(
        read_if_there(output / "pegel.yaml"), settings_before
    )
    if earlier is None:
        options = kube.new_cluster(replace(Options(new_cluster_id()), **given))
        notes = []
    else:
        options = replace(earlier, **given)
        notes = kube.changes(earlier, options)
    template = files.template("kubernetes.yaml")
    if options.registry:
        template += files.template("kubernetes-registry.yaml")
    manifests = kube.manifests(template, options)
    text = kube.server_properties(options, settings.with_sync(settings.own_part(before), sync))
    settings.refuse_to_overwrite(SETTINGS_FILE, before, text, "the end of the file")
    found = settings.parsed(SETTINGS_FILE, text)
    # A container ignores settings that it does not know, so only this check finds a typo.
    config = settings.checked(SETTINGS_FILE, found | {"node.id": "1"})
    own = settings.parsed(SETTINGS_FILE, settings.own_part(text))
    if of_pods := sorted(own.keys() & kube.OF_EACH_POD):
        raise settings.PlanError(
            f"{SETTINGS_FILE}: {', '.join(of_pods)} would have no effect, because pegel.yaml sets "
            "that for each pod: delete the line, and use a patch of Kustomize if you need it"
        )
    notes += settings.without_effect(config, {SETTINGS_FILE: own})
    notes += kube.check_data_directory(config.data_dir)
    notes += planning.demoted_admin([found])

    output.mkdir(mode=0o700, parents=True, exist_ok=True)
    authority = Authority(output, f"Pegel {options.cluster_id}")
    files.remember(output, asdict(options))
    namespace = options.namespace
    for name, content in {
        "pegel.yaml": manifests,
        SETTINGS_FILE: text,
        "kustomization.yaml": kube.kustomization(namespace),
        "monitoring/service-monitor.yaml": kube.service_monitor(namespace),
        **{
            f"monitoring/{name}": kube.prometheus_rule(namespace, name, rules)
            for name, rules in files.packaged("prometheus/rules").items()
        },
        **{f"grafana/{name}": board for name, board in files.packaged("dashboards").items()},
    }.items():
        save(output / name, content)
    _write_secrets(output / "secrets", authority, options)
    return [*notes, settings.power_failure([config])]


def _write_secrets(folder: Path, authority: Authority, options: Options) -> None:
    names = kube.certificate_names(options.namespace, registry=options.registry)
    password = files.kept_secret(folder / "admin.password")
    token = files.kept_secret(folder / "prometheus.token")
    for name, text in {
        "authority.pem": authority.trusted,
        "node.pem": authority.certify("pegel", names),
        # The operator sends it as it is: without the end of the line.
        "prometheus.token": token,
        **planning.first_users(password, token),
    }.items():
        save(folder / name, text, SECRET)
