"""Fetches the dump to be loaded: from the operator, from a server, or from a restore's replay."""

from __future__ import annotations

import json
import os
import re
import shutil
import sys
import tempfile
import zlib
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from gzip import BadGzipFile, GzipFile
from pathlib import Path
from typing import IO, Any

from layout import VOLUME, Failure
from links import catalog

from loading.control import column, open_control, quote
from loading.progress import Progress, emit
from loading.temporary import PREFIX, discard_abandoned, temporary_role

CHUNK_BYTES = 1 << 20
DUMP_MAGIC = b"PGDMP"
GZIP_FIRST_BYTE = b"\x1f"
NOT_A_DUMP = (
    "the file is not from pg_dump --format custom. Plain SQL is refused, because it can run"
    " commands. To convert it on your own machine, run"
    " createdb scratch && psql scratch -f FILE && pg_dump --format custom scratch > FILE.dump"
)


@dataclass(frozen=True)
class Source:
    # "file", "server" or "directory", as in `LoadSource` of `lib/cli/postgres/load.ts`.
    kind: str
    # Where pg_restore finds the dump, and the file descriptors that it must inherit for that.
    path: str
    descriptors: tuple[int, ...] = ()
    # The top directory of a replay's output.
    directory: Path | None = None

    def fetch(self, progress: Progress) -> None:
        if self.kind == "file":
            emit(step="Uploading the dump")
            with open(self.path, "wb") as file:
                _receive(file, progress)
        elif self.kind == "server":
            emit(step="Dumping the source")
            # Each member has its own address for private ports.
            login = {**json.load(sys.stdin), "PGHOST": os.environ["PGHOST"]}
            command = ["pg_dump", "--format=custom", "--compress=1", "--no-sync", "-f", self.path]
            progress.run(command, login, lambda: os.path.getsize(self.path), self.descriptors)

    def touch(self) -> None:
        """Keeps the archive's pruning from deleting a replay's output as abandoned."""
        if self.directory:
            os.utime(self.directory)


@contextmanager
def opened(kind: str, path: str = "") -> Iterator[Source]:
    """Yields the place of the dump, and deletes it afterwards."""
    if kind != "directory":
        with unnamed_file() as file:
            yield Source(kind, path_of(file), (file.fileno(),))
        return
    if not re.fullmatch(r"\.muster-replayed-[\w-]+(/\w+)?", path):
        raise Failure(f"{path} is not the output of a replay")
    directory = VOLUME / path.partition("/")[0]
    try:
        yield Source(kind, str(VOLUME / path), directory=directory)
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


def _receive(file: IO[bytes], progress: Progress) -> None:
    """Copies a dump from stdin, which may be compressed with gzip."""
    stream: Any = sys.stdin.buffer
    if stream.peek(1).startswith(GZIP_FIRST_BYTE):
        stream = GzipFile(fileobj=stream)
    try:
        chunk = stream.read(len(DUMP_MAGIC))
        if chunk != DUMP_MAGIC:
            raise Failure(NOT_A_DUMP if chunk else "the file is empty")
        while chunk:
            file.write(chunk)
            progress.report(file.tell())
            chunk = stream.read(CHUNK_BYTES)
    except (BadGzipFile, EOFError, zlib.error) as error:
        raise Failure(f"the file is truncated or damaged: {error}") from error
