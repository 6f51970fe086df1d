"""Creates, clones and backs up the PostgreSQL data directory of one copy (replica).

The directory is created or replaced only while this copy's Patroni is stopped.
"""

from __future__ import annotations

import json
import os
import re
import secrets
import shutil
import subprocess
from contextlib import closing, suppress
from pathlib import Path
from typing import Any

import psutil
import store
from archive import base, pruning
from configuration import initial_settings
from layout import (
    ADMIN_DATABASE,
    DATA,
    SETTINGS,
    SUPERUSER_FILE,
    UNFINISHED_REWIND,
    USER,
    VOLUME,
    Failure,
    cached_settings,
    data_major,
    program,
    remove_file,
    rename,
    write_file,
)
from sessions import UNLOGGED, connect, settings_for, startup_options

# A new data directory is built in NEW. To swap it in, DATA is renamed to OLD, and NEW to DATA.
NEW = VOLUME / "pg.new"
OLD = VOLUME / "pg.old"
# For how long a base backup may receive nothing. It first waits for a checkpoint.
STALL_SECONDS = 900

# Overrides for the single-user server that sets the superuser's password. Whatever the database's
# settings are, that server must start, must be able to write, and must not log the password.
SINGLE_USER_SETTINGS = {
    "shared_buffers": "128MB",
    "huge_pages": "off",
    "shared_preload_libraries": "",
    "restore_command": "false",
    "recovery_target_timeline": "latest",
    "synchronous_commit": "local",
    "password_encryption": "scram-sha-256",
    "exit_on_error": "on",
    **UNLOGGED,
}


def finish_swap() -> None:
    """Undoes or completes a replacement of the files that a crash has interrupted."""
    if OLD.exists() and not DATA.exists():
        rename(OLD, DATA)
    for path in (NEW, OLD):
        shutil.rmtree(path, ignore_errors=True)


def needs_clone() -> bool:
    """Whether the data directory is missing, or may have been damaged by an unfinished rewind."""
    return UNFINISHED_REWIND.exists() or not (DATA / "PG_VERSION").exists()


def check_superuser() -> None:
    """Refuses the files of the other kind of server, whose `postgres` has another meaning."""
    superuser = SUPERUSER_FILE.read_text() if SUPERUSER_FILE.exists() else "postgres"
    if DATA.exists() and superuser != USER:
        origin = "muster postgres create" if superuser == "postgres" else "a Compose file"
        raise Failure(f"its data is that of a server from {origin}: deploy it that way")


def begin_history(major: str, password: str) -> None:
    """Prepares the first copy of a generation to start as the primary.

    A generation is a set of copies whose data all comes from one first copy. Generation 0 is a new
    database. A later one begins when an operator restores a backup, moves the only copy, or picks a
    surviving one with `muster volume adopt`.
    """
    if not DATA.exists():
        if os.environ["MUSTER_GENERATION"] != "0":
            raise Failure("this copy has no database: adopt another, or restore a backup")
        _initialize(major)
    pruning.clear()
    # A former standby needs archive recovery, since crash recovery would miss a timeline that began
    # after the last restartpoint.
    if (DATA / "standby.signal").exists():
        rename(DATA / "standby.signal", DATA / "recovery.signal")
    # The replication slots of an earlier generation's copies would keep WAL from being deleted.
    for slot in (DATA / "pg_replslot").glob("copy[0-9]_*"):
        shutil.rmtree(slot)
    statements = (
        f"ALTER ROLE \"{USER}\" LOGIN SUPERUSER PASSWORD '{password}' VALID UNTIL 'infinity'\n"
        f'REVOKE ALL ON DATABASE "{ADMIN_DATABASE}", template1 FROM PUBLIC\n'
    )
    server = [program("postgres"), "--single", "-D", str(DATA)]
    overrides = {**settings_for(major), **SINGLE_USER_SETTINGS}
    _run([*server, *_options(overrides), ADMIN_DATABASE], statements)
    settings = cached_settings() or initial_settings()
    # Slots that are not on disk are removed from the settings. Patroni would create them again, and
    # their consumers would not notice that they have missed changes.
    kept = (settings.get("slots") or {}).items()
    settings["slots"] = {
        name: slot for name, slot in kept if (DATA / "pg_replslot" / name).exists()
    }
    text = json.dumps({**settings, "synchronous_mode_strict": False, "pause": False})
    write_file(SETTINGS, text)
    # The settings are stored before the server starts. If this host cannot start it with them, as
    # for lack of memory, `muster postgres set` can then still change them.
    store.swap(store.SETTINGS_KEY, None, text)


