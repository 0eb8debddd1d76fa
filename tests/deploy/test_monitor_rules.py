"""``pegel monitor`` loads the user's own files, and leaves out the alerts that are off."""

import json
import textwrap
from contextlib import closing

import pytest
import yaml
from click.testing import CliRunner

from dev.support.prometheus import alert_rules, tool
from pegel.runtime.networks.free_ports import Ports
from pegel_deploy.monitor import built_in_rules, command, configuration, own_files, programs
from pegel_deploy.monitor.processes import MonitorError, Processes, fetch
from pegel_deploy.monitor.reloading import Prometheus, Watcher
from pegel_deploy.monitor.stack import Cluster, Stack

JOB = "- job_name: shop\n  static_configs:\n    - targets: [localhost:1]\n"


def alerts_in(text):
    return [rule for group in yaml.safe_load(text)["groups"] for rule in group["rules"] or ()]


def rule_file(alert, expression="up == 0"):
    rules = [{"alert": alert, "expr": expression}]
    return yaml.safe_dump({"groups": [{"name": "own", "rules": rules}]})


@pytest.mark.ci
def test_each_alert_can_be_left_out_alone():
    every = alert_rules()
    for off in every:
        text = built_in_rules.files([off["alert"]])["prometheus/rules/alerts.yml"]
        kept = yaml.load(text, getattr(yaml, "CSafeLoader", yaml.SafeLoader))["groups"]
        assert [r for group in kept for r in group["rules"]] == [r for r in every if r is not off]


@pytest.mark.parametrize("docker", ["desktop", "engine"])
def test_compose_leaves_the_alerts_out(tmp_path, monkeypatch, docker):
    monkeypatch.chdir(tmp_path)
    line = f"--node localhost:1 --compose out --docker {docker}"
    off = "--without-alert pegelbrokerdown,LagGrowing --without-alert PegelBrokerDown"
    done = CliRunner().invoke(command.monitor, f"{line} {off}")
    assert done.exit_code == 0, done.output
    kept = alerts_in((tmp_path / "out/prometheus/rules/alerts.yml").read_text())
    missing = [rule["alert"] for rule in alert_rules() if rule not in kept]
    assert missing == ["PegelBrokerDown", "PegelLagGrowing"]


@pytest.mark.parametrize(
    ("typed", "advice"),
    [("PegelBrokerDwon", "did you mean PegelBrokerDown?"), ("x", "choose from")],
)
def test_an_unknown_alert_is_refused(typed, advice):
    done = CliRunner().invoke(command.monitor, ["--without-alert", typed])
    assert done.exit_code == 2
    assert advice in done.output


def compose_with(tmp_path, monkeypatch, files, docker="engine"):
    monkeypatch.chdir(tmp_path)
    for name, text in files.items():
        (tmp_path / name).parent.mkdir(exist_ok=True)
        (tmp_path / name).write_text(text)
    return CliRunner().invoke(command.monitor, f"--node localhost:1 --compose o --docker {docker}")


@pytest.mark.parametrize(
    ("docker", "host"), [("desktop", "host.docker.internal"), ("engine", "localhost")]
)
def test_compose_has_the_users_jobs_and_dashboards(tmp_path, monkeypatch, docker, host):
    headed = "---\n# ours\nscrape_configs:\n" + textwrap.indent(JOB.replace("shop", "till"), "    ")
    files = {"pegel-jobs/a.yml": JOB, "pegel-jobs/b.yml": headed.replace("\n", "\r\n")}
    files["pegel-dashboards/shop.json"] = board = '{"title": "Shop"}'
    done = compose_with(tmp_path, monkeypatch, files, docker)
    assert done.exit_code == 0, done.output
    jobs = yaml.safe_load((tmp_path / "o/prometheus/prometheus.yml").read_text())["scrape_configs"]
    assert jobs[-2:] == [
        {"job_name": name, "static_configs": [{"targets": [f"{host}:1"]}]}
        for name in ("shop", "till")
    ]
    assert (tmp_path / "o/dashboards/pegel-dashboards/shop.json").read_text() == board


@pytest.mark.parametrize(
    ("name", "text", "advice"),
    [
        ("pegel-jobs/a.yml", f"global: {{}}\nscrape_configs:\n{JOB}", "only a list of jobs"),
        ("pegel-dashboards/a.json", "{", "is not JSON"),
        ("pegel-dashboards/a.json", "[]", "has no title"),
        ("pegel-dashboards/a.json", '{"title": "Ours", "uid": "pegel-cluster"}', "choose another"),
    ],
    ids=["whole configuration", "no JSON", "no dashboard", "doubled uid"],
)
def test_a_wrong_file_is_named(tmp_path, monkeypatch, name, text, advice):
    done = compose_with(tmp_path, monkeypatch, {name: text})
    assert done.exit_code == 1
    assert name in done.output
    assert advice in done.output


