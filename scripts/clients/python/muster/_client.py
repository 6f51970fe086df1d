"""The blocking client."""

from __future__ import annotations

import math
import os
from contextlib import suppress
from typing import Any, Callable, Iterator

from ._codec import Message
from ._config import resolve_config, timeout_from_environment
from ._connector import FINAL_REFUSALS, Connector
from ._deadline import Cancellation, Deadline, task_cancellation
from ._errors import ClusterError
from ._events import Subscription
from ._kv import KV
from ._lease import LEASE_TTL_S, Lease, grant_lease
from ._lock import Lock, acquire_lock
from ._operations import blocking, complete, operation_of
from ._options import check_call_options
from ._participant import Participant, ParticipantHooks
from ._peer import MAX_CALL_S, Handlers, publication
from ._queue import Queue, Schedule, queue_request
from ._session import CALL_TIMEOUT_S, STATE_TIMEOUT_S, Session
from ._stream import Stream
from ._threads import CoroutineRunner
from ._tls import Credentials
from ._transaction import TX_TIMEOUT_S, Committed, Transaction, run_transaction
from ._worker import blocking_handlers

REOFFER_S = 1  # Between attempts to offer services while no member answers.


class _KVAttribute:
    """`kv` is also a released method, so subclasses may override it and tests may patch it."""

    def __get__(self, client: Client, _: object = None) -> KV:
        return KV(lambda: client._session())


