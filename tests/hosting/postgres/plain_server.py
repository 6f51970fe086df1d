"""One PostgreSQL server in `data/pg`, with the logins and environment of a deployed database.

`plain_postgres.ts` runs the tests in their own namespaces, so the port is free and nothing needs to
be stopped or deleted afterwards.
"""

from __future__ import annotations

import json
import os
import subprocess
import sys
from typing import Any

from layout import DATA, PASSWORD_FILE, USER, VOLUME, Failure, installed_majors, program
from sessions import PRIMARY, query

PORT = "15432"
PASSWORD = "superuser-password"
SETTINGS = {
    "port": PORT,
    "listen_addresses": "127.0.0.1",
    "unix_socket_directories": "",
    "dynamic_shared_memory_type": "sysv",
    "fsync": "off",
    "max_prepared_transactions": "10",
    "shared_buffers": "16MB",
}


def start(**settings: str) -> None:
    """Starts the server, with more settings. The first call creates it. It logs to `server.log`."""
    major = installed_majors()[-1]
    os.environ.update(
        PATH=f"{program('', major)}:/usr/bin:/bin",
        PGHOST="127.0.0.1",
        PGPORT=PORT,
        PGUSER=USER,
        PGPASSFILE=str(PASSWORD_FILE),
        POSTGRES_LINK_KEY="link-key",
        MUSTER_APP="db",
        MUSTER_COPY="0",
        MUSTER_COPY_ID="copy0_test",
        MUSTER_GENERATION="0",
        MUSTER_TCP_HOST="127.0.0.1",
    )
    is_new = not DATA.exists()
    if is_new:
        _initialize()
    with (DATA / "postgresql.conf").open("a") as file:
        for name, value in {**SETTINGS, **settings}.items():
            escaped = value.replace("\\", "\\\\").replace("'", "''")
            file.write(f"{name} = '{escaped}'\n")
    run("pg_ctl", "start", "-D", str(DATA), "--timeout=300", "--log=server.log")
    if is_new and USER != "postgres":
        query("postgres:///template1", f'ALTER DATABASE postgres RENAME TO "{USER}"')
    query(PRIMARY, f'REVOKE ALL ON DATABASE "{USER}", template1 FROM PUBLIC')


def stop(mode: str = "fast") -> None:
    run("pg_ctl", "stop", "-D", str(DATA), "--timeout=300", "--mode", mode)


def admin(*words: str, stdin: bytes = b"") -> str:
    """Runs `admin.py` in a new process, as `muster postgres` does."""
    return run(sys.executable, "admin.py", *words, stdin=stdin)


def link(app: str) -> str:
    """Links an application, and returns its URL."""
    return str(json.loads(admin("link", app))["url"])


def sql(url: str, statement: str, *values: object) -> list[Any]:
    """Runs a statement in a new session with the server's defaults, as an application would."""
    return query(url, statement, *values, settings={})


def run(*command: str, stdin: bytes = b"") -> str:
    """Returns a command's output. If it fails, raises `Failure` with its standard error."""
    result = subprocess.run(command, input=stdin, capture_output=True)
    if result.returncode != 0:
        raise Failure(result.stderr.decode().strip())
    return result.stdout.decode().strip()


def _initialize() -> None:
    VOLUME.mkdir(exist_ok=True)
    PASSWORD_FILE.touch(0o600)
    PASSWORD_FILE.write_text(f"*:*:*:{USER}:{PASSWORD}\n")
    flags = ["-E", "UTF8", "--locale=C.UTF-8", "--lc-collate=C", "--data-checksums", "--no-sync"]
    login = ["-U", USER, "--auth=scram-sha-256", "--pwfile=/dev/stdin"]
    run("initdb", "-D", str(DATA), *flags, *login, stdin=PASSWORD.encode())
