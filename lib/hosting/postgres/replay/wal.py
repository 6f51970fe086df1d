"""Unpacks archived WAL into a base backup, as far as a recovery needs it."""

from __future__ import annotations

import os
import re
from collections.abc import Generator, Iterator
from contextlib import closing
from pathlib import Path

from archive import pieces, segments
from archive.segments import SEGMENT_BYTES, History
from layout import Failure, program

from replay.target import Record, read_records

# How many segments are unpacked for each run of pg_waldump.
BATCH_SEGMENTS = 16
ZEROS = bytes(64 << 10)


def unpack_records(
    archive: Path, data: Path, major: str, last: str
) -> Generator[Record, None, None]:
    """Yields the records from a base backup's start on, once their segments are in its `pg_wal`.

    Only the history of the position `last` is read. A former primary may have archived more.
    """
    history = History.load(archive, segments.timeline_of(last))
    for file in archive.glob("*.history"):
        if history.has(file.name):
            file.replace(data / "pg_wal" / file.name)
    start = _start_of(data)
    span = range(start - start % SEGMENT_BYTES, pieces.end_of(last), SEGMENT_BYTES)
    # pg_waldump cannot follow a history, so here all segments are named for the last timeline.
    links = data.parent / "links"
    links.mkdir()
    pg_waldump = program("pg_waldump", major)
    latest = 0
    for end in _unpack_batches(archive, data / "pg_wal", links, history, span):
        # A record can span two batches, so each read begins again at the latest known record.
        records = read_records(pg_waldump, links, history.timeline, max(start, latest), end)
        with closing(records):
            for record in records:
                if record.lsn > latest:
                    latest = record.lsn
                    yield record


def _start_of(data: Path) -> int:
    match = re.match(r"START WAL LOCATION: (\w+/\w+)", (data / "backup_label").read_text())
    if match is None:
        raise Failure("the base backup has an invalid backup_label")
    return segments.byte_of(match[1])


def _unpack_batches(
    archive: Path, pg_wal: Path, links: Path, history: History, span: range
) -> Iterator[int]:
    """Yields the LSN up to which the WAL is unpacked, after each batch."""
    for count, start in enumerate(span, start=1):
        number = start // SEGMENT_BYTES
        name = history.segment(number)
        length = min(SEGMENT_BYTES, span.stop - start)
        try:
            _unpack(archive, pg_wal / name, length)
        except OSError as error:
            # The target may lie before the damage.
            if count > 1:
                yield start
            reason = error.strerror or error
            raise Failure(f"the WAL segment {name} cannot be unpacked: {reason}") from error
        os.link(pg_wal / name, links / segments.segment_name(history.timeline, number))
        if count % BATCH_SEGMENTS == 0 or count == len(span):
            yield start + length


def _unpack(archive: Path, target: Path, length: int) -> None:
    """Writes a segment's first `length` bytes. The file is sparse, since many end in zeros."""
    source = archive / segments.archived_name(target.name)
    # A base backup includes the segments that were written while it ran.
    if target.exists() and not source.exists():
        return
    if length < SEGMENT_BYTES:
        contents = pieces.read(archive, target.name, length)
    else:
        contents = segments.read(archive, target.name)
    used = len(contents)
    while contents.endswith(ZEROS, 0, used):
        used -= len(ZEROS)
    with target.open("wb") as file:
        file.write(memoryview(contents)[:used])
        file.truncate(SEGMENT_BYTES)
    source.unlink(missing_ok=True)
