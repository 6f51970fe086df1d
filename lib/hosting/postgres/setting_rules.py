"""Validates PostgreSQL settings for `muster postgres set`, before they are stored."""

from __future__ import annotations

import re
import subprocess
from collections.abc import Callable
from pathlib import Path

import memory
import psycopg2
from layout import DATA, Failure, copy_title, program
from patroni.postgresql.config import ConfigHandler
from patroni.utils import parse_int
from sessions import SESSION_SETTINGS, cause_of, query

# The settings that users cannot change, since replication, failover or durability depends on them.
FIXED = re.compile(
    r"fsync|full_page_writes|synchronous_standby_names|listen_addresses|port|cluster_name"
    r"|hot_standby|wal_log_hints|data_directory|password_encryption|default_transaction_read_only"
    r"|restore_command|archive_cleanup_command|(config|hba|ident|external_pid|promote_trigger)_file"
    r"|(ssl|unix_socket|primary|recovery).*"
)
# PostgreSQL accepts these in its configuration, and then ignores them.
PER_SESSION = re.compile(r"transaction_(isolation|read_only|deferrable)|role|session_authorization")
# These name objects that may exist only in applications' databases, which our sessions do not use.
PER_DATABASE = ("default_text_search_config", "default_table_access_method")


def _is_off_or_long(milliseconds: str) -> bool:
    return not 0 < int(milliseconds) < 1000


SHORT_TIMEOUT = "would end replication connections: give at least 1s, with its unit"
SLOW_LOGIN = "would make the copies' connections time out"
# Settings whose damage may not show until a copy has to reconnect. Each has a function that says
# whether a value (in the setting's base unit) is safe, and the error text for an unsafe one.
LIMITS: dict[str, tuple[Callable[[str], bool], str]] = {
    "dynamic_library_path": (
        lambda value: any(_has_wal_receiver(each) for each in value.split(":")),
        "would keep standbys from streaming: include $libdir",
    ),
    "idle_session_timeout": (_is_off_or_long, SHORT_TIMEOUT),
    "post_auth_delay": (lambda value: int(value) <= 1, SLOW_LOGIN),
    "pre_auth_delay": (lambda value: int(value) <= 1, SLOW_LOGIN),
    "superuser_reserved_connections": (
        lambda value: int(value) >= 3,
        "would let clients lock out Patroni: give at least 3",
    ),
    "synchronous_commit": (
        lambda value: value in ("on", "remote_apply"),
        "would let a failover lose commits",
    ),
    "transaction_timeout": (
        lambda value: not 0 < int(value) < 100,
        "would end logins on a busy host: give at least 100ms, with its unit",
    ),
    "wal_receiver_status_interval": (
        lambda value: int(value) > 0,
        "would keep standbys from confirming commits",
    ),
    "wal_receiver_timeout": (_is_off_or_long, SHORT_TIMEOUT),
    "wal_retrieve_retry_interval": (
        lambda value: int(value) <= 30_000,
        "would stop writes for that long after a failover: give at most 30s",
    ),
    "wal_sender_timeout": (_is_off_or_long, SHORT_TIMEOUT),
}


def check(name: str, value: str, copy_count: int) -> None:
    """Raises `Failure` if a setting is invalid or unsafe. This needs no running server.

    An empty value means a reset, which is allowed for any known setting.
    """
    if not re.fullmatch(r"[a-z_][a-z0-9_.]*", name) or not value.isprintable():
        raise Failure(f"{name!r} is not a setting with a value of one line")
    if not value:
        if "." not in name:
            configured_value(name)
        return
    if FIXED.fullmatch(name):
        raise Failure(f"{name} cannot be changed, because replication or failover depends on it")
    if name == memory.HOST_SETTING and (parse_int(value, "MB") or 0) <= 0:
        raise Failure(f"{name} needs a size, such as 8GB")
    if PER_SESSION.fullmatch(name):
        advice = f": set default_{name}" if name.startswith("transaction") else ""
        raise Failure(f"{name} has no effect as a server setting{advice}")
    # `postgres -C` validates all its flags, whichever setting it is asked to print. Where the
    # parsed value is not needed, "port" is a placeholder.
    parsed = configured_value(name if name in LIMITS else "port", f"--{name}={value}")
    if name in LIMITS:
        is_safe, consequence = LIMITS[name]
        if not is_safe(parsed):
            raise Failure(f"{name}={value} {consequence}")
    # Patroni has its own bounds for some settings, and silently uses its default outside them.
    _, is_valid, _ = ConfigHandler.CMDLINE_OPTIONS.get(name, (None, None, None))
    if is_valid is not None and not is_valid(value):
        raise Failure(f"Patroni does not allow {name}={value}")
    is_one_per_copy = name in ("max_wal_senders", "max_replication_slots")
    if is_one_per_copy and int(configured_value(name, f"--{name}={value}")) < copy_count:
        raise Failure(f"the standbys and a backup need a {name} of at least {copy_count}")


def check_on_copy(copy: str, url: str, given: dict[str, str]) -> None:
    """Tries the settings in one session, since a library or a locale can be missing on one host."""
    title = copy_title(copy)
    try:
        contexts = dict(query(url, "SELECT lower(name), context FROM pg_settings"))
    except psycopg2.OperationalError:
        # A copy that is down must not block the setting that repairs it.
        return
    for name in overridden(url):
        if given.get(name):
            raise Failure(f"ALTER SYSTEM overrides {name} on {title}: first reset it, with {name}=")
    if given.get("wal_level", "logical").lower() != "logical":
        logical = query(url, "SELECT slot_name FROM pg_replication_slots WHERE plugin IS NOT NULL")
        if logical:
            raise Failure(f"the replication slot {logical[0][0]} needs wal_level=logical")
    trial = {
        name: value
        for name, value in given.items()
        if value and contexts.get(name) in ("user", "superuser") and name not in PER_DATABASE
    }
    try:
        statement = "BEGIN ISOLATION LEVEL READ COMMITTED"
        query(url, statement, settings={**SESSION_SETTINGS, **trial})
    except psycopg2.Error as error:
        raise Failure(f"new connections to {title} would fail: {cause_of(error)}") from error


def overridden(url: str) -> list[str]:
    """The settings that ALTER SYSTEM has changed on one copy."""
    statement = "SELECT lower(name) FROM pg_file_settings WHERE sourcefile LIKE '%.auto.conf'"
    return [name for (name,) in query(url, statement)]


def configured_value(name: str, *flags: str) -> str:
    """The value that a server would have if it started on this copy's files, in its base unit."""
    command = [program("postgres"), "-D", str(DATA), *flags, "-C", name]
    result = subprocess.run(command, capture_output=True, text=True)
    if result.returncode != 0:
        raise Failure(result.stderr.partition("FATAL:")[2].strip() or result.stderr.strip())
    return result.stdout.strip()


def _has_wal_receiver(directory: str) -> bool:
    return directory.rstrip("/") == "$libdir" or Path(directory, "libpqwalreceiver.so").exists()
