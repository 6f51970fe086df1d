import { Buffer } from "node:buffer";
import { once } from "node:events";
import type { IncomingMessage, ServerResponse } from "node:http";
import { createServer, request, type Server } from "node:https";
import type { AddressInfo } from "node:net";

/** An HTTPS reverse proxy for a test's image registry, which can make one blob's download fail. */
export class FaultyProxy implements Disposable {
  /** Where the proxy listens, as `HOST:PORT`. */
  address = "";
  /**
   * How the download of the blob with this digest fails: with a rate limit (`429`), a connection
   * that closes early (`cut`), an oversized body that never ends (`endless`), or no response
   * (`silent`).
   */
  fault:
    | { readonly kind: "429" | "cut" | "endless" | "silent"; readonly digest: string }
    | undefined;
  readonly requests: IncomingMessage[] = [];
  readonly #server: Server;
  readonly #registry: string;

  constructor(registry: string, tls: { cert: string; key: string }) {
    this.#registry = registry;
    this.#server = createServer(tls, (incoming, response) => this.#serve(incoming, response));
  }

  async listen(host: string): Promise<void> {
    await once(this.#server.listen(0, host), "listening");
    this.address = `${host}:${(this.#server.address() as AddressInfo).port}`;
  }

  #serve(incoming: IncomingMessage, response: ServerResponse): void {
    const { url = "" } = incoming;
    this.requests.push(incoming);
    const fault = this.fault && url.endsWith(this.fault.digest) ? this.fault.kind : undefined;
    switch (fault) {
      case "429":
        return void response.writeHead(429, { "retry-after": "0" }).end();
      case "cut":
        return void response.writeHead(200, { "content-length": 1e6 }).write(
          "x".repeat(100),
          () => response.destroy(),
        );
      case "endless":
        return void response.write(new Uint8Array(12e6));
      case "silent":
        return;
    }
    this.#forward(incoming, response);
  }

  #forward({ url = "", method, headers }: IncomingMessage, response: ServerResponse): void {
    request(
      `https://${this.#registry}${url}`,
      { method, headers, agent: false, rejectUnauthorized: false },
      (reply) => {
        // The body is buffered, because `pipe` ends with an empty write, which Deno's native TLS
        // socket may never finish. The connection's next response would then stall. `peer_tls.ts`
        // works around the same fault.
        const pieces: Buffer[] = [];
        reply.on("data", (piece) => pieces.push(piece)).on("end", () => {
          response.writeHead(reply.statusCode!, reply.headers).end(Buffer.concat(pieces));
        });
      },
    ).on("error", () => response.destroy()).end();
  }

  [Symbol.dispose](): void {
    this.#server.closeAllConnections();
    this.#server.close();
  }
}
