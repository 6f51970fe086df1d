import { Buffer } from "node:buffer";
import { FrameSplitter } from "../../../support/web/http2/frame_splitter.ts";

/** Types of frames of HTTP/2 (RFC 9113, 6). */
const SETTINGS = 4;
const PING = 6;
const GOAWAY = 7;

/** One that speaks as much HTTP/2 as a test lets it: a greeting, signs of life, a good-bye. */
export class Greeter implements Disposable {
  /** Signs of life that it was asked for. */
  pings = 0;
  /** Whether it gives them. */
  isAlive = true;
  readonly #listener = Deno.listen({ hostname: "127.0.0.1", port: 0 });
  #conn: Deno.TcpConn | undefined;

  /** Accepts one connection. */
  constructor() {
    void this.#serve().catch(() => {});
  }

  /** Where it listens. */
  get address(): string {
    return `127.0.0.1:${this.#listener.addr.port}`;
  }

  /** Whether somebody has connected. */
  get isDialled(): boolean {
    return this.#conn !== undefined;
  }

  /** Says what every server says first. */
  greet(): void {
    this.#send(SETTINGS, 0, []);
  }

  /** Takes no more requests. */
  sayGoodbye(): void {
    this.#send(GOAWAY, 0, Array(8).fill(0));
  }

  /** Ends the connection. */
  hangUp(): void {
    this.#conn?.close();
    this.#conn = undefined;
  }

  [Symbol.dispose](): void {
    this.#listener.close();
    this.hangUp();
  }

  #send(type: number, flags: number, payload: readonly number[]): void {
    const frame = [0, 0, payload.length, type, flags, 0, 0, 0, 0, ...payload];
    void this.#conn?.write(Uint8Array.from(frame)).catch(() => {});
  }

  async #serve(): Promise<void> {
    this.#conn = await this.#listener.accept();
    const splitter = new FrameSplitter();
    const buffer = new Uint8Array(65_536);
    for (let read = await this.#conn.read(buffer); read; read = await this.#conn.read(buffer)) {
      for (const { type, flags, payload } of splitter.split(Buffer.from(buffer.buffer, 0, read))) {
        if (type !== PING || flags !== 0) continue;
        this.pings++;
        if (this.isAlive) this.#send(PING, 1, [...payload]);
      }
    }
  }
}
