"""Brings the primary's archive up to the present, and tells the node what it holds."""

from __future__ import annotations

import os
import time
from contextlib import suppress
from typing import Any

from layout import DATA, VOLUME, WAL, Failure
from setting_defaults import ARCHIVER

from archive import markers, pieces
from archive.directory import Archive, is_queued
from archive.segments import (
    SEGMENT_BYTES,
    History,
    archived_name,
    history_name,
    number_of,
    timeline_of,
)

# For how long to wait for PostgreSQL's archiver. If it is further behind, earlier markers count.
ARCHIVER_SECONDS = 20
POLL_SECONDS = 0.02
# The node accepts this many spans. Each beyond the first follows a gap.
MAX_SPANS = 16
# A segment is finished once it has this many pieces. That bounds the files, and tries the archiver
# of an idle server. Hourly base backups finish it sooner. The node keeps a snapshot for every two
# segments, and treats more than COUNTED_PAUSE_MS between snapshots as an outage.
MAX_PIECES = 90

END_QUERY = "SELECT pg_walfile_name(lsn), (lsn - '0/0')::bigint FROM pg_current_wal_flush_lsn() lsn"


def flush(cursor: Any, kept: str) -> dict[str, object]:
    """Returns the node's report. The repository has all segments up to `kept`, unless it is ""."""
    if reason := why_off(cursor):
        return {"off": reason}
    _check_is_local(cursor)
    archive = Archive(VOLUME)
    archive.create()
    # PostgreSQL would crash if it could not create the segment after a switch.
    archive.check_disk()
    earlier = set(os.listdir(archive.path))
    marker_time = markers.commit(cursor)
    history, byte = _end_of_wal(cursor, archive)
    try:
        unfinished = pieces.extend(archive, WAL, history, byte)
    except OSError as error:
        raise Failure(f"no new WAL is archived: {error}") from error
    last = history.segment(byte // SEGMENT_BYTES - 1)
    is_archiver_done = _await_archiver(last)
    histories = _add_histories(archive, history)
    _add_skipped(archive, history, kept, last)
    _remove_unneeded(archive, history, kept, last)

    segments = [name for name in archive.segments() if name <= last and history.has(name)]
    # Pieces after a segment that is only late would look like a gap.
    piece_files = [piece.file for piece in unfinished if is_archiver_done]
    files = [*map(archived_name, segments), *piece_files]
    # `archive_command` hides its failures from PostgreSQL, so only this check leads to an alert.
    if earlier.issuperset(files):
        raise Failure("no new WAL is archived: see muster logs")
    times = {name: at for name, at in markers.load().items() if name >= min([*segments, last])}
    times[history.segment((byte - 1) // SEGMENT_BYTES)] = marker_time
    with suppress(OSError):
        markers.save(times)
    spans = spans_of(segments, history, times)
    if piece_files:
        after = spans.pop()["after"] if last in segments else last
        end = pieces.position(history.timeline, byte)
        spans.append({"after": after, "last": end, "time": marker_time})
    return {"spans": spans[-MAX_SPANS:], "files": histories + files}


def why_off(cursor: Any) -> str | None:
    """Why the server does not write to the archive, or `None` if it does."""
    cursor.execute(
        "SELECT current_setting('archive_mode'), current_setting('archive_command'),"
        " current_setting('archive_library')"
    )
    mode, command, library = cursor.fetchone()
    if mode == "off":
        return "archive_mode is off"
    if library:
        return "it has its own archive_library"
    return None if ARCHIVER in command else "it has its own archive_command"


def spans_of(segments: list[str], history: History, times: dict[str, int]) -> list[dict[str, Any]]:
    """Groups sorted segments into runs without a gap, each with the time of its last marker."""
    spans: list[dict[str, Any]] = []
    for name in segments:
        before = history.before(name)
        if not spans or spans[-1]["last"] != before:
            spans.append({"after": before, "last": name, "time": 0})
        spans[-1]["last"] = name
        spans[-1]["time"] = times.get(name, spans[-1]["time"])
    return spans


def _check_is_local(cursor: Any) -> None:
    """The session leads to the primary, which may have moved since the node chose this copy."""
    cursor.execute("SELECT pg_read_file('postmaster.pid')")
    with suppress(FileNotFoundError):
        if cursor.fetchone()[0] == (DATA / "postmaster.pid").read_text():
            return
    raise Failure("this copy is no longer the primary")


def _end_of_wal(cursor: Any, archive: Archive) -> tuple[History, int]:
    """The offset up to which the WAL is on disk. A segment with many pieces is finished first."""
    cursor.execute(END_QUERY)
    name, byte = cursor.fetchone()
    if sum(piece.segment == name for piece in pieces.listed(archive.path)) >= MAX_PIECES:
        cursor.execute(f"SELECT pg_switch_wal(); {END_QUERY}")
        name, byte = cursor.fetchone()
    return History.load(WAL, timeline_of(name)), byte


def _await_archiver(name: str) -> bool:
    """Returns whether PostgreSQL has run `archive_command` for a segment in time."""
    deadline = time.monotonic() + ARCHIVER_SECONDS
    while is_queued(WAL, name):
        if time.monotonic() >= deadline:
            return False
        time.sleep(POLL_SECONDS)
    return True


def _add_histories(archive: Archive, history: History) -> list[str]:
    """Returns the names of the history files. PostgreSQL skips those that came with a clone."""
    names = [history_name(timeline) for timeline in history.timelines]
    present = [name for name in names if (WAL / name).exists()]
    for name in present:
        archive.add(WAL / name)
    return present


def _add_skipped(archive: Archive, history: History, kept: str, last: str) -> None:
    """Fills gaps from `pg_wal`, which keeps segments for a while after they are archived.

    The archiver skips a segment while the disk is low. It also misses the last one from a primary
    that died while it sent that segment's padding. Segments before the archive's oldest are left
    alone, since they were removed on purpose.
    """
    oldest = min(map(number_of, [*archive.segments(), last]))
    for number in range(oldest, number_of(last) + 1):
        name = history.segment(number)
        if name > kept and not is_queued(WAL, name):
            with suppress(OSError):
                archive.add(WAL / name)


def _remove_unneeded(archive: Archive, history: History, kept: str, last: str) -> None:
    """Removes the segments that the repository keeps, and those that a failover has undone."""
    for name in archive.segments():
        if name < last and (name <= kept or not history.has(name)):
            archive.remove(name)
