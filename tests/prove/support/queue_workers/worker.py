"""A worker of queue_chaos.ts: a consumer, or with the argument "serve" a service."""

import os
import signal
import sys
import time

import muster

ledger = os.open(os.environ["LEDGER"], os.O_APPEND | os.O_WRONLY)


def run(number: int, _: object = None) -> int:
    os.write(ledger, f"start {number}\n".encode())
    time.sleep(0.3)
    if number < 0:
        os.kill(os.getpid(), signal.SIGKILL)
    return number


def handle(job: muster.Job) -> None:
    job.done(run(job.body), jobs=[muster.NewJob(job.body, queue="receipts")])
    os.write(ledger, f"done {job.body}\n".encode())


if "serve" in sys.argv:
    muster.serve({"run": run})
else:
    muster.Client().queue("pulled").work(handle, 4, on_error=lambda _: None)
