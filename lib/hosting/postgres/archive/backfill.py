"""Copies the segments that a standby's archive lacks from the primary's archive.

A standby archives only the WAL that it streams, and not what came with a clone or a rewind. If the
repository lacked those segments too, a failover to that standby would leave a gap.
"""

from __future__ import annotations

import time
from typing import Any

from layout import WAL

from archive.directory import Archive, is_queued
from archive.pruning import KEEP_SECONDS
from archive.segments import SEGMENT_BYTES, SUFFIX, is_segment, number_of

# The directory as the primary sees it. It rejects relative paths that leave its data directory.
DIRECTORY = "current_setting('data_directory') || '/../archive/'"
LISTING = f"""
SELECT name, size, extract(epoch FROM now() - modification)::float
FROM pg_ls_dir({DIRECTORY}, true, false) name, pg_stat_file({DIRECTORY} || name, true)
WHERE size IS NOT NULL ORDER BY name COLLATE "C" DESC
"""
CONTENTS = f"SELECT pg_read_binary_file({DIRECTORY} || %s, 0, %s, true)"


def backfill(archive: Archive, cursor: Any, received_byte: int, room: int) -> None:
    """Fetches up to `room` bytes, newest first. The standby streams from `received_byte` on."""
    cursor.execute(LISTING)
    for file, size, age in cursor.fetchall():
        name = file.removesuffix(SUFFIX)
        if not _is_missed(archive, name, received_byte):
            continue
        if age > KEEP_SECONDS or size > room:
            return
        cursor.execute(CONTENTS, [file, size])
        [stored] = cursor.fetchone()
        if stored is not None:
            archive.write(name, stored, modified_at=time.time() - age)
            room -= size


def _is_missed(archive: Archive, name: str, received_byte: int) -> bool:
    is_past = is_segment(name) and number_of(name) < received_byte // SEGMENT_BYTES
    return is_past and not is_queued(WAL, name) and not archive.file(name).exists()
