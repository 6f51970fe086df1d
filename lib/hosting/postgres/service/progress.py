"""Records which service the server stands in for, and how far its setup has got.

The record is a row in `ADMIN_DATABASE`, so it is replicated and backed up with the data.
"""

from __future__ import annotations

from typing import Any, Literal, NamedTuple

from layout import USER, Failure
from psycopg2.errors import LockNotAvailable

# No client has used a server that is `initializing`. One that is `receiving` gets its data from
# the service's old container.
Phase = Literal["initializing", "receiving", "done"]

TABLE = """
CREATE SCHEMA IF NOT EXISTS muster;
CREATE TABLE IF NOT EXISTS muster.service (login text, database text, phase text);
"""
# An arbitrary key for the advisory lock.
LOCK = 1_836_413_812


class Progress(NamedTuple):
    user: str
    database: str
    phase: Phase


def read(cursor: Any) -> Progress | None:
    cursor.execute("SELECT to_regclass('muster.service') IS NOT NULL")
    if not cursor.fetchone()[0]:
        return None
    cursor.execute("SELECT login, database, phase FROM muster.service")
    return Progress(*cursor.fetchone())


def is_done(cursor: Any) -> bool:
    progress = read(cursor)
    return progress is not None and progress.phase == "done"


def write(cursor: Any, progress: Progress) -> None:
    replace = "DELETE FROM muster.service; INSERT INTO muster.service VALUES (%s, %s, %s)"
    cursor.execute(TABLE + replace, progress)


def lock(control: Any) -> Progress | None:
    """Makes the setups take turns, until the session ends. Returns the record."""
    if USER == "postgres":
        raise Failure("it is a server from muster postgres create")
    try:
        control.execute("SET LOCAL lock_timeout = '20s'; SELECT pg_advisory_lock(%s)", [LOCK])
    except LockNotAvailable as error:
        raise Failure("another deploy is setting it up") from error
    return read(control)


def check_linkable(cursor: Any, app: str) -> None:
    """Keeps `link` and `unlink` from the service's user, and from data that may be discarded."""
    if USER == "postgres":
        return
    progress = read(cursor)
    if progress is None or progress.phase != "done":
        raise Failure("its setup has not finished: deploy its project again")
    if app == progress.user:
        raise Failure(f"{app} is the user of a Compose service, whose file decides its access")
