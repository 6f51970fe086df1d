"""Unpacks a dump in tar format, or the archive of a directory. Both become a directory dump."""

from __future__ import annotations

import os
import re
import shutil
import tarfile
from gzip import GzipFile
from pathlib import Path
from typing import IO, Any

from layout import Failure

from loading.statements import TRUNCATED

# A larger buffer makes tarfile slow for small files.
BUFFER_BYTES = 64 << 10
MEMBER = re.compile(r"(toc\.dat|(blob_)?\d+\.dat|blobs(_\d+)?\.toc)(\.gz|\.lz4|\.zst)?")
# How pg_dump ends an uncompressed table: after COPY data, after an INSERT, or without any.
TABLE_END = re.compile(rb"(\\\.\n|;\n|\A)\n\n\Z")
LZ4_END = bytes(4)
# A dump names its own files, and pg_restore without recent fixes follows "../" in those names. Its
# paths have under 1,024 bytes, so no name can lead out of this many nested directories.
DEPTH = 1024 // len("../")


def unpack(upload: Any, top: Path) -> Path:
    """Creates `top`, and returns the directory within it that has the dump."""
    top.mkdir(0o700)
    directory = top / ("d/" * DEPTH)
    directory.mkdir(parents=True)
    with tarfile.open(fileobj=upload, mode="r|", bufsize=BUFFER_BYTES) as archive:
        for member in archive:
            path = directory / member.name.rpartition("/")[2]
            data = archive.extractfile(member) if member.isfile() else None
            if data is None or not MEMBER.fullmatch(path.name):
                continue
            if path.exists():
                raise Failure(f"the archive has several dumps, each with a {path.name}")
            with path.open("w+b") as file:
                shutil.copyfileobj(data, file, BUFFER_BYTES)
                if not _is_whole(path, file):
                    raise Failure(f"{TRUNCATED}: {path.name} is incomplete")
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
    if path.suffix == ".lz4":
        return end.endswith(LZ4_END)
    if path.suffix == ".zst":
        while file.tell() < size:
            if not _skip_zstd_frame(file):
                return False
        return file.tell() == size
    return not is_table or TABLE_END.search(end) is not None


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
