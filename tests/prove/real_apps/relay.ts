/**
 * Stands in for DNS with several addresses: it decides which host the browser reaches.
 *
 * @module
 */
import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Server, type Socket } from "node:net";

/** Passes TCP connections on to port 443 of one host. TLS ends at that host. */
export class Relay implements Disposable {
  readonly #clients = new Set<Socket>();
  readonly #server: Server = createServer((client) => this.#accept(client));
  #address = "";

  /** Returns the address that it listens on. */
  async listen(): Promise<string> {
    await once(this.#server.listen(0, "127.0.0.1"), "listening");
    return `127.0.0.1:${(this.#server.address() as AddressInfo).port}`;
  }

  /** Closes the connections, so that the next request goes to this host. */
  pointTo(address: string): void {
    this.#address = address;
    for (const client of this.#clients) client.destroy();
  }

  [Symbol.dispose](): void {
    this.#server.close();
    for (const client of this.#clients) client.destroy();
  }

  #accept(client: Socket): void {
    const host = connect(443, this.#address).on("error", () => client.destroy());
    this.#clients.add(client);
    client.on("error", () => {}).on("close", () => {
      this.#clients.delete(client);
      host.destroy();
    });
    client.pipe(host).pipe(client);
  }
}
