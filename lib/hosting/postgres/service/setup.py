"""Gives the server a service's user, database and extensions, and runs its init scripts."""

from __future__ import annotations

import os
import secrets
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass
from typing import Any

from layout import USER, Failure
from links import catalog, extensions, logins
from loading import temporary
from loading.control import column, quote, session_in
from loading.load import has_objects
from loading.progress import listed
from psycopg2.extensions import encrypt_password, make_dsn
from sessions import TRANSIENT_ERRORS, UNLOGGED, connect

from service import locales, progress
from service.progress import Progress
from service.scripts import Script

NEW_TEMPLATE = "muster.new_template"
OLD_TEMPLATE = "muster.old_template"
DATABASES = """
SELECT datname FROM pg_database WHERE datname NOT IN (current_database(), 'template0', 'template1')
"""
# A script may have passwords, which neither the log nor `muster postgres status` may show.
UNRECORDED = {**UNLOGGED, "pg_stat_statements.track": "none"}
ROLES = "SELECT rolname FROM pg_roles WHERE NOT rolsuper AND rolname !~ '^pg_'"


@dataclass(frozen=True)
class Service:
    """Part of `PostgresService` in lib/cli/commands/postgres/service/model.ts."""

    user: str
    password: str
    database: str
    encoding: str
    locale: str
    extensions: Sequence[str]
    # The image's version.
    major: int | None = None


def initialize(control: Any, service: Service, scripts: Sequence[Script]) -> None:
    """Sets up a server without data. It discards what an unfinished attempt has left."""
    recorded = progress.lock(control)
    if recorded is not None and recorded.phase == "receiving":
        raise Failure("a move of data into it has begun: deploy again with that data, or purge it")
    if recorded is None and column(control, DATABASES):
        raise Failure("it has databases that no deploy has made: drop them, or purge it")
    if recorded is None or recorded.phase != "done":
        extensions.check_available(control, service.extensions)
        progress.write(control, Progress(service.user, service.database, "initializing"))
        _discard(control)
        try:
            _replace_template(control, service)
            # Clients cannot log in until `update` sets the real password.
            _admit(control, service.user, secrets.token_hex(32))
            _create_databases(control, service)
            _run_scripts(control, service, scripts)
        except Failure:
            with suppress(*TRANSIENT_ERRORS):
                _discard(control)
            raise
        progress.write(control, Progress(service.user, service.database, "done"))
    update(control, service)


def receive(control: Any, service: Service) -> None:
    """Prepares for a move of data, which brings the databases and needs only the user."""
    recorded = progress.lock(control)
    if recorded is not None and recorded.phase == "done":
        _check_unused(control, recorded)
    if recorded is not None and recorded.phase != "receiving":
        progress.write(control, recorded._replace(phase="initializing"))
        _discard(control)
    progress.write(control, Progress(service.user, service.database, "receiving"))
    _admit(control, service.user, service.password)


def update(control: Any, service: Service) -> None:
    """Declares the data complete, and adds what is missing. It deletes nothing."""
    recorded = progress.lock(control)
    if recorded is None or recorded.phase == "initializing":
        raise Failure("it does not have the service's data: restore a backup, or purge it")
    if (recorded.user, recorded.database) != (service.user, service.database):
        raise Failure(f"it was set up for {recorded.user} and the database {recorded.database}")
    progress.write(control, recorded._replace(phase="done"))
    # After a move, the user could otherwise drop it, and every recovery needs it.
    control.execute(f"ALTER DATABASE template1 OWNER TO {quote(USER)}")
    extensions.check_available(control, service.extensions)
    _admit(control, service.user, service.password)
    _create_databases(control, service)


