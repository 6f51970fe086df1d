"""Opens administrative PostgreSQL sessions, which must work whatever users have configured."""

from __future__ import annotations

from collections.abc import Mapping
from http.client import HTTPException
from typing import Any

import psycopg2
from layout import ADMIN_DATABASE, Failure

# libpq takes the address from $PGHOST and $PGPORT, which the node's proxy routes to the primary.
PRIMARY = f"postgres:///{ADMIN_DATABASE}"
CONNECT_SECONDS = 20
TRANSIENT_ERRORS = (Failure, OSError, HTTPException, psycopg2.Error)

# These override the server's settings in our sessions and in Patroni's. Keep them at PostgreSQL's
# defaults, because Patroni skips a change to a value that its own session already has. The search
# path is an exception, since Patroni sets the same one itself.
SESSION_SETTINGS = {
    "client_encoding": "UTF8",
    "default_transaction_isolation": "read committed",
    "default_transaction_read_only": "off",
    "exit_on_error": "off",
    "idle_in_transaction_session_timeout": "0",
    "idle_session_timeout": "0",
    "jit_above_cost": "100000",
    "local_preload_libraries": "",
    "lock_timeout": "0",
    "post_auth_delay": "0",
    "search_path": "pg_catalog",
    "session_preload_libraries": "",
    "standard_conforming_strings": "on",
    "statement_timeout": "0",
    "temp_file_limit": "-1",
}
# These keep a session's statements, and so its passwords, out of the server's log.
UNLOGGED = {
    "log_statement": "none",
    "log_min_duration_statement": "-1",
    "log_min_duration_sample": "-1",
    "log_transaction_sample_rate": "0",
    "log_min_error_statement": "panic",
}


def settings_for(major: str) -> dict[str, str]:
    """`SESSION_SETTINGS`, plus the newer settings that this major version supports."""
    newer = {"transaction_timeout": "0"} if int(major) >= 17 else {}
    return {**SESSION_SETTINGS, **newer}


def startup_options(settings: Mapping[str, str]) -> str:
    """The value of libpq's `options`."""
    assignments = (f"{name}={value}" for name, value in settings.items())
    return " ".join("-c " + each.replace("\\", "\\\\").replace(" ", "\\ ") for each in assignments)


def connect(url: str = PRIMARY, settings: Mapping[str, str] = SESSION_SETTINGS) -> Any:
    """Returns a cursor, by default of the superuser on the primary."""
    options = startup_options(settings)
    connection = psycopg2.connect(url, connect_timeout=CONNECT_SECONDS, options=options)
    connection.autocommit = True
    cursor = connection.cursor()
    if connection.server_version >= 170000:
        cursor.execute("SET transaction_timeout = 0")
    return cursor


def query(
    url: str, statement: str, *values: object, settings: Mapping[str, str] = SESSION_SETTINGS
) -> list[Any]:
    """Runs one statement in a new session, and returns its rows."""
    cursor = connect(url, settings)
    try:
        cursor.execute(statement, values or None)
        return list(cursor) if cursor.description else []
    finally:
        cursor.connection.close()


def cause_of(error: Exception) -> str:
    """The error's message on one line, without the text up to and including "FATAL:"."""
    return " ".join(str(error).rpartition("FATAL:")[2].split())
