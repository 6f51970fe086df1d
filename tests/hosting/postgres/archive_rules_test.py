"""The rules of the archive and of a copy's default settings, which need no server."""

from __future__ import annotations

import os
import random
import subprocess
import tempfile
import time
import unittest
from pathlib import Path
from types import SimpleNamespace
from typing import Any
from unittest.mock import patch

import memory
from archive import pieces, pruning, segments
from archive.directory import Archive
from archive.segments import SEGMENT_BYTES, History, segment_name
from setting_defaults import archive_command, with_defaults


def disk(size: int, free: int) -> Any:
    usage = SimpleNamespace(f_frsize=1, f_blocks=size, f_bavail=free)
    return patch("os.statvfs", return_value=usage)


class HistoryTest(unittest.TestCase):
    def test_each_segment_belongs_to_the_last_timeline_that_wrote_to_it(self) -> None:
        for seed in range(200):
            generator = random.Random(seed)
            owners = [1] * 300
            byte = 250 * SEGMENT_BYTES
            text = ""
            for timeline in sorted(generator.sample(range(2, 40), generator.randrange(8))):
                byte += generator.randrange(5) * SEGMENT_BYTES // 2
                text += f"{owners[-1]}\t{byte >> 32:X}/{byte % 2**32:X}\tno recovery target\n\n"
                for number in range(byte // SEGMENT_BYTES, len(owners)):
                    owners[number] = timeline
            history = History(owners[-1], text)
            for number in range(245, 270):
                self.assertTrue(history.has(segment_name(owners[number], number)), seed)
                self.assertFalse(history.has(segment_name(owners[number] - 1, number)), seed)

    def test_positions_sort_along_a_history_and_name_their_offset(self) -> None:
        for seed in range(200):
            generator = random.Random(seed)
            timeline = 1
            byte = 250 * SEGMENT_BYTES
            positions = []
            for _ in range(30):
                timeline += generator.random() < 0.2
                is_whole = generator.random() < 0.3
                left = SEGMENT_BYTES - byte % SEGMENT_BYTES
                byte += left if is_whole else generator.randrange(1, 2 * SEGMENT_BYTES)
                whole = segment_name(timeline, byte // SEGMENT_BYTES - 1)
                positions.append(whole if is_whole else pieces.position(timeline, byte))
                self.assertEqual(pieces.end_of(positions[-1]), byte, seed)
                self.assertEqual(segments.timeline_of(positions[-1]), timeline, seed)
            self.assertEqual(positions, sorted(set(positions)), seed)


class DirectoryTest(unittest.TestCase):
    def setUp(self) -> None:
        self.volume = Path(tempfile.mkdtemp())
        self.archive = Archive(self.volume)
        self.archive.create()

    def segment(self, number: int, contents_of: int) -> Path:
        file = self.volume / segment_name(1, number)
        file.write_bytes(bytes(8) + (contents_of * SEGMENT_BYTES).to_bytes(8, "little"))
        os.truncate(file, SEGMENT_BYTES)
        return file

    def test_recycled_file_is_not_archived(self) -> None:
        self.archive.add(self.segment(7, contents_of=7))
        self.archive.add(self.segment(8, contents_of=3))
        self.assertEqual(self.archive.segments(), [segment_name(1, 7)])

    def test_truncated_file_is_not_read(self) -> None:
        file = self.segment(7, contents_of=7)
        self.archive.add(file)
        os.truncate(self.archive.file(file.name), 100)
        self.assertRaises(OSError, segments.read, self.archive.path, file.name)

    def test_low_disk_gets_no_segment(self) -> None:
        with disk(size=1000, free=49):
            self.assertRaises(OSError, self.archive.add, self.segment(7, contents_of=7))

    def test_command_succeeds_although_it_cannot_archive(self) -> None:
        command = archive_command().replace("%p", f"{self.volume}/pg/pg_wal/{segment_name(1, 1)}")
        result = subprocess.run(command, shell=True, check=True, capture_output=True)
        self.assertIn(b"was not archived", result.stderr)

    def test_pieces_follow_a_segment_whose_end_a_crash_has_rewritten(self) -> None:
        file = self.segment(7, contents_of=7)
        for tail in (b"first, torn", b"first, written again", b"first, written again, last"):
            data = file.read_bytes()[:16] + tail
            file.write_bytes(data)
            pieces.extend(self.archive, self.volume, History(1, ""), 7 * SEGMENT_BYTES + len(data))
            self.assertEqual(pieces.read(self.archive.path, file.name, len(data)), data)
        self.assertEqual(len(os.listdir(self.archive.path)), 2)
        with patch("archive.markers.FILE", self.volume / "never-flushed"):
            pruning.remove_abandoned(self.archive, time.time() + pruning.KEEP_SECONDS + 1)
        self.assertEqual(os.listdir(self.archive.path), [])

    def test_pruning_removes_the_oldest(self) -> None:
        marker_file = self.volume / "markers"
        marker_file.touch()
        # It is 04:30, and a segment of 10 bytes was archived at each hour from 0 to 4.
        for case in (
            SimpleNamespace(flushed_hour=4, size=1000, free=500, left=[0, 1, 2, 3, 4]),
            SimpleNamespace(flushed_hour=2, size=1000, free=500, left=[3, 4]),
            SimpleNamespace(flushed_hour=4, size=350, free=200, left=[2, 3, 4]),
            SimpleNamespace(flushed_hour=4, size=1000, free=65, left=[4]),
        ):
            for hour in range(5):
                self.archive.write(segment_name(1, hour), bytes(10), modified_at=hour * 3600)
            os.utime(marker_file, (0, case.flushed_hour * 3600))
            with disk(case.size, case.free), patch("archive.markers.FILE", marker_file):
                pruning.prune(self.archive, 4.5 * 3600)
            self.assertEqual(list(map(segments.number_of, self.archive.segments())), case.left)


class DefaultsTest(unittest.TestCase):
    def test_operator_decides_on_archiving(self) -> None:
        self.assertEqual(with_defaults({"archive_mode": "on"})["archive_mode"], "always")
        data = Path(tempfile.mkdtemp())
        for name in ("archive_mode", "archive_command", "archive_library"):
            self.assertNotIn(archive_command(), with_defaults({name: "false"}).values())
            (data / "postgresql.auto.conf").write_text(f"{name} = 'false'\n")
            with patch("setting_defaults.DATA", data):
                self.assertNotIn("archive_command", with_defaults({}))

    def test_empty_command_from_alter_system_keeps_archiving_off(self) -> None:
        data = Path(tempfile.mkdtemp())
        (data / "postgresql.auto.conf").write_text("archive_command = ''\n")
        with patch("setting_defaults.DATA", data):
            self.assertNotIn("archive_mode", with_defaults({}))

    def test_statistics_join_the_operators_libraries(self) -> None:
        for given in ("citus", "citus,pg_stat_statements"):
            settings = with_defaults({"shared_preload_libraries": given})
            self.assertEqual(settings["shared_preload_libraries"], "citus,pg_stat_statements")

    @patch("memory.local_megabytes", lambda: 4096)
    def test_memory_fits_the_smallest_host_and_this_one(self) -> None:
        self.assertNotIn("shared_buffers", with_defaults({}))
        self.assertEqual(with_defaults({memory.HOST_SETTING: "2GB"})["shared_buffers"], "256MB")
        restored = with_defaults({memory.HOST_SETTING: "64GB", "work_mem": "1MB"})
        self.assertEqual((restored["shared_buffers"], restored["work_mem"]), ("512MB", "1MB"))

    def test_limit_of_a_parent_cgroup_counts(self) -> None:
        for line, limit in {
            "0::/slice/service": "slice/memory.max",
            "4:memory:/slice/service": "memory/slice/memory.limit_in_bytes",
        }.items():
            root = Path(tempfile.mkdtemp())
            for name, text in {
                "proc/self/cgroup": line,
                f"sys/fs/cgroup/{limit}": 64 << 20,
            }.items():
                (root / name).parent.mkdir(parents=True)
                (root / name).write_text(f"{text}\n")
            self.assertEqual(memory.local_megabytes(root), 64)
