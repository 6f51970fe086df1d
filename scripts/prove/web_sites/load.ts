import { setTimeout as delay } from "node:timers/promises";

const CONNECTIONS = 4;
/** A request that takes longer has failed. */
const REQUEST_MS = 20_000;
const FAILURE_PAUSE_MS = 50;

/**
 * Keep-alive load on one port. It writes to TCP sockets itself, because HTTP clients silently
 * repeat requests that fail on a reused connection.
 */
export class Load {
  /** The bodies of the POSTs that were answered with 200. */
  readonly confirmed: string[] = [];
  readonly failures: string[] = [];
  /** The distinct bodies of the responses with 200. */
  readonly versions = new Set<string>();
  requests = 0;
  readonly #address: Deno.ConnectOptions;
  readonly #pauseMs: number;
  readonly #clients: Promise<void>[];
  #isOver = false;

  /** Starts it. Each connection uses the methods in turn, and waits `pauseMs` after each. */
  constructor(address: Deno.ConnectOptions, methods: readonly string[], pauseMs = 0) {
    this.#address = address;
    this.#pauseMs = pauseMs;
    this.#clients = Array.from({ length: CONNECTIONS }, () => this.#run(methods));
  }

  /** Waits for the requests in flight. */
  async stop(): Promise<void> {
    this.#isOver = true;
    await Promise.all(this.#clients);
  }

  async #run(methods: readonly string[]): Promise<void> {
    while (!this.#isOver) {
      try {
        using connection = await Deno.connect(this.#address);
        let isOpen = true;
        while (isOpen && !this.#isOver) {
          const timer = setTimeout(() => connection.close(), REQUEST_MS);
          const method = methods[this.requests++ % methods.length] as string;
          isOpen = await this.#request(connection, method).finally(() => clearTimeout(timer));
          if (this.#pauseMs > 0) await delay(this.#pauseMs);
        }
      } catch (error) {
        this.failures.push(`${new Date().toISOString()} ${error}`);
        await delay(FAILURE_PAUSE_MS);
      }
    }
  }

  /** Returns whether the connection stays open. */
  async #request(connection: Deno.Conn, method: string): Promise<boolean> {
    const id = method === "POST" ? crypto.randomUUID() : "";
    const fields = id && `Content-Type: text/plain\r\nContent-Length: ${id.length}\r\n`;
    const request = `${method} / HTTP/1.1\r\nHost: shop.example.com\r\n${fields}\r\n${id}`;
    await connection.write(new TextEncoder().encode(request));
    const buffer = new Uint8Array(4_096);
    for (let text = "";;) {
      const bytes = await connection.read(buffer);
      if (bytes === null) throw new Error(`${method}: closed after ${JSON.stringify(text)}`);
      text += new TextDecoder().decode(buffer.subarray(0, bytes));
      const [head = "", body] = text.split("\r\n\r\n");
      const length = Number(/^content-length: (\d+)/im.exec(head)?.[1] ?? Infinity);
      if (body === undefined || body.length < length) continue;
      if (!head.startsWith("HTTP/1.1 200")) throw new Error(`${method}: ${JSON.stringify(text)}`);
      if (id) this.confirmed.push(id);
      this.versions.add(body);
      return !/^connection: close/im.test(head);
    }
  }
}
