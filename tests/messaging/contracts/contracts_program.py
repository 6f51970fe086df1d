"""Uses contracts against the node at argv[1]. mypy checks it too: each `ignore` must be needed."""

from __future__ import annotations

import asyncio
import sys
import threading
from contextlib import contextmanager
from datetime import date
from typing import Any, Callable, Iterator, TypedDict

from pydantic import BaseModel, ConfigDict, Field, field_validator

import muster

DAY = date(2030, 1, 2)
WAIT_S = 30


class Order(BaseModel):
    model_config = ConfigDict(strict=True)
    due: date = Field(alias="dueOn")
    counts: list[int]


class Receipt(BaseModel):
    total: int = Field(gt=0)


class Cents(BaseModel):
    total: int

    @field_validator("total")
    @classmethod
    def convert(cls, total: int) -> int:
        return total * 100


class Renamed(BaseModel):
    total: int = Field(default=0, serialization_alias="sum")


class Plain(TypedDict):
    total: int


price = muster.ServiceContract("price", Order, Receipt)
aprice = muster.ServiceContract("aprice", Order, Receipt)
relay = muster.ServiceContract("relay", list[Order], Receipt)
unchecked = muster.ServiceContract("price", object, Plain, validate=False)
orders = muster.QueueContract("orders", Order, Receipt)
placed = muster.TopicContract("orders.*.placed", Order)

GOOD, EMPTY = Order(dueOn=DAY, counts=[1, 2]), Order(dueOn=DAY, counts=[])
GOOD_JSON = {"dueOn": "2030-01-02", "counts": [1, 2]}
BAD_JSON = {"dueOn": "2030-01-02", "counts": [1, "two"]}
BAD = Order.model_construct(dueOn=DAY, counts=[1, "two"])
app = muster.Services()


def receipt_for(order: Order, _: object) -> Receipt:
    assert order.due == DAY
    return Receipt.model_construct(total=sum(order.counts))


price.handler(app)(receipt_for)


@aprice.handler(app)
async def price_later(order: Order, call: muster.Call) -> Receipt:
    await placed.apublish(call, order, "async")
    return await price.acall(call, order)


@relay.handler(app)
def price_first(batch: list[Order], call: muster.Call) -> Receipt:
    return price.forward(call, batch[0])


def mistakes(c: muster.Client, a: muster.AsyncClient, tx: muster.Transaction) -> None:
    """Never called."""
    receipt = Receipt(total=1)
    price.call(c, receipt)  # type: ignore[arg-type]
    price.call(tx, GOOD_JSON)  # type: ignore[arg-type]
    price.call(a, GOOD)  # type: ignore[arg-type]
    print(price.call(c, GOOD).totl)  # type: ignore[attr-defined]
    print(unchecked.call(c, GOOD)["totl"])  # type: ignore[typeddict-item]
    asyncio.run(price.acall(a, receipt))  # type: ignore[arg-type]
    relay.handler(app)(receipt_for)  # type: ignore[arg-type]
    orders.put(c, receipt)  # type: ignore[arg-type]
    orders.enqueue(tx, receipt)  # type: ignore[arg-type]
    orders.result(c, "id").totl()  # type: ignore[attr-defined]
    orders.work(c, lambda order, job: order)  # type: ignore[arg-type, return-value]
    placed.publish(c, receipt, "eu")  # type: ignore[arg-type]


@contextmanager
def refused(code: str, text: str) -> Iterator[None]:
    try:
        yield
    except muster.ClusterError as error:
        assert error.code == code and text in error.message, error
    else:
        raise AssertionError(f"Expected {text}")


@contextmanager
def running(work: Callable[[muster.Cancellation], object]) -> Iterator[None]:
    cancelled = muster.Cancellation()
    thread = threading.Thread(target=work, args=[cancelled], daemon=True)
    thread.start()
    yield
    cancelled.set()
    thread.join()