class Client:
    """A client of a cluster. It connects on first use; threads and forks may share it."""

    kv = _KVAttribute()

    def __init__(self, *addresses: str, token: str | None = None, authority: str = "") -> None:
        """Takes members as HOST[:PORT], and a token or "@FILE" for a secured cluster.

        The defaults are MUSTER_CLUSTERIP and MUSTER_TOKEN. `authority` names a CA certificate file
        to trust instead of the CA that the token pins.
        """
        self._addresses, parsed = resolve_config(addresses, token)
        self._default_timeout = timeout_from_environment()
        if authority and not parsed:
            raise ValueError("A secured cluster needs a token as well as an authority")
        self._credentials = Credentials(parsed, authority) if parsed else None
        self._sessions: dict[int, Session] = {}  # By process id: a fork starts its own.

    def __enter__(self) -> Client:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        """Sends queued events, cancels operations, releases locks and leases, and disconnects.

        Later use reconnects.
        """
        session = self._sessions.pop(os.getpid(), None)
        if session:
            session.close()

    @blocking
    async def call(
        self, service: str, body: Any = None, timeout: float = CALL_TIMEOUT_S, **options: Any
    ) -> Any:
        """Calls a service and returns the reply. The client never sends a call twice.

        Options: `node`, the member to serve it; `key`, which routes equal keys to one member;
        `idempotent`, to let the cluster retry it; `cancelled`, a `Cancellation`.
        """
        check_call_options(options, "cancelled")
        cancelled = options.pop("cancelled", None)
        message = {"type": "call", "service": service, "body": body, **options}
        session = self._session()
        deadline = session.deadline(timeout, cancelled)
        return await session.connector.ask({**session.call_fields, **message}, deadline)

    @blocking
    async def stream(
        self, service: str, body: Any = None, timeout: float | None = None, **options: Any
    ) -> Stream:
        """Calls a service as a stream.

        Takes the options of `call`, and `idle`: the seconds without a chunk after which the stream
        fails (default 30; 0 for no limit).
        """
        check_call_options(options, "cancelled", "idle")
        session = self._session()
        deadline = session.deadline(timeout, options.pop("cancelled", None))
        message = {"type": "call", "service": service, "body": body, **options}
        return await session.connector.stream({**session.call_fields, **message}, deadline)

    @blocking
    async def publish(
        self, topic: str, body: Any = None, *, wait: bool = False, timeout: float = CALL_TIMEOUT_S
    ) -> None:
        """Publishes an event. A subscriber that is too far behind loses it.

        Returns when bound queues have stored it, and with `wait` when subscribers have room.
        """
        session = self._session()
        deadline = session.deadline(timeout)
        await session.publisher.wait_for_answers(deadline)
        call = {"type": "call", "service": "muster.publish", "body": publication(topic, body, wait)}
        await session.connector.ask({**session.call_fields, **call}, deadline)

    def publish_nowait(self, topic: str, body: Any = None) -> None:
        """Queues an event, and waits only while 16 MiB are unsent. `flush` raises its failure."""
        session = self._session()
        if not session.publisher.has_room:
            complete(session.publisher.wait_for_room(session.deadline(None)))
        session.publisher.add(topic, body)

    @blocking
    async def flush(self) -> None:
        """Waits for the events of `publish_nowait`. Raises if any failed since the last flush."""
        await self._session().publisher.flush(Deadline(None, task_cancellation.get()))

    @blocking
    async def subscribe(self, pattern: str, *, group: str | None = None) -> Subscription:
        """Subscribes to a pattern. Subscribers with the same `group` share the events."""
        return await Subscription(self._session(), {"pattern": pattern, "group": group})._open()

    @blocking
    async def notifications(self) -> Subscription:
        """Subscribes to what the handlers of this client's later calls send to `call.client`."""
        session = self._session()
        subscription = await Subscription(session, {"inbox": os.urandom(16).hex()})._open()
        session.call_fields["inbox"] = subscription.pattern
        return subscription

    @blocking
    async def ask(
        self,
        message: Message,
        timeout: float = CALL_TIMEOUT_S,
        cancelled: Cancellation | None = None,
    ) -> Any:
        """Sends any request of docs/reference/protocol.md and returns its answer."""
        session = self._session()
        return await session.connector.ask(message, session.deadline(timeout, cancelled))

    @blocking
    async def lease(self, ttl: float = LEASE_TTL_S, *, timeout: float = STATE_TIMEOUT_S) -> Lease:
        """Grants a lease that outlives this process by at most `ttl` seconds."""
        session = self._session()
        return await grant_lease(session, ttl, session.deadline(timeout))

    @blocking
    async def lock(
        self,
        name: str,
        *,
        ttl: float = LEASE_TTL_S,
        wait: bool = True,
        timeout: float | None = None,
        cancelled: Cancellation | None = None,
    ) -> Lock:
        """Acquires a lock, in order of arrival. With `wait=False`, raises LOCKED if it is held."""
        session = self._session()
        return await acquire_lock(session, name, ttl, wait, session.deadline(timeout, cancelled))

    def queue(self, name: str) -> Queue:
        """Returns a handle for a queue. Nothing is sent yet."""
        return Queue(self._session, name)

    @blocking
    async def queues(self) -> list[Message]:
        """Describes all queues."""
        return await self._listing("list", "queues")

    def schedule(self, name: str) -> Schedule:
        """Returns a handle for a schedule. Nothing is sent yet."""
        return Schedule(self._session, name)

    @blocking
    async def schedules(self) -> list[Message]:
        """Describes all schedules, without their bodies."""
        return await self._listing("schedule-list", "schedules")

    async def _listing(self, op: str, field: str) -> list[Message]:
        items: list[Message] = []
        page: Message = {"next": ""}
        while "next" in page:
            page = await queue_request(self._session(), op, after=page["next"])
            items += page[field]
        return items

    def transact(
        self,
        work: Callable[[Transaction], Any],
        *,
        timeout: float = TX_TIMEOUT_S,
        idempotency_id: str | None = None,
        traceparent: str | None = None,
    ) -> Committed:
        """Runs `work` in a distributed transaction, which commits if it returns.

        Raises the error of `work`, TX_ABORTED, or TX_UNKNOWN if it may have committed.
        """
        return run_transaction(self._session(), work, timeout, idempotency_id, traceparent)

    @blocking
    async def members(self, **after: str) -> list[Message]:
        """Returns the members of the cluster."""
        members: list[Message] = []
        while True:
            page = await operation_of(self.ask)({"type": "members", **after})
            members += page["members"]
            if "next" not in page:
                return members
            after = {"after": page["next"]}

    def watch(self) -> Iterator[Message]:
        """Yields the members, then each cluster event. For keys, use `kv.watch`."""
        peer = self._session().connector.dial(Deadline(None))
        try:
            peer.send({"type": "watch", "id": 1})
            while True:
                message = peer.read()
                if message["type"] != "ping":
                    yield message
                peer.send({"type": "pong"})
        except (OSError, ValueError) as error:
            raise ClusterError("UNREACHABLE", f"Connection lost: {error}", True) from None
        finally:
            peer.channel.close()

    def serve(
        self,
        handlers: Handlers,
        concurrency: int = 1,
        cancelled: Cancellation | None = None,
        *,
        transactional: bool | ParticipantHooks = False,
    ) -> None:
        """Offers services from this process, through another member if the first is lost.

        When cancelled or interrupted, it withdraws them and finishes the calls in flight.
        """
        session = self._session()
        deadline = Deadline(None, cancelled, task_cancellation.get())
        offer = {"type": "offer", "services": [*handlers], "concurrency": concurrency}
        handlers = blocking_handlers(handlers, CoroutineRunner())
        peer = None
        try:
            while not deadline.cancelled:
                participant = Participant(transactional) if transactional else None
                if participant:
                    offer.update(transactional=True, prepared=participant.recover())
                try:
                    peer = session.connector.dial(deadline, offer)
                except ClusterError as error:
                    is_final = peer is None or error.code in FINAL_REFUSALS
                    if is_final and not deadline.cancelled:
                        raise
                    deadline.sleep(REOFFER_S)
                else:
                    peer.participant = participant
                    session.connector.start(peer, handlers, concurrency)
                    deadline.narrow(math.inf, peer.retired).sleep(math.inf)
        finally:
            if peer:
                with suppress(ClusterError):  # The member may be gone.
                    complete(peer.ask({"type": "withdraw"}, Deadline(MAX_CALL_S)))
                peer.close()

    def _session(self) -> Session:
        process = os.getpid()
        return self._sessions.get(process) or self._sessions.setdefault(
            process, Session(Connector(self._addresses, self._credentials), self._default_timeout)
        )
