"""Connections to members, and failover between their addresses."""

from __future__ import annotations

import math
import random
import socket
import threading
import time
from contextlib import suppress
from functools import partial
from typing import Any, Callable

from ._channel import SocketChannel
from ._codec import Message
from ._config import Address, parse_address
from ._deadline import Cancellation, Deadline, steady_time
from ._errors import ClusterError, NotSentError, unwrap
from ._peer import CAPABILITIES, Handlers, Peer
from ._pool import spawn
from ._stream import Stream
from ._tls import Credentials
from ._version import CLUSTER_VERSION, check_version

DIAL_S = 2  # For each address.
PATIENCE_S = 10  # For a node that has accepted the connection, or is still joining a cluster.
# Between failed dials. The pause stays near a quarter of the outage so far.
FIRST_PAUSE_S, PAUSE_GROWTH, LONGEST_PAUSE_S = 0.05, 1.25, 2.0
DISCOVERED_MEMBERS = 8  # Enough to include every voter.
FINAL_REFUSALS = ("PROTOCOL_MISMATCH", "OTHER_CLUSTER")  # Waiting for other members would not help.

_jitter = random.SystemRandom()  # Processes may share a seed, and the program's is not ours to use.


class _SharedDial:
    """Opens the shared connection, free of the deadlines of the requests that wait for it."""

    def __init__(self) -> None:
        self.done = Cancellation()
        self.error: BaseException | None = None


