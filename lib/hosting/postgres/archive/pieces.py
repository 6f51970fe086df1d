"""Archives the segment that PostgreSQL is still writing, in pieces.

Finishing that segment for each flush would pad it to 16 MiB, which is 1 GB an hour for every
replication slot to retain. A piece is the file `SEGMENT.START-END.zst`, and holds those bytes of
the segment. The whole segment replaces its pieces.
"""

from __future__ import annotations

import os
import re
from pathlib import Path
from typing import NamedTuple

from archive import zstd
from archive.directory import Archive, is_start_of
from archive.segments import SEGMENT_BYTES, SUFFIX, History, number_of, segment_name

GLOB = f"*-*{SUFFIX}"
NAME = re.compile(r"([0-9A-F]{24})\.([0-9A-F]{6})-([0-9A-F]{6})" + re.escape(SUFFIX))


class Piece(NamedTuple):
    segment: str
    start: int
    end: int

    @property
    def file(self) -> str:
        return f"{self.segment}.{self.start:06X}-{self.end:06X}{SUFFIX}"


def position(timeline: int, byte: int) -> str:
    """Names a WAL offset inside a segment for the node, which compares positions as strings.

    It is the number of the last whole segment with the current timeline, and then the offset. So it
    sorts after everything on earlier timelines, and before the name of the unfinished segment.
    """
    number, offset = divmod(byte, SEGMENT_BYTES)
    return f"{segment_name(timeline, number - 1)}{offset:06X}"


def end_of(last: str) -> int:
    """The WAL offset at which a `position` or a whole segment ends."""
    return (number_of(last) + 1) * SEGMENT_BYTES + int(last[24:] or "0", 16)


def listed(directory: Path) -> list[Piece]:
    matches = filter(None, map(NAME.fullmatch, sorted(os.listdir(directory))))
    return [Piece(match[1], int(match[2], 16), int(match[3], 16)) for match in matches]


def read(directory: Path, segment: str, end: int) -> bytes:
    """A segment's first `end` bytes. Raises `OSError` if a piece is missing or damaged."""
    by_end = {piece.end: piece for piece in listed(directory) if piece.segment == segment}
    parts = []
    while end > 0:
        piece = by_end.get(end)
        if piece is None or piece.start >= end:
            raise OSError("a piece of it is missing")
        parts.append(zstd.decompress((directory / piece.file).read_bytes(), end - piece.start))
        end = piece.start
    return b"".join(reversed(parts))


def extend(archive: Archive, wal: Path, history: History, byte: int) -> list[Piece]:
    """Makes the pieces reach a WAL offset that is flushed, and returns them. Others are removed."""
    number, end = divmod(byte, SEGMENT_BYTES)
    source = wal / history.segment(number)
    data = _read_start(source, end) if end else b""
    own = [piece for piece in listed(archive.path) if piece.segment == source.name]
    if own and not _are_start_of(archive, own[-1], data):
        own = []
    for piece in set(listed(archive.path)).difference(own):
        archive.remove(piece.file)
    start = own[-1].end if own else 0
    if start < end:
        own.append(Piece(source.name, start, end))
        archive.write(own[-1].file, zstd.compress(data[start:]))
    return own


def _read_start(source: Path, end: int) -> bytes:
    with source.open("rb") as file:
        data = file.read(end)
    if len(data) != end or not is_start_of(data, source):
        raise OSError(f"{source.name} has been reused")
    return data


def _are_start_of(archive: Archive, last: Piece, data: bytes) -> bool:
    """After a crash, PostgreSQL can overwrite an incomplete record that a piece already holds."""
    try:
        return data.startswith(read(archive.path, last.segment, last.end))
    except OSError:
        return False
