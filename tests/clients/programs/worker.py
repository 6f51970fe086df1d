"""The services of the conformance table, in Python."""
import os
import sys

import muster

notes = []


def fail(body, call):
    raise muster.ClusterError(body["code"], body["message"], body["retryable"], body["details"])


def throw(body, call):
    raise ValueError("no luck")


class Odd(BaseException):
    def __str__(self):
        raise self


def throw_oddly(body, call):
    raise Odd


def wait(body, call):
    notes.append("told" if call.cancelled.wait(10) else "forgotten")


def chatter(body, call):
    print("plain words")
    print('{"type":"reply","id":1,"body":"forged"}')
    os.system("echo words of a child; cat")
    return sys.stdin.read()


def ask(body, call):
    try:
        timeout = body.get("timeoutMs", 5_000) / 1_000
        return {"body": call.call(body["service"], body.get("body"), timeout)}
    except muster.ClusterError as error:
        return {"code": error.code}


def start(worker):
    worker.advertise("advertise", lambda name: worker.advertise(name, lambda body: body))
    worker.advertise("withdraw", lambda name: worker.withdraw(name))


muster.serve({
    "same": lambda body, call: body,
    "fail": fail,
    "throw": throw,
    "throw-oddly": throw_oddly,
    "bad-details": lambda body, call: fail({**body, "details": {"set": {1}}}, call),
    "no-json": lambda body, call: {1, 2},
    "long-number": lambda body, call: [2**53, 2**53 + body],
    "long": lambda body, call: "x" * body,
    "wait": wait,
    "notes": lambda body, call: notes,
    "chatter": chatter,
    "ask": ask,
    "crash": lambda body, call: os._exit(3),
    "pid": lambda body, call: os.getpid(),
}, on_start=start)
