"""Unpacks a dump in tar format, or the archive of a directory. Both become a directory dump."""

from __future__ import annotations

import os
import re
import shutil
import tarfile
from collections.abc import Iterator
from gzip import GzipFile
from pathlib import Path
from typing import IO, Any

from layout import Failure

from loading.statements import TRUNCATED

# A larger buffer makes tarfile slow for small files.
BUFFER_BYTES = 64 << 10
# tarfile keeps a member's extended headers in memory. This fits its buffer, and a long path.
HEADER_BYTES = BUFFER_BYTES + (32 << 10)
MEMBER = re.compile(r"(toc\.dat|(blob_)?\d{1,10}\.dat|blobs(_\d{1,10})?\.toc)(\.gz|\.lz4|\.zst)?")
# How pg_dump ends an uncompressed table: after COPY data, after an INSERT, or without any.
TABLE_END = re.compile(rb"(\\\.\n|;\n|\A)\n\n\Z")
# A dump names its own files, and pg_restore without recent fixes follows "../" in those names. Its
# paths have under 1,024 bytes, so no name can lead out of this many nested directories.
DEPTH = 1024 // len("../")


def unpack(upload: Any, top: Path) -> Path:
    """Creates `top`, and returns the directory within it that has the dump."""
    top.mkdir(0o700)
    directory = top / ("d/" * DEPTH)
    directory.mkdir(parents=True)
    for name, data in _Archive(upload).files():
        if not MEMBER.fullmatch(name):
            continue
        path = directory / name
        if path.exists():
            raise Failure(f"the archive has several dumps, each with a {name}")
        with path.open("w+b") as file:
            shutil.copyfileobj(data, file, BUFFER_BYTES)
            if not _is_whole(path, file):
                raise Failure(f"{TRUNCATED}: {name} is incomplete")
    # This checks gzip's checksum.
    while upload.read():
        pass
    if not (directory / "toc.dat").exists():
        raise Failure("the archive is not from pg_dump, or is truncated: it has no toc.dat")
    # Since PostgreSQL 17, the toc.dat of tar format has another name for a list of large objects.
    for path in list(directory.glob("blobs_*.toc")):
        alias = directory / f"{path.stem.removeprefix('blobs_')}.dat"
        if not alias.exists():
            os.link(path, alias)
    return directory


class _Archive:
    """Reads a tar archive in bounded memory."""

    def __init__(self, upload: Any) -> None:
        self._upload = upload
        # How much more may be read before the next file's content. `None` within that.
        self._allowed_bytes: int | None = HEADER_BYTES

    def files(self) -> Iterator[tuple[str, IO[bytes]]]:
        """Yields the name of each file, without its directory, and its content."""
        source: Any = self
        archive: Any
        with tarfile.open(fileobj=source, mode="r|", bufsize=BUFFER_BYTES) as archive:
            while member := archive.next():
                # Its holes would be written out, without any check of the free space.
                if member.issparse():
                    raise Failure("the archive has a sparse file: create it without tar --sparse")
                self._allowed_bytes = None
                if member.isfile():
                    data = archive.extractfile(member)
                    yield member.name.rpartition("/")[2], data
                    while data.read(BUFFER_BYTES):
                        pass
                archive.members.clear()
                archive.pax_headers.clear()
                self._allowed_bytes = HEADER_BYTES

    def read(self, size: int) -> bytes:
        chunk: bytes = self._upload.read(size)
        if self._allowed_bytes is not None:
            self._allowed_bytes -= len(chunk)
            if self._allowed_bytes < 0:
                raise Failure(f"{TRUNCATED}: a header in the archive is too long")
        return chunk


def _is_whole(path: Path, file: IO[bytes]) -> bool:
    """pg_restore silently loads a file that an interrupted dump or copy has cut short."""
    size = file.tell()
    is_table = path.name[0].isdigit()
    if size == 0:
        return not is_table
    file.seek(max(0, size - 8))
    end = file.read()
    file.seek(0)
    if path.suffix == ".gz":
        content = GzipFile(fileobj=file, mode="rb")
        # This raises EOFError for a truncated file.
        while content.read(BUFFER_BYTES):
            pass
        return True
    if path.suffix in (".lz4", ".zst"):
        skip_frame = _skip_lz4_frame if path.suffix == ".lz4" else _skip_zstd_frame
        while file.tell() < size:
            if not skip_frame(file):
                return False
        return file.tell() == size
    return not is_table or TABLE_END.search(end) is not None


def _skip_lz4_frame(file: IO[bytes]) -> bool:
    """Follows the sizes in a frame's headers (LZ4 Frame Format). False if the file ends first."""
    flags = int.from_bytes(file.read(5)[4:], "little")
    content_size_bytes = 8 if flags & 8 else 0
    dictionary_bytes = 4 if flags & 1 else 0
    file.seek(1 + content_size_bytes + dictionary_bytes + 1, os.SEEK_CUR)
    while len(header := file.read(4)) == 4:
        block = int.from_bytes(header, "little")
        if block == 0:
            content_checksum_bytes = 4 if flags & 4 else 0
            file.seek(content_checksum_bytes, os.SEEK_CUR)
            return True
        block_checksum_bytes = 4 if flags & 16 else 0
        file.seek((block & 0x7FFFFFFF) + block_checksum_bytes, os.SEEK_CUR)
    return False


def _skip_zstd_frame(file: IO[bytes]) -> bool:
    """Follows the sizes in a frame's headers (RFC 8878, 3.1.1). False if the file ends first."""
    descriptor = int.from_bytes(file.read(5)[4:], "little")
    is_single_segment = descriptor >> 5 & 1
    dictionary_bytes = (0, 1, 2, 4)[descriptor & 3]
    content_size_bytes = (is_single_segment, 2, 4, 8)[descriptor >> 6]
    file.seek(1 - is_single_segment + dictionary_bytes + content_size_bytes, os.SEEK_CUR)
    while len(header := file.read(3)) == 3:
        block = int.from_bytes(header, "little")
        is_repeated_byte = block >> 1 & 3 == 1
        file.seek(1 if is_repeated_byte else block >> 3, os.SEEK_CUR)
        if block & 1:
            checksum_bytes = 4 if descriptor & 4 else 0
            file.seek(checksum_bytes, os.SEEK_CUR)
            return True
    return False
