"""The background threads that prune a copy's archive, and fill its gaps while it is a standby."""

from __future__ import annotations

import time
from contextlib import closing

from layout import VOLUME
from monitor import Monitor, repeat
from sessions import connect

from archive import pruning
from archive.backfill import backfill
from archive.directory import Archive

PRUNE_SECONDS = 10
BACKFILL_SECONDS = 30
POLL_SECONDS = 1


def start(monitor: Monitor) -> None:
    archive = Archive(VOLUME)

    def prune_archive() -> None:
        archive.create()
        pruning.prune(archive, time.time())
        pruning.remove_abandoned(archive, time.time())

    def fill_archive() -> None:
        received_byte = monitor.state.get("xlog", {}).get("received_location")
        if not (monitor.is_streaming and received_byte):
            return
        cursor = connect()
        with closing(cursor.connection):
            backfill(archive, cursor, received_byte, pruning.prune(archive, time.time()))
        # After a rewind or a clone, the next round starts as soon as the standby streams again.
        deadline = time.monotonic() + BACKFILL_SECONDS
        while monitor.is_streaming and time.monotonic() < deadline:
            time.sleep(POLL_SECONDS)

    # They are separate, so that an unresponsive primary cannot hold up the pruning.
    repeat(prune_archive, PRUNE_SECONDS)
    repeat(fill_archive, POLL_SECONDS)
