"""SQLAlchemy and Django handlers for tests/messaging/transactions/orms_slow_test.ts.

Those that take a `resource` keep the first two and the last of the rows `id` to `id + 4`.
"""

import os
from contextlib import suppress
from importlib import import_module
from urllib.parse import urlparse

import django
import psycopg
import pymysql
from django.conf import settings
from django.db import models, transaction
from sqlalchemy import create_engine, insert
from sqlalchemy.ext.asyncio import AsyncSession, create_async_engine
from sqlalchemy.orm import DeclarativeBase, Mapped, Session, mapped_column

import muster

URLS = {"orders": os.environ["ORDERS"], "stock": os.environ["STOCK"]}


def url_of(resource, dialect):
    return f"{dialect}://{URLS[resource].partition('://')[2].partition('?')[0]}"


def django_database(resource, backend):
    url = urlparse(URLS[resource])
    login = {"NAME": "app", "USER": url.username, "PASSWORD": url.password}
    return {
        "ENGINE": f"django.db.backends.{backend}",
        "HOST": url.hostname,
        "PORT": url.port,
        **login,
    }


# With one connection, a leak or a leftover setting fails the next test.
ONE = {"pool_size": 1, "max_overflow": 0}
engine = create_engine(url_of("orders", "postgresql+psycopg"), **ONE)
async_engine = create_async_engine(url_of("orders", "postgresql+psycopg"), **ONE)
engines = {"orders": engine, "stock": create_engine(url_of("stock", "mysql+pymysql"), **ONE)}
aliases = {"orders": "default", "stock": "stock"}
pymysql.install_as_MySQLdb()
settings.configure(
    DATABASES={
        "default": django_database("orders", "postgresql"),
        "stock": django_database("stock", "mysql"),
    }
)
django.setup()
app = muster.Services()
notified = []


class Base(DeclarativeBase):
    pass


class Item(Base):
    __tablename__ = "item"
    id: Mapped[int] = mapped_column(primary_key=True, autoincrement=False)


class Order(models.Model):
    id = models.IntegerField(primary_key=True)

    class Meta:
        app_label, db_table = "shop", "item"


class UndoError(Exception):
    pass


def notify(id, alias="default"):
    notified.append([id, Order.objects.using(alias).filter(id=id).exists()])


@app.service
def sqlalchemy_example(body, call):
    with Session(call.enlist("orders", engine.connect)) as session:
        session.add(Item(id=body["id"]))
        session.commit()


@app.service
async def asyncio_example(body, call):
    async with AsyncSession(await call.aenlist("orders", async_engine.connect)) as session:
        session.add(Item(id=body["id"]))
        await session.commit()


@app.service
def django_example(body, call):
    with call.enlist_django("orders"):
        Order.objects.create(id=body["id"])
        transaction.on_commit(lambda: notify(body["id"]))


@app.service
def core(body, call):
    id = body["id"]
    with call.enlist(body["resource"], engines[body["resource"]].connect) as db:
        db.execute(insert(Item), {"id": id})
        with db.begin():
            db.execute(insert(Item), {"id": id + 1})
            with suppress(UndoError), db.begin():
                db.execute(insert(Item), {"id": id + 2})
                raise UndoError
        db.commit()
        db.execute(insert(Item), {"id": id + 3})
        db.rollback()
    db.execute(insert(Item), {"id": id + 4})


@app.service
def session(body, call):
    id, db = body["id"], call.enlist(body["resource"], engines[body["resource"]].connect)
    with Session(db) as session, session.begin():
        session.add_all([Item(id=id), Item(id=id + 1)])
        with suppress(UndoError), session.begin_nested():
            session.add(Item(id=id + 2))
            session.flush()
            raise UndoError
    with Session(db) as session:
        session.add(Item(id=id + 3))
        session.flush()
        session.rollback()
        session.add(Item(id=id + 4))
        session.commit()


@app.service
async def asyncio(body, call):
    id, db = body["id"], await call.aenlist("orders", async_engine.connect)
    await db.execute(insert(Item), {"id": id})
    async with db.begin():
        await db.execute(insert(Item), {"id": id + 1})
    await db.commit()
    await db.execute(insert(Item), {"id": id + 2})
    await db.rollback()
    async with AsyncSession(db) as session:
        await session.execute(insert(Item), {"id": id + 3})
        await session.rollback()
        session.add(Item(id=id + 4))
        await session.commit()


@app.service
def atomic(body, call):
    id, alias = body["id"], aliases[body["resource"]]

    def create(id):
        Order.objects.using(alias).create(id=id)
        transaction.on_commit(lambda: notify(id, alias), alias)

    with call.enlist_django(body["resource"], alias):
        create(id)
        with transaction.atomic(alias):
            create(id + 1)
            with suppress(UndoError), transaction.atomic(alias):
                create(id + 2)
                raise UndoError
    with call.enlist_django(body["resource"], alias):
        with transaction.atomic(alias):
            create(id + 3)
            transaction.set_rollback(True, alias)
        django.db.close_old_connections()
        create(id + 4)


@app.service
def marked(body, call):
    with call.enlist_django("orders"):
        Order.objects.create(id=body["id"])
        transaction.set_rollback(True)


@app.service
def notifications(body, call):
    return [each for each in notified if body <= each[0] < body + 5]


@app.service
def outside(body, call):
    with engine.begin() as db:
        db.execute(insert(Item), body)


@app.service
def retry(body, call):
    """Ends the transaction through the driver or with SQL, and tries again."""
    db = call.enlist("orders", lambda: import_module(body["driver"]).connect(body["url"]))
    with suppress(Exception):
        getattr(db, body["verb"])() if "verb" in body else db.cursor().execute("rollback")
    db.cursor().execute("insert into item values (%(id)s)", body)
    db.commit()


@app.service
def prepared(body, call):
    db = call.enlist("orders", lambda: psycopg.connect(body["url"], prepare_threshold=0))
    db.execute("insert into item values (%(id)s)", body)


@app.service
async def prepared_async(body, call):
    connect = psycopg.AsyncConnection.connect
    db = await call.aenlist("orders", lambda: connect(body["url"], prepare_threshold=0))
    await db.execute("insert into item values (%(id)s)", body)


@app.service
async def retry_async(body, call):
    db = await call.aenlist("orders", lambda: psycopg.AsyncConnection.connect(body["url"]))
    with suppress(Exception):
        await getattr(db, body["verb"])()
    await db.execute("insert into item values (%(id)s)", body)
    await db.commit()


@app.service
def serializable(sql, call):
    call.enlist("orders", engine.connect, isolation="serializable").exec_driver_sql(sql)


muster.serve(app, transactional=True)
