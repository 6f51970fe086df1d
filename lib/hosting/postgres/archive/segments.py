"""The names of WAL files, in PostgreSQL's `pg_wal` and in the archive, and their timelines.

A segment's name is its timeline and its number in hexadecimal, so names sort along a history. The
archive has each segment compressed, as `NAME.zst`, and each timeline's history file unchanged.
"""

from __future__ import annotations

import re
from pathlib import Path

from archive import zstd

# The default of initdb, which files.py does not change.
SEGMENT_BYTES = 16 << 20
SUFFIX = ".zst"
# A name has the number in two parts. The second part counts the segments within 4 GiB.
SEGMENTS_PER_GROUP = (1 << 32) // SEGMENT_BYTES


def is_segment(name: str) -> bool:
    return re.fullmatch(r"[0-9A-F]{24}", name) is not None


def is_history(name: str) -> bool:
    return re.fullmatch(r"[0-9A-F]{8}\.history", name) is not None


def timeline_of(name: str) -> int:
    return int(name[:8], 16)


def number_of(segment: str) -> int:
    return int(segment[8:16], 16) * SEGMENTS_PER_GROUP + int(segment[16:24], 16)


def segment_name(timeline: int, number: int) -> str:
    group, index = divmod(number, SEGMENTS_PER_GROUP)
    return f"{timeline:08X}{group:08X}{index:08X}"


def history_name(timeline: int) -> str:
    return f"{timeline:08X}.history"


def archived_name(name: str) -> str:
    """The name that a file of `pg_wal` has in the archive."""
    return name + SUFFIX if is_segment(name) else name


def byte_of(lsn: str) -> int:
    """The WAL offset of a log sequence number, such as `0/3000060`."""
    high, low = lsn.split("/")
    return (int(high, 16) << 32) + int(low, 16)


def read(archive: Path, name: str) -> bytes:
    """The original bytes of a segment or history file. Raises `OSError` if missing or damaged."""
    stored = (archive / archived_name(name)).read_bytes()
    return zstd.decompress(stored, SEGMENT_BYTES) if is_segment(name) else stored


class History:
    """A timeline and its ancestors. A segment with a fork in it belongs to the new timeline."""

    def __init__(self, timeline: int, text: str) -> None:
        """Parses a history file. Each line names an ancestor, and the position where it ended."""
        self.timeline = timeline
        lines = re.findall(r"(?m)^\s*(\d+)\s+([0-9A-F]+/[0-9A-F]+)", text)
        self._ends = [(int(ancestor), byte_of(lsn) // SEGMENT_BYTES) for ancestor, lsn in lines]
        # Oldest first.
        self.timelines = [ancestor for ancestor, _ in self._ends] + [timeline]

    @staticmethod
    def load(directory: Path, timeline: int) -> History:
        """Reads a history from the archive or from `pg_wal`. The first timeline has no file."""
        file = directory / history_name(timeline)
        return History(timeline, "" if timeline == 1 else file.read_text(errors="replace"))

    def segment(self, number: int) -> str:
        """The name of the segment that recovery reads at this number."""
        ancestors = (ancestor for ancestor, end in self._ends if number < end)
        return segment_name(next(ancestors, self.timeline), number)

    def before(self, segment: str) -> str:
        return self.segment(number_of(segment) - 1)

    def has(self, name: str) -> bool:
        """Whether a segment or a history file is part of this history."""
        if is_history(name):
            return timeline_of(name) in self.timelines
        return is_segment(name) and self.segment(number_of(name)) == name
