"""`admin.py usage` and `clients.py`, against a real server."""

from __future__ import annotations

import json
import threading
import time
import unittest
from contextlib import closing
from typing import Any
from unittest.mock import patch

import clients
import plain_server
from links import catalog
from plain_server import sql
from sessions import PRIMARY, connect
from usage import commands

ODD_NAME = "a %s\n\x1b[2J é"
ABSENT_STANDBY = "--synchronous_standby_names=absent"
urls: dict[str, str] = {}


def setUpModule() -> None:
    plain_server.start(shared_preload_libraries="pg_stat_statements", max_connections="20")
    urls["shop"] = plain_server.link("shop")
    sql(PRIMARY, f"CREATE DATABASE \"{ODD_NAME}\" TEMPLATE template0 ENCODING SQL_ASCII LOCALE 'C'")
    cursor = connect()
    with closing(cursor.connection):
        catalog.record(cursor, catalog.create_database(cursor, "old", "shop"), "replaced", "shop")


def report() -> Any:
    # On a busy machine, the timeout would leave parts out.
    cursor = connect(settings={**commands.SETTINGS, "statement_timeout": "0"})
    with closing(cursor.connection):
        return json.loads(json.dumps(commands.report(cursor)))


class ClientsTest(unittest.TestCase):
    @patch.object(clients, "FINISH_SECONDS", 300)
    @patch.object(clients, "POOLED_SECONDS", 300)
    @patch.object(clients, "IDLE_STEPS", [(0, 0)])
    @patch.dict("os.environ", PORT=plain_server.PORT)
    def test_a_stop_ends_idle_sessions_and_waits_for_those_in_use(self) -> None:
        idle = connect(urls["shop"], settings={})
        busy = connect(urls["shop"], settings={})
        busy.execute("BEGIN")
        checked = connect(urls["shop"], settings={})
        checked.execute("SELECT 1")
        stop = threading.Thread(target=clients.let_finish)
        stop.start()
        pid = idle.connection.get_backend_pid()
        while stop.is_alive() and sql(PRIMARY, "SELECT 1 FROM pg_stat_get_activity(%s)", pid):
            time.sleep(0.05)
        self.assertTrue(stop.is_alive())
        with closing(busy.connection), closing(checked.connection):
            busy.execute("SELECT 1")
            checked.execute("BEGIN")
        stop.join()


class UsageTest(unittest.TestCase):
    """The tests run in the order of their names, and the later ones damage the server."""

    def test_1_reports_while_commits_wait_for_a_standby(self) -> None:
        plain_server.stop()
        plain_server.run("pg_ctl", "start", "-Ddata/pg", "-t300", "-llog", "-o", ABSENT_STANDBY)
        with closing(connect(urls["shop"], settings={}).connection):
            usage = report()
        plain_server.stop()
        plain_server.start()
        self.assertEqual((usage["connections"], usage["maxConnections"]), (1, 17))
        self.assertEqual(usage["notes"], [])
        fields = ("name", "kind", "apps", "connections")
        self.assertEqual(
            [[each[field] for field in fields] for each in usage["databases"]],
            [
                [ODD_NAME, "other", [], 0],
                ["old", "replaced", [], 0],
                ["shop", "linked", ["shop"], 1],
            ],
        )
        self.assertGreater(usage["databases"][0]["bytes"], 1 << 20)

    def test_2_adds_up_roles_and_skips_the_superuser_and_replaced_databases(self) -> None:
        counted = [urls["shop"], f"{urls['shop']}&user=reader&password=reader"]
        skipped = ["postgres:///shop", f"{urls['shop']}&dbname=old"]
        sql(PRIMARY, "CREATE ROLE reader LOGIN PASSWORD 'reader' IN ROLE shop")
        for url in counted + skipped:
            sql(url, f"SELECT upper('private') /* {'x' * 5000} */, 1")
        [query] = [each for each in report()["queries"] if "upper" in each["text"]]
        self.assertEqual((query["database"], query["calls"], len(query["text"])), ("shop", 2, 2000))
        self.assertTrue(query["text"].startswith("SELECT upper($1)"))

    def test_3_prefers_its_own_databases_if_there_are_too_many(self) -> None:
        with patch.object(commands, "LISTED_DATABASES", 2):
            usage = report()
        self.assertEqual([each["name"] for each in usage["databases"]], ["old", "shop"])
        self.assertEqual(usage["notes"], ["Only 2 of 3 databases are listed"])

    def test_4_quotes_no_query_in_an_error(self) -> None:
        statement = b"\\encoding SQL_ASCII\nSELECT /* \xff */ 1"
        plain_server.run("psql", "-X", "-d", ODD_NAME, stdin=statement)
        [note] = report()["notes"]
        self.assertTrue(note.endswith("the server reports CharacterNotInRepertoire"), note)

    def test_5_lists_databases_without_the_library(self) -> None:
        plain_server.stop()
        plain_server.start(shared_preload_libraries="")
        usage = report()
        self.assertEqual((len(usage["databases"]), usage["queries"]), (3, []))
        self.assertIn("not in shared_preload_libraries", usage["notes"][0])
