"""A real Prometheus scrapes pages with authentication, by each method."""

from __future__ import annotations

import asyncio
import json
import subprocess
import urllib.request
from contextlib import suppress
from pathlib import Path
from typing import Any

import pytest

from dev.support.certificates import ALICE, AUTHORITY, NODE
from dev.support.identity import AUDIENCE, identity_server, key_set
from dev.support.node import free_port, running_node
from dev.support.prometheus import tool


def _targets(port: int) -> dict[str, str]:
    """The state of each job."""
    url = f"http://127.0.0.1:{port}/api/v1/targets"
    with suppress(OSError), urllib.request.urlopen(url, timeout=5) as answer:
        found = json.load(answer)["data"]["activeTargets"]
        return {target["labels"]["job"]: target["health"] for target in found}
    return {}


@pytest.mark.prometheus
def test_prometheus_authenticates_with_a_password_a_token_and_a_certificate(tmp_path: Path) -> None:
    program = tool("prometheus")

    async def main() -> None:
        async with running_node(
            certificate=NODE,
            users="alice:secret",
            http_tokens_file="/tokens",
            files={"/tokens": "prometheus:t0ken", "/keys": key_set(identity.key).decode()},
            http_authentication="basic,bearer,certificate",
            sasl_oauthbearer_expected_audience=AUDIENCE,
            sasl_oauthbearer_jwks_endpoint_url="file:///keys",
        ) as node:
            host, pages = node.node.addresses.http or ("", 0)
            trusted = {"ca_file": AUTHORITY}
            grant = {
                "client_id": "billing",
                "client_secret": "s3cret",
                "token_url": identity.token_url,
            }
            ways: dict[str, dict[str, Any]] = {
                "nobody": {},
                "wrong": {"basic_auth": {"username": "alice", "password": "wrong"}},
                "password": {"basic_auth": {"username": "alice", "password": "secret"}},
                "token": {"authorization": {"credentials": "t0ken"}},
                "identity": {"oauth2": grant},
                "certificate": {"tls_config": {**trusted, "cert_file": ALICE, "key_file": ALICE}},
            }
            jobs = [
                {
                    "job_name": name,
                    "scheme": "https",
                    "tls_config": trusted,
                    "static_configs": [{"targets": [f"{host}:{pages}"]}],
                    **way,
                }
                for name, way in ways.items()
            ]
            file, port = tmp_path / "prometheus.yml", free_port()
            file.write_text(
                json.dumps({"global": {"scrape_interval": "1s"}, "scrape_configs": jobs})
            )
            with (tmp_path / "log").open("wb") as log:
                process = subprocess.Popen(
                    [
                        program,
                        f"--config.file={file}",
                        f"--web.listen-address=127.0.0.1:{port}",
                        f"--storage.tsdb.path={tmp_path / 'data'}",
                    ],
                    stdout=log,
                    stderr=log,
                )
            try:
                async with asyncio.timeout(120):
                    while "unknown" in (
                        found := await asyncio.to_thread(_targets, port)
                    ).values() or (len(found) < len(ways)):
                        await asyncio.sleep(0.1)
            finally:
                process.terminate()
                await asyncio.to_thread(process.wait)
            good = {name for name, health in found.items() if health == "up"}
            assert good == set(ways) - {"nobody", "wrong"}, found

    with identity_server() as identity:
        asyncio.run(main())
