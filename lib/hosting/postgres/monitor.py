"""Serves the HTTP status endpoint of one copy (replica) of a PostgreSQL database.

The Muster node polls this endpoint, the program's "tcp.primary", and routes clients to the copy
that answers 200. The JSON body reports readiness, lag and warnings. Background threads watch
health, replication and slots.
"""

from __future__ import annotations

import json
import os
import re
import shutil
import threading
import time
from collections.abc import Callable
from contextlib import closing, suppress
from http.client import HTTPException
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any

import roles
import slots
from health import Health
from layout import (
    POSITION,
    VOLUME,
    cached_settings,
    call_patroni,
    copy_status,
    local_url,
    log,
    request,
    write_file,
)
from sessions import TRANSIENT_ERRORS, connect
from software import Software

POLL_SECONDS = 1
# The interval between checks of the replication slots.
SLOTS_SECONDS = 5
# The interval between checks for replaced software.
SOFTWARE_SECONDS = 10
# For how long the primary counts as reachable after it has answered. Also the HTTP timeout.
FRESH_SECONDS = 5
# The interval between writes of POSITION, the file that says how far this copy's WAL has got. A new
# timeline or role is written at once.
POSITION_SECONDS = 10
# A standby within this lag counts as ready: as the synchronous one, it would barely delay commits.
NEAR_BYTES = 16 << 20
# With less free space than a few WAL segments, writes are about to fail.
FULL_BYTES = 64 << 20
START_FAILED = "PostgreSQL does not start: see muster logs"
ONE_COPY = "commits are acknowledged with one copy, until it has a synchronous standby"

# The end of the primary's WAL, how much of that a standby has confirmed, and whether another
# standby is synchronous.
WAL_OFFSETS_QUERY = """
SELECT (pg_current_wal_flush_lsn() - '0/0')::bigint,
  (max(flush_lsn) FILTER (WHERE application_name = %(copy)s) - '0/0')::bigint,
  count(*) FILTER (WHERE application_name <> %(copy)s AND sync_state = 'sync') > 0
FROM pg_stat_replication
"""


