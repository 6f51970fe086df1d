"""What `muster postgres` and backups run beside a copy."""

from __future__ import annotations

import hmac
import json
import os
import sys
from pathlib import Path

import files
import settings
import store
from layout import Failure, call_patroni, connect
from monitor import TRANSIENT_ERRORS
from psycopg2 import OperationalError
from psycopg2.extensions import encrypt_password, quote_ident


def password_of(app: str) -> str:
    """It is derived, so that it stays the same after a restore to a time before the link."""
    return hmac.new(os.environ["POSTGRES_LINK_KEY"].encode(), app.encode(), "sha256").hexdigest()


def link(app: str, resets_password: bool) -> None:
    """Creates what is missing of a role and its database. Prints the URL, and whether it works."""
    password = password_of(app)
    cursor = connect()
    name = quote_ident(app, cursor)
    verifier = encrypt_password(password, app, cursor, "scram-sha-256")
    cursor.execute("SELECT rolsuper FROM pg_roles WHERE rolname = %s", [app])
    role = cursor.fetchone()
    cursor.execute("SELECT pg_get_userbyid(datdba) FROM pg_database WHERE datname = %s", [app])
    database = cursor.fetchone()
    if role == (True,) or database not in (None, (app,)):
        raise Failure(f"{app} is the name of a superuser, or of another role's database")
    if role is None or resets_password:
        verb = "CREATE" if role is None else "ALTER"
        cursor.execute(f"{verb} ROLE {name} LOGIN PASSWORD %s", [verifier])
    if database is None:
        cursor.execute(f"CREATE DATABASE {name} OWNER {name} ALLOW_CONNECTIONS false")
    cursor.execute(f"REVOKE ALL ON DATABASE {name} FROM PUBLIC")
    cursor.execute(f"ALTER DATABASE {name} ALLOW_CONNECTIONS true")
    # The relays encrypt, and some drivers would otherwise insist on TLS.
    address = f"{os.environ['PGHOST']}:{os.environ['PGPORT']}"
    url = f"postgresql://{app}:{password}@{address}/{app}?sslmode=disable"
    try:
        connect(url)
    except OperationalError:
        if role is None or resets_password:
            raise
        print(json.dumps({"url": url, "works": False}))
    else:
        print(json.dumps({"url": url, "works": True}))


def run_psql(app: str, *words: str) -> None:
    """It logs in as the role. After a superuser's SET ROLE, the role's code could switch back."""
    login = {"PGUSER": app, "PGDATABASE": app, "PGPASSWORD": password_of(app)}
    os.execvpe("psql", ["psql", *words], {**os.environ, **login})


def switch_over() -> None:
    name, primary = store.leader()
    standby = json.loads(store.get(f"{store.PATRONI}sync") or "{}").get("sync_standby")
    if not standby:
        raise Failure("no copy can take over: see muster postgres status")
    url = primary["api_url"].replace("/patroni", "/switchover")
    call_patroni("POST", url, {"leader": name, "candidate": standby.split(",")[0]})


def main(command: str, *words: str) -> None:
    if command in ("link", "relink"):
        link(words[0], resets_password=command == "relink")
    elif command == "psql":
        run_psql(*words)
    elif command == "switchover":
        switch_over()
    elif command == "set":
        settings.change(list(words))
    elif command == "show":
        settings.show()
    elif command == "accept-one-copy":
        settings.accept_one_copy()
    elif command == "backup":
        files.back_up(Path(os.environ["MUSTER_BACKUP_DIR"], "pg"))
    else:
        raise Failure(f"this release has no command {command}: run muster postgres update")


if __name__ == "__main__":
    try:
        main(*sys.argv[1:])
    except TRANSIENT_ERRORS as error:
        sys.exit(" ".join(str(error).split()))
