"""Reads the service that is moved. Its sessions are read-only, and work from PostgreSQL 10 on."""

from __future__ import annotations

import time
from collections.abc import Iterator, Mapping
from contextlib import closing, contextmanager
from dataclasses import dataclass, field
from typing import Any

import psycopg2
from layout import Failure
from loading.control import column
from psycopg2.extensions import make_dsn
from sessions import CONNECT_SECONDS, cause_of, connect, startup_options

from moving.comparison import VALUE_SETTINGS

# Without a limit, another session's lock could keep the clients stopped forever.
LOCK_WAIT_MS = 30_000
READ_ONLY = {
    "default_transaction_isolation": "read committed",
    "default_transaction_read_only": "on",
    "lock_timeout": str(LOCK_WAIT_MS),
    "role": "none",
    "search_path": "pg_catalog",
    "statement_timeout": "0",
}
SETTINGS = {**READ_ONLY, **VALUE_SETTINGS}
# Without this, libpq would offer the source the password of this server's superuser.
NO_PASSWORD_FILE = "/dev/null/pgpass"
END_SECONDS = 60
POLL_SECONDS = 0.05

END_SESSIONS = """
SELECT pg_terminate_backend(pid) FROM pg_stat_activity
WHERE backend_type = 'client backend' AND pid <> pg_backend_pid() AND backend_start < %s
"""
# A write needs a transaction ID. The snapshot shows those that have ended, but not all open ones.
# So they are counted first: one that ends in between then still changes the snapshot.
OPEN_WRITES = """
SELECT 1 FROM pg_stat_activity WHERE backend_xid IS NOT NULL AND backend_type !~ '^autovacuum'
UNION ALL SELECT 1 FROM pg_prepared_xacts
"""
# A change to the schema writes row versions in these tables. Autovacuum writes only statistics.
CATALOG_STAMPS = """
SELECT format('SELECT count(*), sum(xmin::text::int8) FROM %s', oid::regclass) FROM pg_class
WHERE relnamespace = 'pg_catalog'::regnamespace AND relkind = 'r'
    AND relname !~ '^pg_(statistic|statistic_ext_data|largeobject)$' ORDER BY relname
"""


@dataclass(frozen=True)
class Service:
    """The source's address on this member, and its superuser."""

    host: str
    port: int
    user: str
    password: str = field(repr=False)

    @contextmanager
    def session(
        self, database: str = "postgres", settings: Mapping[str, str] = SETTINGS
    ) -> Iterator[Any]:
        address = make_dsn(
            host=self.host,
            port=self.port,
            dbname=database,
            user=self.user,
            password=self.password,
            passfile=NO_PASSWORD_FILE,
        )
        try:
            cursor = connect(address, {**settings, "client_encoding": "UTF8"})
        except psycopg2.OperationalError as error:
            raise Failure(f"the login to the service failed: {cause_of(error)}") from error
        with closing(cursor.connection):
            yield cursor

    def login(self, database: str) -> dict[str, str]:
        """The environment of pg_dump."""
        return {
            "PGHOST": self.host,
            "PGPORT": str(self.port),
            "PGDATABASE": database,
            "PGUSER": self.user,
            "PGPASSWORD": self.password,
            "PGPASSFILE": NO_PASSWORD_FILE,
            "PGOPTIONS": startup_options(SETTINGS),
            "PGCONNECT_TIMEOUT": str(CONNECT_SECONDS),
        }

    def major(self) -> int:
        with self.session() as cursor:
            return int(cursor.connection.server_version) // 10000

    def end_sessions(self) -> None:
        """Ends all clients' sessions. Later ones are spared, since health checks keep coming."""
        deadline = time.monotonic() + END_SECONDS
        with self.session() as cursor:
            now = column(cursor, "SELECT now()")[0]
            while column(cursor, END_SESSIONS, now):
                if time.monotonic() > deadline:
                    raise Failure(f"a session of the service has not ended in {END_SECONDS} s")
                time.sleep(POLL_SECONDS)

    def check_no_open_writes(self) -> None:
        with self.session() as cursor:
            if column(cursor, OPEN_WRITES):
                raise Failure("the service has an open or prepared transaction that has written")

    def write_mark(self) -> str:
        """A value that changes with every transaction that writes, including autovacuum's."""
        self.check_no_open_writes()
        with self.session() as cursor:
            return str(column(cursor, "SELECT txid_current_snapshot()::text")[0])

    def schema_mark(self, database: str) -> list[Any]:
        """A value that changes with a database's schema, and with any role or setting."""
        with self.session(database) as cursor:
            cursor.execute(" UNION ALL ".join(column(cursor, CATALOG_STAMPS)) + " ORDER BY 1, 2")
            return list(cursor)