def _check_unused(control: Any, recorded: Progress) -> None:
    """Refuses unless the server has only its empty databases, as after an interrupted deploy."""
    own = (recorded.database, "postgres")
    used = [each for each in column(control, DATABASES) if each not in own or has_objects(each)]
    if used:
        server = os.environ["MUSTER_APP"]
        raise Failure(
            f"it already has data in {listed(used)}, which a move would overwrite. First save each"
            f" with muster exec {server} -- pg_dump -Fc NAME > NAME.dump. Then delete them all with"
            f" muster undeploy {server} and muster volume delete {server}/data, and deploy again"
        )


def _discard(control: Any) -> None:
    roles = column(control, ROLES)
    for role in roles:
        temporary.lock_out(control, role)
    for database in column(control, DATABASES):
        drop_database(control, database)
    catalog.forget_dropped(control)
    if names := ", ".join(map(quote, roles)):
        control.execute(f"DROP OWNED BY {names}; DROP ROLE {names}")


def drop_database(control: Any, name: str) -> None:
    # ALTER DATABASE would refuse one whose earlier DROP was interrupted.
    control.execute("UPDATE pg_database SET datistemplate = false WHERE datname = %s", [name])
    control.execute(f"DROP DATABASE {quote(name)} WITH (FORCE)")


def _replace_template(control: Any, service: Service) -> None:
    """Every database inherits the locale and extensions of template1, also those created later."""
    options = locales.options(control, service.encoding, service.locale)
    control.execute(f'CREATE DATABASE "{NEW_TEMPLATE}" TEMPLATE template0 IS_TEMPLATE 1 {options}')
    if service.major is not None and service.major < 15:
        # That was the default, so the scripts for such an image do not grant it.
        with session_in(NEW_TEMPLATE) as cursor:
            cursor.execute("GRANT CREATE ON SCHEMA public TO PUBLIC")
    # This is one transaction, because Patroni's crash recovery needs a template1.
    control.execute(
        f'REVOKE ALL ON DATABASE "{NEW_TEMPLATE}" FROM PUBLIC;'
        f'ALTER DATABASE template1 RENAME TO "{OLD_TEMPLATE}";'
        f'ALTER DATABASE "{NEW_TEMPLATE}" RENAME TO template1'
    )
    drop_database(control, OLD_TEMPLATE)


def _admit(control: Any, user: str, password: str) -> None:
    role = quote(user)
    verb = "ALTER" if logins.exists(control, user) else "CREATE"
    verifier = encrypt_password(password, user, control, "scram-sha-256")
    rights = "LOGIN NOSUPERUSER CREATEDB BYPASSRLS"
    control.execute(f"{verb} ROLE {role} {rights} PASSWORD '{verifier}'")
    # Before version 16, CREATEROLE could grant itself pg_execute_server_program.
    if control.connection.server_version >= 160000:
        control.execute(
            f"ALTER ROLE {role} CREATEROLE;"
            f"ALTER ROLE {role} SET createrole_self_grant = 'set, inherit'"
        )


def _create_databases(control: Any, service: Service) -> None:
    """As in the image, `postgres` always exists, and any role may connect to both."""
    for name in sorted({service.database, "postgres"} - set(column(control, DATABASES))):
        control.execute(f"CREATE DATABASE {quote(name)} OWNER {quote(service.user)}")
    for extension in service.extensions:
        extensions.create("template1", extension)
        extensions.create(service.database, extension)


def _run_scripts(control: Any, service: Service, scripts: Sequence[Script]) -> None:
    role = quote(service.user)

    def log_in(database: str) -> Any:
        # A script may have changed the password.
        password = secrets.token_hex(32)
        _admit(control, service.user, password)
        login = make_dsn(dbname=database, user=service.user, password=password)
        return connect(login, {"statement_timeout": "0"})

    for name, value in UNRECORDED.items():
        control.execute(f"ALTER ROLE {role} SET {name} = '{value}'")
    for script in scripts:
        script.run(service.database, log_in)
    for name in UNRECORDED:
        control.execute(f"ALTER ROLE {role} RESET {name}")
