"""Which releases of the cluster this library works with."""

from __future__ import annotations

from ._codec import Message
from ._errors import ClusterError

CLUSTER_VERSION = 9  # That of this release: 0.9.x is 9.


def check_version(greeting: Message) -> None:
    """Raises PROTOCOL_MISMATCH for a node that is more than one release behind."""
    # Release 0.8.0 sends no version.
    implied = 8 if "apps-0.8" in greeting.get("capabilities", ()) else 0
    oldest = CLUSTER_VERSION - 1
    if greeting.get("version", implied) < oldest:
        name = greeting.get("node", {}).get("name", "The node")
        raise ClusterError(
            "PROTOCOL_MISMATCH",
            f"{name} runs a Muster before 0.{oldest}.0, which this library cannot use: "
            f"upgrade the cluster to 0.{oldest}.0 first, or use the library of its version",
            started=False,
        )