@pytest.mark.parametrize(
    ("files", "advice"),
    [
        ({"pegel-jobs/a.yml": JOB, "pegel-jobs/b.yml": JOB}, "two jobs have the name shop"),
        ({"pegel-jobs/a.yml": JOB.replace("shop", "'pegel'")}, "two jobs have the name pegel"),
        (
            {f"pegel-dashboards/{n}.json": f'{{"title": "{n}", "uid": "shop"}}' for n in "ab"},
            'b.json has the "uid" of a.json',
        ),
    ],
    ids=["own jobs", "job of Pegel", "copied dashboard"],
)
def test_a_name_that_is_taken_is_refused(tmp_path, monkeypatch, files, advice):
    done = compose_with(tmp_path, monkeypatch, files)
    assert done.exit_code == 1
    assert advice in done.output
    assert not list(tmp_path.glob("o/*"))


def test_a_file_that_is_being_saved_is_not_loaded():
    loaded, reads = [], iter([{"a.yml": ""}, *[{"a.yml": "new"}] * 4])
    watcher = Watcher(own_files.RULES, {"a.yml": "old"}, loaded.append, lambda _: next(reads))
    assert [len(list(watcher.refresh())) for _ in range(3)] == [0, 1, 0]
    assert loaded == [{"a.yml": "new"}]


def test_a_file_that_cannot_be_read_is_reported_once():
    def read(_kind):
        raise MonitorError("a.yml cannot be read")

    watcher = Watcher(own_files.RULES, {"a.yml": "old"}, pytest.fail, read)
    (message,) = [*watcher.refresh(), *watcher.refresh()]
    assert message.endswith("the previous ones stay: a.yml cannot be read")


@pytest.mark.prometheus
@pytest.mark.parametrize("is_wrapped", [False, True])
def test_prometheus_gets_changed_rules_and_keeps_them_after_a_mistake(
    tmp_path, monkeypatch, is_wrapped
):
    program = tool("prometheus")
    if is_wrapped:
        (script := tmp_path / "wrapper").write_text(f'#!/bin/sh\n"{program}" "$@"\nexit $?\n')
        script.chmod(0o755)
        program = str(script)
    monkeypatch.setattr(programs, "find", {"prometheus": program}.get)
    monkeypatch.chdir(tmp_path)
    (work := tmp_path / "work").mkdir()
    processes, own = Processes(work, lambda: False), tmp_path / own_files.RULES

    def running():
        page = fetch(f"http://{stack.prometheus}/api/v1/rules?type=alert", 10**7)
        return {r["name"] for group in json.loads(page)["data"]["groups"] for r in group["rules"]}

    try:
        with closing(Ports()) as free:
            stack = Stack(processes, work, {"prometheus": 0}, free)
            off = [rule["alert"] for rule in alert_rules()[1:]]
            nodes = [f"127.0.0.1:{free.find(1)[0]}"]
            targets = configuration.Targets(nodes, benches=(), without_alerts=off)
            list(stack.start(Cluster(targets, None)))
            prometheus = Prometheus(processes, work, stack.prometheus)
            watcher = Watcher(own_files.RULES, {}, prometheus.load_rules)
            assert running() == {"PegelBrokerDown"}

            own.mkdir()
            (own / "a.yml").write_text(rule_file("First"))
            assert list(watcher.refresh()) == ["loaded your changed rules: pegel-rules/a.yml"]
            for broken in (rule_file("Second", "up =="), "groups: ["):
                (own / "a.yml").write_text(broken)
                (message,) = [*watcher.refresh(), *watcher.refresh()]
                assert "the previous ones stay: pegel-rules/a.yml: " in message
                assert running() == {"PegelBrokerDown", "First"}

            # Neither broken rules nor broken jobs keep the other kind from being loaded.
            jobs = Watcher(own_files.JOBS, {}, prometheus.load_jobs)
            (job := tmp_path / own_files.JOBS / "shop.yml").parent.mkdir()
            job.write_text(JOB.replace("localhost:1", nodes[0]))
            assert list(jobs.refresh()) == ["loaded your changed jobs: pegel-jobs/shop.yml"]
            job.write_text(JOB.replace("static_configs", "statik"))
            (message,) = jobs.refresh()
            assert "the previous ones stay: yaml: " in message
            assert "field statik not found" in message
            assert b"job_name: shop" in fetch(
                f"http://{stack.prometheus}/api/v1/status/config", 10**6
            )

            (own / "a.yml").unlink()
            (own / "b.yaml").write_text(rule_file("Third"))
            assert list(watcher.refresh()) == ["loaded your changed rules: pegel-rules/b.yaml"]
            assert running() == {"PegelBrokerDown", "Third"}
    finally:
        processes.stop()
