"""The `replay` command of a database's archive: `python3 -m replay.main [DATABASE]`.

The node has put a base backup into $MUSTER_REPLAY_DIR/base, and the archived WAL up to the position
$MUSTER_REPLAY_LAST into .../archive. This recovers them to $MUSTER_REPLAY_TIME, dumps one database
into .../out, and prints a report as JSON. Without a database, it only lists those of that time.
"""

from __future__ import annotations

import json
import os
import signal
import subprocess
import sys
from contextlib import closing
from pathlib import Path
from typing import Any

from archive.segments import timeline_of
from layout import Failure, program
from links import catalog
from loading.control import size_of
from sessions import TRANSIENT_ERRORS, connect, query, settings_for, startup_options

from replay.server import SUPERUSER_SESSION, Server, recovered
from replay.target import find_target, unix_ms_of
from replay.wal import unpack_records

# The live server shares the host, so the dump takes only a few cores.
DUMP_JOBS = min(4, os.cpu_count() or 1)
# How many names a message lists.
LISTED_NAMES = 5


def replay(directory: Path, last: str, unix_ms: int, database: str | None) -> dict[str, Any]:
    data = directory / "base/pg"
    major = (data / "PG_VERSION").read_text().strip()
    with closing(unpack_records(directory / "archive", data, major, last)) as records:
        target = find_target(records, unix_ms)
    with recovered(data, major, timeline_of(last), target) as server:
        if database is None:
            return {"databases": _databases_in_use(server)}
        _allow_connections(server, database, data)
        cursor = connect(server.address(database), SUPERUSER_SESSION)
        with closing(cursor.connection):
            warnings = [*_roll_back_prepared(cursor), *_unlogged_warnings(cursor)]
            cursor.execute("SELECT pg_database_size(current_database())")
            (size,) = cursor.fetchone()
        _dump(server, database, major, directory / "out")
    # A dump whose directory has not changed for long is deleted as abandoned.
    (directory / "out").touch()
    last_commit_at = unix_ms_of(target.last_commit) if target.last_commit else None
    return {"lastCommitAt": last_commit_at, "bytes": size, "warnings": warnings}


def _databases_in_use(server: Server) -> list[dict[str, Any]]:
    """Leaves out the databases that loads have left behind."""
    cursor = connect(server.address(), SUPERUSER_SESSION)
    with closing(cursor.connection):
        return [
            {"name": each.name, "owner": each.owner, "bytes": size_of(cursor, each.name)}
            for each in catalog.databases(cursor)
            if each.kind not in ("beside", "replaced", "loading")
        ]


def _allow_connections(server: Server, database: str, data: Path) -> None:
    """DROP DATABASE first marks a database as invalid, and a rollback does not undo that."""
    found = query(
        server.address(),
        "UPDATE pg_database SET datallowconn = true, datconnlimit = -1"
        " WHERE datname = %s RETURNING oid",
        database,
    )
    if not found:
        others = query(
            server.address(),
            "SELECT datname FROM pg_database"
            " WHERE NOT datistemplate AND datname <> current_database() ORDER BY 1",
        )
        choices = f", only {_listed(others)}" if others else ""
        raise Failure(f"there was no database {database} at that time{choices}")
    if not (data / "base" / str(found[0][0])).exists():
        raise Failure(f"{database} was being dropped at that time: choose an earlier one")


def _roll_back_prepared(cursor: Any) -> list[str]:
    """Their locks would block pg_dump. Returns a warning if there were any."""
    cursor.execute("SELECT gid FROM pg_prepared_xacts WHERE database = current_database()")
    prepared = cursor.fetchall()
    for row in prepared:
        cursor.execute("ROLLBACK PREPARED %s", row)
    if not prepared:
        return []
    return [f"Transactions that were only prepared at that time are left out: {_listed(prepared)}"]


def _unlogged_warnings(cursor: Any) -> list[str]:
    cursor.execute(
        "SELECT oid::regclass::text FROM pg_class"
        " WHERE relpersistence = 'u' AND relkind = 'r' ORDER BY 1"
    )
    tables = cursor.fetchall()
    return [f"Unlogged tables are restored empty: {_listed(tables)}"] if tables else []


def _dump(server: Server, database: str, major: str, target: Path) -> None:
    flags = ["--format=directory", "--compress=0", "--no-sync", f"--jobs={DUMP_JOBS}"]
    options = startup_options({**settings_for(major), **SUPERUSER_SESSION})
    result = subprocess.run(
        [program("pg_dump", major), *flags, f"--file={target}", server.address(database)],
        env={**os.environ, "PGOPTIONS": options},
        stderr=subprocess.PIPE,
        errors="replace",
    )
    if result.returncode != 0:
        raise Failure(result.stderr or f"pg_dump exited with status {result.returncode}")


def _listed(rows: list[Any]) -> str:
    names = ", ".join(name for (name,) in rows[:LISTED_NAMES])
    return names if len(rows) <= LISTED_NAMES else f"{names} and {len(rows) - LISTED_NAMES} more"


def main(database: str | None = None) -> None:
    os.umask(0o077)
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("it was stopped"))
    directory = Path(os.environ["MUSTER_REPLAY_DIR"])
    unix_ms = int(os.environ["MUSTER_REPLAY_TIME"])
    print(json.dumps(replay(directory, os.environ["MUSTER_REPLAY_LAST"], unix_ms, database)))


if __name__ == "__main__":
    try:
        main(*sys.argv[1:])
    except TRANSIENT_ERRORS as error:
        sys.exit(" ".join(str(error).split()))
