"""Where a copy keeps its files, and how its scripts reach PostgreSQL and Patroni."""

from __future__ import annotations

import base64
import json
import os
from http.client import HTTPConnection
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

# The real path, which stays the same from release to release.
VOLUME = Path("data").resolve()
DATA = VOLUME / "pg"
CONFIGURATION = VOLUME / "patroni.json"
PASSWORD_FILE = VOLUME / "pgpass"
POSITION = VOLUME / ".muster-position"
# Patroni's copy of the settings in the store. It fills an empty store from there.
SETTINGS = DATA / "patroni.dynamic.json"
SERVERS = Path("/usr/lib/postgresql")
USER = "postgres"
SESSION_OPTIONS = (
    "-c statement_timeout=0 -c idle_session_timeout=0 -c default_transaction_read_only=off"
    " -c search_path=pg_catalog"
)


class Failure(Exception):
    """An error whose message is for the operator."""


def program(name: str, major: str | None = None) -> str:
    """The path of one of PostgreSQL's programs, by default for the version of this copy's files."""
    major = major or (DATA / "PG_VERSION").read_text().strip()
    if not (SERVERS / major / "bin/postgres").exists():
        advice = f"run muster machine upgrade --install postgresql-{major}"
        raise Failure(f"PostgreSQL {major} is not installed: {advice}")
    return str(SERVERS / major / "bin" / name)


def installed_majors() -> list[str]:
    """The oldest is first."""
    names = [path.parents[1].name for path in SERVERS.glob("*/bin/postgres")]
    return sorted(filter(str.isdigit, names), key=int)


def write_file(path: Path, text: str) -> None:
    """Replaces a file atomically and durably."""
    unfinished = path.with_name(f"{path.name}.new")
    with unfinished.open("w") as file:
        file.write(text)
        file.flush()
        os.fsync(file.fileno())
    rename(unfinished, path)


def rename(source: Path, target: Path) -> None:
    """Renames durably, within one directory."""
    source.rename(target)
    directory = os.open(target.parent, os.O_RDONLY)
    try:
        os.fsync(directory)
    finally:
        os.close(directory)


def connect(url: str = "postgres:///postgres") -> Any:
    """Returns a cursor of the superuser, by default on the primary."""
    import psycopg2  # requirements.py must load this module without it.

    connection = psycopg2.connect(url, connect_timeout=20, options=SESSION_OPTIONS)
    connection.autocommit = True
    cursor = connection.cursor()
    if connection.server_version >= 170000:
        cursor.execute("SET transaction_timeout = 0")
    return cursor


def request(
    method: str, url: str, body: object, authorization: str, seconds: float
) -> tuple[int, Any]:
    """Returns the status and the body of a response, which is parsed if it is JSON."""
    parts = urlsplit(url)
    connection = HTTPConnection(parts.netloc, timeout=seconds)
    try:
        payload = None if body is None else json.dumps(body)
        connection.request(method, parts.path, payload, {"Authorization": authorization})
        response = connection.getresponse()
        text = response.read().decode()
        return response.status, json.loads(text) if text.startswith("{") else text
    finally:
        connection.close()


def call_patroni(method: str, url: str, body: object, seconds: float = 60) -> None:
    """Sends a request that changes something."""
    password = PASSWORD_FILE.read_text().strip().split(":")[-1]
    credentials = base64.b64encode(f"{USER}:{password}".encode()).decode()
    status, answer = request(method, url, body, f"Basic {credentials}", seconds)
    if status != 200:
        raise Failure(f"Patroni answered: {answer}")