def _initialize(major: str) -> None:
    # A collation from the C library can differ between hosts, which corrupts indexes.
    locale = ["--locale=C.UTF-8", "--lc-collate=C"]
    if int(major) >= 17:
        locale.append("--locale-provider=builtin")
    finish_swap()
    flags = ["-U", USER, "-E", "UTF8", "--data-checksums", "--auth=reject", *locale]
    # A service's container does not have the host's time zone, which initdb would choose.
    environment = None if USER == "postgres" else {"TZ": "UTC", **os.environ}
    _run([program("initdb", major), "-D", str(NEW), *flags], environment=environment)
    if USER != "postgres":
        server = [program("postgres", major), "--single", "-D", str(NEW), "--exit_on_error=on"]
        _run([*server, "template1"], f'ALTER DATABASE postgres RENAME TO "{ADMIN_DATABASE}"\n')
        write_file(NEW / SUPERUSER_FILE.name, USER)
    rename(NEW, DATA)


def clone(major: str) -> Any:
    """Replaces the data directory with a base backup of the primary.

    Returns a connection that holds a temporary replication slot. Until the caller closes it, the
    primary keeps the WAL that this copy needs to catch up.
    """
    name, primary = store.leader()
    own = os.environ["MUSTER_COPY_ID"]
    if name == own:
        raise Failure("there is no other primary")
    cursor = connect(primary["conn_url"])
    try:
        cursor.execute("SELECT sum(pg_database_size(oid)) FROM pg_database")
        needed = int(cursor.fetchone()[0]) * 11 // 10
        if needed > shutil.disk_usage(VOLUME).free:
            raise Failure(f"a clone needs {needed >> 20} MiB: free them, or use muster volume move")
        cursor.execute(
            "SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots"
            " WHERE slot_name = %s AND NOT active",
            [own],
        )
        _base_backup(cursor, primary["conn_url"], NEW, major)
        _make_standby(NEW, major)
        if store.leader()[0] != name:
            raise Failure("the primary has changed during the clone")
        pruning.clear()
        if DATA.exists():
            rename(DATA, OLD)
        rename(NEW, DATA)
        remove_file(UNFINISHED_REWIND)
        return cursor.connection
    except BaseException:
        cursor.connection.close()
        raise
    finally:
        finish_swap()


def back_up(target: Path) -> None:
    cursor = connect()
    with closing(cursor.connection):
        _base_backup(cursor, "postgres://", target, data_major())
        base.describe(cursor, target)


def _base_backup(cursor: Any, url: str, target: Path, major: str) -> None:
    """Runs pg_basebackup, while a temporary slot in the cursor's session retains the WAL.

    The WAL is fetched at the end, since a streaming client may count as the synchronous standby.
    """
    slot = f"base_backup_{secrets.token_hex(4)}"
    cursor.execute("SELECT pg_create_physical_replication_slot(%s, true, true)", [slot])
    flags = ["--no-password", "--checkpoint=fast", "--wal-method=fetch", "--no-manifest"]
    command = [program("pg_basebackup", major), "-d", url, "-D", str(target), *flags]
    environment = {**os.environ, "PGOPTIONS": startup_options(settings_for(major))}
    with subprocess.Popen(command, env=environment, stdin=subprocess.DEVNULL) as process:
        try:
            _check_exit(command, _wait_while_active(process))
        finally:
            process.kill()


def _wait_while_active(process: subprocess.Popen[bytes]) -> int:
    """Returns the exit status. A base backup may take hours, so only a stalled one times out."""
    switches = None
    while True:
        with suppress(subprocess.TimeoutExpired):
            return process.wait(STALL_SECONDS)
        # A process that receives nothing stays blocked, so its context switches stop increasing.
        previous = switches
        switches = psutil.Process(process.pid).num_ctx_switches()
        if switches == previous:
            raise Failure(f"the primary has sent nothing for {STALL_SECONDS // 60} minutes")


def _make_standby(directory: Path, major: str) -> None:
    """Replays a base backup until it is consistent, and shuts it down as a standby.

    Patroni would take a raw base backup for a crashed primary, and its crash recovery would make
    the copy diverge from the real primary.
    """
    (directory / "standby.signal").touch()
    # Patroni leaves empty recovery targets in this file, which would conflict with the one below.
    file = directory / "postgresql.conf"
    write_file(file, re.sub(r"(?m)^(recovery_target|primary_).*\n", "", file.read_text()))
    settings = {
        "port": os.environ["PORT"],
        "hba_file": str(directory / "pg_hba.conf"),
        "ident_file": str(directory / "pg_ident.conf"),
        # The file has the primary's values, which are for its release and its host.
        "archive_mode": "off",
        "shared_buffers": "128MB",
        "hot_standby": "off",
        "recovery_target": "immediate",
        "recovery_target_action": "shutdown",
    }
    _run([program("postgres", major), "-D", str(directory), *_options(settings)])


def _options(settings: dict[str, str]) -> list[str]:
    return [f"--{name}={value}" for name, value in settings.items()]


def _run(command: list[str], text: str = "", environment: dict[str, str] | None = None) -> None:
    ended = subprocess.run(command, input=text.encode(), stdout=subprocess.DEVNULL, env=environment)
    _check_exit(command, ended.returncode)


def _check_exit(command: list[str], code: int) -> None:
    if code != 0:
        raise Failure(f"{Path(command[0]).name} exited with status {code}: see muster logs")
