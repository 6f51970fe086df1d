"""The paths, file operations and HTTP requests that the database's scripts share.

A copy is one replica of the database: a volume with PostgreSQL's files, and the Patroni that runs
on it. Its id is `copyN_` and a suffix, where N is its number.
"""

from __future__ import annotations

import base64
import json
import os
import re
import sys
from http.client import HTTPConnection
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

# `data`, in the release's directory, leads to the volume. The resolved path stays the same from
# release to release.
VOLUME = Path("data").resolve()
DATA = VOLUME / "pg"
WAL = DATA / "pg_wal"
CONFIGURATION = VOLUME / "patroni.json"
PASSWORD_FILE = VOLUME / "pgpass"
# monitor.py records here how far this copy's WAL has got. `muster volume adopt` compares the copies
# by it, so that an operator does not continue from one that lacks commits.
POSITION = VOLUME / ".muster-position"
# Exists from the start of a `pg_rewind` until it succeeds or a clone replaces the files. An
# interrupted rewind can leave files empty or partly written.
UNFINISHED_REWIND = VOLUME / "unfinished-rewind"
# The copies share their settings through Patroni's key-value store, which Muster serves. Patroni
# caches them in this file, and restores them from it if the store is empty.
SETTINGS = DATA / "patroni.dynamic.json"
# Has a directory for each installed major version.
INSTALL_ROOT = Path("/usr/lib/postgresql")
# The superuser. The server of a Compose service has another, and leaves `postgres` to the service.
USER = os.environ.get("POSTGRES_SUPERUSER", "postgres")
# Muster's records and sessions, and Patroni's, are in the database that psql opens by default.
ADMIN_DATABASE = USER
# Names the superuser of these files, unless that is `postgres`.
SUPERUSER_FILE = DATA / "muster.superuser"


class Failure(Exception):
    """An error whose message is for the operator."""


class Refusal(Failure):
    """Patroni has rejected a request, and so has changed nothing."""


def log(line: str) -> None:
    print(line, file=sys.stderr, flush=True)


def is_copy(name: str) -> bool:
    """Whether the name of a replication slot or client is the id of a copy."""
    return re.match(r"copy\d_", name) is not None


def copy_number(copy: str) -> int:
    return int(copy[len("copy")])


def copy_title(copy: str) -> str:
    return f"copy {copy_number(copy)}"


def data_major() -> str:
    """The major version of this copy's files."""
    return (DATA / "PG_VERSION").read_text().strip()


def cached_settings() -> dict[str, Any]:
    """The shared settings as this copy's Patroni last read them, even if the store is down."""
    try:
        return dict(json.loads(SETTINGS.read_text()))
    except (OSError, ValueError):
        return {}


def program(name: str, major: str | None = None) -> str:
    """The path of one of PostgreSQL's programs, by default for the version of this copy's files."""
    major = major or data_major()
    if not (INSTALL_ROOT / major / "bin/postgres").exists():
        advice = f"run muster machine upgrade --install postgresql-{major}"
        raise Failure(f"PostgreSQL {major} is not installed: {advice}")
    return str(INSTALL_ROOT / major / "bin" / name)


def installed_majors() -> list[str]:
    """The major versions of PostgreSQL on this host, oldest first."""
    names = [path.parents[1].name for path in INSTALL_ROOT.glob("*/bin/postgres")]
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
    _sync_directory(target.parent)


def remove_file(path: Path) -> None:
    """Removes a file durably, if it exists."""
    path.unlink(missing_ok=True)
    _sync_directory(path.parent)


def _sync_directory(path: Path) -> None:
    directory = os.open(path, os.O_RDONLY)
    try:
        os.fsync(directory)
    finally:
        os.close(directory)


def local_url() -> str:
    """The URL of this copy's server. It needs $PORT, which serve.py has and admin.py lacks."""
    return f"postgres://127.0.0.1:{os.environ['PORT']}/{ADMIN_DATABASE}"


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


def copy_status(copy: str) -> Any:
    """Fetches a copy's readiness and lag from its status endpoint, which monitor.py serves."""
    # $EACH_STATUS_PORT is a base port: the node relays that port plus N to the endpoint of copy N.
    port = int(os.environ["EACH_STATUS_PORT"]) + copy_number(copy)
    return request("GET", f"http://{os.environ['MUSTER_TCP_HOST']}:{port}/", None, "", 15)[1]


def patroni_url(member: Any, action: str) -> str:
    """The URL of an action in the REST API of `member`, which is an entry of `store.members`."""
    return str(member["api_url"]).replace("/patroni", f"/{action}")


def patroni_state(member: Any) -> Any:
    return request("GET", member["api_url"], None, "", 15)[1]


def call_patroni(method: str, url: str, body: object, seconds: float = 60) -> None:
    """Sends Patroni an authenticated request, as changes need. Raises `Failure` if it fails."""
    password = PASSWORD_FILE.read_text().strip().split(":")[-1]
    credentials = base64.b64encode(f"{USER}:{password}".encode()).decode()
    status, answer = request(method, url, body, f"Basic {credentials}", seconds)
    if 400 <= status < 500:
        raise Refusal(f"Patroni answered: {answer}")
    if status not in (200, 202):
        raise Failure(f"Patroni answered: {answer}")
