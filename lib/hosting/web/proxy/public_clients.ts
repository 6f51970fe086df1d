import { Semaphore } from "../../../base/core/mod.ts";
import {
  PUBLIC_ADDRESS_CONNECTIONS,
  PUBLIC_CONNECTIONS,
  PUBLIC_DIALS,
  PUBLIC_PORT_CONNECTIONS,
} from "../limits.ts";

/** Bounds the outside clients of published ports, so that programs still reach each other. */
export class PublicClients {
  /** They take turns to connect, because handshakes with a peer share one queue. */
  readonly dials: Semaphore = new Semaphore(PUBLIC_DIALS);
  readonly #counts = new Map<string, number>();

  /** Counts a client until the result is disposed of. Returns `undefined` if there is no room. */
  admit(port: number, address: string): Disposable | undefined {
    const limits = [
      { key: "all", most: PUBLIC_CONNECTIONS },
      { key: `${port}`, most: PUBLIC_PORT_CONNECTIONS },
      { key: `${port} ${address}`, most: PUBLIC_ADDRESS_CONNECTIONS },
    ];
    if (limits.some(({ key, most }) => (this.#counts.get(key) ?? 0) >= most)) return undefined;
    for (const { key } of limits) this.#count(key, 1);
    return { [Symbol.dispose]: () => limits.forEach(({ key }) => this.#count(key, -1)) };
  }

  #count(key: string, change: number): void {
    const count = (this.#counts.get(key) ?? 0) + change;
    if (count === 0) this.#counts.delete(key);
    else this.#counts.set(key, count);
  }
}
