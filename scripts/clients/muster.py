"""Muster from Python: offer services, and use a cluster. One file without dependencies: copy it.

    muster.serve({"greet": lambda name, call: f"Hello {name}"})  # muster serve greet -- python3 …
    with muster.Client("127.0.0.1:8001", "127.0.0.1:8002") as cluster:  # whichever answers first
        print(cluster.call("greet", "Ada", timeout=2))

Python 3.8 or later. All that is sent is described in Muster's docs/reference/protocol.md.
"""
from __future__ import annotations

import io
import json
import os
import queue
import re
import select
import socket
import ssl
import sys
import time
import traceback
from contextlib import suppress
from functools import partial
from math import inf
from threading import Event, Lock, Thread
from typing import Any, Callable, Iterator, Mapping

MESSAGE_BYTES = 1_048_576  # of the longest message
DIAL_S, SILENCE_S = 2, 30  # for each address; of a member: one that lives asks for us after 15
STALL_S = 2  # without a word of a member that was asked: the next call goes through another
BY_HAND = "This program waits for calls, as lines of JSON: run it with muster serve NAME -- CMD"
LONG_NUMBER = re.compile(r"\d{16}")  # a float may not keep it
UNKNOWN = {"outcome": "unknown"}  # in an error's details: the handler may have run, or may yet


class ClusterError(Exception):
    """What went wrong: match on `code`. A handler raises one to answer with that code."""

    def __init__(self, code: str, message: str, retryable: bool = False,
                 details: dict | None = None, started: bool | None = None) -> None:
        super().__init__(f"{code}: {message}")
        self.code, self.message, self.retryable, self.details = code, message, retryable, details
        self.started = started  # False: none of the handler has run; None: nobody knows


def serve(handlers: Mapping[str, Callable[[Any, Call], Any]]) -> None:
    """Serves the calls that `muster serve` hands to this program, until that ends its input.

    A handler is given the body of a call and the `Call`, and returns the body of the reply. It runs
    in a thread, beside as many others as `--concurrency` says. What it prints goes to the log.
    """
    if os.isatty(0):
        print(BY_HAND, file=sys.stderr)
    source, sink = os.fdopen(os.dup(0), "rb"), os.fdopen(os.dup(1), "wb")
    # Neither handlers nor what they start may read or write between the node and us.
    os.dup2(os.open(os.devnull, os.O_RDONLY), 0)
    os.dup2(2, 1)
    sys.stdout.reconfigure(line_buffering=True)  # type: ignore[union-attr]
    node = _Peer(source.readline, lambda data: sink.write(data + b"\n") and sink.flush(), handlers)
    try:
        hello = node.read()
    except OSError:  # nobody runs it
        return
    services = [name for name in hello["services"] if name in handlers] or list(handlers)
    node.send({"type": "ready", "services": services, "ping": True})  # refused if it knows none
    node.start(hello["concurrency"])
    node.over.wait()
    for _ in range(50):  # half a second for what was called just before
        time.sleep(0.01 if node.served else 0)


class Cancellation(Event):
    """An event that ends what has it as `cancelled` at once when another thread sets it."""

    def __init__(self) -> None:
        super().__init__()
        self.told = []  # type: list[queue.SimpleQueue]

    def set(self) -> None:
        super().set()
        for waiting in self.told[:]:
            waiting.put(None)

    def wait_beside(self, other: Cancellation) -> None:
        """Waits until one of the two is set."""
        news = queue.SimpleQueue()  # type: queue.SimpleQueue
        self.told.append(news)
        other.told.append(news)
        while not (self.is_set() or other.is_set()):
            news.get()
        self.told.remove(news)


class Call:
    """A call that a handler serves."""

    def __init__(self, node: _Peer, message: dict) -> None:
        self.message = message  # all that came, also what later versions say of a call
        self.deadline = time.monotonic() + message.get("timeoutMs", 5_000) / 1_000
        self.cancelled = Cancellation()  # set when nobody waits for the answer any more
        self._node = node

    def call(self, service: str, body: Any = None, timeout: float = 3_600, **options: Any) -> Any:
        """Calls another service, as `Client.call` does, for no longer than this call may take."""
        options.update(type="call", service=service, body=body, parent=self.message["id"])
        if "traceparent" in self.message:
            options.setdefault("traceparent", self.message["traceparent"])
        leftover = min(timeout, self.deadline - time.monotonic())
        return self._node.ask(options, leftover, self.cancelled)


