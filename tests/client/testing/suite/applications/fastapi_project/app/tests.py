"""The service's own tests, which start it only once."""

import pytest
from fastapi.testclient import TestClient

from app.main import app, shipped


@pytest.fixture(scope="session")
def client():
    with TestClient(app) as started:
        yield started


@pytest.mark.parametrize("item", ["tea", "coffee", "water", "milk"])
def test_an_order_is_shipped(client, kafka, item):
    shipped.clear()
    assert client.post(f"/orders/{item}").status_code == 202
    kafka.wait_until_done("shipping")
    assert shipped == [record.value.decode() for record in kafka.read("orders")] == [item]