class Connector:
    """Keeps one shared connection, and opens dedicated ones on request.

    It stays with the cluster that answers first: leases and revisions mean nothing in another.
    """

    def __init__(self, addresses: list[Address], credentials: Credentials | None) -> None:
        self._addresses = addresses
        self._credentials = credentials
        self._discovered: list[Address] = []
        self._cluster: str | None = None
        self._tried_at: dict[Address, float] = {}
        self._pause_s = 0.0  # Zero unless the last dial failed.
        self._dial_at = -math.inf
        self._closed = Cancellation()
        self._peer: Peer | None = None
        self._dialing: _SharedDial | None = None
        self._mutex = threading.Lock()  # Guards the two fields above.

    async def ask(
        self, message: Message, deadline: Deadline, on_peer: Callable[[Peer], None] | None = None
    ) -> Any:
        """Delivers a request at most once. `on_peer` sees the connection first."""
        while True:
            peer = await self._shared(deadline)
            if on_peer:
                on_peer(peer)
            try:
                return await peer.ask(message, deadline)
            except NotSentError:
                continue
            except ClusterError:
                if peer.is_stalled:
                    peer.retire()
                raise

    async def stream(self, message: Message, deadline: Deadline) -> Stream:
        """Opens a stream on the shared connection."""
        while True:
            with suppress(NotSentError):
                return (await self._shared(deadline)).stream(message, deadline)

    def dial(self, deadline: Deadline, *requests: Message) -> Peer:
        """Connects to the next member that accepts the hello and the requests."""
        give_up_at = steady_time() + PATIENCE_S
        while True:
            deadline.sleep(self._dial_at - steady_time())
            try:
                peer = self._dial_each(deadline, requests)
            except ClusterError as error:
                pause_s = min(max(self._pause_s * PAUSE_GROWTH, FIRST_PAUSE_S), LONGEST_PAUSE_S)
                self._pause_s = pause_s
                self._dial_at = steady_time() + _jitter.uniform(pause_s / 2, pause_s)
                if error.code != "NOT_A_MEMBER" or self._dial_at > give_up_at:
                    raise
            else:
                self._pause_s, self._dial_at = 0, -math.inf
                return peer

    def _dial_each(self, deadline: Deadline, requests: tuple[Message, ...]) -> Peer:
        failures: list[str] = []
        refusals: list[ClusterError] = []
        candidates = self._candidates()
        # A busy node queues handshakes, and giving one up wastes its work. But a hung one must not
        # hold up the addresses after it.
        last_s = PATIENCE_S if self._pause_s or len(candidates) == 1 else DIAL_S
        for address in candidates:
            each_s = last_s if address == candidates[-1] else DIAL_S
            if failures and not deadline.remaining:
                break
            deadline.check()
            self._tried_at[address] = time.perf_counter()
            try:
                return self._open(address, deadline.narrow(each_s), requests)
            except (OSError, ValueError, ClusterError) as error:
                failures.append(f"{address} ({error})")
                if isinstance(error, ClusterError):
                    refusals.append(error)
        for refusal in refusals:
            if refusal.code in FINAL_REFUSALS:
                raise ClusterError(refusal.code, refusal.message, started=False)
        text = f"Cannot connect to {', '.join(failures)}"
        if sum(not refusal.retryable for refusal in refusals) == len(candidates):
            raise ClusterError(refusals[0].code, text, started=False)
        is_joining = any(refusal.code == "NOT_A_MEMBER" for refusal in refusals)
        raise ClusterError(
            "NOT_A_MEMBER" if is_joining else "NO_CLUSTER", text, True, started=False
        )

    def start(self, peer: Peer, handlers: Handlers, concurrency: int) -> None:
        """Starts reading from a connection, and asks it for the other members."""
        peer.on_members = self._discover
        peer.start(handlers, concurrency)
        peer.send({"type": "members"})

    def close(self) -> None:
        with self._mutex:
            self._closed.set()
            if self._peer:
                self._peer.close()

    def _discover(self, page: Message) -> None:
        if page.get("localToken"):  # Only this node accepts a program's token.
            return
        alive = [member for member in page["members"] if member["state"] == "alive"]
        alive.sort(key=lambda member: member["role"] not in ("master", "voter"))
        found = [parse_address(member["address"]) for member in alive[:DISCOVERED_MEMBERS]]
        self._discovered = [address for address in found if address not in self._addresses]
        self._tried_at = {each: self._tried_at.get(each, 0) for each in self._addresses + found}

    def _candidates(self) -> list[Address]:
        """Least recently tried first. Discovered members come last: NAT may hide them."""
        groups, tried_at = (self._addresses, self._discovered), self._tried_at
        return [
            address
            for group in groups
            for address in sorted(group, key=lambda each: tried_at.get(each, 0))
        ]

    async def _shared(self, deadline: Deadline) -> Peer:
        while True:
            peer = self._peer
            if peer and not peer.retired.is_set():
                if not peer.channel.was_paused():
                    return peer
                peer.retire()
            deadline.check()
            with self._mutex:
                if self._closed.is_set():
                    raise ClusterError("CANCELLED", "The client was closed", started=False)
                if self._peer is not peer:
                    continue
                if self._dialing is None:
                    dial = _SharedDial()
                    spawn(partial(self._dial_shared, dial))
                    self._dialing = dial
                dial = self._dialing
            await deadline.narrow(math.inf, dial.done).pause(math.inf)
            if isinstance(error := dial.error, ClusterError):  # Each waiter may change its copy.
                raise ClusterError(error.code, error.message, error.retryable, started=False)
            if error:
                raise error
            if not dial.done.is_set() and not deadline.cancelled:
                addresses = ", ".join(map(str, self._addresses))
                text = f"Cannot connect to {addresses} (no answer in time)"
                raise ClusterError("NO_CLUSTER", text, True, started=False)

    def _dial_shared(self, dial: _SharedDial) -> None:
        peer = None
        try:
            peer = self.dial(Deadline(None, self._closed))
            self.start(peer, {}, 0)
        except BaseException as error:
            peer, dial.error = None, error
        with self._mutex:
            self._peer, self._dialing = peer, None
            if peer and self._closed.is_set():
                peer.close()
        dial.done.set()

    def _open(self, address: Address, deadline: Deadline, requests: tuple[Message, ...]) -> Peer:
        timeout = deadline.remaining

        def connect() -> socket.socket:
            connection = socket.create_connection(address, min(DIAL_S, timeout))
            connection.settimeout(timeout)
            connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            return connection

        hello: Message = {"type": "hello", "protocol": 1, "role": "client"}
        hello["version"] = CLUSTER_VERSION
        hello["capabilities"] = [*CAPABILITIES, "transactions", "one-phase"]
        if self._cluster:
            hello["cluster"] = self._cluster
        if self._credentials:
            channel = SocketChannel(self._credentials.connect(connect), timeout)
            hello["token"] = self._credentials.token.credential
        else:
            channel = SocketChannel(connect(), timeout)
        peer = Peer(channel)
        try:
            peer.send(hello)
            welcome = unwrap(peer.read())
            check_version(welcome)
            self._pin(welcome.get("cluster"))
            for request in requests:
                peer.send(request)
                unwrap(peer.read())
        except BaseException:
            channel.close()
            raise
        channel.watch(lambda: peer.send({"type": "ping"}))
        return peer

    def _pin(self, cluster: str | None) -> None:
        if cluster is None:  # It may yet join another cluster, and take the connection with it.
            raise ClusterError("NOT_A_MEMBER", "it is still joining a cluster", True)
        self._cluster = self._cluster or cluster
        if cluster != self._cluster:
            raise ClusterError("OTHER_CLUSTER", f"The node belongs to cluster {cluster}")