class Monitor:
    """The state of this copy, which serve.py, the endpoint and the background threads share."""

    def __init__(self) -> None:
        # What the copy is doing while Patroni does not run.
        self.activity: str | None = "it is starting"
        # Why the last attempt to get it running has failed.
        self.failure: str | None = None
        # Patroni's last answer.
        self.state: dict[str, Any] = {}
        # How much WAL this standby has, as the primary sees it. `None` if it is not connected.
        self.confirmed_byte: int | None = None
        # What runs, once Patroni has started.
        self.software: Software | None = None
        self._needs_restart = False
        self._health = Health()
        # A message that names the copies that a failover waits for, if this one is not eligible.
        self._failover_wait: str | None = None
        self._slot_warning: str | None = None
        self._api = f"http://127.0.0.1:{os.environ['API_PORT']}"
        # The end of the primary's WAL, as a byte offset.
        self._primary_byte = 0
        self._primary_seen_at = -float("inf")
        self._has_caught_up = False
        self._was_synchronous = False
        self._is_other_synchronous = False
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
        if self.confirmed_byte is not None and self.confirmed_byte >= self._primary_byte:
            return True
        received: int = self.state.get("xlog", {}).get("received_location", 0)
        return self.is_streaming and received >= self._primary_byte

    @property
    def sees_primary(self) -> bool:
        """Whether another copy has just answered as the primary."""
        return time.monotonic() - self._primary_seen_at < FRESH_SECONDS

    def start(self) -> None:
        answer = self._answer
        host_facts = self._host_facts

        class Handler(BaseHTTPRequestHandler):
            timeout = FRESH_SECONDS

            def do_GET(self) -> None:
                # If Patroni hangs, there is no answer, and the node kills the copy.
                with suppress(OSError):
                    is_primary, body = answer()
                    body.update(host_facts())
                    self.send_response_only(200 if is_primary else 503)
                    self.end_headers()
                    self.wfile.write(json.dumps(body).encode())

        server = ThreadingHTTPServer(("127.0.0.1", int(os.environ["STATUS_PORT"])), Handler)
        threading.Thread(target=server.serve_forever, daemon=True).start()
        # Each task can block for seconds, and must not delay the others.
        repeat(self._watch_replication, POLL_SECONDS)
        repeat(self._watch_health, POLL_SECONDS / 2)
        repeat(self._watch_failover, POLL_SECONDS)
        repeat(self._watch_slots, SLOTS_SECONDS)
        repeat(self._watch_software, SOFTWARE_SECONDS)

    def _host_facts(self) -> dict[str, object]:
        return {"freeBytes": shutil.disk_usage(VOLUME).free, "needsRestart": self._needs_restart}

    def _answer(self) -> tuple[bool, dict[str, object]]:
        """Returns whether this copy is the primary, and the body of the response."""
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
        if is_primary:
            self.failure = None
            note = self._durability_note() or self._note(state) or self._slot_warning
            code = "ONE_COPY" if note == ONE_COPY else None
            return True, self._refusal() or {"note": note, "noteCode": code}
        return self._standby_answer(state, byte)

    def _standby_answer(self, state: dict[str, Any], byte: int) -> tuple[bool, dict[str, object]]:
        # "cluster_unlocked" is how Patroni says that no copy has the leader key.
        if state.get("cluster_unlocked") and not self.is_streaming:
            return self._unready(self._failover_wait or "there is no primary")
        if not self.is_streaming:
            return self._unready("it is not streaming")
        is_near = self.sees_primary and byte >= self._primary_byte - NEAR_BYTES
        if not (self._has_caught_up or is_near or state.get("sync_standby")):
            return self._unready("it is catching up")
        self._has_caught_up = True
        self.failure = None
        lag = max(0, self._primary_byte - state["xlog"]["replayed_location"])
        return False, self._refusal() or {
            "canTakeOver": bool(state.get("sync_standby")) and not state.get("pause"),
            "lagBytes": lag if self.sees_primary else None,
            "hasRoom": _has_room(4 * FULL_BYTES),
            "note": self._note(state),
        }

    def _unready(self, note: str) -> tuple[bool, dict[str, object]]:
        self._has_caught_up = False
        failure = self.failure or self._health.failure
        return False, {"ready": False, "failing": bool(failure), "note": failure or note}

    def _refusal(self) -> dict[str, object] | None:
        """The answer for a running server that has not shown that it accepts new clients."""
        health = self._health
        if failure := health.failure:
            return {"ready": False, "failing": True, "note": failure}
        return None if health.has_passed else {"ready": False, "note": "it is starting"}

    def _note(self, state: dict[str, Any]) -> str | None:
        if state.get("pause"):
            return "Patroni is paused, so there is no failover"
        if not _has_room(FULL_BYTES):
            return "its disk is full"
        if state.get("pending_restart"):
            return "a setting waits for a restart"
        return self._health.warning

    def _durability_note(self) -> str | None:
        settings = cached_settings()
        if settings.get("synchronous_mode", True) is not True:
            return "synchronous_mode is not on, so a failover can lose commits"
        if not settings.get("synchronous_mode_strict"):
            # On a first host the master ignores this note, so it must not hide another.
            return self._note(self.state) or ONE_COPY
        if roles.synchronous_standby(self.state):
            return None
        if roles.synchronous_clients(self.state):
            return "a replication client that is not a copy confirms the commits"
        return "writes wait for a standby"

    def _record_position(self, timeline: int, is_primary: bool, byte: int) -> None:
        """Records how far this copy has got, so that `muster volume adopt` can compare the copies.

        Positions are compared from left to right: generation, timeline, whether it is the primary,
        the WAL offset at which it became synchronous, and its current offset. Roles rank above that
        offset, because the primary and the latest synchronous standby have every acknowledged
        commit, even if the offset that they last recorded is lower.

        The generation grows when the copies start again from a single one, as after a restore.
        """
        history = [int(os.environ["MUSTER_GENERATION"]), timeline]
        synchronous_from = self._position[3] if self._position[:2] == history else 0
        is_synchronous = bool(self.state.get("sync_standby")) and self.is_streaming
        # Around a switchover, several standbys are synchronous. Only the one that stays so counts.
        is_synchronous = is_synchronous and not self._is_other_synchronous
        if is_synchronous and not (self._was_synchronous and synchronous_from):
            synchronous_from = byte
        self._was_synchronous = is_synchronous
        position = [*history, int(is_primary), synchronous_from, byte]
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
                # Without the file, this copy is assumed to be ahead of the others, which is safe.
                # An outdated file could let an operator adopt a copy that has fewer commits.
                POSITION.unlink(missing_ok=True)
            self._position = position
            self._position_at = time.monotonic()

    def _watch_replication(self) -> None:
        if self._is_standby:
            self._follow_primary()
        elif standby := roles.synchronous_standby(self.state):
            self._turn_strict_on()
            roles.expire_all_synchronous()
            self._leave_full_disk(standby)

    def _watch_health(self) -> None:
        # In the state "unknown", Patroni cannot query the server, and the check finds out why.
        if self.state.get("state") in ("running", "unknown"):
            self._health.check_if_due(local_url())
        else:
            self._health = Health()

    def _watch_failover(self) -> None:
        self._failover_wait = roles.failover_wait() if self.state.get("cluster_unlocked") else None

    def _watch_software(self) -> None:
        self._needs_restart = self.software is not None and self.software.is_replaced()

    def _watch_slots(self) -> None:
        if self.state and not self._is_standby:
            names = slots.unreplicated()
            self._slot_warning = slots.loss_warning(names[0]) if names else None
            slots.expire_replaced()
        elif self.is_streaming and self.sees_primary:
            self._slot_warning = None
            slots.drop_left_behind()

    @property
    def _is_standby(self) -> bool:
        state = self.state
        return bool(state) and (state["role"], state["state"]) != ("primary", "running")

    def _follow_primary(self) -> None:
        """Polls the primary for its WAL offset and this copy's, while this copy is a standby."""
        cursor = connect()
        with closing(cursor.connection):
            while self._is_standby:
                cursor.execute(WAL_OFFSETS_QUERY, {"copy": os.environ["MUSTER_COPY_ID"]})
                row = cursor.fetchone()
                self._primary_byte, self.confirmed_byte, self._is_other_synchronous = row
                self._primary_seen_at = time.monotonic()
                time.sleep(POLL_SECONDS)

    def _turn_strict_on(self) -> None:
        """Makes all further commits wait for a standby, now that there is a synchronous one."""
        if not cached_settings().get("synchronous_mode_strict"):
            call_patroni("PATCH", f"{self._api}/config", {"synchronous_mode_strict": True})

    def _leave_full_disk(self, standby: str) -> None:
        """Switches over if this primary's disk is full and the standby's is not.

        PostgreSQL keeps running on a full disk, so Patroni sees no reason to fail over.
        """
        if not _has_room(FULL_BYTES) and copy_status(standby).get("hasRoom"):
            body = {"leader": os.environ["MUSTER_COPY_ID"], "candidate": standby}
            call_patroni("POST", f"{self._api}/switchover", body)


def _has_room(byte_count: int) -> bool:
    return shutil.disk_usage(VOLUME).free >= byte_count


def repeat(task: Callable[[], None], pause_seconds: float) -> None:
    """Runs a task again and again, in a thread of its own."""

    def run() -> None:
        while True:
            try:
                task()
            except TRANSIENT_ERRORS:
                pass
            except Exception as error:
                # The thread must survive, or its check would keep its last result forever.
                log(f"{task.__name__} has failed: {error!r}")
            time.sleep(pause_seconds)

    threading.Thread(target=run, daemon=True).start()
