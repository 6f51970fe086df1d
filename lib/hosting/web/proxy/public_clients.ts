import { type NodeId, Semaphore, tally } from "../../../base/core/mod.ts";
import {
  PUBLIC_ADDRESS_CONNECTIONS,
  PUBLIC_CONNECTIONS,
  PUBLIC_DIALS,
  PUBLIC_LINGER_MS,
  PUBLIC_PORT_CONNECTIONS,
} from "../limits.ts";
import { LocalEnd, type RelayEnd } from "./splice.ts";

/** Limits the TCP clients from outside the cluster, to leave room for those of its own programs. */
export class PublicClients {
  /** The peers that are being dialed, each with how many clients dial it or wait to. */
  readonly #dials = new Map<NodeId, { readonly turns: Semaphore; clients: number }>();
  readonly #counts = new Map<string, number>();

  /** Counts a client until the result is disposed of. Returns `undefined` if there is no room. */
  admit(port: number, address: string): Disposable | undefined {
    const limits = [
      { key: "all", most: PUBLIC_CONNECTIONS },
      { key: `${port}`, most: PUBLIC_PORT_CONNECTIONS },
      { key: `${port} ${senderOf(address)}`, most: PUBLIC_ADDRESS_CONNECTIONS },
    ];
    if (limits.some(({ key, most }) => (this.#counts.get(key) ?? 0) >= most)) return undefined;
    for (const { key } of limits) tally(this.#counts, key, 1);
    return { [Symbol.dispose]: () => limits.forEach(({ key }) => tally(this.#counts, key, -1)) };
  }

  /** Takes turns to connect to a peer, because all handshakes with it share one queue. */
  async dial(peer: NodeId, connect: () => Promise<RelayEnd>): Promise<RelayEnd> {
    const dials = this.#dials.get(peer) ?? { turns: new Semaphore(PUBLIC_DIALS), clients: 0 };
    this.#dials.set(peer, dials);
    dials.clients++;
    try {
      return await dials.turns.run(connect);
    } finally {
      if (--dials.clients === 0) this.#dials.delete(peer);
    }
  }
}

/** An outside client's connection. Closing it frees its place. */
export class PublicClient extends LocalEnd {
  #admission: Disposable | undefined;
  /** Set once the program has closed its side: since when the client has sent nothing. */
  #lingersSince: number | undefined;

  constructor(connection: Deno.TcpConn, admission: Disposable) {
    super(connection);
    this.#admission = admission;
    try {
      // Ends it if the other host has vanished.
      connection.setKeepAlive(true);
    } catch {
      // It has been reset already, which the first read reports.
    }
  }

  /** Whether it has stayed open and silent for too long after the program closed its side. */
  isOverdue(now: number): boolean {
    return now >= (this.#lingersSince ?? Infinity) + PUBLIC_LINGER_MS;
  }

  override read(): Promise<Uint8Array | null> {
    this.#lingersSince &&= performance.now();
    return super.read();
  }

  override closeWrite(): Promise<void> {
    this.#lingersSince = performance.now();
    return super.closeWrite();
  }

  override close(): void {
    this.#admission?.[Symbol.dispose]();
    this.#admission = undefined;
    super.close();
  }
}

/** An IPv4 address, or the /64 of an IPv6 address: one host can use all of that. */
function senderOf(address: string): string {
  if (address.includes(".")) return address;
  const [left = [], right = []] = address.split("::").map((part) => part.match(/[^:]+/g) ?? []);
  const zeros = Array.from({ length: 8 - left.length - right.length }, () => "0");
  return [...left, ...zeros, ...right].slice(0, 4).join(":");
}
