"""Fixtures for pytest, which loads them by itself once the package is installed.

It is also installed as the top-level package `pytest_muster`, which pytest loads for every project
in the environment. So it imports `muster` only when a fixture is used: a project may have another
module of that name.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Iterator

import pytest

if TYPE_CHECKING:
    from muster import AsyncClient, Client
    from muster.testing import Cluster


def pytest_configure(config: pytest.Config) -> None:
    config.addinivalue_line(
        "markers",
        "muster(services=None, resources=None, env=None): what the test's cluster runs; "
        "paths are relative to pytest's rootdir",
    )


@pytest.fixture
def muster_cluster(
    request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch
) -> Iterator[Cluster]:
    """An isolated cluster for this test. A `muster.Client()` without arguments also uses it."""
    from muster.testing import start_cluster

    marker = request.node.get_closest_marker("muster")
    root = request.config.rootpath

    def start(
        services: str | None = None, resources: str | None = None, env: dict[str, str] | None = None
    ) -> Cluster:
        return start_cluster(
            root / services if services else None,
            resources=root / resources if resources else None,
            env=env,
        )

    with start(*marker.args, **marker.kwargs) if marker else start() as cluster:
        for name, value in cluster.env.items():
            monkeypatch.setenv(name, value)
        yield cluster


@pytest.fixture
def muster_client(muster_cluster: Cluster) -> Client:
    """A blocking client of `muster_cluster`."""
    return muster_cluster.client


@pytest.fixture
def muster_async_client(muster_cluster: Cluster) -> AsyncClient:
    """An asyncio client of `muster_cluster`. It works with any asyncio plugin for pytest."""
    return muster_cluster.async_client