class Client:
    """A way into a cluster, through one member at a time. Threads may share it.

    It makes no call twice: it dials the next address when its link was over before the call was
    written, and what fails later has the `outcome` "unknown" in the details of its error.
    """

    def __init__(self, *addresses: str, token: str = "", authority: str = "") -> None:
        """In a secured cluster it shows a token, and trusts the authority of that alone: the file
        that `muster ca --export` writes.
        """
        self._addresses, self._process = list(addresses or ["127.0.0.1:8001"]), os.getpid()
        self._hello = {"type": "hello", "protocol": 1, "role": "client"}
        self._tls: ssl.SSLContext | None = None
        if authority:
            self._hello["token"] = "-".join(token.strip().split("-")[3:])
            self._tls = ssl.create_default_context(cafile=authority)
            self._tls.check_hostname = False  # its certificates name no hosts
        self._link: _Peer | None = None
        self._dialling = Lock()

    def __enter__(self) -> Client:
        return self

    def __exit__(self, *_: Any) -> None:
        self._check_process()
        if self._link:
            self._link.close()

    def call(self, service: str, body: Any = None, timeout: float = 5, **options: Any) -> Any:
        """Calls a service, and returns the body of the reply; whoever interrupts that cancels it.

        Options are `node`, the member that is to serve it (any by default); `key`, all calls of
        which go to one member; `idempotent`, if it may run again when a worker is lost; and
        `cancelled`, a `Cancellation`.
        """
        cancelled = options.pop("cancelled", None)
        message = {"type": "call", "service": service, "body": body, **options}
        return self.ask(message, timeout, cancelled)

    def serve(self, handlers: Mapping[str, Callable[[Any, Call], Any]], concurrency: int = 1,
              cancelled: Cancellation | None = None) -> None:
        """Offers services from this program, whose handlers are as those of the other `serve`.

        When its member is gone they are offered through the next. Whoever cancels or interrupts it
        withdraws them, and it returns when their calls are answered.
        """
        offer = {"type": "offer", "services": [*handlers], "concurrency": concurrency}
        cancelled, link = cancelled or Cancellation(), None
        try:
            while not cancelled.is_set():
                try:
                    link = self._dial(offer, handlers=handlers)
                    link.start(concurrency)
                    cancelled.wait_beside(link.over)
                except ClusterError:
                    if link is None:
                        raise
                    cancelled.wait(1)
        finally:
            if link:
                with suppress(OSError):  # its member is gone
                    link.ask({"type": "withdraw"}, 3_600)
                    link.close()

    def kv(self, op: str, **fields: Any) -> dict:
        """Asks the shared state, as PROTOCOL.md says: `kv("get", key="colour")`."""
        answer = self.call("muster.kv", {"op": op, **fields}, 5 + fields.get("waitMs", 0) / 1_000)
        return answer if answer["ok"] else _result({**answer["error"], "type": "error"})

    def members(self, **after: str) -> list[dict]:
        """Who is here."""
        page = self.ask({"type": "members", **after})
        return page["members"] + (self.members(after=page["next"]) if "next" in page else [])

    def watch(self) -> Iterator[dict]:
        """What happens: first the members as they are, then event after event."""
        link = self._dial()
        try:
            link.send({"type": "watch", "id": 1})
            while True:
                message = link.read()
                if message["type"] != "ping":
                    yield message
                link.send({"type": "pong"})
        except (OSError, ValueError) as error:
            raise ClusterError("UNREACHABLE", f"The link is over: {error}", True) from None
        finally:
            link.close()

    def ask(self, message: dict, timeout: float = 5, cancelled: Cancellation | None = None) -> Any:
        """Sends any request of PROTOCOL.md, and returns its answer."""
        self._check_process()
        while True:
            with self._dialling:
                if self._link is None or self._link.over.is_set():
                    self._link = self._dial()
                    self._link.start()
                link = self._link
            try:
                return link.ask(message, timeout, cancelled)
            except BrokenPipeError:  # before all of it was written
                pass
            except ClusterError:
                if time.monotonic() - link.waiting_since > STALL_S:
                    link.part()
                raise

    def _check_process(self) -> None:
        """Leaves the link to the process that dialled it: in one forked off it nobody reads it."""
        if self._process != os.getpid():
            self._link, self._dialling, self._process = None, Lock(), os.getpid()

    def _dial(self, *requests: dict, handlers: Mapping[str, Callable] = {}) -> _Peer:
        failures = []
        for address in self._addresses[:]:
            self._addresses.append(self._addresses.pop(0))  # the next time begins with the next
            host, _, port = address.rpartition(":")
            try:
                link = socket.create_connection((host.strip("[]"), int(port)), DIAL_S)
                link.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                if self._tls:
                    link = _Secured(self._tls.wrap_socket(link))
                stream = link.makefile("rb")
                member = _Peer(lambda: stream.read(int.from_bytes(stream.read(4), "big")),
                               lambda data: link.sendall(len(data).to_bytes(4, "big") + data),
                               handlers, lambda: link.shutdown(socket.SHUT_RDWR))
                for message in (self._hello, *requests):
                    member.send(message)
                    _result(member.read())
                link.settimeout(SILENCE_S)
                return member
            except (OSError, ValueError, ClusterError) as error:
                failures.append(f"{address} ({error})")
        raise ClusterError("NO_CLUSTER", f"No member at {', '.join(failures)}", True, started=False)


