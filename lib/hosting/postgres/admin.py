"""The server side of the `muster postgres` commands, and of a database's backup.

It runs as `admin.py COMMAND ...` on a member that has a copy (replica) of the database. To link an
application is to give it a role and a database, both with its name.
"""

from __future__ import annotations

import base64
import hashlib
import hmac
import importlib
import json
import os
import re
import sys
from pathlib import Path
from typing import Any

import files
import roles
import settings
import slots
from layout import Failure
from psycopg2 import OperationalError
from psycopg2.extensions import encrypt_password, quote_ident
from sessions import TRANSIENT_ERRORS, cause_of, connect
from setting_rollout import Rollout


def password_of(app: str) -> str:
    """Derives an application's password from a secret key.

    Unlike a random password, it comes out the same if the application is linked again after the
    database was restored from an older backup.
    """
    return hmac.new(os.environ["POSTGRES_LINK_KEY"].encode(), app.encode(), "sha256").hexdigest()


def link(app: str, resets_password: bool) -> None:
    """Creates an application's role and database if needed. Prints its URL and status as JSON."""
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
        cursor.execute(f"{verb} ROLE {name} LOGIN PASSWORD %s VALID UNTIL 'infinity'", [verifier])
    if database is None:
        cursor.execute(f"CREATE DATABASE {name} OWNER {name} ALLOW_CONNECTIONS false")
    cursor.execute(f"REVOKE ALL ON DATABASE {name} FROM PUBLIC")
    cursor.execute(f"ALTER DATABASE {name} ALLOW_CONNECTIONS true")
    # Muster's proxies already encrypt the traffic between members, so the server has no TLS. Some
    # drivers insist on it unless the URL disables it.
    address = f"{os.environ['PGHOST']}:{os.environ['PGPORT']}"
    url = f"postgresql://{app}:{password}@{address}/{app}?sslmode=disable"
    result = {"url": url, "works": _may_log_in(cursor, app, password)}
    cursor.connection.close()
    try:
        connect(url, settings={})
    except OperationalError as error:
        result["refusal"] = cause_of(error)
    print(json.dumps(result))


def _may_log_in(cursor: Any, app: str, password: str) -> bool:
    """Whether the role is enabled and has this password, by its SCRAM verifier (RFC 5802).

    A trial login would not tell, since it also fails when the server has no free connection.
    """
    cursor.execute(
        "SELECT rolpassword, rolcanlogin AND coalesce(rolvaliduntil > now(), true)"
        " FROM pg_authid WHERE rolname = %s",
        [app],
    )
    verifier, is_enabled = cursor.fetchone()
    parts = re.fullmatch(r"SCRAM-SHA-256\$(\d+):(.+)\$.+:(.+)", verifier or "")
    if parts is None or not is_enabled:
        return False
    rounds, salt, server_key = parts.groups()
    salted = hashlib.pbkdf2_hmac("sha256", password.encode(), base64.b64decode(salt), int(rounds))
    return hmac.digest(salted, b"Server Key", "sha256") == base64.b64decode(server_key)


def run_psql(app: str, *words: str) -> None:
    """Replaces this process with psql, logged in as an application's role.

    SET ROLE in a superuser's session would be unsafe: the application's functions and triggers
    could switch back to the superuser.
    """
    login = {"PGUSER": app, "PGDATABASE": app, "PGPASSWORD": password_of(app)}
    os.execvpe("psql", ["psql", *words], {**os.environ, **login})


def main(command: str, *words: str) -> None:
    if command in ("link", "relink"):
        link(words[0], resets_password=command == "relink")
    elif command == "psql":
        run_psql(*words)
    elif command == "switchover":
        roles.switch_over()
    elif command == "set":
        settings.change(list(words))
    elif command == "show":
        settings.show()
    elif command == "accept-one-copy":
        roles.accept_one_copy()
    elif command == "keep-slot":
        slots.keep(words[0])
    elif command == "release-slot":
        slots.release(words[0])
        Rollout().await_reload()
    elif command == "backup":
        files.back_up(Path(os.environ["MUSTER_BACKUP_DIR"], "pg"))
    elif command in ("archive", "links", "loading", "usage"):
        importlib.import_module(f"{command}.commands").main(*words)
    else:
        raise Failure(f"this release has no command {command}: run muster postgres update")


if __name__ == "__main__":
    try:
        main(*sys.argv[1:])
    except TRANSIENT_ERRORS as error:
        sys.exit(" ".join(str(error).split()))
