"""Reads a dump's table of contents, and selects the entries that pg_restore loads.

The selection is not a security check: an entry's SQL need not match its title. What confines a
dump is the role that loads it.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Iterable
from dataclasses import dataclass, field

from layout import Failure

from loading.statements import split

# The database and its extensions exist before pg_restore runs, and its role may not own them.
PREPARED_KINDS = ("COMMENT - EXTENSION", "DATABASE", "EXTENSION")
# Kinds of entries that need a superuser, or connect a database to others.
OMITTED_KINDS = (
    "EVENT TRIGGER",
    "FOREIGN DATA WRAPPER",
    "PUBLICATION",
    "SERVER",
    "SUBSCRIPTION",
    "USER MAPPING",
)
# Kinds that are omitted with what they depend on. Any other, above all a table, fails the load.
DEPENDENT_KINDS = (
    "ACL",
    "COMMENT",
    "DEFAULT",
    "FOREIGN TABLE",
    "INDEX",
    "MATERIALIZED VIEW",
    "RULE",
    "TABLE ATTACH",
    "TRIGGER",
    "VIEW",
)
# Parts of another entry, which a warning need not name.
MINOR_KINDS = (
    "ACL",
    "COMMENT",
    "DEFAULT",
    "MATERIALIZED VIEW DATA",
    "PUBLICATION TABLE",
    "USER MAPPING",
)

IDENTIFIER = r'(\w+|"(?:[^"]|"")+")'
CREATE_EXTENSION = re.compile(
    rf"^CREATE EXTENSION IF NOT EXISTS {IDENTIFIER} WITH SCHEMA {IDENTIFIER};$", re.MULTILINE
)
OWNER_CHANGE = re.compile(rf"ALTER .* OWNER TO {IDENTIFIER};", re.DOTALL)
PRIVILEGE_STATEMENT = re.compile(
    r'^((?:GRANT|REVOKE|ALTER DEFAULT PRIVILEGES) (?:[^";]|"[^"]*")*);$', re.MULTILINE
)


@dataclass
class Entry:
    number: int
    # The kind, the schema or "-", and the name, like "TABLE DATA public orders".
    title: str
    dependencies: set[int] = field(default_factory=set)

    def is_a(self, *kinds: str) -> bool:
        return self.title.startswith(tuple(f"{kind} " for kind in kinds))


def parse_entries(listing: str) -> list[Entry]:
    """Parses the output of `pg_restore --list --verbose`."""
    entries: list[Entry] = []
    for line in listing.split("\n"):
        # The last word is the owner, which may be empty. If that has spaces, its other words
        # end the title. Only the titles of extensions must be exact, and those have no owner.
        if entry := re.fullmatch(r"(\d{1,10}); \d+ \d+ (.*) [^ ]*", line):
            entries.append(Entry(int(entry[1]), entry[2]))
        elif entries and line.startswith(";\tdepends on:"):
            entries[-1].dependencies = set(map(int, re.findall(r"\d{1,10}", line)))
        elif line and not line.startswith(";"):
            raise Failure(f"the dump's table of contents has an unknown line: {line[:200]}")
    return entries


def parse_extensions(script: str) -> dict[str, str]:
    """Maps each extension in pg_dump's SQL to its schema. Each follows those that it requires."""
    return {_unquote(name): _unquote(schema) for name, schema in CREATE_EXTENSION.findall(script)}


def parse_privileges(script: str) -> list[str]:
    """The statements in pg_dump's SQL for ACL entries, without its changes of the grantor."""
    return PRIVILEGE_STATEMENT.findall(script)


def parse_owner_changes(script: str, owner: str) -> list[str]:
    """The statements in pg_dump's SQL that give an object to another role than `owner`."""
    sql = script.encode()
    changes = (OWNER_CHANGE.fullmatch(piece.text.decode()) for piece in split(sql, 0, len(sql)))
    return [each[0] for each in changes if each and _unquote(each[1]) != owner]


def has(entries: Iterable[Entry], kind: str) -> bool:
    return any(each.is_a(kind) for each in entries)


def select(
    entries: Iterable[Entry], omitted_extensions: Collection[str]
) -> tuple[list[Entry], list[Entry]]:
    """Returns the entries to load, and those that are omitted."""
    unwanted = {f"EXTENSION - {name}" for name in omitted_extensions}
    loaded = []
    omitted: dict[int, Entry] = {}
    for entry in entries:
        follows = entry.is_a(*DEPENDENT_KINDS) and omitted.keys() & entry.dependencies
        if follows or entry.is_a(*OMITTED_KINDS) or entry.title in unwanted:
            omitted[entry.number] = entry
        elif not entry.is_a(*PREPARED_KINDS):
            loaded.append(entry)
    return loaded, list(omitted.values())


def dependents_of(entry: Entry, later: Iterable[Entry]) -> list[Entry]:
    """The entries that depend on `entry`, directly or not."""
    numbers = {entry.number}
    found = []
    for each in later:
        if numbers & each.dependencies:
            numbers.add(each.number)
            found.append(each)
    return found


def extension_rows(entries: Collection[Entry]) -> list[Entry]:
    """The rows for tables that the dump does not create, and which thus belong to extensions."""
    tables = {each.number for each in entries if each.is_a("TABLE")}
    return [each for each in entries if each.is_a("TABLE DATA") and not tables & each.dependencies]


def names_of(entries: Iterable[Entry]) -> list[str]:
    """Names entries for a warning. Tables come first, since it may be shortened."""
    shown = [each for each in entries if not each.is_a(*MINOR_KINDS)]
    shown.sort(key=lambda each: not each.is_a("TABLE"))
    return [each.title.replace(" - ", " ", 1) for each in shown]


def _unquote(identifier: str) -> str:
    return identifier[1:-1].replace('""', '"') if identifier.startswith('"') else identifier
