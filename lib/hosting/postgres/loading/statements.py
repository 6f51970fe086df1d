"""Splits SQL as psql does, into statements, their COPY data, comments and psql's commands.

A wrong split cannot run one of psql's commands, since only the server ever gets the text.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from mmap import mmap
from typing import Literal, NamedTuple

from layout import Failure

TRUNCATED = "the dump is truncated or damaged"

START = re.compile(rb"[^\s;]")
LINE = re.compile(rb"[^\r\n]*")
# A word or "$" within an identifier starts nothing.
TOKEN = re.compile(
    rb"""[;()'"\\]|--|/\*|(?<![\w$\x80-\xff])(?:e'|\$(?:[a-z_\x80-\xff][\w\x80-\xff]*)?\$"""
    rb"|(?<!\.)(?:begin\s+atomic|case|end)(?![\w$\x80-\xff]))",
    re.IGNORECASE,
)
# What can end each kind of token. A doubled quote reads as two tokens, except after "E".
ESCAPE_STRING = re.compile(rb"\\.|''|(')", re.DOTALL)
COMMENT_MARK = re.compile(rb"/\*|\*/")
COPY = re.compile(rb"COPY\s.*\sFROM\s+stdin(\s.*|\(.*)?;", re.IGNORECASE | re.DOTALL)
COPY_END = re.compile(rb"\n\\\.\r?\n")


class Piece(NamedTuple):
    kind: Literal["statement", "comment", "command"]
    # The offset of `text`.
    start: int
    text: bytes
    # The offsets of the rows of a COPY.
    rows: range | None = None


def split(sql: bytes | mmap, start: int, stop: int) -> Iterator[Piece]:
    """Yields the pieces that start between two offsets. Raises `Failure` if one has no end."""
    while first := START.search(sql, start, stop):
        at = first.start()
        if sql[at : at + 2] == b"/*":
            start = _end_of_token(sql, b"/*", at + 2)
        elif sql[at : at + 2] == b"--" or first[0] == b"\\":
            start = _find(LINE, sql, at).end()
            yield Piece("comment" if first[0] == b"-" else "command", at, sql[at:start])
        else:
            start = _end_of_statement(sql, at)
            text = sql[at:start]
            rows = None
            if COPY.fullmatch(text):
                line_end = _end_of(b"\n", sql, start)
                mark = _find(COPY_END, sql, line_end - 1)
                rows = range(line_end, mark.start() + 1)
                start = mark.end()
            yield Piece("statement", at, text, rows)


def _end_of_statement(sql: bytes | mmap, at: int) -> int:
    """A semicolon ends no statement in a rule's parentheses, or in a function's BEGIN ATOMIC.

    One of psql's commands ends it anywhere.
    """
    parentheses = 0
    blocks = 0
    while True:
        found = _find(TOKEN, sql, at)
        token = found[0].lower()
        at = found.end()
        if token == b"\\":
            return found.start()
        if token == b";":
            if parentheses <= 0 and blocks == 0:
                return at
        elif token in (b"(", b")"):
            parentheses += 1 if token == b"(" else -1
        elif token.startswith(b"begin"):
            blocks += 1
        elif token in (b"case", b"end"):
            if blocks > 0:
                blocks += 1 if token == b"case" else -1
        else:
            at = _end_of_token(sql, found[0], at)


def _end_of_token(sql: bytes | mmap, opening: bytes, at: int) -> int:
    """The end of a comment, string or quoted name, whose `opening` has ended at `at`."""
    if opening == b"--":
        return _find(LINE, sql, at).end()
    if opening == b"/*":
        depth = 1
        while depth > 0:
            mark = _find(COMMENT_MARK, sql, at)
            depth += 1 if mark[0] == b"/*" else -1
            at = mark.end()
        return at
    if opening.lower() == b"e'":
        while not (mark := _find(ESCAPE_STRING, sql, at))[1]:
            at = mark.end()
        return mark.end()
    return _end_of(opening, sql, at)


def _end_of(text: bytes, sql: bytes | mmap, at: int) -> int:
    found = sql.find(text, at)
    if found < 0:
        raise Failure(TRUNCATED)
    return found + len(text)


def _find(pattern: re.Pattern[bytes], sql: bytes | mmap, at: int) -> re.Match[bytes]:
    found = pattern.search(sql, at)
    if found is None:
        raise Failure(TRUNCATED)
    return found
