"""The member of a fake cluster: it answers calls with supplied replies, and records them."""

from __future__ import annotations

import json
import os
import queue
import re
from typing import Any, Callable, Mapping

from .._client import Client
from .._codec import Message, decode, encode, json_copy
from .._config import Address
from .._connector import Connector
from .._deadline import Deadline
from .._errors import ClusterError, error_text
from .._peer import Peer
from .._pool import spawn
from .._session import QUEUE_SERVICE, Session
from .._threads import CoroutineRunner

FAKE_ADDRESS = Address("fake.invalid", 1)  # It is never dialled or looked up.
BODY_BYTES = 524_288  # The cluster's limit for a job.

# Answers a message, or returns None.
Answer = Callable[[Message], "Message | None"]


def copied(value: Any) -> Any:
    """Returns a value as it would arrive."""
    return json_copy(json.loads(encode({"body": value}))["body"])


def size_of(value: Any) -> int:
    text = json.dumps(value, ensure_ascii=False, separators=(",", ":"))
    return len(text.encode("utf-8", "backslashreplace"))


def check_jobs(jobs: list[Message]) -> None:
    """Refuses the queue names, priorities and bodies that a cluster would."""
    for job in jobs:
        if not re.fullmatch(r"[A-Za-z0-9][\w.:-]{0,127}", job["queue"], re.ASCII):
            raise ClusterError("BAD_REQUEST", f'"{job["queue"]}" is not a valid queue name')
        if job.get("priority", 0) not in range(10):
            raise ClusterError("BAD_REQUEST", '"priority" must be an integer from 0 to 9')
        if (size := size_of(job["body"])) > BODY_BYTES:
            raise ClusterError("TOO_LARGE", f'"body" has {size} bytes; the limit is {BODY_BYTES}')


class Supplied:
    """Outcomes by name. Each is a value, an exception to fail with, or a function of the body."""

    def __init__(self, outcomes: Mapping[str, Any] | None, runner: CoroutineRunner) -> None:
        if not isinstance(outcomes, (Mapping, type(None))):
            raise TypeError('Expected outcomes by name, like {"greet": "Hello"}')
        self.outcomes = {} if outcomes is None else outcomes
        self._runner = runner

    def outcome(self, name: str, body: Any) -> Any:
        given = self.outcomes[name]
        if isinstance(given, BaseException):
            raise given
        return copied(self._runner.blocking(given)(copied(body)) if callable(given) else given)


class FakeMember:
    def __init__(self, replies: Supplied) -> None:
        self.calls: list[tuple[str, Any]] = []
        self.events: list[tuple[str, Any]] = []
        self.jobs: list[Message] = []
        self.missing: list[str] = []  # Fails the test even if the handler catches the error.
        self._replies = replies

    def answer(self, message: Message) -> Message:
        if message["type"] != "call":
            raise self._unsupported(f'"{message["type"]}" requests')
        if message.get("stream"):
            raise self._unsupported("streams and subscriptions")
        return {"type": "reply", "body": self._call(message["service"], message.get("body"))}

    def _call(self, service: str, body: Any) -> Any:
        if service == "muster.publish":
            for event in body["events"]:
                if not re.fullmatch(r"[^\s*>.]+(\.[^\s*>.]+)*", event["topic"]):
                    raise ClusterError("BAD_REQUEST", f'Invalid topic "{event["topic"]}"')
            for event in body["events"]:
                self.events += [(event["topic"], b) for b in event.get("bodies") or [event["body"]]]
            return {"deliveries": 0, "jobs": 0}
        if service == QUEUE_SERVICE:
            if body["op"] != "put":
                raise self._unsupported(f'the queue operation "{body["op"]}"')
            jobs = [{"queue": body["queue"], **job} for job in body["jobs"]]
            check_jobs(jobs)
            return {"jobs": [self._enqueue(job) for job in jobs]}
        if service.startswith("muster."):
            raise self._unsupported(service)
        self.calls.append((service, body))
        if service in self._replies.outcomes:
            return self._replies.outcome(service, body)
        text = f'The test supplied no reply for the service "{service}"'
        raise self._lack("UNKNOWN_SERVICE", text)

    def _enqueue(self, job: Message) -> Message:
        self.jobs.append(job)
        return {"id": f"job-{len(self.jobs)}", "duplicate": False}

    def _unsupported(self, what: str) -> ClusterError:
        text = f"A fake cluster does not support {what}: use start_cluster()"
        return self._lack("NOT_SUPPORTED", text)

    def _lack(self, code: str, text: str) -> ClusterError:
        self.missing.append(text)
        return ClusterError(code, text)


class MemoryChannel:
    """A `Channel` whose other end is a function. Each message is answered in a thread."""

    def __init__(self, answer: Answer) -> None:
        self._answer = answer
        self._inbox: queue.SimpleQueue[bytes] = queue.SimpleQueue()

    def put(self, message: Message) -> None:
        self._inbox.put(json.dumps(json_copy(message)).encode())

    def read(self) -> bytes:
        data = self._inbox.get()
        if not data:
            self.shutdown()  # For the other readers.
        return data

    def has_message(self) -> bool:
        return False

    def write(self, data: bytes, loop: object = None) -> None:
        message = decode(data)
        if message["type"] != "cancel" and message != {"type": "members"}:  # Neither needs a reply.
            spawn(lambda: self._respond(message))

    def was_paused(self) -> bool:
        return False

    def shutdown(self, when_written: bool = False) -> None:
        self._inbox.put(b"")

    def close(self) -> None:
        """Does nothing: there is no descriptor."""

    def _respond(self, message: Message) -> None:
        try:
            answer = self._answer(message)
        except ClusterError as error:
            answer = {"type": "error", "code": error.code, "message": error.message}
            answer.update(retryable=error.retryable, details=error.details)
        except BaseException as error:
            text = error_text(error).strip()
            answer = {"type": "error", "code": "HANDLER_FAILED", "message": text}
        if answer is not None:
            self.put({**answer, "id": message.get("id", -1)})


class _MemoryConnector(Connector):
    def __init__(self, answer: Answer) -> None:
        super().__init__([FAKE_ADDRESS], None)
        self._answer = answer

    def _open(self, address: Address, deadline: Deadline, requests: tuple[Message, ...]) -> Peer:
        for request in requests:
            self._answer(request)
        return Peer(MemoryChannel(self._answer))


def redirect(client: Client, answer: Answer) -> Client:
    """Makes a new client send everything to `answer`, also after it was closed."""

    def session() -> Session:
        return client._sessions.setdefault(os.getpid(), Session(_MemoryConnector(answer)))

    vars(client)["_session"] = session
    return client
