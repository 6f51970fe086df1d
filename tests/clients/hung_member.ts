import type { JsonObject } from "../../lib/mod.ts";
import { WELCOME, writeFrame } from "./watched_member.ts";

/** A member that answers the hello of each client and then says nothing, as one that is stopped. */
export class HungMember implements AsyncDisposable {
  /** What its clients have sent first. */
  readonly hellos: JsonObject[] = [];
  readonly #listener = Deno.listen({ hostname: "127.0.0.1", port: 0 });
  readonly #closed: Promise<void>;

  constructor(answer: object = WELCOME) {
    this.#closed = this.#serve(answer);
  }

  /** Where it listens. */
  get address(): string {
    return `127.0.0.1:${this.#listener.addr.port}`;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#listener.close();
    await this.#closed;
  }

  async #serve(answer: object): Promise<void> {
    const links: Promise<void>[] = [];
    for await (const link of this.#listener) links.push(this.#greet(link, answer));
    await Promise.all(links);
  }

  async #greet(link: Deno.TcpConn, answer: object): Promise<void> {
    using _link = link;
    const room = new Uint8Array(4_096);
    const length = await link.read(room) ?? 0;
    this.hellos.push(JSON.parse(new TextDecoder().decode(room.subarray(4, length))));
    await writeFrame(link, answer);
    while (await link.read(room).catch(() => null) !== null);
  }
}
