"""The archive of a real server: flushes, base backups, and a failover to a new clone."""

from __future__ import annotations

import json
import os
import re
import shutil
import signal
import sys
import tempfile
import time
import unittest
from collections.abc import Callable
from pathlib import Path
from typing import Any
from unittest.mock import patch

import plain_server
from archive import flush as flushing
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
        autovacuum="off",
    )
    sql(PRIMARY, "CREATE TABLE numbers (n int)")


def flush(*environment: str) -> Any:
    return json.loads(run("env", *environment, *ADMIN, "archive", "flush"))


def finish_segment() -> str:
    markers.commit(connect())
    return str(sql(PRIMARY, "SELECT pg_walfile_name(pg_switch_wal() - 1)")[0][0])


def wal_byte() -> int:
    return int(sql(PRIMARY, "SELECT pg_current_wal_lsn() - '0/0'")[0][0])


def back_up(name: str) -> Path:
    directory = Path(name).resolve()
    run("env", f"MUSTER_BACKUP_DIR={directory}", *ADMIN, "backup")
    return directory


def restored_numbers(base: Path, report: Any, unix_ms: int) -> list[str]:
    """Replays only the files of a flush's report, as a node does after the loss of all hosts."""
    with tempfile.TemporaryDirectory() as directory:
        shutil.copytree(base, f"{directory}/base")
        Path(directory, "archive").mkdir()
        for name in report["files"]:
            shutil.copy(report.get("from", ARCHIVE.path) / name, f"{directory}/archive")
        values = {"DIR": directory, "TIME": unix_ms, "LAST": report["spans"][-1]["last"]}
        environment = [f"MUSTER_REPLAY_{name}={value}" for name, value in values.items()]
        run("env", *environment, sys.executable, "-m", "replay.main", "postgres")
        rows = run("pg_restore", "--data-only", "--file=-", f"{directory}/out")
    return re.findall(r"(?m)^\d+$", rows)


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
        older = finish_segment()
        kept = flush()["spans"][-1]["last"]
        newer = finish_segment()
        started_at = time.time() * 1000
        report = flush(f"MUSTER_ARCHIVE_KEPT={kept}")
        [span] = report["spans"]
        self.assertEqual(span["after"], older)
        self.assertCountEqual(report["files"], os.listdir(ARCHIVE.path))
        [(committed_at,)] = sql(PRIMARY, "SELECT timestamp FROM pg_last_committed_xact()")
        self.assertTrue(started_at <= span["time"] < committed_at.timestamp() * 1000)
        self.assertTrue(segments.read(ARCHIVE.path, newer) == (WAL / newer).read_bytes())

    def test_quiet_server_writes_little_and_restores_to_any_time(self) -> None:
        sql(PRIMARY, "TRUNCATE numbers")
        base = back_up("quiet")
        start = wal_byte()
        idle = flush()["spans"][-1]["time"]
        still_idle = flush()["spans"][-1]["time"]
        sql(PRIMARY, "INSERT INTO numbers VALUES (1)")
        flush()
        report = flush()
        self.assertLess(wal_byte() - start, 1 << 20)

        end = report["spans"][-1]["time"]
        sql(PRIMARY, "INSERT INTO numbers VALUES (2)")
        self.assertEqual(restored_numbers(base, report, (idle + still_idle) // 2), [])
        self.assertEqual(restored_numbers(base, report, end), ["1"])
        with self.assertRaisesRegex(Failure, "the archive ends before that time"):
            restored_numbers(base, report, time.time_ns() // 1_000_000 + 1)
        del report["files"][-2]
        with self.assertRaisesRegex(Failure, "cannot be unpacked"):
            restored_numbers(base, report, end)

    def test_damaged_piece_is_replaced(self) -> None:
        sql(PRIMARY, "TRUNCATE numbers")
        base = back_up("damaged")
        sql(PRIMARY, "INSERT INTO numbers VALUES (3)")
        os.truncate(ARCHIVE.path / flush()["files"][-1], 10)
        report = flush()
        self.assertEqual(restored_numbers(base, report, report["spans"][-1]["time"]), ["3"])

    @patch("archive.flush.MAX_PIECES", 2)
    def test_segment_is_finished_once_it_has_many_pieces(self) -> None:
        finished = segments.number_of(finish_segment())
        for _ in range(3):
            report: Any = flushing.flush(connect(), "")
        self.assertEqual(segments.number_of(report["spans"][-1]["last"]), finished + 1)
        self.assertCountEqual(report["files"], os.listdir(ARCHIVE.path))

    def test_gap_is_filled_from_pg_wal_or_else_reported(self) -> None:
        first = finish_segment()
        missing = finish_segment()
        flush()
        ARCHIVE.remove(missing)
        (WAL / missing).rename("hidden")
        before, after = flush()["spans"]
        self.assertEqual((before["last"], after["after"]), (first, missing))
        Path("hidden").rename(WAL / missing)
        self.assertEqual(len(flush()["spans"]), 1)

    @patch("archive.flush.ARCHIVER_SECONDS", 0)
    def test_flush_fails_while_a_segment_waits_for_a_hung_archiver(self) -> None:
        flush()
        [(pid,)] = sql(PRIMARY, "SELECT pid FROM pg_stat_activity WHERE backend_type = 'archiver'")
        os.kill(pid, signal.SIGSTOP)
        try:
            finish_segment()
            with self.assertRaisesRegex(Failure, "no new WAL is archived"):
                flushing.flush(connect(), "")
        finally:
            os.kill(pid, signal.SIGCONT)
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
        sql(PRIMARY, "TRUNCATE numbers")
        older_base = back_up("older")
        [first] = flush()["spans"]
        volume = back_up("standby/data")
        base = json.loads((volume / ".muster-archive").read_text())
        self.assertTrue(first["last"] < base["after"] < base["last"])

        Archive(volume).create()
        (volume / "pg/standby.signal").touch()
        options = "-p 15433 --primary_conninfo=port=15432"
        run("pg_ctl", "start", "-D", f"{volume}/pg", "-t300", "--log=standby.log", "-o", options)
        with self.assertRaisesRegex(Failure, "no longer the primary"):
            flush("--chdir=standby")
        sql(PRIMARY, "INSERT INTO numbers VALUES (4)")
        before = flush()["spans"][-1]
        end = wal_byte()
        until(lambda: sql(STANDBY, "SELECT pg_last_wal_receive_lsn() - '0/0' >= %s", end)[0][0])
        backfill(Archive(volume), connect(), end, room=1 << 30)

        sql(STANDBY, "SELECT pg_promote(true, 300)")
        sql(STANDBY, "INSERT INTO numbers VALUES (5)")
        report = flush("--chdir=standby", "PGPORT=15433")
        [span] = report["spans"]
        self.assertEqual((span["after"], segments.timeline_of(span["last"])), (first["after"], 2))
        self.assertIn("00000002.history", report["files"])
        self.assertLess(before["last"], span["last"])
        report["from"] = Archive(volume).path
        self.assertEqual(restored_numbers(older_base, report, before["time"]), ["4"])
        self.assertEqual(restored_numbers(older_base, report, span["time"]), ["4", "5"])
