"""`admin.py archive flush`, which the node runs beside the primary before it stores the archive."""

from __future__ import annotations

import json
import os

from layout import Failure
from sessions import connect

from archive.flush import flush


def main(command: str) -> None:
    if command != "flush":
        raise Failure(f"this release has no command archive {command}: run muster postgres update")
    print(json.dumps(flush(connect(), os.environ.get("MUSTER_ARCHIVE_KEPT", ""))))
