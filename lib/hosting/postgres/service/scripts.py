"""Runs a service's init scripts. Their statements go straight to the server, never to psql."""

from __future__ import annotations

import base64
import gzip
import io
import re
import zlib
from collections.abc import Callable
from typing import Any

import psycopg2
from layout import Failure
from loading.control import quote
from loading.progress import ERROR_CHARACTERS, NAME_CHARACTERS
from loading.statements import Piece, split
from psycopg2.errors import InsufficientPrivilege
from psycopg2.extensions import TRANSACTION_STATUS_IDLE

# The most that one script unpacks to, since it is held in memory.
SCRIPT_BYTES = 256 << 20

NAME = rb"""("[^"]+"|'[^']+'|[^\s"'`\\;:=]+)"""
CONNECT = re.compile(rb"\\c(?:onnect)?\s+%b(?:\s+%b)?\s*;?\s*(?:--.*)?" % (NAME, NAME))
RUN_ROWS = re.compile(rb"\\gexec\s*;?\s*")
# These only affect psql itself, or what it prints.
IGNORED_COMMAND = re.compile(
    rb"\\((un)?restrict|q?echo|timing|pset|set\s+(ON_ERROR_STOP|ECHO|QUIET|VERBOSITY))\b[^\\`]*"
)
# The listed extensions exist already, and belong to the superuser.
CREATE_EXTENSION = re.compile(rb"\ACREATE\s+EXTENSION\s+(?!\s|IF\s)", re.IGNORECASE)
EXTENSION_COMMENT = re.compile(rb"COMMENT\s+ON\s+EXTENSION\s", re.IGNORECASE)


class Script:
    """One file. Creating it raises `Failure` if the file is damaged or has other psql commands."""

    def __init__(self, name: str, encoded: str) -> None:
        self._name = name
        # psql also runs a last statement that has no semicolon.
        self._sql = self._unpack(base64.b64decode(encoded)).removeprefix(b"\xef\xbb\xbf") + b"\n;"
        # libpq would end a statement there.
        if b"\0" in self._sql:
            raise Failure(f"{name} contains a zero byte: save it as UTF-8")
        try:
            self._pieces = list(split(self._sql, 0, len(self._sql)))
        except Failure as error:
            raise Failure(f"{name} ends inside a string, a comment, a bracket or a COPY") from error
        for piece in self._pieces:
            known = (CONNECT, RUN_ROWS, IGNORED_COMMAND)
            if piece.kind == "command" and not any(each.fullmatch(piece.text) for each in known):
                command = piece.text.split()[0].decode(errors="replace")[:NAME_CHARACTERS]
                raise Failure(f"{self._place_of(piece)}: this use of {command} is not supported")

    def run(self, database: str, log_in: Callable[[str], Any]) -> None:
        """Starts in `database`. `log_in` returns a cursor of the service's user in a database."""
        cursor = log_in(database)
        try:
            for piece in self._pieces:
                if piece.kind == "statement":
                    self._execute(cursor, piece)
                elif RUN_ROWS.fullmatch(piece.text):
                    for statement in [cell for row in cursor for cell in row if cell]:
                        cursor.execute(str(statement))
                elif target := CONNECT.fullmatch(piece.text):
                    cursor = self._reconnect(cursor, target, log_in)
            self._close(cursor)
        except psycopg2.Error as error:
            raise Failure(f"{self._place_of(piece)}: {_reason(error)}") from error
        finally:
            cursor.connection.close()

    def _unpack(self, packed: bytes) -> bytes:
        if not self._name.endswith(".gz"):
            return packed
        try:
            sql = gzip.GzipFile(fileobj=io.BytesIO(packed)).read(SCRIPT_BYTES + 1)
        except (OSError, EOFError, zlib.error) as error:
            raise Failure(f"{self._name} cannot be unpacked: {error}") from error
        if len(sql) > SCRIPT_BYTES:
            advice = "load it with muster postgres import"
            raise Failure(f"{self._name} has more than {SCRIPT_BYTES >> 20} MiB: {advice}")
        return sql

    def _execute(self, cursor: Any, piece: Piece) -> None:
        if piece.rows is not None:
            rows = self._sql[piece.rows.start : piece.rows.stop]
            cursor.copy_expert(piece.text, io.BytesIO(rows))
        elif not EXTENSION_COMMENT.match(piece.text):
            cursor.execute(CREATE_EXTENSION.sub(b"CREATE EXTENSION IF NOT EXISTS ", piece.text))

    def _reconnect(self, cursor: Any, target: re.Match[bytes], log_in: Callable[[str], Any]) -> Any:
        """Follows `\\connect DATABASE [ROLE]`, where "-" stands for the current one."""
        database, role = (each.strip(b"\"'").decode() for each in target.groups(b"-"))
        current = cursor.connection.info.dbname
        self._close(cursor)
        cursor = log_in(current if database == "-" else database)
        if role != "-":
            cursor.execute(f"SET ROLE {quote(role)}")
        return cursor

    def _close(self, cursor: Any) -> None:
        if cursor.connection.get_transaction_status() != TRANSACTION_STATUS_IDLE:
            raise Failure(f"{self._name} leaves a transaction open: add COMMIT")
        cursor.connection.close()

    def _place_of(self, piece: Piece) -> str:
        line = 1 + self._sql.count(b"\n", 0, piece.start)
        return f"{self._name}, line {line}"


def _reason(error: psycopg2.Error) -> str:
    """The server's message, without the statement's text, which may have a password."""
    message = " ".join((error.diag.message_primary or str(error)).split())
    message = re.sub(r"""(at or near) "'.*""", r"\1 a string", message)[:ERROR_CHARACTERS]
    if not isinstance(error, InsufficientPrivilege):
        return message
    if "extension" in message:
        return f"{message}. List it under extensions in x-muster"
    return f"{message}. The user is no superuser, and creates roles only on PostgreSQL 16 or later"
