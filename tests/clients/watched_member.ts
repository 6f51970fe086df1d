import { CLUSTER_VERSION } from "../../lib/base/core/mod.ts";
import { idOf } from "../support/street.ts";

/** The least that a library accepts as an answer to its hello. */
export const WELCOME: object = {
  type: "welcome",
  protocol: 1,
  version: CLUSTER_VERSION,
  cluster: idOf(99),
  node: { id: idOf(1), name: "ada", address: "127.0.0.1:1" },
};

/** A member that tells one client who watches it a number of events, and nothing else. */
export class WatchedMember implements AsyncDisposable {
  readonly #listener = Deno.listen({ hostname: "127.0.0.1", port: 0 });
  readonly #told = Promise.withResolvers<void>();
  readonly #closed: Promise<void>;
  #link: Deno.TcpConn | undefined;

  constructor(events: number) {
    this.#closed = this.#serve(events);
  }

  /** Where it listens. */
  get address(): string {
    return `127.0.0.1:${this.#listener.addr.port}`;
  }

  /** Resolves when all events are sent. */
  get hasToldAll(): Promise<void> {
    return this.#told.promise;
  }

  /** Ends the link. */
  hangUp(): void {
    this.#link?.closeWrite();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#listener.close();
    await this.#closed;
  }

  async #serve(events: number): Promise<void> {
    using link = this.#link = await this.#listener.accept();
    const room = new Uint8Array(4_096);
    await link.read(room); // the hello
    await writeFrame(link, WELCOME);
    await link.read(room); // the watch
    const { id } = JSON.parse(new TextDecoder().decode(room).match(/{[^{}]*"watch"[^{}]*}/)![0]);
    await writeFrame(link, { type: "watch", id, members: [] });
    for (let event = 1; event <= events; event++) {
      await writeFrame(link, { type: "event", id, event });
    }
    this.#told.resolve();
    while (await link.read(room).catch(() => null) !== null);
  }
}

/** Sends a client one message. */
export async function writeFrame(link: Deno.TcpConn, message: object): Promise<void> {
  const text = new TextEncoder().encode(JSON.stringify(message));
  const frame = new Uint8Array(4 + text.length);
  new DataView(frame.buffer).setUint32(0, text.length);
  frame.set(text, 4);
  for (let sent = 0; sent < frame.length;) sent += await link.write(frame.subarray(sent));
}
