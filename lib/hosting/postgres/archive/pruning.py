"""Bounds a copy's archive by age and size, and deletes what killed processes have left behind."""

from __future__ import annotations

import os
import shutil
from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path

from layout import VOLUME, log

from archive import markers, pieces
from archive.directory import Archive

# For how long a copy keeps segments while the node does not store them, as on a standby. The node
# keeps a snapshot for good at least hourly, so a new primary has everything since then.
KEEP_SECONDS = 2 * 3600
# This bounds the report of a flush.
MAX_SEGMENTS = 10_000
# A dump from `muster postgres restore` is abandoned after this long. A load keeps touching it.
ABANDONED_SECONDS = 3600


def prune(archive: Archive, now: float) -> int:
    """Removes the oldest segments. Returns how many more bytes the archive may take."""
    files = _stats_of(archive)
    room = archive.room(sum(stat.st_size for stat in files.values()))
    # While flushes run, the repository may be unreachable, and lack even the old segments.
    is_flushed = _is_flushed(now)
    removed = 0
    for name, stat in files.items():
        is_expired = not is_flushed and now - stat.st_mtime > KEEP_SECONDS
        if not is_expired and room >= 0 and len(files) - removed <= MAX_SEGMENTS:
            break
        archive.remove(name)
        room += stat.st_size
        removed += 1
    if removed and is_flushed:
        log(f"The archive is out of space, and has dropped its oldest segments ({removed})")
    return room


def remove_abandoned(archive: Archive, now: float) -> None:
    for file in _older(archive.unfinished.iterdir(), now - KEEP_SECONDS):
        file.unlink(missing_ok=True)
    # Flushes remove the pieces that are no longer needed, but none runs on a former primary.
    if not _is_flushed(now):
        for file in _older(archive.path.glob(pieces.GLOB), now - KEEP_SECONDS):
            file.unlink(missing_ok=True)
    for dump in _older(VOLUME.glob(".muster-replayed-*"), now - ABANDONED_SECONDS):
        shutil.rmtree(dump, ignore_errors=True)


def clear() -> None:
    """Empties the archive, since the segments of other data can have the same names."""
    archive = Archive(VOLUME)
    markers.FILE.unlink(missing_ok=True)
    archive.create()
    for file in archive.path.iterdir():
        file.unlink(missing_ok=True)


def _is_flushed(now: float) -> bool:
    return markers.FILE.exists() and now - markers.FILE.stat().st_mtime < KEEP_SECONDS


def _stats_of(archive: Archive) -> dict[str, os.stat_result]:
    stats = {}
    for name in archive.segments():
        with suppress(FileNotFoundError):
            stats[name] = archive.file(name).stat()
    return stats


def _older(paths: Iterable[Path], time: float) -> list[Path]:
    return [path for path in paths if path.lstat().st_ctime < time]
