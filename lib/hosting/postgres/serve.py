"""The main program of one copy (replica) of a PostgreSQL database.

It creates or clones the data directory and runs Patroni, which handles failovers. If a standby
cannot catch up, or its rewind did not finish, it is cloned again.
"""

from __future__ import annotations

import fcntl
import json
import os
import secrets
import signal
import socket
import subprocess
import sys
import threading
import time
from collections.abc import Callable, Iterable
from contextlib import ExitStack, closing, suppress
from typing import Any, TypeVar

import files
import psutil
import slots
import store
from archive import upkeep
from configuration import local_configuration
from layout import (
    CONFIGURATION,
    DATA,
    PASSWORD_FILE,
    UNFINISHED_REWIND,
    USER,
    VOLUME,
    Failure,
    data_major,
    installed_majors,
    log,
    program,
    write_file,
)
from monitor import Monitor
from sessions import TRANSIENT_ERRORS
from software import Software

# The key, in Patroni's key-value store, of the superuser's password and the major version. They are
# chosen by the first copy: the one that starts as the primary when a database is created, restored,
# or recovered with `muster volume adopt`.
SHARED_KEY = "/muster/shared"
RETRY_SECONDS = 2
# A standby is cloned again after this long without progress while the primary is reachable.
STUCK_SECONDS = 60
# The time that Patroni gets to stop. It equals `stopTimeoutMs` in mod.ts.
STOP_SECONDS = 120
# The shorter time for a stuck standby: it may ignore the request, and killing it loses nothing.
STUCK_STOP_SECONDS = 10

Result = TypeVar("Result")


def main() -> None:
    os.umask(0o077)
    os.environ["PGPASSFILE"] = str(PASSWORD_FILE)
    guard_servers()
    monitor = Monitor()
    with ExitStack() as ports, ExitStack() as kept_wal:
        for variable in ("PORT", "API_PORT"):
            ports.enter_context(reserve(int(os.environ[variable])))
        signal.signal(signal.SIGTERM, lambda *_: stop(monitor))
        monitor.start()
        upkeep.start(monitor)
        major, password = retry(monitor, prepare)

        def clone() -> None:
            monitor.failure = None
            monitor.activity = "it is cloning the primary"
            # Until `kept_wal` is closed, the primary keeps the WAL that the clone needs.
            kept_wal.enter_context(closing(files.clone(major)))

        while True:
            if UNFINISHED_REWIND.exists():
                log("This copy's rewind did not finish, so it is cloned again")
            if files.needs_clone():
                retry(monitor, clone, STUCK_SECONDS)
            retry(monitor, lambda: write_configuration(password))
            run_until_stuck(monitor, kept_wal.close)
            kept_wal.close()
            if files.needs_clone():
                continue
            log("This copy cannot catch up with the primary, so it is cloned again")
            try:
                clone()
            except TRANSIENT_ERRORS as error:
                monitor.failure = f"it cannot catch up, and was not cloned again: {error}"
                log(monitor.failure)


def prepare() -> tuple[str, str]:
    """Sets up the password file and, on the first copy, the data. Returns (major, password)."""
    files.finish_swap()
    files.check_superuser()
    # MUSTER_FIRST_COPY can be outdated on a member that started while the cluster had no master.
    # Patroni's "initialize" key shows whether the database already exists.
    is_first = "MUSTER_FIRST_COPY" in os.environ and not store.get(f"{store.PATRONI}initialize")
    if is_first:
        if UNFINISHED_REWIND.exists():
            raise Failure(
                "this copy's rewind did not finish, so its files may be damaged: "
                "restore a backup or another member's previous copy"
            )
        major = os.environ.get("POSTGRES_MAJOR") or installed_majors()[-1]
        with suppress(FileNotFoundError):
            major = data_major()
        chosen = {"major": major, "password": secrets.token_hex(32)}
        store.swap(SHARED_KEY, None, json.dumps(chosen))
    stored = store.get(SHARED_KEY)
    if stored is None:
        raise Failure("the store has lost its keys: run muster volume adopt")
    shared = json.loads(stored)
    # This raises `Failure` if that version is not installed.
    program("postgres", shared["major"])
    write_file(PASSWORD_FILE, f"*:*:*:{USER}:{shared['password']}\n")
    if is_first:
        files.begin_history(shared["major"], shared["password"])
    if store.get(store.SETTINGS_KEY) is not None:
        store.edit_settings(slots.add_defaults)
    return shared["major"], shared["password"]


def write_configuration(password: str) -> None:
    write_file(CONFIGURATION, json.dumps(local_configuration(password)))


def retry(
    monitor: Monitor, attempt: Callable[[], Result], longest_pause: int = RETRY_SECONDS
) -> Result:
    """Repeats a step until it succeeds. Meanwhile the status shows why it fails."""
    last = None
    pause = RETRY_SECONDS
    while True:
        try:
            result = attempt()
            monitor.failure = None
            return result
        except TRANSIENT_ERRORS as error:
            monitor.failure = " ".join(str(error).split())
        if monitor.failure != last:
            log(f"Waiting, because {monitor.failure}")
        last = monitor.failure
        time.sleep(pause)
        pause = min(2 * pause, longest_pause)


