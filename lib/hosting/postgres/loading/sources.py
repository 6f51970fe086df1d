"""Fetches the dump to be loaded: from the operator, from a server, or from a restore's replay."""

from __future__ import annotations

import json
import os
import re
import resource
import secrets
import shutil
import sys
import tarfile
import tempfile
import zlib
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass, replace
from gzip import BadGzipFile, GzipFile
from pathlib import Path
from typing import IO, Any

from layout import VOLUME, Failure
from links import catalog
from memory import local_megabytes

from loading.control import column, open_control, quote
from loading.progress import Progress, emit
from loading.temporary import PREFIX, discard_abandoned, temporary_role
from loading.unpacking import unpack

CHUNK_BYTES = 1 << 20
DUMP_MAGIC = b"PGDMP"
GZIP_FIRST_BYTE = b"\x1f"
TAR_MAGIC = b"ustar"
TAR_MAGIC_OFFSET = 257
SQL_HEADER = b"-- PostgreSQL database dump"
# How much of a file must show its format. Some tools put their own comments before the header.
HEAD_BYTES = 16 << 10
# A process that reads an upload may take a quarter of the host's memory, but at least this much.
LEAST_MEGABYTES = 512
OUT_OF_MEMORY = "pg_restore failed: out of memory"
# What to do with a file that is no dump, by its beginning.
REFUSALS = {
    rb"\Z": "the file is empty",
    rb"\x28\xb5\x2f\xfd": "the file is compressed: pipe it through zstd -dc, and import -",
    rb"\x04\x22\x4d\x18": "the file is compressed: pipe it through lz4 -dc, and import -",
    rb"\xff\xfe": "the file is in UTF-16, as from PowerShell's >: write it with pg_dump --file",
    rb"--\r?\n-- PostgreSQL database cluster dump": "the file is from pg_dumpall: dump each"
    " database with pg_dump, and import it separately",
}


