"""Fills the new database from a dump and analyzes it, all as the temporary role."""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass

from layout import data_major

from loading import contents, search_path
from loading.contents import Entry
from loading.dump import Dump, RestoreFailure
from loading.plain import PlainDump
from loading.progress import ProgramFailure, Progress, emit, warn_of

STRICT = "--exit-on-error"
# What precedes the language in pg_dump's SQL.
SIGNATURE = re.compile(r"^CREATE FUNCTION .*?(?=\n    LANGUAGE )", re.MULTILINE | re.DOTALL)

DROP_CHECKS = """
DO $$DECLARE c pg_constraint; BEGIN
    FOR c IN SELECT k.* FROM pg_constraint k JOIN pg_class t ON t.oid = conrelid
        WHERE contype = 'c' AND coninhcount = 0 AND pg_get_userbyid(relowner) = current_user
    LOOP
        EXECUTE format('ALTER TABLE %s DROP CONSTRAINT %I', c.conrelid::regclass, c.conname);
        COMMIT;
    END LOOP;
END$$
"""


@dataclass
class Loader:
    dump: Dump | PlainDump
    progress: Progress
    login: Mapping[str, str]
    # Returns the size of the database.
    measure: Callable[[], int]
    jobs: int
    # Whether to omit objects that cannot be created, so that the operator still gets the rows.
    may_omit: bool
    has_omitted: bool = False

    def load(self, entries: Sequence[Entry], drops_checks: bool) -> None:
        if isinstance(self.dump, PlainDump):
            self.dump.load(entries, self.login, self.measure)
            return
        entries = self._load_definitions(entries)
        if drops_checks:
            self._execute(DROP_CHECKS)
        # An extension's foreign keys exist already, so its tables must be filled in order.
        if ordered := contents.extension_rows(entries):
            self._restore(ordered, STRICT)
        # Forced row security applies even to the owner, and would fail a materialized view.
        security = [each for each in entries if each.is_a("ROW SECURITY")]
        separate = {each.number for each in ordered + security}
        rest = [each for each in entries if each.number not in separate]
        jobs = f"--jobs={self.jobs}"
        if self.may_omit:
            self._restore(rest, jobs, STRICT, "--section=data")
            self._restore_what_works(rest, jobs, "--section=post-data")
        else:
            self._restore(rest, jobs, STRICT, "--section=data", "--section=post-data")
        if security:
            self._restore(security, STRICT)

    def finish(self) -> None:
        """Analyzes the database while its functions have a search path, and then removes that."""
        self._execute_or_warn("ANALYZE", "queries may be slow, since ANALYZE failed")
        self._execute(search_path.RESET)
        if int(data_major()) >= 17:
            warning = "PostgreSQL cannot maintain an index until its function has SET search_path"
            self._execute_or_warn(search_path.ANALYZE_INDEXED, warning)

    def _load_definitions(self, entries: Sequence[Entry]) -> list[Entry]:
        """Creates what precedes the rows, and returns the entries that it has not omitted.

        One job loads them in order, so after an error the next run can continue from there.
        """
        omitted: dict[int, Entry] = {}
        stubs = []
        pending = [each for each in entries if not each.is_a("ENCODING")]
        # pg_restore puts a comment in the section of the entry before it, so it cannot be first.
        leading = [each for each in entries if each.is_a("ENCODING")]
        while failed := self._load_until_refused(leading + pending):
            pending = pending[pending.index(failed) + 1 :]
            dependents = contents.dependents_of(failed, pending)
            if failed.is_a("FUNCTION") and any(each.is_a("TABLE DATA") for each in dependents):
                self._create_stub(failed)
                stubs.append(failed)
            elif not failed.is_a("SCHEMA"):
                omitted.update((each.number, each) for each in [failed, *dependents])
                pending = [each for each in pending if each.number not in omitted]
        warn_of("not loaded, since that needs a superuser", contents.names_of(omitted.values()))
        warn_of("these need a superuser, and now only return NULL", contents.names_of(stubs))
        self.has_omitted = bool(omitted or stubs)
        return [each for each in entries if each.number not in omitted]

    def _load_until_refused(self, entries: Sequence[Entry]) -> Entry | None:
        """Returns the entry at which it has stopped. Raises unless the load can do without it."""
        try:
            self._restore(entries, STRICT, "--section=pre-data", "--verbose")
        except RestoreFailure as error:
            failed = next((each for each in entries if each.number == error.entry_number), None)
            # The schemas of extensions have been created with them.
            if failed and failed.is_a("SCHEMA") and "already exists" in str(error):
                return failed
            if failed and self.may_omit and error.needs_rights:
                return failed
            raise
        return None

    def _create_stub(self, function: Entry) -> None:
        """Replaces a function that a table's default, check or generated column calls."""
        signature = SIGNATURE.findall(self.dump.script([function]))[0]
        self._execute(f"{signature} LANGUAGE plpgsql IMMUTABLE AS 'BEGIN RETURN NULL; END'")

    def _restore_what_works(self, entries: Sequence[Entry], *flags: str) -> None:
        try:
            self._restore(entries, *flags)
        except RestoreFailure as error:
            if not error.has_finished:
                raise
            self.has_omitted = True
            emit(warning=f"some indexes, constraints, policies or views are not loaded: {error}")

    def _restore(self, entries: Sequence[Entry], *flags: str) -> None:
        assert isinstance(self.dump, Dump)
        self.dump.restore(entries, flags, self.login, self.measure)

    def _execute(self, statement: str) -> None:
        self.progress.run(["psql", "-X", "-c", statement], self.login, self.measure)

    def _execute_or_warn(self, statement: str, warning: str) -> None:
        try:
            self._execute(statement)
        except ProgramFailure as error:
            emit(warning=f"{warning}: {error}")
