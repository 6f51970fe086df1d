import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import type { DatabaseServer } from "../../support/database_server.ts";

/** The network between a program and a database server. */
export class DatabaseLink implements AsyncDisposable {
  /** Where new connections lead. */
  target: DatabaseServer;
  readonly #sockets: Socket[] = [];
  #generation = 0;
  readonly #server = createServer((client) => {
    const generation = this.#generation;
    const isUp = () => generation === this.#generation;
    const server = connect(this.target.port, "127.0.0.1");
    for (const [from, to] of [[client, server], [server, client]] as const) {
      this.#sockets.push(from.setNoDelay(true));
      from.on("data", (chunk) => isUp() && to.write(chunk))
        .on("error", () => {})
        .on("close", () => isUp() && to.end());
    }
  });

  private constructor(target: DatabaseServer) {
    this.target = target;
  }

  static async to(target: DatabaseServer): Promise<DatabaseLink> {
    const link = new DatabaseLink(target);
    await once(link.#server.listen(0, "127.0.0.1"), "listening");
    return link;
  }

  get url(): string {
    const { port } = this.#server.address() as AddressInfo;
    return this.target.url.replace(`:${this.target.port}/`, `:${port}/`);
  }

  /** The open connections pass on nothing more, not even their end. New ones work. */
  silence(): void {
    this.#generation++;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const socket of this.#sockets) socket.destroy();
    await once(this.#server.close(), "close");
  }
}