def calls(c: muster.Client) -> None:
    assert price.call(c, GOOD) == relay.call(c, [GOOD]) == Receipt(total=3)
    assert c.call("price", GOOD_JSON) == unchecked.call(c, GOOD) == {"total": 3}
    with refused("BAD_REQUEST", 'Invalid request for "price": /counts/1: Input should be'):
        c.call("price", BAD_JSON)
    with refused("BAD_REQUEST", 'Invalid request for "absent": /counts/1'):
        muster.ServiceContract("absent", Order, Receipt).call(c, BAD)
    with refused("HANDLER_FAILED", 'Invalid reply from "price": /total'):
        c.call("price", EMPTY)
    with refused("HANDLER_FAILED", 'Invalid reply from "price": /dueOn: Field required; /counts'):
        muster.ServiceContract("price", Order, Order).call(c, GOOD)
    for altered in Cents(total=1), Renamed(total=1):
        with refused("BAD_REQUEST", 'Invalid request for "absent": It would arrive changed'):
            muster.ServiceContract("absent", type(altered), Receipt).call(c, altered)


def jobs(c: muster.Client) -> None:
    def handle(order: Order, job: muster.Job) -> Receipt:
        assert job.step("copy", lambda: order) == order.model_dump(mode="json", by_alias=True)
        return receipt_for(order, job)

    queue = c.queue("orders")
    queue.create(attempts=5, backoff=3_600, max_backoff=3_600)
    with refused("BAD_REQUEST", 'Invalid job for "orders": /counts/1'):
        orders.put(c, BAD)
    bad, empty = queue.put(BAD_JSON, key="a"), queue.put_many([orders.job(EMPTY)])[0]
    c.transact(lambda tx: orders.enqueue(tx, GOOD, id="good", key="a"))
    with running(lambda stop: orders.work(c, handle, 1, stop, on_failure=lambda *_: None)):
        assert orders.result(c, "good", timeout=WAIT_S).total == 3
        with refused("JOB_FAILED", 'Invalid job for "orders": /counts/1'):
            orders.result(c, bad.id, timeout=WAIT_S)
        with refused("JOB_FAILED", 'Invalid result from "orders": /total'):
            orders.result(c, empty.id, timeout=WAIT_S)
    assert queue.job(bad.id)["body"] == BAD_JSON


def events(c: muster.Client) -> None:
    skipped: list[Any] = []
    with placed.subscribe(c, on_invalid=lambda *given: skipped.extend(given)) as subscription:
        c.publish("orders.us.placed", BAD_JSON)
        placed.publish(c, GOOD, "eu")
        event = next(iter(subscription))
    assert not isinstance(event, muster.Lost)
    assert (event.topic, event.body, subscription.invalid) == ("orders.eu.placed", GOOD, 1)
    assert (skipped[0].details["errors"][0]["path"], skipped[1].body) == ("/counts/1", BAD_JSON)


async def with_asyncio() -> None:
    async def handle(order: Order, job: muster.AsyncJob) -> Receipt:
        await job.sleep("park", 0.001)
        return receipt_for(order, job)

    async with muster.AsyncClient(sys.argv[1]) as c, placed.asubscribe(c) as subscription:
        await c.publish("orders.us.placed", BAD_JSON)
        assert (await aprice.acall(c, GOOD)).total == 3
        event = await subscription.__anext__()
        assert not isinstance(event, muster.Lost)
        assert (event.topic, event.body) == ("orders.async.placed", GOOD)
        assert (await c.transact(lambda tx: price.acall(tx, GOOD, tx=None))).value.total == 3
        worker = asyncio.create_task(orders.awork(c, handle, on_failure=lambda *_: None))
        empty, good = await orders.aput(c, EMPTY), await orders.aput(c, GOOD)
        assert (await orders.aresult(c, good.id, timeout=WAIT_S)).total == 3
        with refused("JOB_FAILED", 'Invalid result from "orders": /total'):
            await orders.aresult(c, empty.id, timeout=WAIT_S)
        worker.cancel()


if len(sys.argv) == 1:
    muster.serve(app)
else:
    with muster.Client(sys.argv[1]) as client:
        calls(client)
        jobs(client)
        events(client)
    asyncio.run(with_asyncio())
    print("passed")
