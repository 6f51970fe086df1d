import { type Address, ClusterError, type Listener } from "../core/mod.ts";
import { acceptAll, type AcceptLoop } from "./accept_loop.ts";
import { checkMayListen, listenError } from "./net_access.ts";
import { IS_DENO } from "./runtime.ts";
import type { TcpConnection } from "./securing.ts";

/** A runtime's TCP sockets. Framing, limits and TLS above them are the same on every runtime. */
export interface Sockets {
  /** Accepts connections, and fails as `Network.listen` does. */
  listen(address: Address, loop: AcceptLoop<TcpConnection>): Listener;
  /** Opens a connection, even just after an abort, or rejects with the runtime's error. */
  connect(address: Address, signal: AbortSignal): Promise<TcpConnection>;
}

const DENO_SOCKETS: Sockets = {
  listen(address, loop) {
    checkMayListen(address);
    let listener: Deno.TcpListener;
    try {
      listener = Deno.listen({ hostname: address.host, port: address.port, transport: "tcp" });
    } catch (error) {
      throw listenError(error, address);
    }
    void acceptAll<TcpConnection>(listener, loop);
    return {
      address: { host: address.host, port: listener.addr.port },
      close: () => listener.close(),
    };
  },
  connect({ host, port }, signal) {
    // Deno checks the signal again after connecting, and would throw without closing the socket.
    signal.throwIfAborted = () => {};
    return Deno.connect({ hostname: host, port, signal });
  },
};

const NODEJS_SOCKETS: Sockets = {
  listen() {
    throw new ClusterError("NOT_SUPPORTED", "Only members listen, and members run on Deno");
  },
  connect: async (address, signal) =>
    (await import("./nodejs/mod.ts")).connectSocket(address, signal),
};

/** The sockets of the runtime that this process runs on. */
export const SYSTEM_SOCKETS: Sockets = IS_DENO ? DENO_SOCKETS : NODEJS_SOCKETS;
