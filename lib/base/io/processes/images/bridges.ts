/**
 * Lets a sandbox reach host addresses such as 127.0.0.2, which a node uses with `--tcp-host`.
 * pasta, the tool that provides the sandbox's network, forwards ports only to 127.0.0.1.
 */
import { type Address, type ForwardedPort, type Millis, sleep } from "../../../core/mod.ts";
import { SystemClock } from "../../clock_and_entropy.ts";

/** The only loopback address that pasta connects to. */
export const LOOPBACK = "127.0.0.1";
/** Milliseconds after a failed accept, so that a lack of file descriptors causes no busy loop. */
const ACCEPT_PAUSE_MS: Millis = 100;
/** Connections per sandbox: more than a database pool opens, but few of the node's descriptors. */
const MAX_CONNECTIONS = 1_024;
/** Bytes of one read: the size of a full TLS record. */
const BUFFER_BYTES = 16_384;

/** One sandbox's TCP relays, from free ports of 127.0.0.1 to other loopback addresses. */
export class Bridges {
  readonly #listeners: Deno.TcpListener[] = [];
  readonly #closed = new AbortController();
  #connections = 0;

  /** Returns a port of 127.0.0.1 whose connections reach `address`, until `close` is called. */
  portFor(address: ForwardedPort): number {
    if (address.host === LOOPBACK) return address.port;
    const listener = Deno.listen({ hostname: LOOPBACK, port: 0 });
    this.#listeners.push(listener);
    void this.#accept(listener, address);
    return listener.addr.port;
  }

  /** Stops listening. Open connections end when the sandbox's pasta process exits. */
  close(): void {
    this.#closed.abort();
    for (const listener of this.#listeners.splice(0)) listener.close();
  }

  async #accept(listener: Deno.TcpListener, address: ForwardedPort): Promise<void> {
    const { signal } = this.#closed;
    while (!signal.aborted) {
      const client = await listener.accept().catch(() => undefined);
      if (client === undefined) await sleep(new SystemClock(), ACCEPT_PAUSE_MS, signal);
      else if (this.#connections === MAX_CONNECTIONS) client.close();
      else void this.#relay(client, address);
    }
  }

  async #relay(accepted: Deno.TcpConn, { host, port, userCheck }: ForwardedPort): Promise<void> {
    const { signal } = this.#closed;
    this.#connections++;
    try {
      using client = accepted;
      if (userCheck?.isOn) {
        const ends = { local: addressOf(client.localAddr), remote: addressOf(client.remoteAddr) };
        const refusal = await new Promise((told) => userCheck.check(ends, told));
        if (refusal !== undefined) throw refusal;
      }
      using server = await Deno.connect({ hostname: host, port, signal });
      await Promise.all([copy(client, server), copy(server, client)]);
    } catch {
      // Both sides see their connection close.
    }
    this.#connections--;
  }
}

function addressOf({ hostname, port }: Deno.NetAddr): Address {
  return { host: hostname, port };
}

/** Copies one direction, and half-closes it. Piping web streams would close both directions. */
async function copy(from: Deno.TcpConn, to: Deno.TcpConn): Promise<void> {
  to.setNoDelay(true);
  const buffer = new Uint8Array(BUFFER_BYTES);
  for (let size = await from.read(buffer); size !== null; size = await from.read(buffer)) {
    for (let sent = 0; sent < size;) sent += await to.write(buffer.subarray(sent, size));
  }
  await to.closeWrite();
}
