"""Links and unlinks applications on one server. Each test has applications of its own."""

from __future__ import annotations

import unittest
from typing import Any

import plain_server
from layout import Failure
from links import catalog, commands, leftovers, logins
from links.linking import Link
from plain_server import admin, sql
from psycopg2 import OperationalError
from sessions import PRIMARY, connect


def setUpModule() -> None:
    plain_server.start()


def link(app: str, **options: Any) -> Any:
    return commands.link(Link(app, **options), resets_password=False)


def use_of(name: str) -> tuple[str, ...]:
    """A database's kind, followed by its applications."""
    database = catalog.resolve(connect(), name)
    return (database.kind, *database.apps)


class Links(unittest.TestCase):
    def assert_refused(self, url: str, reason: str = "authentication failed") -> None:
        self.assertRaisesRegex(OperationalError, reason, connect, url, {})

    # This name sorts first, so the catalog has no tables yet.
    def test_0_6_links_need_no_record(self) -> None:
        sql(PRIMARY, "CREATE ROLE old LOGIN PASSWORD %s", logins.password_of("old"))
        sql(PRIMARY, "CREATE DATABASE old OWNER old")
        self.assertEqual(use_of("old"), ("linked", "old"))
        self.assert_refused(commands.unlink("old")["url"])
        self.assertEqual(use_of("old"), ("unlinked",))
        sql(plain_server.link("old"), "SELECT")
        sql(PRIMARY, "CREATE ROLE dropped LOGIN PASSWORD %s", logins.password_of("dropped"))
        self.assert_refused(commands.unlink("dropped")["url"])

    def test_a_worker_shares_all_databases_until_it_is_unlinked(self) -> None:
        shop = link("shop", suffixes=["queue"])
        worker = link("worker", partner="shop")
        self.assertEqual(link("worker"), worker)
        self.assertEqual(use_of("shop_queue"), ("further", "shop", "worker"))
        session = connect(worker["further"]["queue"], {})
        # Connection pools reset their sessions like this.
        session.execute("DISCARD ALL")
        session.execute("CREATE TABLE jobs ()")
        bystander = connect(shop["further"]["queue"], {})

        self.assertEqual(commands.unlink("worker"), commands.unlink("worker"))
        self.assertRaises(OperationalError, session.execute, "SELECT")
        self.assert_refused(worker["url"])
        bystander.execute("DROP TABLE jobs")

        self.assertEqual(sql(link("worker")["url"], "SELECT current_user"), [("worker",)])
        self.assert_refused(worker["url"], "permission denied")
        self.assert_refused(worker["further"]["queue"], "permission denied")

    def test_leftovers_name_every_other_role_that_can_use_the_databases(self) -> None:
        def report(app: str) -> Any:
            return leftovers.describe(connect(), app)

        def managed(app: str) -> dict[str, bool]:
            return {each["name"]: each["isManaged"] for each in report(app)["databases"]}

        url = link("forum", suffixes=["cache"])["url"]
        link("forum_staging")
        sql(PRIMARY, "CREATE DATABASE forum_manual OWNER forum")
        expected = {"forum": True, "forum_cache": True, "forum_manual": False}
        self.assertEqual((managed("forum"), report("forum")["roles"]), (expected, []))

        link("digest", partner="forum")
        sql(PRIMARY, "CREATE ROLE readers; CREATE ROLE analyst LOGIN IN ROLE readers")
        sql(url, "CREATE TABLE posts (); GRANT SELECT ON posts TO readers")
        self.assertEqual(report("forum")["roles"], ["analyst", "digest"])
        self.assertEqual((managed("digest"), report("digest")["partner"]), ({}, "forum"))

        sql(PRIMARY, "CREATE DATABASE analyst OWNER analyst")
        self.assertEqual(managed("analyst"), {"analyst": False})
        self.assertFalse(report("analyst")["isLinked"])

    def test_leftovers_include_the_database_of_an_interrupted_import(self) -> None:
        link("gallery")
        name = "muster.loading_0"
        cursor = connect()
        cursor.execute(f'CREATE ROLE "{name}" LOGIN')
        catalog.record(cursor, catalog.create_database(cursor, name, name), "loading", "gallery")
        report = leftovers.describe(cursor, "gallery")
        found = [each["name"] for each in report["databases"] if each["isManaged"]]
        self.assertEqual((found, report["roles"]), (["gallery", name], []))

    def test_unlinking_the_owner_keeps_its_data_and_its_partners(self) -> None:
        url = link("my-blog")["url"]
        sql(url, "CREATE TABLE posts AS SELECT 1")
        mailer = connect(link("mailer", partner="my-blog")["url"], {})
        locker = connect(url, {})
        locker.execute("BEGIN; ALTER ROLE CURRENT_USER PASSWORD 'another'")
        self.assertEqual(commands.unlink("my-blog")["others"], ["mailer"])
        self.assert_refused(url)
        mailer.execute("TABLE posts")
        self.assertEqual(use_of("my-blog"), ("linked", "mailer"))

        commands.unlink("mailer")
        who = "SELECT current_user, rolsuper FROM posts, pg_roles WHERE rolname = session_user"
        self.assertEqual(admin("psql", "my-blog", "-XAtc", who), "my-blog|f")
        self.assertEqual(use_of("my-blog"), ("unlinked",))
        link("my-blog")
        self.assertEqual(sql(url, "TABLE posts"), [(1,)])

    def test_an_application_that_has_dropped_its_main_database_can_be_unlinked(self) -> None:
        cache = link("chat", suffixes=["cache"])["further"]["cache"]
        link("bot", partner="chat")
        sql(cache, "DROP DATABASE chat")
        sql(cache, "ALTER ROLE chat PASSWORD 'another'")
        self.assertEqual(commands.unlink("chat")["others"], ["bot"])
        self.assert_refused(f"{cache}&password=another")

    def test_unlink_tells_if_a_worker_has_changed_the_password_of_the_owner(self) -> None:
        link("forum")
        sql(link("digest", partner="forum")["url"], "ALTER ROLE CURRENT_USER PASSWORD 'another'")
        self.assertEqual(commands.unlink("digest")["changedLogins"], ["forum"])
        commands.link(Link("forum"), resets_password=True)
        self.assertEqual(commands.unlink("digest")["changedLogins"], [])

    def test_a_former_worker_keeps_no_grant_on_the_database(self) -> None:
        link("news")
        url = link("feed", partner="news")["url"]
        sql(url, "GRANT ALL ON DATABASE news TO feed")
        commands.unlink("feed")
        link("feed")
        self.assert_refused(url, "permission denied")

    def test_extensions_ignore_the_settings_of_the_database(self) -> None:
        url = link("maps")["url"]
        sql(url, "ALTER DATABASE maps SET role = maps")
        sql(url, "ALTER DATABASE maps SET default_transaction_read_only = on")
        maps = link("maps", suffixes=["tiles"], extensions=["earthdistance"])
        for each in (url, maps["further"]["tiles"]):
            sql(each, "SELECT public.ll_to_earth(0, 0)")

    def test_a_role_in_other_use_is_not_taken_over(self) -> None:
        link("bank")
        sql(PRIMARY, "CREATE ROLE ada LOGIN PASSWORD 'hers'; CREATE ROLE staff")
        for role in ("ada", "staff"):
            self.assertFalse(link(role, partner="bank")["works"])
            self.assertEqual(
                sql(PRIMARY, "SELECT pg_has_role(%s, 'bank', 'member')", role), [(False,)]
            )
            self.assertRaisesRegex(Failure, "not a linked", commands.unlink, role)

    def test_a_refused_link_changes_nothing(self) -> None:
        link("wiki", suffixes=["cache"])
        link("new_queue")
        link("new_jobs", partner="wiki")
        refusals = {
            "superuser": Link("postgres"),
            "reserved": Link("pg_monitor"),
            "wiki_cache is the name of another role's": Link("wiki_cache"),
            "new_queue is the name of another role's": Link("new", suffixes=["cache", "queue"]),
            "another application": Link("new", suffixes=["jobs"]),
            "63 bytes": Link("n" * 58, suffixes=["cache"]),
            "no extension": Link("new", extensions=['cube"; --']),
            "absent is not a linked": Link("new", partner="absent"),
            "wiki_cache is not a linked": Link("new", partner="wiki_cache"),
            "its own data": Link("new_queue", partner="wiki"),
            "shares the database of wiki": Link("new_jobs", partner="new_queue"),
        }
        names = "SELECT rolname FROM pg_roles UNION ALL SELECT datname FROM pg_database ORDER BY 1"
        before = sql(PRIMARY, names)
        for reason, request in refusals.items():
            self.assertRaisesRegex(Failure, reason, commands.link, request, True)
        self.assertEqual(sql(PRIMARY, names), before)
