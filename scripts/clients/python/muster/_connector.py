"""Connections to members, and failover between their addresses."""

from __future__ import annotations

import socket
import threading
import time
from contextlib import suppress
from typing import Any, Callable

from ._channel import SocketChannel
from ._codec import Message
from ._config import Address, parse_address
from ._deadline import Deadline
from ._errors import ClusterError, NotSentError, unwrap
from ._peer import CAPABILITIES, Handlers, Peer
from ._stream import Stream
from ._threads import spawn
from ._tls import Credentials
from ._version import CLUSTER_VERSION, check_version

DIAL_S = 2  # For each address.
DISCOVERED_MEMBERS = 8  # Enough to include every voter.


class Connector:
    """Keeps one shared connection, and opens dedicated ones on request."""

    def __init__(self, addresses: list[Address], credentials: Credentials | None) -> None:
        self._addresses = addresses
        self._credentials = credentials
        self._discovered: list[Address] = []
        self._cluster: str | None = None  # That of the discovered members.
        self._tried_at: dict[Address, float] = {}
        self._is_closed = False
        self._peer: Peer | None = None
        self._dialing = threading.Lock()

    def ask(
        self, message: Message, deadline: Deadline, on_peer: Callable[[Peer], None] | None = None
    ) -> Any:
        """Delivers a request at most once. `on_peer` sees the connection first, and may raise."""
        while True:
            peer = self._shared(deadline)
            if on_peer:
                on_peer(peer)
            try:
                return peer.ask(message, deadline)
            except NotSentError:
                continue
            except ClusterError:
                if peer.is_stalled:
                    peer.retire()
                raise

    def stream(self, message: Message, deadline: Deadline) -> Stream:
        """Opens a stream on the shared connection."""
        while True:
            with suppress(NotSentError):
                return self._shared(deadline).stream(message, deadline)

    def dial(self, deadline: Deadline, *requests: Message) -> Peer:
        """Connects to the next member that accepts the hello and the requests."""
        failures: list[str] = []
        refusals: list[ClusterError] = []
        candidates = self._candidates()
        for address in candidates:
            if failures and not deadline.remaining:
                break
            deadline.check()
            self._tried_at[address] = time.perf_counter()
            try:
                return self._open(address, min(DIAL_S, deadline.remaining), requests)
            except (OSError, ValueError, ClusterError) as error:
                failures.append(f"{address} ({error})")
                if isinstance(error, ClusterError) and not error.retryable:
                    refusals.append(error)
        for refusal in refusals:
            if refusal.code == "PROTOCOL_MISMATCH":  # Waiting for the other members would not help.
                raise ClusterError(refusal.code, refusal.message, started=False)
        text = f"Cannot connect to {', '.join(failures)}"
        if len(refusals) == len(candidates):
            raise ClusterError(refusals[0].code, text, started=False)
        raise ClusterError("NO_CLUSTER", text, True, started=False)

    def start(self, peer: Peer, handlers: Handlers, concurrency: int) -> None:
        """Starts reading from a connection, and asks it for the other members."""
        peer.on_members = self._discover
        peer.start(handlers, concurrency)
        peer.send({"type": "members"})

    def close(self) -> None:
        with self._dialing:
            self._is_closed = True
            if self._peer:
                self._peer.close()

    def _discover(self, page: Message) -> None:
        if page.get("localToken"):  # Only this node accepts a program's token.
            return
        alive = [member for member in page["members"] if member["state"] == "alive"]
        alive.sort(key=lambda member: member["role"] not in ("master", "voter"))
        found = [parse_address(member["address"]) for member in alive[:DISCOVERED_MEMBERS]]
        self._cluster = page.get("cluster")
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

    def _shared(self, deadline: Deadline) -> Peer:
        peer = self._peer
        if peer and not peer.retired.is_set():
            return peer
        with deadline.holding(self._dialing):
            if self._is_closed:
                raise ClusterError("CANCELLED", "The client was closed", started=False)
            if self._peer is None or self._peer.retired.is_set():
                peer = self.dial(deadline)
                self.start(peer, {}, 0)
                self._peer = peer
            return self._peer

    def _open(self, address: Address, timeout: float, requests: tuple[Message, ...]) -> Peer:
        def connect() -> socket.socket:
            connection = socket.create_connection(address, timeout)
            connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            return connection

        hello: Message = {"type": "hello", "protocol": 1, "role": "client"}
        hello["version"] = CLUSTER_VERSION
        hello["capabilities"] = [*CAPABILITIES, "transactions", "one-phase"]
        if address not in self._addresses:
            hello["cluster"] = self._cluster  # Another cluster may have the address by now.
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
            peer.cluster = welcome.get("cluster")
            for request in requests:
                peer.send(request)
                unwrap(peer.read())
        except BaseException:
            channel.close()
            raise
        # In a thread of its own, because a write may block.
        channel.watch(lambda: spawn(lambda: peer.send({"type": "ping"})))
        return peer
