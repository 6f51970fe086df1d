import { once } from "node:events";
import { connect, type Socket } from "node:net";
import type { Address } from "../../core/mod.ts";
import type { TcpConnection } from "../securing.ts";
import { StreamConnection } from "../stream_connection.ts";

/** Opens a TCP connection with `node:net`. */
export async function connectSocket(address: Address, signal: AbortSignal): Promise<TcpConnection> {
  const socket = connect({ ...address, signal, allowHalfOpen: true });
  try {
    await once(socket, "connect");
  } catch (error) {
    // For a host with several addresses Node throws an AggregateError that has no message.
    throw error instanceof AggregateError ? error.errors[0] : error;
  }
  return socketConnection(socket);
}

/** Takes over a connected socket, which must allow half-open connections. */
export function socketConnection(socket: Socket): TcpConnection {
  const addressOf = (hostname = "", port = 0): Deno.NetAddr => ({
    transport: "tcp",
    hostname,
    port,
  });
  const endpoint = {
    remoteAddr: addressOf(socket.remoteAddress, socket.remotePort),
    localAddr: addressOf(socket.localAddress, socket.localPort),
    setNoDelay: (isOn?: boolean) => void socket.setNoDelay(isOn),
    setKeepAlive: (isOn?: boolean) => void socket.setKeepAlive(isOn),
  };
  const connection = new StreamConnection(endpoint, socket, {
    hold: () => socket.pause(),
    release: () => socket.resume(),
    destroy: () => socket.destroy(),
    get isDrained() {
      return socket.readableLength === 0;
    },
  });
  // The limit for unauthenticated peers applies to the TLS connection above this one.
  connection.trust();
  return connection;
}
