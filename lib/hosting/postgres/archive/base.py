"""Tells the node which part of the archive continues a base backup."""

from __future__ import annotations

import json
import os
from pathlib import Path
from typing import Any

from layout import Failure, log
from sessions import TRANSIENT_ERRORS, cause_of

from archive import markers
from archive.flush import why_off
from archive.segments import History, is_segment, timeline_of


def describe(cursor: Any, backup: Path) -> None:
    """Writes `.muster-archive` beside a finished backup. Without it, the backup is still valid."""
    try:
        if why_off(cursor) is None:
            (backup.parent / ".muster-archive").write_text(json.dumps(_span_of(cursor, backup)))
    except TRANSIENT_ERRORS as error:
        log(f"The archive cannot continue this backup, because {cause_of(error)}")


def _span_of(cursor: Any, backup: Path) -> dict[str, object]:
    wal = backup / "pg_wal"
    last = max(filter(is_segment, os.listdir(wal)))
    history = History.load(wal, timeline_of(last))
    first = min(name for name in os.listdir(wal) if is_segment(name) and history.has(name))
    # A primary that was cut off can finish a backup, whose end the failover then undoes. A later
    # marker on the same timeline rules that out.
    time = markers.commit(cursor)
    cursor.execute("SELECT pg_walfile_name(pg_current_wal_lsn())")
    if timeline_of(cursor.fetchone()[0]) != history.timeline:
        raise Failure("the primary has changed")
    return {"after": history.before(first), "last": last, "time": time}
