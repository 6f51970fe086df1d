"""Two-phase commit on a connection of the application's DB-API driver."""

from __future__ import annotations

import inspect
import re
from contextlib import closing, suppress
from typing import Any, Callable

_MARK = "insert into muster_branches (gid) values (GID)"
# COMMIT evaluates this cursor and fails, so a handler cannot commit its part alone.
_GUARD = (
    "declare muster_branch cursor with hold for select current_setting('a handler must not commit')"
)


class SqlBranch:
    """One connection in a transaction."""

    def __init__(self, gid: str, connection: Any, release: Callable[[Any], object] | None) -> None:
        if not re.fullmatch("[0-9a-z_-]{1,64}", gid):
            raise ValueError("Invalid branch id")
        self.gid, self.connection = gid, connection
        self._release = release
        self._is_prepared = False

    def begin(self) -> None:
        raise NotImplementedError

    def prepare(self) -> None:
        raise NotImplementedError

    def _finish(self, verb: str) -> None:
        raise NotImplementedError

    def end(self, op: str) -> None:
        """Never fails: a node checks the database, and finishes what a closed connection left."""
        is_clean = False
        if op != "release":
            with suppress(Exception):
                self._finish("commit" if op == "commit" and self._is_prepared else "rollback")
                is_clean = True
        if not is_clean or not self._release:
            with suppress(Exception):
                self.connection.close()
        if self._release:
            with suppress(Exception):
                self._release(self.connection)

    def _run(self, *statements: str) -> None:
        with closing(self.connection.cursor()) as cursor:
            for statement in statements:
                cursor.execute(statement.replace("GID", f"'{self.gid}'"))


class _PostgresBranch(SqlBranch):
    def begin(self) -> None:
        # The driver sends BEGIN, and would again after a handler's rollback.
        self._autocommit = self.connection.autocommit
        self.connection.autocommit = False
        self._run(f"{_GUARD}; {_MARK}")

    def prepare(self) -> None:
        self._run("close muster_branch; prepare transaction GID")
        self._is_prepared = True

    def _finish(self, verb: str) -> None:
        self.connection.rollback()  # After PREPARE, this only resets the driver's own state.
        if self._is_prepared:
            self.connection.autocommit = True
            self._run(f"{verb} prepared GID")
        self.connection.autocommit = self._autocommit


class _MysqlBranch(SqlBranch):
    def begin(self) -> None:
        self._run("do get_lock(GID, 0)", "xa start GID", _MARK)

    def prepare(self) -> None:
        self._run("xa end GID", "xa prepare GID")
        self._is_prepared = True

    def _finish(self, verb: str) -> None:
        if not self._is_prepared:
            self._run("xa end GID")
        self._run(f"xa {verb} GID", "do release_lock(GID)")


def branch_class(connection: Any) -> type[SqlBranch]:
    """Rejects pools and their proxies, whose `close` leaves the connection open."""
    drivers = {base.__module__.partition(".")[0] for base in type(connection).__mro__}
    if hasattr(connection, "commit") and not inspect.iscoroutinefunction(connection.commit):
        if drivers & {"psycopg", "psycopg2"}:
            return _PostgresBranch
        if drivers & {"pymysql", "MySQLdb"}:
            return _MysqlBranch
    raise TypeError(
        "enlist needs a blocking connection of psycopg, psycopg2, PyMySQL or mysqlclient, "
        f"not {type(connection).__name__}"
    )
