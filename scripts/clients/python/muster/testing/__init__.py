"""Helpers for testing programs that use Muster. The manual is docs/testing.md."""

from ._cluster import Cluster, start_cluster

__all__ = ["Cluster", "start_cluster"]
