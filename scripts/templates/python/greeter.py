"""A service. Muster starts this program, and passes it the calls to "greet"."""

from __future__ import annotations

import muster


def greet(body: dict[str, str], call: muster.Call) -> str:
    if not body.get("name"):
        raise muster.ClusterError("BAD_REQUEST", "A name is required")
    return f"Hello {body['name']}"


if __name__ == "__main__":
    muster.serve({"greet": greet})