class _Secured(io.RawIOBase):
    """A link with TLS, which one thread may read while others write: OpenSSL allows but one."""

    def __init__(self, link: ssl.SSLSocket) -> None:
        self._link, self._using, self._patience = link, Lock(), link.gettimeout()
        link.setblocking(False)
        self.settimeout, self.shutdown = partial(setattr, self, "_patience"), link.shutdown

    def makefile(self, _: str) -> io.BufferedReader:
        return io.BufferedReader(self)

    def readable(self) -> bool:
        return True

    def readinto(self, room: Any) -> int:
        return self._try(lambda: self._link.recv_into(room))

    def sendall(self, data: bytes) -> None:
        while data:
            data = data[self._try(lambda: self._link.send(data)):]

    def _try(self, act: Callable[[], int]) -> int:
        while True:
            wanted = [], []  # type: tuple[list, list]
            try:
                with self._using:
                    return act()
            except ssl.SSLWantReadError:
                wanted[0].append(self._link)
            except ssl.SSLWantWriteError:
                wanted[1].append(self._link)
            if not any(select.select(*wanted, [], self._patience)):
                raise TimeoutError("timed out")


class _Peer:
    """The other side of a stream of messages. Either side may call the other."""

    def __init__(self, read: Callable[[], bytes], write: Callable[[bytes], Any],
                 handlers: Mapping[str, Callable], close: Callable = lambda: None) -> None:
        self._read, self._write, self._handlers, self._close = read, write, handlers, close
        self._numbers, self._reading, self._writing = iter(range(1, 2**53)), Lock(), Lock()
        self._asked, self.served = {}, {}  # type: dict[int, queue.SimpleQueue], dict[int, Call]
        self.over = Cancellation()  # set when nothing can be asked any more
        self.waiting_since = inf  # for any word, since something was asked

    def read(self) -> dict:
        with self._reading:
            data = self._read()
            self.waiting_since = inf
            if not data:
                raise ConnectionResetError("it closed the link")
            return json.loads(data)

    def send(self, message: dict) -> bool:
        text = json.dumps(message, ensure_ascii=False, allow_nan=False, separators=(",", ":"))
        if LONG_NUMBER.search(text):
            json.loads(text, parse_int=_check_kept)
        # Half of a surrogate pair is no UTF-8, but behind a backslash it is JSON.
        data = text.encode("utf-8", "backslashreplace")
        if len(data) > MESSAGE_BYTES:
            raise ClusterError("TOO_LARGE", f"{len(data)} bytes; a message has {MESSAGE_BYTES}")
        try:
            with self._writing:
                self._write(data)
            return True
        except OSError:  # a part may be written: nobody acts on that
            return False

    def ask(self, message: dict, timeout: float, cancelled: Cancellation | None = None) -> Any:
        cancelled = cancelled or Cancellation()
        number, answers, answer = next(self._numbers), queue.SimpleQueue(), None  # type: Any
        self._asked[number] = answers
        cancelled.told.append(answers)
        self.waiting_since = min(self.waiting_since, time.monotonic())
        try:
            if cancelled.is_set():
                raise ClusterError("CANCELLED", "The caller had given up", started=False)
            said = {**message, "id": number, "timeoutMs": max(1, int(timeout * 1_000))}
            if self.over.is_set() or not self.send(said):
                self.over.set()
                raise BrokenPipeError("The link is over")
            answer = answers.get(timeout=max(0, timeout))
            if answer is None:
                raise ClusterError("CANCELLED", "The caller gave up", details=UNKNOWN)
            return _result(answer)
        except queue.Empty:
            raise ClusterError("TIMEOUT", f"No answer in {timeout:.1f} s", True, UNKNOWN) from None
        finally:
            if answer is None:
                self.send({"type": "cancel", "id": number})
            cancelled.told.remove(answers)
            del self._asked[number]

    def part(self) -> None:
        """Asks nothing more, and closes the link unless something is under way."""
        self.over.set()
        if not self._asked:
            self.close()

    def close(self) -> None:
        """Ends the link, and with it what waits for an answer."""
        with suppress(OSError):  # the other side has done so
            self._close()

    def start(self, calls: int = 0) -> None:
        """Takes messages in the background, with as many calls to be served at once."""
        # Who reads a call serves it: of one thread more than there are calls, one reads on.
        for _ in range(calls + 1):
            Thread(target=self.run, daemon=True).start()

    def run(self) -> None:
        """Takes messages until there are no more."""
        try:
            while self._asked or self.served or not self.over.is_set():
                message = self.read()
                kind, number = message["type"], message.get("id")
                if kind == "call":
                    self._serve(number, message)
                elif kind == "cancel" and number in self.served:
                    self.served[number].cancelled.set()
                elif kind == "ping":
                    self.send({"type": "pong"})
                elif kind == "bye":
                    self.over.set()
                elif number in self._asked:
                    self._asked[number].put(message)
            self.close()
        except (OSError, ValueError):
            self.over.set()
        for call in list(self.served.values()):
            call.cancelled.set()
        for answers in list(self._asked.values()):
            answers.put({"type": "error", "code": "UNREACHABLE", "message": "The link is over",
                         "retryable": True, "details": UNKNOWN})

    def _serve(self, number: int, message: dict) -> None:
        call = self.served[number] = Call(self, message)
        try:
            body = self._handlers[message["service"]](message["body"], call)
            self.send({"type": "reply", "id": number, "body": body})
        except BaseException as error:
            self._fail(number, error)
        del self.served[number]

    def _fail(self, number: int, error: BaseException) -> None:
        if not isinstance(error, ClusterError):
            sys.stderr.write(traceback.format_exc())
            reason = traceback.format_exception_only(type(error), error)[-1].strip()
            error = ClusterError("HANDLER_FAILED", reason)
        try:
            self.send({"type": "error", "id": number, "code": error.code, "message": error.message,
                       "retryable": error.retryable, "details": error.details})
        except (ClusterError, TypeError, ValueError) as fault:  # its details are no JSON
            self._fail(number, fault)


def _check_kept(digits: str) -> None:
    kept = repr(float(digits))
    if kept.partition("e")[0].replace(".", "").rstrip("0") != digits.rstrip("0"):
        raise ValueError(f"{digits} would arrive as {kept}, for numbers are floats: send a text")


def _result(answer: dict) -> Any:
    if answer["type"] in ("error", "refuse"):
        raise ClusterError(*map(answer.get, ("code", "message", "retryable", "details", "started")))
    return answer["body"] if answer["type"] == "reply" else answer
