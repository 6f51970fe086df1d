"""Lists and loads a dump in plain SQL. Its statements go straight to the server, never to psql.

pg_dump writes a comment before each entry, so the entries are selected as in any other format.
"""

from __future__ import annotations

import mmap
import re
from collections.abc import Callable, Collection, Iterator, Mapping
from concurrent.futures import ThreadPoolExecutor, wait
from typing import Any

import psycopg2
from layout import Failure
from psycopg2 import errors
from psycopg2.extensions import TRANSACTION_STATUS_IDLE

from loading import contents
from loading.contents import Entry
from loading.control import column
from loading.dump import explanation_of
from loading.progress import ERROR_CHARACTERS, NAME_CHARACTERS, POLL_SECONDS, Progress, warn_of
from loading.sources import CHUNK_BYTES, SQL_HEADER, Source
from loading.statements import TRUNCATED, Piece, split

TRAILER = b"-- PostgreSQL database dump complete"
TITLE = re.compile(rb"-- (?:Data for |Statistics for )?Name: (.*); Type: (.*); Schema: (.*?); Own")
# These guard psql against the dump, or reconnect it after the CREATE DATABASE of --create.
GUARD_COMMAND = re.compile(rb"\\(un)?restrict\b")
CONNECT_COMMAND = re.compile(rb"\\(connect|encoding) ")

# What pg_restore skips with `dump.SKIPPED`, and settings that not every server version has.
SKIPPED = re.compile(
    rb"(GRANT|REVOKE|ALTER DEFAULT PRIVILEGES|SECURITY LABEL|(RE)?SET SESSION AUTHORIZATION)\b"
    rb'|ALTER .* OWNER TO (\w+|"([^"]|"")+");\Z'
    rb"|SET (default_tablespace|default_with_oids|\w+_timeout) ",
    re.DOTALL,
)
# What --clean writes before the first entry: the new database has nothing to drop. In the
# transaction of pg_restore --single-transaction, no entry could be omitted after an error.
PREAMBLE = re.compile(
    rb"DROP |ALTER .* DROP |CREATE OR REPLACE VIEW |SELECT pg_catalog\.lo_unlink"
    rb"|UPDATE pg_catalog\.pg_database |BEGIN;",
    re.DOTALL,
)
# These follow an entry's statements, but are meant for the later entries.
SESSION = re.compile(rb"SET |SELECT pg_catalog\.set_config")
# pg_restore skips the first without --create. ANALYZE replaces the second.
IGNORED_KINDS = ("COMMENT - DATABASE", "STATISTICS DATA")
# What pg_dump writes for the entries that are never loaded, by the start of their titles.
OWN_STATEMENTS = {
    "COMMENT": r"COMMENT ON (DATABASE|EXTENSION) ",
    "DATABASE": r"(CREATE|ALTER|ALTER ROLE .* IN) DATABASE ",
    "EXTENSION": contents.CREATE_EXTENSION.pattern,
    "STATISTICS DATA": r"SELECT \* FROM pg_catalog\.pg_(restore|clear)_\w+_stats\(",
    **{kind: f"(CREATE|ALTER) {kind} " for kind in contents.OMITTED_KINDS},
}
UNDEFINED = (errors.UndefinedTable, errors.UndefinedObject, errors.UndefinedFunction)


