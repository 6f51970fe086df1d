"""Checks that a PostgreSQL server accepts new clients, and warns about unsafe settings.

Patroni keeps its connections open, so it does not notice when new ones fail.
"""

from __future__ import annotations

import time

import psycopg2
from layout import Failure
from sessions import CONNECT_SECONDS, SESSION_SETTINGS, cause_of, query

CHECK_SECONDS = 3
# A single refusal may come from a restart or a burst of clients.
FAILURES_TO_REPORT = 2
# A check that takes this long counts as failed.
HUNG_SECONDS = CONNECT_SECONDS + 10

# The check overrides only these settings, so that it fails on any other that would break a client.
# The isolation level is among them because a standby rejects serializable transactions.
CLIENT_SETTINGS = {
    name: SESSION_SETTINGS[name]
    for name in ("default_transaction_isolation", "search_path", "statement_timeout")
}

# Selects the number of connections left for ordinary clients, and a warning or NULL. The check's
# own login does not prove that any are left, since a superuser may use a reserved connection.
HEALTH_QUERY = """
SELECT
  current_setting('max_connections')::int
    - current_setting('superuser_reserved_connections')::int
    - coalesce(current_setting('reserved_connections', true)::int, 0)
    - (SELECT count(*) FROM pg_stat_activity
       WHERE backend_type = 'client backend' AND pid <> pg_backend_pid()),
  CASE
    WHEN current_setting('fsync') = 'off'
      THEN 'fsync is off, so a crash can lose commits'
    WHEN current_setting('full_page_writes') = 'off'
      THEN 'full_page_writes is off, so a crash can damage it'
    WHEN current_setting('synchronous_commit') NOT IN ('on', 'remote_apply')
      THEN 'synchronous_commit is not on, so a failover can lose commits'
    WHEN current_setting('default_transaction_read_only') = 'on'
      THEN 'default_transaction_read_only is on, so clients cannot write'
    WHEN current_setting('archive_mode') <> 'off' AND NOT pg_is_in_recovery() AND (
        current_setting('archive_command') || current_setting('archive_library') = ''
        OR last_failed_time > coalesce(last_archived_time, '-infinity'))
      THEN 'archive_command is missing or fails, so WAL will fill its disk'
    WHEN current_setting('archive_mode') <> 'off'
        AND current_setting('server_version_num')::int >= 160000
        AND '' NOT IN (current_setting('archive_command'), current_setting('archive_library'))
      THEN 'archive_command and archive_library are both set, so WAL will fill its disk'
  END
FROM pg_stat_archiver
"""


def check_server(url: str) -> str | None:
    """Raises `Failure` unless a new client could connect. Returns a warning about the settings."""
    try:
        [(free_connections, warning)] = query(url, HEALTH_QUERY, settings=CLIENT_SETTINGS)
    except psycopg2.Error as error:
        raise Failure(f"new connections fail: {cause_of(error)}") from error
    if free_connections <= 0:
        raise Failure("all connections are in use: close some, or raise max_connections")
    return None if warning is None else str(warning)


class Health:
    """The results of repeated checks, during one run of a server."""

    def __init__(self) -> None:
        self.has_passed = False
        self.warning: str | None = None
        self._failures = 0
        self._last_failure: str | None = None
        self._checked_at = time.monotonic()

    @property
    def failure(self) -> str | None:
        """Why clients cannot connect."""
        if self._failures >= FAILURES_TO_REPORT:
            return self._last_failure
        if time.monotonic() - self._checked_at > HUNG_SECONDS:
            return "new connections get no answer"
        return None

    def check_if_due(self, url: str) -> None:
        if self.has_passed and time.monotonic() - self._checked_at < CHECK_SECONDS:
            return
        try:
            self.warning = check_server(url)
            self.has_passed = True
            self._failures = 0
        except Failure as error:
            self._last_failure = str(error)
            self._failures += 1
        self._checked_at = time.monotonic()
