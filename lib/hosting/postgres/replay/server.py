"""The temporary server that recovers a base backup. Only a private Unix socket reaches it."""

from __future__ import annotations

import ctypes
import re
import signal
import subprocess
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from layout import ADMIN_DATABASE, USER, Failure, program
from psycopg2.extensions import make_dsn
from sessions import SESSION_SETTINGS, query

from replay.target import Target, lsn_text

POLL_SECONDS = 0.05
# Entries of the lock table, about 60 MB. pg_dump locks every table at once.
LOCKS = 200_000
CONNECTIONS = 20
# Each subscription has a replication origin, which the recovery must keep track of.
REPLICATION_ORIGINS = 1_000
PR_SET_PDEATHSIG = 1

# These replace all the backup's settings, which could archive, run jobs or take too much memory.
SETTINGS = {
    "listen_addresses": "",
    "port": 5432,
    "unix_socket_directories": ".",
    "unix_socket_permissions": "0700",
    "max_connections": CONNECTIONS,
    # A hot standby would need limits as high as the primary's ever were.
    "hot_standby": "off",
    # The WAL is in pg_wal already.
    "restore_command": "false",
    "recovery_target_inclusive": "off",
    # A paused server would keep the locks of unfinished transactions, and so block pg_dump.
    "recovery_target_action": "promote",
    # No subscription or extension can start a worker.
    "max_worker_processes": 0,
    "max_logical_replication_workers": 0,
    "max_replication_slots": REPLICATION_ORIGINS,
    "autovacuum": "off",
    "restart_after_crash": "off",
    "fsync": "off",
    "wal_recycle": "off",
    # Unlike /dev/shm, these files are deleted with the directory if the server is killed.
    "dynamic_shared_memory_type": "mmap",
    "lc_messages": "C",
}


class Server:
    """A server that has recovered, and accepts the superuser without a password."""

    def __init__(self, pid: int) -> None:
        # The data directory's own path can be too long for a socket.
        self._socket_directory = f"/proc/{pid}/cwd"

    def address(self, database: str = ADMIN_DATABASE) -> str:
        """The connection string for a database."""
        return str(
            make_dsn(host=self._socket_directory, port=SETTINGS["port"], user=USER, dbname=database)
        )


# A database's owner can give its sessions another role by default.
SUPERUSER_SESSION = {**SESSION_SETTINGS, "role": USER}


@contextmanager
def recovered(data: Path, major: str, timeline: int, target: Target) -> Iterator[Server]:
    """Recovers a data directory up to the target, and runs its server until the block ends."""
    _configure(data, major, timeline, target)
    log = data.parent / "server.log"
    with log.open("wb") as output:
        process = subprocess.Popen(
            [program("postgres", major), "-D", str(data)],
            stdout=output,
            stderr=output,
            preexec_fn=lambda: ctypes.CDLL(None).prctl(PR_SET_PDEATHSIG, signal.SIGQUIT),
        )
    try:
        while not _is_ready(data):
            if process.poll() is not None:
                raise Failure(f"the recovery has failed: {_cause_in(log)}")
            time.sleep(POLL_SECONDS)
        server = Server(process.pid)
        _check_reached(server, target)
        yield server
    finally:
        process.send_signal(signal.SIGQUIT)
        process.wait()


def _configure(data: Path, major: str, timeline: int, target: Target) -> None:
    prepared = target.prepared + len(list((data / "pg_twophase").iterdir()))
    settings = {
        **SETTINGS,
        "recovery_target_lsn": lsn_text(target.lsn),
        "recovery_target_timeline": timeline,
        "max_prepared_transactions": prepared + 1,
        "max_locks_per_transaction": max(64, LOCKS // (CONNECTIONS + prepared)),
    }
    if int(major) >= 18:
        settings["max_active_replication_origins"] = REPLICATION_ORIGINS
    files = {
        "postgresql.conf": "".join(f"{name} = '{value}'\n" for name, value in settings.items()),
        "postgresql.auto.conf": "",
        "pg_hba.conf": f"local all {USER} trust\n",
        "pg_ident.conf": "",
        "recovery.signal": "",
    }
    for name in ["standby.signal", *files]:
        (data / name).unlink(missing_ok=True)
    for name, text in files.items():
        (data / name).write_text(text)
    data.chmod(0o700)


def _is_ready(data: Path) -> bool:
    """Reads the server's state as pg_ctl does. Trial connections would fill its log with errors."""
    try:
        return (data / "postmaster.pid").read_bytes().split()[-1:] == [b"ready"]
    except FileNotFoundError:
        return False


def _check_reached(server: Server, target: Target) -> None:
    [(reached,)] = query(server.address(), "SELECT (pg_last_wal_replay_lsn() - '0/0')::bigint")
    needed = target.last_commit.lsn if target.last_commit else 0
    if not needed < reached <= target.lsn:
        raise Failure(f"the recovery ended at {lsn_text(reached)}, not at {lsn_text(target.lsn)}")


def _cause_in(log: Path) -> str:
    text = log.read_text(errors="replace").strip()
    first = re.search(r"(?:FATAL|PANIC): +(.*)|(.* was terminated by .*)", text)
    return first[1] or first[2] if first else text.rpartition("\n")[2]
