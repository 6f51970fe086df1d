"""Reports a load's progress, runs its programs, and stops it before a copy's disk is full."""

from __future__ import annotations

import json
import os
import shutil
import subprocess
import tempfile
import threading
import time
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress

from layout import VOLUME, Failure, copy_status, program
from sessions import TRANSIENT_ERRORS

POLL_SECONDS = 0.5
# A load leaves this much free on each disk. It is more than a fast disk takes between two polls.
RESERVE_BYTES = 512 << 20
# And this many inodes, since a dump in a directory has a file for each large object.
RESERVE_INODES = 10_000
# How much of the end of a program's stderr is read, and how much of that is shown.
ERROR_BYTES = 1 << 20
ERROR_CHARACTERS = 600
# How many objects a warning names, and how much of each name.
WARNING_NAMES = 10
NAME_CHARACTERS = 200


class ProgramFailure(Failure):
    """One of PostgreSQL's programs has exited with an error."""

    def __init__(self, output: str) -> None:
        super().__init__(_first_error(output))
        # The end of its stderr.
        self.output = output


def emit(**fields: object) -> None:
    """Prints a line for `lib/hosting/procedures/postgres/loads.ts`."""
    print(json.dumps(fields), flush=True)


def warn_of(text: str, names: Sequence[str]) -> None:
    """Prints a warning that lists names, unless there are none."""
    if names:
        emit(warning=f"{text}: {listed(names)}")


def listed(names: Sequence[str]) -> str:
    shown = [name[:NAME_CHARACTERS] for name in names[:WARNING_NAMES]]
    if len(names) > WARNING_NAMES:
        shown.append(f"and {len(names) - WARNING_NAMES} more")
    return ", ".join(shown)


def free_bytes(copy: str) -> int | None:
    """The free space on a copy's disk, or `None` if it does not answer."""
    with suppress(*TRANSIENT_ERRORS, KeyError, TypeError):
        return int(copy_status(copy)["freeBytes"])
    return None


class Progress:
    """Watches one load. `copies` maps the id of each copy to the name of its member."""

    def __init__(self, copies: Mapping[str, str]) -> None:
        self._full_member: str | None = None
        self._reported_at = time.monotonic()
        # A request to a dead copy blocks for seconds, so each has its own thread.
        for entry in copies.items():
            threading.Thread(target=self._watch_disk, args=entry, daemon=True).start()

    def report(self, written_bytes: int) -> None:
        """Prints how much the current step has written. Raises `Failure` if a disk is low."""
        if self._full_member or shutil.disk_usage(VOLUME).free < RESERVE_BYTES:
            member = self._full_member or "the member that loads it"
            raise Failure(f"less than {RESERVE_BYTES >> 20} MiB are free on {member}")
        disk = os.statvfs(VOLUME)
        if disk.f_files > 0 and disk.f_favail < RESERVE_INODES:
            raise Failure(
                f"fewer than {RESERVE_INODES} inodes are free on the member that loads it"
            )
        if time.monotonic() - self._reported_at >= POLL_SECONDS:
            self._reported_at = time.monotonic()
            emit(bytes=written_bytes)

    def run(
        self,
        command: Sequence[str],
        login: Mapping[str, str],
        measure: Callable[[], int],
        descriptors: Sequence[int] = (),
    ) -> None:
        """Runs one of PostgreSQL's programs. `login` is its whole environment."""
        with tempfile.TemporaryFile(dir=VOLUME) as errors:
            process = subprocess.Popen(
                [program(command[0]), "--no-password", *command[1:]],
                env=login,
                stdin=subprocess.DEVNULL,
                stdout=subprocess.DEVNULL,
                stderr=errors,
                pass_fds=descriptors,
            )
            try:
                while process.returncode is None:
                    self.report(measure())
                    with suppress(subprocess.TimeoutExpired):
                        process.wait(POLL_SECONDS)
            finally:
                # On SIGTERM, pg_restore also ends its workers.
                process.terminate()
                process.wait()
            if process.returncode != 0:
                errors.seek(max(0, errors.seek(0, os.SEEK_END) - ERROR_BYTES))
                output = errors.read().decode(errors="replace")
                raise ProgramFailure(output or f"{command[0]} ended with {process.returncode}")

    def _watch_disk(self, copy: str, member: str) -> None:
        while (free := free_bytes(copy)) is None or free >= RESERVE_BYTES:
            time.sleep(POLL_SECONDS)
        self._full_member = member


def _first_error(output: str) -> str:
    """The first error in a program's output. Later ones only follow from it."""
    errors = output.split(": error: ")
    first = errors[1].split("\npg_restore")[0] if len(errors) > 1 else output
    words = first.removeprefix("could not execute query: ERROR:").split()
    return " ".join(words)[:ERROR_CHARACTERS]
