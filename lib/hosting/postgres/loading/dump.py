"""Runs pg_restore on a dump: to list it, and to load it."""

from __future__ import annotations

import os
import re
from collections.abc import Callable, Mapping, Sequence
from functools import partial

from layout import Failure, data_major

from loading.contents import Entry, parse_entries, parse_extensions
from loading.progress import ProgramFailure, Progress
from loading.sources import Source, path_of, unnamed_file
from loading.statements import TRUNCATED

# A table of contents takes about 100 bytes for each table, index or large object.
LISTING_BYTES = 256 << 20
SKIPPED = ("--no-owner", "--no-acl", "--no-tablespaces", "--no-security-labels")

NEEDS_RIGHTS = r"^(must be (superuser|owner)|only superuser|permission denied)"
# What to tell the operator before an error of pg_restore that matches.
EXPLANATIONS = {
    r"^unsupported version": "the dump is from a newer pg_dump: use that of PostgreSQL {major},"
    " plain SQL, or a server from muster postgres create --major",
    r"^could not (read from input|find block|uncompress|close data file)": TRUNCATED,
    r"^(could not open (input|large object TOC) file|input file is too short)": TRUNCATED,
    r'^role ".*" does not exist': "the dump names a role: create it with muster postgres shell",
    NEEDS_RIGHTS: "the dump needs more rights than an application has",
}


class RestoreFailure(Failure):
    """pg_restore has exited with an error."""

    def __init__(self, cause: ProgramFailure) -> None:
        super().__init__(_explain(str(cause)))
        self.needs_rights = re.search(NEEDS_RIGHTS, str(cause)) is not None
        # Whether it has tried every entry, as it does without --exit-on-error.
        self.has_finished = "warning: errors ignored on restore" in cause.output
        # It names the entry that has failed only with --verbose.
        entry = re.search(r"^pg_restore: from TOC entry (\d{1,10});", cause.output, re.MULTILINE)
        self.entry_number = int(entry[1]) if entry else None


class Dump:
    def __init__(self, source: Source, progress: Progress, keeps_owners: bool = False) -> None:
        self._skipped = () if keeps_owners else SKIPPED
        self._source = source
        self._progress = progress
        # Without --create, the list lacks the entry for the database's settings.
        self._listing = self._read(["--list", "--verbose", "--create"], None)
        self.entries = parse_entries(self._listing)
        extensions = [each for each in self.entries if each.is_a("EXTENSION")]
        # The schema of each extension, by its name.
        self.extensions = parse_extensions(self.script(extensions))

    def belongs_to(self, role: str) -> bool:
        """Whether a role of this name has owned the dumped database."""
        line = rf"^\d+; \d+ \d+ DATABASE - .* {re.escape(role)}$"
        return re.search(line, self._listing, re.MULTILINE) is not None

    def script(self, entries: Sequence[Entry]) -> str:
        """The SQL of some entries."""
        return self._read([], entries) if entries else ""

    def restore(
        self,
        entries: Sequence[Entry],
        flags: Sequence[str],
        login: Mapping[str, str],
        measure: Callable[[], int],
    ) -> None:
        database = f"--dbname={login['PGDATABASE']}"
        self._run([*flags, database, *self._skipped], entries, login, measure)

    def _read(self, flags: Sequence[str], entries: Sequence[Entry] | None) -> str:
        with unnamed_file() as output:
            path = path_of(output)
            size = partial(os.path.getsize, path)
            self._run([*flags, f"--file={path}"], entries, {}, size, output.fileno())
            if size() > LISTING_BYTES:
                raise Failure(f"the dump's table of contents exceeds {LISTING_BYTES >> 20} MiB")
            return output.read().decode(errors="replace")

    def _run(
        self,
        flags: Sequence[str],
        entries: Sequence[Entry] | None,
        login: Mapping[str, str],
        measure: Callable[[], int],
        *descriptors: int,
    ) -> None:
        """Runs pg_restore on some entries, or for `None` on all."""
        command = ["pg_restore", *flags, self._source.path]
        with unnamed_file() as selection:
            if entries is not None:
                selection.writelines(b"%d\n" % each.number for each in entries)
                selection.flush()
                command.append(f"--use-list={path_of(selection)}")
            inherited = [*descriptors, *self._source.descriptors, selection.fileno()]
            try:
                self._progress.run(command, login, measure, inherited)
            except ProgramFailure as error:
                raise RestoreFailure(error) from error


def explanation_of(error: str) -> str | None:
    for pattern, explanation in EXPLANATIONS.items():
        if re.search(pattern, error):
            return explanation.format(major=data_major())
    return None


def _explain(error: str) -> str:
    explanation = explanation_of(error)
    return f"{explanation} ({error})" if explanation else f"pg_restore failed: {error}"