def run_until_stuck(monitor: Monitor, on_streaming: Callable[[], None]) -> None:
    """Runs Patroni, and stops it and returns once this standby makes no more progress.

    It also returns if Patroni exits after a failed rewind. If Patroni exits for another reason,
    this program exits too, and the node restarts it.
    """
    environment = {name: value for name, value in os.environ.items() if name[:2] != "PG"}
    environment.pop("POSTGRES_LINK_KEY", None)
    command = [sys.executable, "-B", "patroni_main.py", str(CONFIGURATION)]
    patroni = subprocess.Popen(command, env=environment, stderr=subprocess.PIPE)
    threading.Thread(target=forward, args=[patroni.stderr], daemon=True).start()
    monitor.software = Software(patroni.pid)
    monitor.activity = None
    stop_seconds = STOP_SECONDS
    try:
        seen: set[str] = set()
        stuck_seconds = 0
        while stuck_seconds < STUCK_SECONDS:
            time.sleep(1)
            if patroni.poll() is not None:
                # After a clean exit, no `pg_rewind` is left that could write into the clone.
                if patroni.returncode == 0 and UNFINISHED_REWIND.exists():
                    return
                sys.exit(f"Patroni exited with status {patroni.returncode}")
            stuck_seconds += 1
            if monitor.is_streaming:
                on_streaming()
            # Streaming does not count as progress: a standby that needs WAL which the primary has
            # deleted still streams for a moment each time it reconnects.
            if monitor.is_caught_up or not monitor.sees_primary or is_repairing(patroni.pid):
                seen.clear()
                stuck_seconds = 0
                continue
            progress = progress_of(monitor)
            if not progress <= seen:
                seen = progress | (seen if len(seen) < 1_000 else set())
                stuck_seconds = 0
        stop_seconds = STUCK_STOP_SECONDS
    finally:
        monitor.activity = "it is stopping"
        patroni.terminate()
        try:
            patroni.wait(stop_seconds)
        except subprocess.TimeoutExpired:
            kill_with_children(patroni.pid)
        kill_servers()


def kill_with_children(pid: int) -> None:
    """Kills a process tree. A surviving `pg_rewind` would write into the next clone's files."""
    parent = psutil.Process(pid)
    # While it is suspended, it starts no further child.
    parent.suspend()
    for process in [*parent.children(recursive=True), parent]:
        with suppress(psutil.NoSuchProcess):
            process.kill()


def is_repairing(patroni: int) -> bool:
    """Whether Patroni has been waiting for a rewind or a crash recovery, which can take hours."""
    with suppress(psutil.Error):
        for child in psutil.Process(patroni).children():
            is_repair = child.name() == "pg_rewind" or "--single" in child.cmdline()
            if is_repair and time.time() - child.create_time() > STUCK_SECONDS / 2:
                return True
    return False


def progress_of(monitor: Monitor) -> set[str]:
    """A standby's WAL positions and open WAL files. A value not seen before means progress."""
    log_state = monitor.state.get("xlog", {})
    positions = {str(log_state.get(each)) for each in ("received_location", "replayed_location")}
    if log_state:
        return positions
    # While Patroni cannot query the standby, the primary and the open WAL files show its progress.
    positions.add(str(monitor.confirmed_byte))
    for server in servers():
        with suppress(psutil.Error):
            positions.update(each.path for each in server.open_files() if "/pg_wal/0" in each.path)
    return positions


def forward(lines: Iterable[bytes]) -> None:
    """Copies Patroni's log to stderr, without the idle messages it prints every two seconds."""
    for line in lines:
        if not line.startswith((b"patroni INFO: no action", b"patroni INFO: Lock owner")):
            os.write(2, line)


def stop(monitor: Monitor) -> None:
    signal.signal(signal.SIGTERM, signal.SIG_IGN)
    monitor.activity = "it is stopping"
    sys.exit()


def reserve(port: int) -> socket.socket:
    """Keeps the system from giving a port to others during a clone. A server can still bind it."""
    holder = socket.socket()
    holder.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    holder.bind(("127.0.0.1", port))
    return holder


def guard_servers() -> None:
    """Kills leftover PostgreSQL processes, and forks a watchdog to do so when this program ends.

    PostgreSQL leaves our process group, so without a sandbox it would survive when the node kills
    this program. The watchdog inherits the lock on the volume, so the next start waits for it.
    """
    lock = os.open(VOLUME, os.O_RDONLY)
    fcntl.flock(lock, fcntl.LOCK_EX)
    kill_servers()
    # After a reboot or in a sandbox, the id in this file may belong to an unrelated process.
    (DATA / "postmaster.pid").unlink(missing_ok=True)
    read_end, write_end = os.pipe()
    if os.fork() != 0:
        return
    try:
        os.setsid()
        signal.signal(signal.SIGTERM, signal.SIG_IGN)
        for descriptor in (0, 1, 2, write_end):
            os.close(descriptor)
        # This blocks until the parent exits, which closes the pipe.
        os.read(read_end, 1)
        kill_servers()
    finally:
        os._exit(0)


def servers() -> list[Any]:
    """The PostgreSQL processes that run in this copy's data directory."""
    found = []
    for process in psutil.process_iter(["name"]):
        with suppress(OSError):
            if process.info["name"] == "postgres" and DATA.samefile(f"/proc/{process.pid}/cwd"):
                found.append(process)
    return found


def kill_servers() -> None:
    while running := servers():
        for server in running:
            with suppress(psutil.NoSuchProcess):
                server.kill()
        time.sleep(0.1)


if __name__ == "__main__":
    main()
