"""Builds the configuration of Patroni, which runs PostgreSQL on each copy (replica)."""

from __future__ import annotations

import os
import shutil
from pathlib import Path
from typing import Any

import memory
import store
from layout import ADMIN_DATABASE, DATA, USER, VOLUME, program


def initial_settings() -> dict[str, Any]:
    """A new database's dynamic configuration, which all copies share through Patroni's store."""
    disk_megabytes = shutil.disk_usage(VOLUME).total >> 20
    host_megabytes = os.environ.get("POSTGRES_HOST_MEGABYTES") or memory.local_megabytes()
    return {
        # The TTL of the primary's leader lock is the shortest that Patroni allows. With a shorter
        # retry_timeout, Patroni would demote the primary whenever the store is unavailable during
        # an election of Muster's master.
        "ttl": 20,
        "loop_wait": 2,
        "retry_timeout": 9,
        "primary_start_timeout": 10,
        # The mode "quorum" can lose commits. The lag is unlimited, because a limit could bar the
        # synchronous standby from a failover, and only that standby is sure to have all commits.
        "synchronous_mode": True,
        "maximum_lag_on_failover": 2**62,
        "failsafe_mode": True,
        "max_timelines_history": 100,
        "postgresql": {
            "use_pg_rewind": True,
            "parameters": {
                memory.HOST_SETTING: f"{host_megabytes}MB",
                "max_prepared_transactions": 100,
                "max_slot_wal_keep_size": f"{max(256, disk_megabytes // 10)}MB",
                # Patroni needs some, as does each standby's monitor.py, which polls the primary.
                "superuser_reserved_connections": 8,
                # Commits wait this long for a synchronous standby that has died.
                "wal_sender_timeout": "7s",
                "wal_receiver_timeout": "15s",
                "wal_retrieve_retry_interval": "500ms",
            },
        },
    }


def local_configuration(password: str) -> dict[str, Any]:
    """The contents of this copy's Patroni configuration file.

    It has no "bootstrap" section, so that Patroni never creates an empty database by itself.
    """
    login = {"username": USER, "password": password}
    # A service can bring roles with MD5 hashes from an old image. Other roles still use SCRAM.
    method = "scram-sha-256" if USER == "postgres" else "md5"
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
            "database": ADMIN_DATABASE,
            "data_dir": str(DATA),
            "bin_dir": str(Path(program("postgres")).parent),
            "pgpass": str(VOLUME / "patroni.pgpass"),
            "authentication": {"superuser": login, "replication": login},
            "pg_hba": [f"host all,replication all 127.0.0.1/32 {method}"],
            "parameters": {"unix_socket_directories": ""},
            # This disables Patroni's cloning, which streams WAL and so could be taken for the
            # synchronous standby. files.py clones the primary instead.
            "create_replica_methods": ["false"],
        },
    }


def _addresses(variable: str) -> dict[str, str]:
    """Where a server listens, and where the other copies reach it.

    `variable` names its own port, like PORT. EACH_PORT is then a base port: the nodes relay that
    port plus N to the server of copy N.
    """
    relay = int(os.environ[f"EACH_{variable}"]) + int(os.environ["MUSTER_COPY"])
    return {
        "listen": f"127.0.0.1:{os.environ[variable]}",
        "connect_address": f"{os.environ['MUSTER_TCP_HOST']}:{relay}",
    }
