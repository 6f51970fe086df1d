"""Commits markers: small transactions that tie a time to a position in the WAL.

PostgreSQL can recover to a time only if it finds a later commit. A marker counts once the
synchronous standby has confirmed it, since no failover can then undo it or anything before it.
"""

from __future__ import annotations

import json
import threading
from contextlib import suppress
from typing import Any

from layout import VOLUME, Failure, write_file
from sessions import TRANSIENT_ERRORS

# Has the times of this copy's markers, by the segment up to which recovery to that time reads.
FILE = VOLUME / "archive.markers"
# The timeout for a confirmation. Replacing a standby that has died takes about 10 s.
CONFIRM_SECONDS = 15

# A logical message needs no table. The pause puts the commit after the time, which is rounded up.
MARKER = """
SELECT pg_logical_emit_message(true, 'muster', ''),
  ceil(extract(epoch FROM statement_timestamp()) * 1000)::bigint, pg_sleep(0.002)
"""


def commit(cursor: Any, seconds: float = CONFIRM_SECONDS) -> int:
    """Returns a time, in Unix milliseconds, between this call and the marker's commit."""
    connection = cursor.connection
    cursor.execute("SET synchronous_commit = on; SET client_min_messages = warning")
    connection.notices.clear()
    is_done = threading.Event()

    # `statement_timeout` does not apply while a commit waits for the standby. A request to cancel
    # can get lost, so it is repeated.
    def cancel_when_late() -> None:
        while not is_done.wait(seconds):
            with suppress(*TRANSIENT_ERRORS):
                connection.cancel()

    threading.Thread(target=cancel_when_late, daemon=True).start()
    try:
        cursor.execute(MARKER)
    finally:
        is_done.set()
    # A commit whose wait is cancelled succeeds with a warning.
    if connection.notices:
        raise Failure("no standby confirms commits: see muster postgres status")
    return int(cursor.fetchone()[1])


def load() -> dict[str, int]:
    try:
        return dict(json.loads(FILE.read_text()))
    except (OSError, ValueError):
        return {}


def save(times: dict[str, int]) -> None:
    write_file(FILE, json.dumps(times))
