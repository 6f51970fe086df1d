"""Creates, clones and backs up the files of a copy, while Patroni does not run on them."""

from __future__ import annotations

import json
import os
import re
import secrets
import shutil
import subprocess
from contextlib import closing
from pathlib import Path
from typing import Any

import store
from configuration import initial_settings
from layout import DATA, SETTINGS, USER, VOLUME, Failure, connect, program, rename, write_file

NEW = VOLUME / "pg.new"
OLD = VOLUME / "pg.old"

# Whatever its own settings are, the server must start and write, and must not log the password.
SINGLE_USER_SETTINGS = {
    "shared_buffers": "128MB",
    "huge_pages": "off",
    "shared_preload_libraries": "",
    "restore_command": "false",
    "recovery_target_timeline": "latest",
    "default_transaction_read_only": "off",
    "statement_timeout": "0",
    "synchronous_commit": "local",
    "session_preload_libraries": "",
    "password_encryption": "scram-sha-256",
    "exit_on_error": "on",
    "log_statement": "none",
    "log_min_duration_statement": "-1",
    "log_min_duration_sample": "-1",
    "log_transaction_sample_rate": "0",
    "log_min_error_statement": "panic",
}


def finish_swap() -> None:
    """Undoes or completes a replacement of the files that a crash has interrupted."""
    if OLD.exists() and not DATA.exists():
        rename(OLD, DATA)
    for path in (NEW, OLD):
        shutil.rmtree(path, ignore_errors=True)


def begin_history(major: str, password: str) -> None:
    """Makes the first copy a primary: from nothing, from a backup, or from an adopted copy."""
    if not DATA.exists():
        if os.environ["MUSTER_GENERATION"] != "0":
            raise Failure("this copy has no database: adopt another, or restore a backup")
        _initialize(major)
    # A mere crash recovery would miss a timeline that began after the last restartpoint.
    if (DATA / "standby.signal").exists():
        rename(DATA / "standby.signal", DATA / "recovery.signal")
    # The slots of an earlier generation would hold back WAL.
    for slot in (DATA / "pg_replslot").glob("copy[0-9]_*"):
        shutil.rmtree(slot)
    statements = (
        f"ALTER ROLE {USER} LOGIN SUPERUSER PASSWORD '{password}' VALID UNTIL 'infinity'\n"
        "REVOKE ALL ON DATABASE postgres, template1 FROM PUBLIC\n"
    )
    server = [program("postgres"), "--single", "-D", str(DATA)]
    if int(major) >= 17:
        server.append("--transaction_timeout=0")
    _run([*server, *_options(SINGLE_USER_SETTINGS), "postgres"], statements)
    try:
        settings = json.loads(SETTINGS.read_text())
    except (FileNotFoundError, ValueError):
        settings = initial_settings()
    text = json.dumps({**settings, "synchronous_mode_strict": False, "pause": False})
    write_file(SETTINGS, text)
    # So `muster postgres set` works even if the settings are too much for this host.
    store.swap(f"{store.PATRONI}config", None, text)


def _initialize(major: str) -> None:
    # A collation from the C library can differ between hosts, which corrupts indexes.
    locale = ["--locale=C.UTF-8", "--lc-collate=C"]
    if int(major) >= 17:
        locale.append("--locale-provider=builtin")
    finish_swap()
    flags = ["-U", USER, "-E", "UTF8", "--data-checksums", "--auth=reject", *locale]
    _run([program("initdb", major), "-D", str(NEW), *flags])
    rename(NEW, DATA)


def clone(major: str) -> Any:
    """Replaces the files by the primary's. Its WAL is kept until the result is closed."""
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
        if DATA.exists():
            rename(DATA, OLD)
        rename(NEW, DATA)
        return cursor.connection
    except BaseException:
        cursor.connection.close()
        raise
    finally:
        finish_swap()


def back_up(target: Path) -> None:
    cursor = connect()
    with closing(cursor.connection):
        _base_backup(cursor, "postgres://", target, None)


def _base_backup(cursor: Any, url: str, target: Path, major: str | None) -> None:
    """It must not stream WAL: any streaming client may count as the synchronous standby."""
    slot = f"base_backup_{secrets.token_hex(4)}"
    cursor.execute("SELECT pg_create_physical_replication_slot(%s, true, true)", [slot])
    flags = ["--no-password", "--checkpoint=fast", "--wal-method=fetch", "--no-manifest"]
    _run([program("pg_basebackup", major), "-d", url, "-D", str(target), *flags])


def _make_standby(directory: Path, major: str) -> None:
    """Replays a base backup. Patroni would take it for a crashed primary, and fork its history."""
    (directory / "standby.signal").touch()
    # Patroni leaves empty recovery targets in it, which would conflict with ours.
    file = directory / "postgresql.conf"
    write_file(file, re.sub(r"(?m)^(recovery_target|primary_).*\n", "", file.read_text()))
    settings = {
        "port": os.environ["PORT"],
        "hba_file": str(directory / "pg_hba.conf"),
        "ident_file": str(directory / "pg_ident.conf"),
        "hot_standby": "off",
        "recovery_target": "immediate",
        "recovery_target_action": "shutdown",
    }
    _run([program("postgres", major), "-D", str(directory), *_options(settings)])


def _options(settings: dict[str, str]) -> list[str]:
    return [f"--{name}={value}" for name, value in settings.items()]


def _run(command: list[str], text: str = "") -> None:
    code = subprocess.run(command, input=text.encode(), stdout=subprocess.DEVNULL).returncode
    if code != 0:
        raise Failure(f"{Path(command[0]).name} exited with status {code}: see muster logs")
