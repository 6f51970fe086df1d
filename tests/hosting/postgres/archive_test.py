"""The archive of a real server: flushes, base backups, and a failover to a new clone."""

from __future__ import annotations

import json
import os
import sys
import time
import unittest
from collections.abc import Callable
from pathlib import Path
from typing import Any

import plain_server
from archive import markers, segments
from archive.backfill import backfill
from archive.directory import Archive
from layout import VOLUME, WAL, Failure
from plain_server import run, sql
from psycopg2.errors import QueryCanceled
from sessions import PRIMARY, connect
from setting_defaults import archive_command

ARCHIVE = Archive(VOLUME)
ADMIN = [sys.executable, str(Path("admin.py").resolve())]
STANDBY = "postgres://127.0.0.1:15433/postgres"


def setUpModule() -> None:
    VOLUME.mkdir(exist_ok=True)
    ARCHIVE.create()
    plain_server.start(
        archive_mode="always",
        archive_command=archive_command(),
        track_commit_timestamp="on",
        wal_keep_size="1GB",
    )


def flush(*environment: str) -> Any:
    return json.loads(run("env", *environment, *ADMIN, "archive", "flush"))


def until(condition: Callable[[], object]) -> None:
    deadline = time.monotonic() + 300
    while not condition():
        assert time.monotonic() < deadline
        time.sleep(0.02)


def alter(name: str, value: str) -> None:
    sql(PRIMARY, f"ALTER SYSTEM SET {name} = %s", value)
    sql(PRIMARY, "SELECT pg_reload_conf()")
    until(lambda: sql(PRIMARY, f"SHOW {name}") == [(value,)])


def is_marker_refused() -> bool:
    try:
        markers.commit(connect(), 0.1)
    except Failure:
        return True
    except QueryCanceled:
        # The machine was so slow that the commit had not begun.
        pass
    return False


class ArchiveTest(unittest.TestCase):
    def test_flush_covers_the_present_and_removes_what_is_kept(self) -> None:
        kept = flush()["spans"][-1]["last"]
        started_at = time.time() * 1000
        report = flush(f"MUSTER_ARCHIVE_KEPT={kept}")
        [span] = report["spans"]
        self.assertEqual(span["after"], kept)
        self.assertEqual(report["files"], os.listdir(ARCHIVE.path))
        [(committed_at,)] = sql(PRIMARY, "SELECT timestamp FROM pg_last_committed_xact()")
        self.assertTrue(started_at <= span["time"] < committed_at.timestamp() * 1000)
        original = (WAL / span["last"]).read_bytes()
        self.assertTrue(segments.read(ARCHIVE.path, span["last"]) == original)

    def test_gap_is_filled_from_pg_wal_or_else_reported(self) -> None:
        first = flush()["spans"][-1]
        missing = flush()["spans"][-1]["last"]
        ARCHIVE.remove(missing)
        (WAL / missing).rename("hidden")
        before, after = flush()["spans"]
        self.assertEqual((before, after["after"]), (first, missing))
        Path("hidden").rename(WAL / missing)
        self.assertEqual(len(flush()["spans"]), 1)

    def test_flush_fails_while_nothing_can_be_archived(self) -> None:
        flush()
        ARCHIVE.unfinished.chmod(0o500)
        try:
            self.assertRaisesRegex(Failure, "no new WAL is archived", flush)
        finally:
            ARCHIVE.unfinished.chmod(0o700)
        self.assertEqual(len(flush()["spans"]), 1)

    def test_operator_command_turns_the_archive_off(self) -> None:
        self.addCleanup(alter, "archive_command", archive_command())
        alter("archive_command", "true")
        self.assertEqual(flush(), {"off": "it has its own archive_command"})

    def test_unconfirmed_marker_does_not_count(self) -> None:
        self.addCleanup(alter, "synchronous_standby_names", "")
        alter("synchronous_standby_names", "absent")
        until(is_marker_refused)

    def test_failover_to_a_clone_leaves_no_gap(self) -> None:
        [first] = flush()["spans"]
        volume = Path("standby/data").resolve()
        run("env", f"MUSTER_BACKUP_DIR={volume}", *ADMIN, "backup")
        base = json.loads((volume / ".muster-archive").read_text())
        self.assertTrue(first["last"] <= base["after"] < base["last"])

        Archive(volume).create()
        (volume / "pg/standby.signal").touch()
        options = "-p 15433 --primary_conninfo=port=15432"
        run("pg_ctl", "start", "-D", f"{volume}/pg", "-t300", "--log=standby.log", "-o", options)
        with self.assertRaisesRegex(Failure, "no longer the primary"):
            flush("--chdir=standby")
        end = (segments.number_of(flush()["spans"][-1]["last"]) + 1) * segments.SEGMENT_BYTES
        until(lambda: sql(STANDBY, "SELECT pg_last_wal_receive_lsn() - '0/0' >= %s", end)[0][0])
        backfill(Archive(volume), connect(), end, room=1 << 30)

        sql(STANDBY, "SELECT pg_promote(true, 300)")
        report = flush("--chdir=standby", "PGPORT=15433")
        [span] = report["spans"]
        self.assertEqual((span["after"], segments.timeline_of(span["last"])), (first["after"], 2))
        self.assertIn("00000002.history", report["files"])