class PlainDump:
    def __init__(self, source: Source, progress: Progress) -> None:
        self._progress = progress
        self._sql = mmap.mmap(source.descriptors[0], 0, prot=mmap.PROT_READ)
        # Entry 0 is what precedes the first title.
        self.entries = [Entry(0, "")]
        # The offset of each entry by its number, and the end of the last.
        self._offsets = [0]
        self._read_entries()
        extensions = [each for each in self.entries if each.is_a("EXTENSION")]
        # The schema of each extension, by its name.
        self.extensions = contents.parse_extensions(self.script(extensions))

    def script(self, entries: Collection[Entry]) -> str:
        """The SQL of some entries."""
        pieces = (piece for each in entries for piece in self._statements(each))
        return b"\n".join(piece.text for piece in pieces).decode(errors="replace")

    def load(
        self, entries: Collection[Entry], login: Mapping[str, str], measure: Callable[[], int]
    ) -> None:
        """Loads some entries. They run in a thread, so that a signal or a full disk stops them."""
        names = ("host", "port", "user", "password", "options", "connect_timeout")
        parameters = {name: login[f"PG{name.upper()}"] for name in names}
        connection = psycopg2.connect(dbname=login["PGDATABASE"], **parameters)
        connection.autocommit = True
        # After a failure here, the cleanup of the temporary role ends the thread's session.
        executor = ThreadPoolExecutor()
        loading = executor.submit(self._load, connection.cursor(), entries)
        executor.shutdown(wait=False)
        while not wait([loading], POLL_SECONDS).done:
            self._progress.report(measure())
        warn_of("not loaded", contents.names_of(loading.result()))
        if connection.get_transaction_status() != TRANSACTION_STATUS_IDLE:
            raise Failure("the dump leaves a transaction open")
        connection.close()

    def _read_entries(self) -> None:
        """Also refuses a dump that is incomplete, or has commands that pg_dump does not write."""
        unfinished = 0
        is_complete = False
        command: Piece | None = None
        for piece in split(self._sql, 0, len(self._sql)):
            if piece.kind == "command" and not self._may_skip(piece):
                command = command or piece
            elif piece.text == SQL_HEADER:
                unfinished += 1
            elif piece.text == TRAILER:
                unfinished -= 1
                is_complete = unfinished == 0
                self._add_entry(piece, "")
            elif title := TITLE.match(piece.text):
                is_complete = False
                self._add_entry(piece, title.expand(rb"\2 \3 \1").decode(errors="replace"))
        self._offsets.append(len(self._sql))
        if not is_complete or unfinished:
            raise Failure(f'{TRUNCATED}: it lacks the line "{TRAILER.decode()}"')
        if command:
            name = command.text.split()[0].decode(errors="replace")[:NAME_CHARACTERS]
            raise Failure(f"psql's commands are not run: remove {name} {self._place_of(command)}")
        # libpq would end a statement there.
        if self._sql.find(b"\0", 0) >= 0:
            raise Failure(f"{TRUNCATED}: it contains a zero byte")
        if sum(each.title.startswith("DATABASE - ") for each in self.entries) > 1:
            raise Failure("the file has several databases: dump and import each separately")

    def _add_entry(self, piece: Piece, title: str) -> None:
        self.entries.append(Entry(len(self.entries), title))
        self._offsets.append(piece.start)

    def _may_skip(self, command: Piece) -> bool:
        is_reconnect = self.entries[-1].is_a("DATABASE") and CONNECT_COMMAND.match(command.text)
        return bool(is_reconnect or GUARD_COMMAND.match(command.text))

    def _statements(self, entry: Entry) -> Iterator[Piece]:
        pieces = split(self._sql, self._offsets[entry.number], self._offsets[entry.number + 1])
        for piece in pieces:
            is_preamble = entry.number == 0 and PREAMBLE.match(piece.text)
            if piece.kind == "statement" and not is_preamble and not SKIPPED.match(piece.text):
                yield piece

    def _load(self, cursor: Any, entries: Collection[Entry]) -> list[Entry]:
        """Returns the entries that it has omitted, since they depend on others that are."""
        wanted = {each.number for each in entries}
        created = column(cursor, "SELECT 'EXTENSION - ' || extname FROM pg_extension")
        omitted = [
            each
            for each in self.entries
            if each.number not in wanted
            and each.title not in created
            and not each.is_a("COMMENT", "DATABASE")
        ]
        dependents = []
        # Forced row security applies even to the owner, and would fail a materialized view.
        for entry in sorted(self.entries, key=lambda each: each.is_a("ROW SECURITY")):
            is_wanted = entry.number in wanted and not entry.is_a(*IGNORED_KINDS)
            # A large object stays open only within a transaction.
            if entry.is_a("BLOBS"):
                cursor.execute("BEGIN")
            for position, piece in enumerate(self._statements(entry)):
                if not is_wanted and not SESSION.match(piece.text):
                    self._check_own(entry, piece)
                    continue
                try:
                    self._execute(cursor, piece)
                except psycopg2.Error as error:
                    # The schemas of extensions have been created with them.
                    if entry.is_a("SCHEMA") and isinstance(error, errors.DuplicateSchema):
                        continue
                    if position > 0 or not _depends_on(entry, error, omitted):
                        raise self._failure(piece, error) from error
                    is_wanted = False
                    omitted.append(entry)
                    dependents.append(entry)
            if entry.is_a("BLOBS"):
                cursor.execute("COMMIT")
        return dependents

    def _check_own(self, entry: Entry, piece: Piece) -> None:
        """Refuses to skip a statement that somebody has added to an omitted entry."""
        text = piece.text.decode(errors="replace")
        own = next((each for kind, each in OWN_STATEMENTS.items() if entry.is_a(kind)), None)
        # After an entry's first statement, pg_dump only alters its object.
        words = re.findall(r"\w+", entry.title.rpartition(" ")[2])
        is_change = text.startswith("ALTER ") and set(words) <= set(re.findall(r"\w+", text))
        if not (re.match(own, text) if own else is_change):
            raise Failure(
                f"the statement {self._place_of(piece)} is within an entry that is not loaded"
                f" ({entry.title[:NAME_CHARACTERS]}): move it after the dump's last line"
            )

    def _execute(self, cursor: Any, piece: Piece) -> None:
        if piece.rows is None:
            cursor.execute(piece.text)
        else:
            cursor.copy_expert(piece.text, _Rows(self._sql, piece.rows), CHUNK_BYTES)

    def _failure(self, piece: Piece, error: psycopg2.Error) -> Failure:
        text = " ".join(str(error).removeprefix("ERROR:").split())[:ERROR_CHARACTERS]
        explanation = explanation_of(text) or "a statement failed"
        return Failure(f"{explanation} {self._place_of(piece)} ({text})")

    def _place_of(self, piece: Piece) -> str:
        starts = range(0, piece.start, CHUNK_BYTES)
        chunks = (self._sql[at : min(at + CHUNK_BYTES, piece.start)] for at in starts)
        line = 1 + sum(each.count(b"\n") for each in chunks)
        return f"at line {line}"


class _Rows:
    """The data of a COPY, as a file."""

    def __init__(self, sql: mmap.mmap, offsets: range) -> None:
        self._sql = sql
        self._left = offsets

    def read(self, size: int) -> bytes:
        chunk = self._left[:size]
        self._left = self._left[size:]
        return self._sql[chunk.start : chunk.stop]


def _depends_on(entry: Entry, error: psycopg2.Error, omitted: Collection[Entry]) -> bool:
    """Plain SQL lists no dependencies, but an error names the object that is missing."""
    if not entry.is_a(*contents.DEPENDENT_KINDS) or not isinstance(error, UNDEFINED):
        return False
    # An extension's objects start with its name, such as pg_stat_statements_info.
    names = (re.escape(each.title.rpartition(" ")[2]) for each in omitted)
    return any(re.search(rf'[". ]{name}["(_]', error.diag.message_primary) for name in names)
