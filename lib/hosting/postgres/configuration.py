"""The settings of Patroni and PostgreSQL."""

from __future__ import annotations

import os
import shutil
from pathlib import Path
from typing import Any

import store
from layout import DATA, USER, VOLUME, program


def initial_settings() -> dict[str, Any]:
    """What all copies share through the store."""
    disk_megabytes = shutil.disk_usage(VOLUME).total >> 20
    return {
        # Patroni allows no shorter TTL. A shorter retry demotes a primary during an election.
        "ttl": 20,
        "loop_wait": 2,
        "retry_timeout": 9,
        "primary_start_timeout": 10,
        # "quorum" can lose commits, and a limit on the lag can exclude the only safe standby.
        "synchronous_mode": True,
        "maximum_lag_on_failover": 2**62,
        "failsafe_mode": True,
        "max_timelines_history": 100,
        "postgresql": {
            "use_pg_rewind": True,
            "parameters": {
                "max_prepared_transactions": 100,
                "max_slot_wal_keep_size": f"{max(256, disk_megabytes // 10)}MB",
                # For Patroni, and for each standby's look at the primary.
                "superuser_reserved_connections": 8,
                # Commits wait this long for a synchronous standby that has died.
                "wal_sender_timeout": "7s",
                "wal_receiver_timeout": "15s",
                "wal_retrieve_retry_interval": "500ms",
            },
        },
    }


def local_configuration(password: str) -> dict[str, Any]:
    """Without a "bootstrap" section, Patroni never creates a database."""
    login = {"username": USER, "password": password}
    return {
        "scope": store.SCOPE,
        "name": os.environ["MUSTER_COPY_ID"],
        "log": {"format": "patroni %(levelname)s: %(message)s", "traceback_level": "DEBUG"},
        "etcd3": {
            "host": os.environ["MUSTER_ETCD"],
            "username": os.environ["MUSTER_APP"],
            "password": os.environ["MUSTER_ETCD_PASSWORD"],
        },
        "restapi": {**_addresses("API_PORT"), "authentication": login},
        "watchdog": {"mode": "off"},
        "postgresql": {
            **_addresses("PORT"),
            "data_dir": str(DATA),
            "bin_dir": str(Path(program("postgres")).parent),
            "pgpass": str(VOLUME / "patroni.pgpass"),
            "authentication": {"superuser": login, "replication": login},
            "pg_hba": ["host all,replication all 127.0.0.1/32 scram-sha-256"],
            "parameters": {"unix_socket_directories": ""},
            # Patroni's own clone could count as the synchronous standby: see files.py.
            "create_replica_methods": ["false"],
        },
    }


def _addresses(variable: str) -> dict[str, str]:
    relay = int(os.environ[f"EACH_{variable}"]) + int(os.environ["MUSTER_COPY"])
    return {
        "listen": f"127.0.0.1:{os.environ[variable]}",
        "connect_address": f"{os.environ['MUSTER_TCP_HOST']}:{relay}",
    }
