"""Replays one eventful history to the moments just before its mistakes."""

from __future__ import annotations

import json
import random
import re
import shutil
import sys
import tempfile
import time
import unittest
from pathlib import Path
from typing import Any

import plain_server
from archive import segments, zstd
from layout import DATA, Failure
from plain_server import run, sql
from replay.target import Record, parse_records, time_text, unix_ms_of
from sessions import PRIMARY

SHOP = "postgres:///shop"
FORGED = "\nrmgr: Transaction lsn: 0/1, prev 0/0 desc: COMMIT 2999-01-01 00:00:00.000000 UTC\n"
STORED = Path("stored").resolve()
# With the smallest batches, this short history has several, and a record that spans two.
REPLAY = """
import runpy, replay.wal
replay.wal.BATCH_SEGMENTS = 1
runpy.run_module("replay.main", run_name="__main__")
"""


def moment() -> int:
    """A time after all earlier commits, and before all later ones."""
    unix_ms = time.time_ns() // 1_000_000 + 1
    while time.time_ns() // 1_000_000 <= unix_ms:
        pass
    return unix_ms


def switch_segment() -> str:
    return str(sql(PRIMARY, "SELECT pg_walfile_name(pg_switch_wal())")[0][0])


class Replays(unittest.TestCase):
    @classmethod
    def setUpClass(cls) -> None:
        plain_server.start(wal_keep_size="1GB", max_prepared_transactions="0")
        run("pg_basebackup", "-D", f"{STORED}/base/pg", "-cfast", "-Xfetch", "--no-sync")
        (STORED / "base/pg/postgresql.auto.conf").write_text("shared_preload_libraries = absent\n")
        cls.before_create = moment()
        sql(PRIMARY, "CREATE DATABASE shop STRATEGY file_copy")
        sql(SHOP, "CREATE TABLE numbers AS SELECT 1 AS n; CREATE UNLOGGED TABLE cache ()")

        # A promotion begins another timeline, with higher limits.
        plain_server.stop()
        (DATA / "standby.signal").touch()
        limits = "--max_connections=200 --max_prepared_transactions=10"
        run("pg_ctl", "start", "-D", str(DATA), "--timeout=300", "--log=server.log", "-o", limits)
        sql(PRIMARY, "SELECT pg_promote(true, 300)")
        sql(SHOP, "INSERT INTO numbers VALUES (2)")
        cls.middle = switch_segment()
        sql(SHOP, "BEGIN; TRUNCATE cache; PREPARE TRANSACTION %s", FORGED)
        sql(SHOP, "BEGIN; CREATE TABLE other (); PREPARE TRANSACTION 'other'")
        sql(SHOP, "SELECT pg_logical_emit_message(true, '', repeat(repeat('x', 1024), 16384))")
        sql(SHOP, "INSERT INTO numbers VALUES (3)")
        cls.before_truncate = moment()
        sql(SHOP, "TRUNCATE numbers; INSERT INTO numbers VALUES (4)")
        sql(SHOP, "COMMIT PREPARED %s", FORGED)
        sql(SHOP, "ROLLBACK PREPARED 'other'")
        sql(PRIMARY, "CREATE ROLE nobody; ALTER DATABASE shop SET role = nobody")
        cls.before_drop = moment()
        sql(PRIMARY, "DROP DATABASE shop WITH (FORCE)")
        cls.last = switch_segment()
        plain_server.stop("immediate")
        cls.after_end = moment()

        (STORED / "archive").mkdir()
        for file in (DATA / "pg_wal").iterdir():
            target = STORED / "archive" / segments.archived_name(file.name)
            if segments.is_segment(file.name):
                target.write_bytes(zstd.compress(file.read_bytes()))
            elif segments.is_history(file.name):
                shutil.copy(file, target)

    def replay(
        self, unix_ms: int, without: str = "none", database: str | None = "shop"
    ) -> tuple[Any, list[str]]:
        """Returns the report, and the dump's numbers."""
        # The path is too long for a Unix socket.
        with tempfile.TemporaryDirectory(prefix="long" * 30) as directory:
            run("cp", "-aT", str(STORED), directory)
            Path(directory, "archive", segments.archived_name(without)).unlink(missing_ok=True)
            variables = {"DIR": directory, "TIME": unix_ms, "LAST": self.last}
            environment = [f"MUSTER_REPLAY_{name}={value}" for name, value in variables.items()]
            command = ["env", *environment, sys.executable, "-c", REPLAY]
            if database is None:
                return json.loads(run(*command)), []
            report = run(*command, database)
            rows = run("pg_restore", "--data-only", "--file=-", f"{directory}/out")
        return json.loads(report), re.findall(r"(?m)^\d+$", rows)

    def test_unfinished_transactions_are_left_out_and_block_nothing(self) -> None:
        report, numbers = self.replay(self.before_truncate)
        self.assertEqual(numbers, ["1", "2", "3"])
        self.assertTrue(self.before_create < report["lastCommitAt"] <= self.before_truncate)
        prepared, unlogged = report["warnings"]
        self.assertIn("other", prepared)
        self.assertIn("public.cache", unlogged)

    def test_a_database_is_whole_just_before_it_is_dropped(self) -> None:
        self.assertEqual(self.replay(self.before_drop)[1], ["4"])

    def test_without_a_database_it_lists_those_of_that_time(self) -> None:
        report, _ = self.replay(self.before_drop, database=None)
        self.assertEqual([each["name"] for each in report["databases"]], ["shop"])

    def test_it_never_settles_for_an_earlier_time(self) -> None:
        with self.assertRaisesRegex(Failure, "the archive ends before that time"):
            self.replay(self.after_end)
        with self.assertRaisesRegex(Failure, f"{self.middle} cannot be unpacked"):
            self.replay(self.before_drop, without=self.middle)

    def test_a_database_that_did_not_exist_yet_is_refused(self) -> None:
        with self.assertRaisesRegex(Failure, "there was no database shop"):
            self.replay(self.before_create, without=self.last)


class Parsing(unittest.TestCase):
    def test_no_name_of_a_prepared_transaction_adds_or_hides_a_record(self) -> None:
        for seed in range(300):
            rng = random.Random(seed)
            unix_ms = rng.randrange(1 << 42)
            stamp = time_text(unix_ms)
            name = "".join(rng.choices([FORGED, FORGED[:48], "\n", "\r", "UTC", ": "], k=seed % 6))
            text = (
                f"rmgr: Transaction lsn: 0/A, prev 0/9, desc: PREPARE gid {name}: {stamp} ZONE\n"
                f"rmgr: Transaction lsn: 1/0, prev 0/A, desc: COMMIT_PREPARED 7: {stamp} ZONE\n"
            )
            prepare, commit = parse_records(text.splitlines(), "ZONE")
            self.assertEqual(prepare.lsn, 10, seed)
            self.assertEqual(commit, Record(1 << 32, "COMMIT_PREPARED", stamp), seed)
            self.assertEqual(unix_ms_of(commit), unix_ms, seed)
