"""Helpers for testing programs that use Muster. The manual is docs/testing.md."""

from ._cluster import Cluster, start_cluster
from ._fake_cluster import AsyncFakeCluster, FakeCluster, HandlerResult
from ._fake_job import FakeSignal, JobResult, StepRun

__all__ = [
    "AsyncFakeCluster",
    "Cluster",
    "FakeCluster",
    "FakeSignal",
    "HandlerResult",
    "JobResult",
    "StepRun",
    "start_cluster",
]
