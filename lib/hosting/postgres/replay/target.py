"""Finds the WAL record before which a recovery to a point in time must stop.

PostgreSQL's own `recovery_target_time` stops at the first later commit. That is too late for
DROP DATABASE, which deletes its files before it commits. So the WAL is read with pg_waldump first.
"""

from __future__ import annotations

import re
import secrets
import string
import subprocess
from collections.abc import Generator, Iterable, Iterator
from datetime import datetime, timezone
from pathlib import Path
from typing import NamedTuple

from layout import Failure

RECORD = re.compile(r"rmgr: .*?lsn: (\w+)/(\w+), prev \S+ desc: (\w+) (?:\d+: )?(.{0,26})")


class Record(NamedTuple):
    """A WAL record that ends or prepares a transaction, or creates or drops a database."""

    lsn: int
    kind: str
    # The time of a commit, in UTC and in a format that sorts.
    time: str


class Target(NamedTuple):
    """Where a recovery stops."""

    # The first record that is not replayed.
    lsn: int
    last_commit: Record | None
    # The most transactions that the replayed records leave prepared at once.
    prepared: int


def find_target(records: Iterable[Record], unix_ms: int) -> Target:
    """Raises `Failure` without a later commit, the only proof that no earlier one is missing."""
    limit = time_text(unix_ms)
    last_commit = None
    uncommitted_drop = None
    prepared = 0
    most_prepared = 0
    for record in records:
        if record.kind in ("COMMIT", "COMMIT_PREPARED"):
            if record.time > limit:
                return Target(uncommitted_drop or record.lsn, last_commit, most_prepared)
            last_commit = record
            uncommitted_drop = None
        if record.kind == "DROP":
            uncommitted_drop = uncommitted_drop or record.lsn
        elif record.kind == "PREPARE":
            prepared += 1
            most_prepared = max(most_prepared, prepared)
        elif record.kind.endswith("_PREPARED"):
            prepared = max(0, prepared - 1)
    reached = f", at {last_commit.time} UTC" if last_commit else ""
    raise Failure(f"the archive ends before that time{reached}")


def read_records(
    pg_waldump: str, directory: Path, timeline: int, start: int, end: int
) -> Generator[Record, None, None]:
    """Yields the records that lie wholly between two LSNs. Raises `Failure` at a corrupt one."""
    zone = "".join(secrets.choice(string.ascii_uppercase) for _ in range(16))
    bounds = [f"--timeline={timeline}", f"--start={lsn_text(start)}", f"--end={lsn_text(end)}"]
    with subprocess.Popen(
        [pg_waldump, f"--path={directory}", "--rmgr=Transaction", "--rmgr=Database", *bounds],
        env={"TZ": f"{zone}0"},
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        encoding="latin-1",
    ) as process:
        try:
            yield from parse_records(process.stdout or [], zone)
            errors = process.communicate()[1]
        finally:
            process.kill()
    if process.returncode != 0:
        raise Failure(f"the archive cannot be read: {errors}")


def parse_records(lines: Iterable[str], zone: str) -> Iterator[Record]:
    """Parses the output of pg_waldump, whose times are followed by `zone`.

    An application chooses the name of a prepared transaction, which can have lines that look like
    records. The name is followed by a time, so a random name for UTC shows where it has ended.
    """
    is_in_name = False
    for line in lines:
        match = None if is_in_name else RECORD.match(line)
        if match is not None:
            high, low, kind, time = match.groups()
            yield Record(int(high, 16) << 32 | int(low, 16), kind, time)
            is_in_name = kind == "PREPARE"
        is_in_name = is_in_name and zone not in line


def lsn_text(lsn: int) -> str:
    return f"{lsn >> 32:X}/{lsn & 0xFFFFFFFF:X}"


def time_text(unix_ms: int) -> str:
    """A time as pg_waldump prints it."""
    second = datetime.fromtimestamp(unix_ms // 1000, timezone.utc)
    return f"{second:%Y-%m-%d %H:%M:%S}.{unix_ms % 1000:03}000"


def unix_ms_of(commit: Record) -> int:
    """A commit's time, rounded up, so that a restore to that time includes the commit."""
    time = datetime.fromisoformat(f"{commit.time}+00:00")
    return int(time.replace(microsecond=0).timestamp()) * 1000 + (time.microsecond + 999) // 1000
