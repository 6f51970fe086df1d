import { connect, createServer, type Socket } from "node:net";

/** A TCP proxy on loopback that falls silent. What was sent meanwhile arrives when it heals. */
export class LossyLink implements AsyncDisposable {
  /** Cuts the link in front of the first bytes for which this is true, from then on. */
  cutBefore: ((bytes: Uint8Array, isReply: boolean) => boolean) | undefined;
  /** Discards the bytes for which this is true, so that only their connection falls silent. */
  drops: ((bytes: Uint8Array) => boolean) | undefined;
  /** Closes the connection in place of the reply to a request for which this is true. */
  breaksAfter: ((bytes: Uint8Array) => boolean) | undefined;
  readonly #sockets = new Set<Socket>();
  readonly #server = createServer({ allowHalfOpen: true });
  #delayed: (() => void)[] | undefined;

  /** Leads to the server of a URL. Returns the link, and the URL that uses it. */
  static async to(url: string): Promise<{ link: LossyLink; url: string }> {
    const link = new LossyLink();
    const { port } = new URL(url);
    link.#server.on("connection", (client) => {
      const server = connect({ host: "127.0.0.1", port: Number(port), allowHalfOpen: true });
      link.#forward(client, server, false);
      link.#forward(server, client, true);
    });
    await new Promise<void>((resolve) => link.#server.listen(0, "127.0.0.1", resolve));
    const own = link.#server.address() as { port: number };
    return { link, url: url.replace(`:${port}/`, `:${own.port}/`) };
  }

  get isCut(): boolean {
    return this.#delayed !== undefined;
  }

  cut(): void {
    this.#delayed ??= [];
  }

  heal(): void {
    const delayed = this.#delayed ?? [];
    this.#delayed = this.cutBefore = undefined;
    for (const deliver of delayed) deliver();
    for (const socket of this.#sockets) socket.resume();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const socket of this.#sockets) socket.destroy();
    await new Promise((resolve) => this.#server.close(resolve));
  }

  #forward(from: Socket, to: Socket, isReply: boolean): void {
    const send = (deliver: () => void) => this.#delayed?.push(deliver) ?? deliver();
    this.#sockets.add(from.setNoDelay());
    from.on("data", (bytes: Uint8Array) => {
      if (this.drops?.(bytes)) return;
      if (!isReply && this.breaksAfter?.(bytes)) {
        to.prependOnceListener("data", () => from.destroy());
      }
      if (this.cutBefore?.(bytes, isReply)) this.cut();
      if (this.isCut && isReply) from.pause();
      send(() => to.write(bytes));
    });
    for (const event of ["end", "error"]) from.on(event, () => send(() => to.end()));
  }
}
