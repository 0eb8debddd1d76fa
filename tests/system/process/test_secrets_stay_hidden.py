"""A marked secret goes through each option and variable that can hold one, and is never shown."""

import os
import shlex
import subprocess
import sys

import pytest

from pegel.testing import LocalCluster

SECRET = "marked4711"
JAAS = f'sasl.jaas.config=x.PlainLoginModule required username="ann" password="{SECRET}";'
FILES = {
    "secret": SECRET,
    "client.properties": f"security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\n{JAAS}",
    "broken.properties": f"security.protocol=SASL_PLAINTEXT\n{JAAS[:-2]}",
    "kcat.conf": f"security.protocol=sasl_plaintext\nsasl.username=ann\nsasl.password={SECRET}",
    "node.properties": f"node.id=1\nlog.dirs=data\nssl.key.password={SECRET}\n{JAAS}",
}
VARIABLES = "PEGEL_PASSWORD PEGEL_TLS_KEY_PASSWORD AWS_SECRET_ACCESS_KEY AWS_SESSION_TOKEN"
LOGIN = f"ann:{SECRET}@127.0.0.1:1"
BENCH = "bench throughput --acks 1 --seconds 0.1 --warm-up 0 --json --html report.html"
COMMANDS = [
    "topics list --user ann",
    "topics list --user ann --password-file secret",
    "topics list --token-file secret",
    f"topics list --user ann --token-endpoint http://{LOGIN}/token",
    f"topics list -b {LOGIN}",
    "topics list --command-config client.properties",
    "topics list --command-config broken.properties",
    "topics list --command-config kcat.conf",
    "users add bob --new-password-file secret",
    f"cluster configs --set ssl.key.password={SECRET}",
    f"cluster configs --set ssl.key.pasword={SECRET}",
    f"cluster configs --set ssl.key.password:{SECRET}",
    f"topics create t --config sasl.password={SECRET}",
    f"consume t --exit-at-end --schema-registry http://{LOGIN}",
    "produce t --value-schema latest --schema-registry http://127.0.0.1:1",
    f"monitor --alertmanager http://{LOGIN}",
    f"monitor --node http://{LOGIN}",
    "server --check --config node.properties",
    f"server --check --config node.properties --set ssl.keystore.password={SECRET}",
    f"server --check --config node.properties --set 'ssl.keystore.password {SECRET}'",
    "mirror check 127.0.0.1:1 127.0.0.1:2 --from-command-config broken.properties",
    f"{BENCH} --client librdkafka --client-set sasl.password={SECRET}",
    f"{BENCH} --client librdkafka --client-set sasl.password:{SECRET}",
    f"{BENCH} --producer-config client.properties",
]


@pytest.fixture(scope="module")
def cluster():
    with LocalCluster(brokers=1) as running:
        yield running


@pytest.mark.ci
@pytest.mark.process
@pytest.mark.parametrize("command", COMMANDS, ids=range(len(COMMANDS)))
def test_no_output_has_the_secret(cluster, tmp_path, command):
    for name, text in FILES.items():
        (tmp_path / name).write_text(text)
    variables = dict.fromkeys(VARIABLES.split(), SECRET)
    variables["PEGEL_SCHEMA_REGISTRY_USER_INFO"] = f"ann:{SECRET}"
    if "--user" not in command or "-file" in command:
        del variables["PEGEL_PASSWORD"]
    done = subprocess.run(
        [sys.executable, "-m", "pegel", *shlex.split(command)],
        env={**os.environ, **variables, "PEGEL_BOOTSTRAP": cluster.bootstrap, "PEGEL_TIMEOUT": "2"},
        cwd=tmp_path,
        input="",
        capture_output=True,
        text=True,
        check=False,
    )
    printed = done.stdout + done.stderr
    assert "No such option" not in printed
    written = [path for path in tmp_path.iterdir() if path.is_file() and path.name not in FILES]
    logs = list(cluster.data_dir.rglob("node.log"))
    assert logs
    for text in printed, *(path.read_text() for path in (*written, *logs)):
        assert SECRET not in text
