"""One copy's archive: the directory `archive` in its volume, which the node stores every minute.

Run as a program, this is PostgreSQL's `archive_command`. It starts once for each segment on each
copy, so it avoids layout.py, whose imports take as long as the compression.
"""

from __future__ import annotations

import os
import sys
from contextlib import suppress
from pathlib import Path

from archive import zstd
from archive.segments import (
    SEGMENT_BYTES,
    SUFFIX,
    archived_name,
    is_history,
    is_segment,
    number_of,
)

# The archive takes at most one part in this many of the disk.
DISK_PARTS = 10
# It leaves this much free for the database. That is well above the level at which monitor.py moves
# the primary away from a full disk.
RESERVE_BYTES = 1 << 30
# Where a page's header has the page's own WAL offset (xlp_pageaddr).
PAGE_ADDRESS = slice(8, 16)


class Archive:
    """A directory of complete files that never change. Several processes may add and remove."""

    def __init__(self, volume: Path) -> None:
        # mod.ts has the same name.
        self.path = volume / "archive"
        # Files are written here first, where the node does not see them.
        self.unfinished = volume / "archive.new"

    def create(self) -> None:
        self.path.mkdir(exist_ok=True)
        self.unfinished.mkdir(exist_ok=True)

    def file(self, name: str) -> Path:
        return self.path / archived_name(name)

    def segments(self) -> list[str]:
        """The names of its segments, oldest first."""
        names = (file.stem for file in self.path.glob(f"*{SUFFIX}"))
        return sorted(filter(is_segment, names))

    def room(self, used_bytes: int) -> int:
        """By how many bytes it may grow from its present size. Negative if it must shrink."""
        share, reserve, free = self._disk()
        return min(share - used_bytes, free - reserve)

    def check_disk(self) -> None:
        """Raises `OSError` once half the reserve is gone. Until then, old files make way."""
        _, reserve, free = self._disk()
        if free < reserve // 2:
            raise OSError("the disk is almost full")

    def add(self, source: Path) -> None:
        """Adds a finished file of `pg_wal`, unless it has that name or recovery never reads it."""
        name = source.name
        if self.file(name).exists():
            return
        if is_history(name):
            self.write(name, source.read_bytes())
        elif is_segment(name):
            self.check_disk()
            data = source.read_bytes()
            if len(data) == SEGMENT_BYTES and is_start_of(data, source):
                self.write(name, zstd.compress(data))

    def write(self, name: str, stored: bytes, modified_at: float | None = None) -> None:
        """Creates a file atomically and durably. If another process was faster, its file stays."""
        unfinished = self.unfinished / f"{name}.{os.urandom(8).hex()}"
        try:
            unfinished.write_bytes(stored)
            if modified_at is not None:
                os.utime(unfinished, (modified_at, modified_at))
            _sync(unfinished)
            with suppress(FileExistsError):
                os.link(unfinished, self.file(name))
        finally:
            unfinished.unlink(missing_ok=True)
        _sync(self.path)

    def remove(self, name: str) -> None:
        self.file(name).unlink(missing_ok=True)

    def _disk(self) -> tuple[int, int, int]:
        """The bytes that the archive may take, that it leaves free, and that are free."""
        disk = os.statvfs(self.path)
        share = disk.f_blocks * disk.f_frsize // DISK_PARTS
        return share, min(RESERVE_BYTES, share), disk.f_bavail * disk.f_frsize


def is_queued(wal: Path, name: str) -> bool:
    """Whether PostgreSQL is yet to run `archive_command` for a file of the directory `wal`."""
    return (wal / "archive_status" / f"{name}.ready").exists()


def is_start_of(data: bytes, segment: Path) -> bool:
    """Whether bytes that were just read from a file of `pg_wal` are the WAL that its name says."""
    address = int.from_bytes(data[PAGE_ADDRESS], sys.byteorder)
    # To reuse a segment's file, PostgreSQL first renames it. That may have happened just now, or
    # the file may have got this name that way, and still hold older WAL.
    return segment.exists() and address == number_of(segment.name) * SEGMENT_BYTES


def _sync(path: Path) -> None:
    descriptor = os.open(path, os.O_RDONLY)
    try:
        os.fsync(descriptor)
    finally:
        os.close(descriptor)


def main(path: str) -> None:
    # The volume follows from VOLUME/pg/pg_wal/NAME. Backups contain this command, and a server that
    # is started from one must not add to the live archive.
    source = Path(path).absolute()
    try:
        Archive(source.parents[2]).add(source)
    except OSError as error:
        sys.exit(f"{source.name} was not archived: {error}")


if __name__ == "__main__":
    main(sys.argv[1])
