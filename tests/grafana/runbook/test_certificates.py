"""A certificate that must be replaced."""

from __future__ import annotations

from pathlib import Path

from dev.support.certificates import AUTHORITY, EXPIRED, NODE
from pegel.testing import LocalCluster
from tests.grafana.runbook.trial import Trial, tries
from tests.grafana.theatre import MARKS, SETTINGS, scene

pytestmark = MARKS


@tries("PegelCertificateExpires", look={"pegel certificates": r"\bexpired\b"})
def test_a_certificate_is_replaced(trial: Trial, tmp_path: Path) -> None:
    """An expired one: nothing else in the cluster depends on it."""
    certificate = tmp_path / "node.pem"
    certificate.write_bytes(Path(NODE).read_bytes())
    settings = SETTINGS | {
        "ssl.keystore.location": str(certificate),
        "ssl.truststore.location": AUTHORITY,
    }
    cluster = LocalCluster(brokers=3, settings=settings)
    with scene(tmp_path / "prometheus", cluster=cluster, alertmanager=False) as staged:
        trial.on(staged)
        trial.names(1)
        certificate.write_bytes(Path(EXPIRED).read_bytes())
        trial.fires()
        trial.look()
        certificate.write_bytes(Path(NODE).read_bytes())
        trial.clears()
