"""Answers the node's requests to "tcp.primary", from what Patroni and the primary say."""

from __future__ import annotations

import json
import os
import re
import shutil
import threading
import time
from contextlib import closing, suppress
from http.client import HTTPException
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any

import psycopg2
from layout import POSITION, SETTINGS, VOLUME, Failure, call_patroni, connect, request, write_file

POLL_SECONDS = 1
# After this long, the last look at the primary no longer counts.
FRESH_SECONDS = 5
# Between two writes of the position, unless the timeline or the role has changed.
POSITION_SECONDS = 10
# A standby that is this close delays commits only briefly if it becomes the synchronous one.
NEAR_BYTES = 16 << 20
# With less free space than a few WAL segments, writes are about to fail.
FULL_BYTES = 64 << 20
START_FAILED = "PostgreSQL does not start: see muster logs"
TRANSIENT_ERRORS = (Failure, OSError, HTTPException, psycopg2.Error)


class Monitor:
    def __init__(self) -> None:
        # What the copy is doing while Patroni does not run.
        self.activity: str | None = "it is starting"
        # Why the last attempt to get it running has failed.
        self.failure: str | None = None
        # Patroni's last answer.
        self.state: dict[str, Any] = {}
        self._api = f"http://127.0.0.1:{os.environ['API_PORT']}"
        self._primary_byte = 0
        self._primary_seen_at = -float("inf")
        self._has_caught_up = False
        self._was_synchronous = False
        self._position: list[int] = []
        self._position_at = 0.0
        self._writing = threading.Lock()
        with suppress(FileNotFoundError):
            self._position = [int(each) for each in re.findall(r"\d+", POSITION.read_text())]

    @property
    def is_streaming(self) -> bool:
        return self.state.get("replication_state") == "streaming"

    @property
    def is_caught_up(self) -> bool:
        received: int = self.state.get("xlog", {}).get("received_location", 0)
        return self.is_streaming and received >= self._primary_byte

    @property
    def sees_primary(self) -> bool:
        """Whether another copy has just answered as the primary."""
        return time.monotonic() - self._primary_seen_at < FRESH_SECONDS

    def start(self) -> None:
        answer = self._answer

        class Handler(BaseHTTPRequestHandler):
            timeout = FRESH_SECONDS

            def do_GET(self) -> None:
                # If Patroni hangs, there is no answer, and the node kills the copy.
                with suppress(OSError):
                    is_primary, body = answer()
                    self.send_response_only(200 if is_primary else 503)
                    self.end_headers()
                    self.wfile.write(json.dumps(body).encode())

        server = ThreadingHTTPServer(("127.0.0.1", int(os.environ["STATUS_PORT"])), Handler)
        threading.Thread(target=server.serve_forever, daemon=True).start()
        threading.Thread(target=self._watch, daemon=True).start()

    def _answer(self) -> tuple[bool, dict[str, object]]:
        status, state = 503, None
        if self.activity is None:
            with suppress(ConnectionError, HTTPException):
                status, state = request("GET", f"{self._api}/primary", None, "", FRESH_SECONDS)
        self.state = state or {}
        if not state:
            return self._unready(self.activity or "Patroni is starting")
        if state["state"] == "start failed":
            self.failure = self.failure or START_FAILED
        if state["state"] != "running":
            return self._unready(f'the state of PostgreSQL is "{state["state"]}"')
        if self.failure == START_FAILED:
            self.failure = None
        # Patroni answers 200 as soon as it has the leader key, before the promotion has ended.
        is_primary = status == 200 and state["role"] == "primary"
        byte = state["xlog"].get("location") or state["xlog"].get("received_location") or 0
        self._record_position(state.get("timeline") or 0, is_primary, byte)
        note = "a setting waits for a restart" if state.get("pending_restart") else None
        if not _has_room(FULL_BYTES):
            note = "its disk is full"
        if state.get("pause"):
            note = "Patroni is paused, so there is no failover"
        if is_primary:
            self.failure = None
            return True, {"note": self._durability_note() or note}
        if not self.is_streaming:
            why = "there is no primary" if state.get("cluster_unlocked") else "it is not streaming"
            return self._unready(why)
        is_near = self.sees_primary and byte >= self._primary_byte - NEAR_BYTES
        if not (self._has_caught_up or is_near or state.get("sync_standby")):
            return self._unready("it is catching up")
        self._has_caught_up = True
        self.failure = None
        lag = max(0, self._primary_byte - state["xlog"]["replayed_location"])
        return False, {
            "canTakeOver": bool(state.get("sync_standby")) and not state.get("pause"),
            "lagBytes": lag if self.sees_primary else None,
            "hasRoom": _has_room(4 * FULL_BYTES),
            "note": note,
        }

    def _unready(self, note: str) -> tuple[bool, dict[str, object]]:
        self._has_caught_up = False
        return False, {"ready": False, "failing": bool(self.failure), "note": self.failure or note}

    @property
    def _has_synchronous_standby(self) -> bool:
        return any(each["sync_state"] == "sync" for each in self.state.get("replication", []))

    def _durability_note(self) -> str | None:
        settings = _settings()
        if settings.get("synchronous_mode", True) is not True:
            return "synchronous_mode is not on, so a failover can lose commits"
        if not settings.get("synchronous_mode_strict"):
            return "commits are acknowledged with one copy, until it has a synchronous standby"
        return None if self._has_synchronous_standby else "writes wait for a standby"

    def _record_position(self, timeline: int, is_primary: bool, byte: int) -> None:
        """The primary and the last synchronous standby have all commits, whatever their byte."""
        history = [int(os.environ["MUSTER_GENERATION"]), timeline]
        since = self._position[3] if self._position[:2] == history else 0
        is_synchronous = bool(self.state.get("sync_standby")) and self.is_streaming
        if is_synchronous and not (self._was_synchronous and since):
            since = byte
        self._was_synchronous = is_synchronous
        position = [*history, int(is_primary), since, byte]
        is_due = time.monotonic() - self._position_at >= POSITION_SECONDS
        if position[:4] > self._position[:4]:
            self._write_position(position)
        elif position > self._position and is_due and not self._writing.locked():
            threading.Thread(target=self._write_position, args=[position], daemon=True).start()

    def _write_position(self, position: list[int]) -> None:
        with self._writing:
            if position <= self._position:
                return
            text = "generation {}, timeline {}, primary {}, synchronous from {}, byte {}\n"
            try:
                write_file(POSITION, text.format(*position))
            except OSError:
                # An unknown position counts as ahead. An outdated one would not.
                POSITION.unlink(missing_ok=True)
            self._position = position
            self._position_at = time.monotonic()

    def _watch(self) -> None:
        while True:
            with suppress(*TRANSIENT_ERRORS):
                if self._is_standby:
                    self._follow_primary()
                elif self._has_synchronous_standby:
                    self._turn_strict_on()
                    self._leave_full_disk()
            time.sleep(POLL_SECONDS)

    @property
    def _is_standby(self) -> bool:
        state = self.state
        return bool(state) and (state["role"], state["state"]) != ("primary", "running")

    def _follow_primary(self) -> None:
        cursor = connect()
        with closing(cursor.connection):
            while self._is_standby:
                cursor.execute("SELECT pg_current_wal_flush_lsn() - '0/0'")
                self._primary_byte = int(cursor.fetchone()[0])
                self._primary_seen_at = time.monotonic()
                time.sleep(POLL_SECONDS)

    def _turn_strict_on(self) -> None:
        if not _settings().get("synchronous_mode_strict"):
            call_patroni("PATCH", f"{self._api}/config", {"synchronous_mode_strict": True})

    def _leave_full_disk(self) -> None:
        """PostgreSQL keeps running on a full disk, so Patroni sees no reason to fail over."""
        if _has_room(FULL_BYTES):
            return
        for standby in self.state.get("replication", []):
            name = standby["application_name"]
            if standby["sync_state"] != "sync" or not re.match(r"copy\d_", name):
                continue
            port = int(os.environ["EACH_STATUS_PORT"]) + int(name[len("copy")])
            url = f"http://{os.environ['MUSTER_TCP_HOST']}:{port}/"
            if request("GET", url, None, "", FRESH_SECONDS)[1].get("hasRoom"):
                roles = {"leader": os.environ["MUSTER_COPY_ID"], "candidate": name}
                call_patroni("POST", f"{self._api}/switchover", roles)


def _has_room(byte_count: int) -> bool:
    return shutil.disk_usage(VOLUME).free >= byte_count


def _settings() -> dict[str, Any]:
    try:
        return dict(json.loads(SETTINGS.read_text()))
    except (OSError, ValueError):
        return {}
