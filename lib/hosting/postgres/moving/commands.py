"""The server side of `lib/hosting/projects/master/move_script.ts`: a move and its trial.

The request comes on stdin, since it has the source's password.
"""

from __future__ import annotations

import json
import signal
import sys
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass
from typing import Any

import psycopg2
from layout import Failure, data_major
from links import catalog
from loading.control import column, quote
from loading.exchange import commit
from loading.plan import check_disks
from loading.progress import Progress, emit
from loading.temporary import PREFIX, discard, temporary_role

from moving import comparison, databases, roles, target
from moving.databases import Copy, reader_role, session_of
from moving.source import Service

# How often the source is read while transactions keep ending there, which autovacuum's also do.
COMPARISONS = 5
SIZE = "SELECT sum(pg_database_size(oid))::int8 FROM pg_database"


def main(command: str) -> None:
    # The node sends SIGTERM when the command ends. As an exception, it runs the cleanup.
    signal.signal(signal.SIGTERM, lambda number, _: sys.exit(128 + number))
    request = json.loads(sys.stdin.readline())
    service = Service(**request["source"])
    move = Move(target.open_exclusively(), service, request["extensions"], request["copies"])
    if command == "try":
        move.rehearse()
    elif command == "move":
        move.run(request["fence"])
    else:
        raise Failure(f"this release has no command {command}: run muster postgres update")


@dataclass(frozen=True)
class Move:
    control: Any
    service: Service
    # The extensions that an admin has approved.
    extensions: list[str]
    # The name of each replica's member, by the replica's id.
    replicas: dict[str, str]

    def rehearse(self) -> None:
        """Loads and compares the schemas. It leaves only roles that cannot log in."""
        source_roles, rows = self._read_and_check()
        target.check_unused(self.control)
        self._check_disks()
        roles.create(self.control, source_roles)
        progress = Progress(self.replicas)
        for name, row in rows.items():
            with self._copy(source_roles, name, row) as copy:
                self._load(copy, progress, "--schema-only")
                with self.service.session(name) as cursor:
                    schema = comparison.read_schema(cursor)
                with session_of(copy.role, copy.role.name) as cursor:
                    comparison.check_equal(name, schema, comparison.read_schema(cursor))
                if any(each.startswith("relation ") for each in schema):
                    copy.check_initdb_settings()
        emit(done={})

    def run(self, fence: int) -> None:
        """Replaces this server's databases and roles with the source's."""
        control = self.control
        target.pass_fence(control, fence)
        target.check_unused(control)
        self.service.end_sessions()
        # A client may have left a prepared transaction when it stopped.
        self.service.check_no_open_writes()
        source_roles, rows = self._read_and_check()
        schema_marks = {name: self.service.schema_mark(name) for name in rows}
        target.empty(control, source_roles.user)
        self._check_disks()
        roles.create(control, source_roles)
        roles.add_memberships(control, source_roles)
        progress = Progress(self.replicas)
        with ExitStack() as stack:
            copies = [stack.enter_context(self._copy(source_roles, *each)) for each in rows.items()]
            for copy in copies:
                emit(step=f"Moving the database {copy.name}")
                self._load(copy, progress)
            emit(step="Comparing all rows")
            loaded = {copy.name: self._read_copy(copy) for copy in copies}
            mark = self._compare_with_source(loaded, schema_marks)
            self._publish(source_roles, copies, loaded)
        self._compare_catalogs()
        if self.service.write_mark() != mark:
            self._compare_with_source(loaded, schema_marks)
        counts = [count for each in loaded.values() for count in comparison.row_counts(each)]
        emit(done={"databases": len(rows), "tables": len(counts), "rows": sum(counts)})

    def _read_and_check(self) -> tuple[roles.Roles, dict[str, dict[str, Any]]]:
        major = self.service.major()
        if major > int(data_major()):
            raise Failure(f"the service has PostgreSQL {major}, and the server only {data_major()}")
        with self.service.session() as cursor:
            source_roles = roles.read(cursor, self.service.user)
            rows = databases.read(cursor)
        roles.check(self.control, source_roles)
        for name in rows:
            catalog.check_name(name)
            if name.startswith(PREFIX) or name == self.control.connection.info.dbname:
                raise Failure(f"the server needs the database name {name} for itself")
        return source_roles, rows

    def _check_disks(self) -> None:
        """The databases of an earlier attempt count as free space, since a move drops them."""
        with self.service.session() as cursor:
            growth = int(column(cursor, SIZE)[0]) - column(self.control, SIZE)[0]
        check_disks(self.control, self.replicas, max(0, growth))

    @contextmanager
    def _copy(self, source_roles: roles.Roles, name: str, row: dict[str, Any]) -> Iterator[Copy]:
        control = self.control
        with temporary_role(control) as creators, reader_role(control, source_roles.names) as role:
            members = ", ".join(map(quote, source_roles.names))
            control.execute(f"GRANT {quote(creators.name)} TO {members}")
            yield Copy(control, self.service, source_roles, name, row, role, creators.name)

    def _load(self, copy: Copy, progress: Progress, *dump_flags: str) -> None:
        try:
            copy.load(progress, self.extensions, *dump_flags)
        except (Failure, psycopg2.Error) as error:
            raise Failure(f"in the database {copy.name}: {error}") from error

    def _read_copy(self, copy: Copy) -> comparison.Contents:
        with session_of(copy.role, copy.role.name) as cursor:
            return comparison.read_all(cursor, self.service.major())

    def _compare_with_source(
        self, loaded: dict[str, comparison.Contents], schema_marks: dict[str, list[Any]]
    ) -> str:
        """Reads the source while nothing writes to it, and returns its `write_mark`."""
        major = self.service.major()
        for _ in range(COMPARISONS):
            mark = self.service.write_mark()
            for name, contents in loaded.items():
                if self.service.schema_mark(name) != schema_marks[name]:
                    raise Failure(f"a role or the schema of {name} has changed during the move")
                with self.service.session(name) as cursor:
                    comparison.check_equal(name, comparison.read_all(cursor, major), contents)
            if self.service.write_mark() == mark:
                return mark
        raise Failure("something keeps writing to the service")

    def _publish(
        self, source_roles: roles.Roles, copies: list[Copy], loaded: dict[str, comparison.Contents]
    ) -> None:
        """One commit names all databases. It waits until the standby has everything before it."""
        control = self.control
        control.execute("BEGIN")
        try:
            if "template1" in loaded:
                control.execute(target.RETIRE_TEMPLATE)
            for copy in copies:
                target.record(control, copy.publish(), self.service.major(), loaded[copy.name])
            roles.enable(control, source_roles)
        except BaseException:
            with suppress(psycopg2.Error):
                control.execute("ROLLBACK")
            raise
        commit(control)
        discard(control, target.OLD_TEMPLATE)

    def _compare_catalogs(self) -> None:
        """Compares the roles, and the databases' properties."""
        with self.service.session() as source:
            role_names = roles.read(source, self.service.user).names
            database_names = databases.read(source).keys()
            described = [
                roles.describe(roles.read(cursor, self.service.user), role_names)
                | databases.describe(databases.read(cursor), database_names)
                for cursor in (source, self.control)
            ]
        comparison.check_equal("the roles and databases", *described)
