"""Run by tests/testing/cluster_slow_test.ts."""

import os
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest

import muster
from muster.testing import start_cluster


@pytest.mark.muster(services="services.json", env={"COLOR": "blue"})
def test_programs_and_queues(muster_cluster, muster_client):
    with ThreadPoolExecutor() as pool:
        answers = set(pool.map(muster_client.call, ["environment"] * 4))
    assert answers == {f"{muster_cluster.address} blue"}
    copies = muster_client.queue("copies")
    assert copies.result(copies.put("tea").id, timeout=60) == "tea"
    with muster.Client() as bare:
        bare.kv.put("key", 1)
    assert muster_client.kv.get("key").value == 1


@pytest.mark.asyncio
async def test_asyncio_and_an_empty_cluster(muster_async_client, muster_client):
    assert await muster_async_client.kv.get("key") is None
    await muster_async_client.kv.put("key", 2)
    assert muster_client.kv.get("key").value == 2


def test_errors(monkeypatch):
    with pytest.raises(RuntimeError, match="absent.json"):
        start_cluster(resources="absent.json")
    monkeypatch.setenv("MUSTER_BIN", "/absent/muster")
    with pytest.raises(RuntimeError, match="install the muster command on the PATH"):
        start_cluster()


@pytest.mark.skipif("HANG" not in os.environ, reason="it waits to be killed")
def test_hangs():
    cluster = start_cluster("services.json")
    cluster.client.kv.put("key", 3)
    print(f"\nhanging at {cluster.address}", flush=True)
    threading.Event().wait()
