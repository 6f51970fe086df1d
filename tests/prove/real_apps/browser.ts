/**
 * An HTTP client with cookies, for a site whose name resolves to a chosen host.
 *
 * @module
 */
import { Buffer } from "node:buffer";
import { type IncomingMessage, request } from "node:http";
import { buffer } from "node:stream/consumers";
import { assert, assertEquals } from "@std/assert";
import { WAIT_MS } from "../support/host_nodes.ts";

/** One user's session. It follows no redirects. */
export class Browser {
  /** The IP address that the site's name resolves to. */
  address: string;
  readonly #origin: URL;
  readonly #cookies = new Map<string, string>();

  constructor(origin: string, address: string) {
    this.#origin = new URL(origin);
    this.address = address;
  }

  /** Another session on the same site, without cookies. */
  stranger(): Browser {
    return new Browser(this.#origin.href, this.address);
  }

  /** Sends a request, checks the status, and returns the body. */
  async send(path: string, status = 200, init: RequestInit = {}): Promise<Buffer> {
    const encoded = new Request(this.#origin, init);
    const { host, port } = this.#origin;
    const cookie = [...this.#cookies.values()].join("; ");
    const headers = { ...Object.fromEntries(encoded.headers), host, cookie };
    const body = Buffer.from(await encoded.arrayBuffer());
    const options = { method: encoded.method, headers, signal: AbortSignal.timeout(WAIT_MS) };
    // `fetch` cannot set the Host header.
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      request(`http://${this.address}:${port}${path}`, { ...options, agent: false }, resolve)
        .on("error", reject).end(body);
    });
    for (const header of response.headers["set-cookie"] ?? []) {
      this.#cookies.set(header.replace(/=.*/, ""), header.replace(/;.*/, ""));
    }
    const reply = await buffer(response);
    assertEquals(response.statusCode, status, `${host}${path}: ${reply.subarray(0, 2_000)}`);
    return reply;
  }

  /** Opens a page, and posts these fields to it with the page's CSRF token. */
  async submit(path: string, fields: Record<string, string | File>, status = 302): Promise<void> {
    const token = /name="(csrfmiddlewaretoken|authenticity_token|_csrf)" value="([^"]*)"/;
    const [, name, value = ""] = token.exec(`${await this.send(path)}`) ?? [];
    assert(name !== undefined, `${path} has no form`);
    const body = new FormData();
    for (const field of Object.entries({ ...fields, [name]: value })) body.set(...field);
    await this.send(path, status, { method: "POST", body });
  }
}