@dataclass(frozen=True)
class Source:
    # "file", "server" or "directory": see `LoadSource` in `hosting/procedures/postgres/loads.ts`.
    kind: str
    # Where pg_restore finds the dump, and the file descriptors that it must inherit for that.
    path: str
    descriptors: tuple[int, ...] = ()
    # The top directory of a replay's output, or of an unpacked upload.
    directory: Path | None = None
    is_plain: bool = False

    @contextmanager
    def within_memory(self) -> Iterator[None]:
        """Limits this process and its programs, so that no upload starves the database."""
        if self.kind != "file":
            yield
            return
        current, hard = resource.getrlimit(resource.RLIMIT_DATA)
        limit = max(LEAST_MEGABYTES, local_megabytes() // 4) << 20
        if current != resource.RLIM_INFINITY:
            limit = min(limit, current)
        resource.setrlimit(resource.RLIMIT_DATA, (limit, hard))
        try:
            yield
        except (MemoryError, Failure) as error:
            if isinstance(error, Failure) and str(error) != OUT_OF_MEMORY:
                raise
            raise Failure(
                f"reading the dump takes more than the {limit >> 20} MiB of memory that it may use:"
                " it is damaged, or has a huge statement or table of contents"
            ) from error

    def fetch(self, progress: Progress) -> Source:
        """Returns where the dump is afterwards."""
        if self.kind == "file":
            emit(step="Uploading the dump")
            try:
                return self._receive(progress)
            except (BadGzipFile, EOFError, zlib.error, tarfile.TarError) as error:
                raise Failure(f"the file is truncated or damaged: {error}") from error
        if self.kind == "server":
            emit(step="Dumping the source")
            # Each member has its own address for private ports.
            login = {**json.load(sys.stdin), "PGHOST": os.environ["PGHOST"]}
            self.dump(login, progress)
        return self

    def dump(self, login: Mapping[str, str], progress: Progress, *flags: str) -> None:
        """Dumps the database of a login into this file."""
        command = ["pg_dump", "--format=custom", "--compress=1", "--no-sync", "-f", self.path]
        progress.run(
            [*command, *flags], login, lambda: os.path.getsize(self.path), self.descriptors
        )

    def touch(self) -> None:
        """Keeps the archive's pruning from deleting the directory as abandoned."""
        if self.directory and self.directory.exists():
            os.utime(self.directory)

    def _receive(self, progress: Progress) -> Source:
        """Stores a dump from stdin, which may be compressed with gzip."""
        stream: Any = sys.stdin.buffer
        if stream.peek(1).startswith(GZIP_FIRST_BYTE):
            stream = GzipFile(fileobj=stream)
        head = stream.read(HEAD_BYTES)
        upload = _Upload(head, stream, progress, self.touch)
        is_custom = head.startswith(DUMP_MAGIC)
        is_plain = not is_custom and b"\0" not in head and SQL_HEADER in head.splitlines()
        _check_head(head)
        if is_custom or is_plain:
            with open(self.path, "wb") as file:
                shutil.copyfileobj(upload, file, CHUNK_BYTES)
            return replace(self, is_plain=is_plain)
        if self.directory and head.startswith(TAR_MAGIC, TAR_MAGIC_OFFSET):
            # The directory's real path is too long for pg_restore and its messages.
            descriptor = os.open(unpack(upload, self.directory), os.O_RDONLY)
            return replace(self, path=f"/proc/self/fd/{descriptor}", descriptors=(descriptor,))
        raise Failure(
            f'the file is not from pg_dump, whose SQL starts with "{SQL_HEADER.decode()}"'
        )


@dataclass
class _Upload:
    """Reads `head` and then `stream`, and reports the progress."""

    head: bytes
    stream: Any
    progress: Progress
    touch: Callable[[], None]
    read_bytes: int = 0

    def read(self, size: int = CHUNK_BYTES) -> bytes:
        chunk = self.head[:size] or self.stream.read(size)
        self.head = self.head[size:]
        self.read_bytes += len(chunk)
        self.touch()
        self.progress.report(self.read_bytes)
        return bytes(chunk)


@contextmanager
def opened(kind: str, path: str = "") -> Iterator[Source]:
    """Yields the place of the dump, and deletes it afterwards."""
    # An upload is unpacked under such a name too, so that it is pruned if this script is killed.
    path = path or f".muster-replayed-{secrets.token_hex(8)}"
    if not re.fullmatch(r"\.muster-replayed-[\w-]+(/\w+)?", path):
        raise Failure(f"{path} is not the output of a replay")
    directory = VOLUME / path.partition("/")[0]
    try:
        if kind == "directory":
            yield Source(kind, str(VOLUME / path), directory=directory)
        else:
            with unnamed_file() as file:
                yield Source(kind, path_of(file), (file.fileno(),), directory)
    finally:
        shutil.rmtree(directory, ignore_errors=True)


def unnamed_file() -> IO[bytes]:
    """A file in the volume that the kernel deletes even if this process is killed."""
    return tempfile.TemporaryFile(dir=VOLUME)


def path_of(file: IO[bytes]) -> str:
    """The path of an unnamed file, also in a program that inherits its descriptor."""
    return f"/proc/self/fd/{file.fileno()}"


def share(name: str) -> None:
    """Prints a login with which pg_dump can read a database. It is valid until stdin ends."""
    control = open_control()
    discard_abandoned(control)
    database = catalog.resolve(control, name)
    if database.name.startswith(PREFIX):
        raise Failure("its load has not finished")
    # The owner's rights cover connecting and large objects, and the other role covers tables that
    # somebody else has created.
    statement = "SELECT rolname FROM pg_roles WHERE rolname = %s AND NOT rolsuper"
    groups = ["pg_read_all_data", *column(control, statement, database.owner)]
    with temporary_role(control) as role:
        # If this script is killed, the role stays until the next load, but its password expires.
        expiry = column(control, "SELECT to_json(now() + interval '10 minutes')")
        control.execute(f"ALTER ROLE {quote(role.name)} VALID UNTIL %s", expiry)
        # pg_dump refuses a table whose row security would hide rows from it.
        control.execute(f"ALTER ROLE {quote(role.name)} BYPASSRLS")
        control.execute(f"GRANT {', '.join(map(quote, groups))} TO {quote(role.name)}")
        emit(**role.login(database.name))
        sys.stdin.read()


def _check_head(head: bytes) -> None:
    for pattern, reason in REFUSALS.items():
        if re.match(pattern, head):
            raise Failure(reason)
