import { type Clock, ClusterError, isJsonObject, messageOf } from "../core/mod.ts";
import { CA_REQUEST_MS, CA_RESPONSE_BYTES } from "./limits.ts";
import type { Order } from "./types.ts";

/** A response, in the form that the ACME library expects. */
interface CaResponse {
  readonly status: number;
  readonly headers: Record<string, string>;
  readonly data: unknown;
}

/**
 * The requests of one order. The library's own transport has process-wide settings, cannot be
 * canceled, and sleeps through a `Retry-After` that the next master must know of.
 */
export class AcmeTransport implements Disposable {
  /** The `Retry-After` of the last response; 0 if it had none. */
  retryAfterMs = 0;
  /** Whether the last request got a 5xx, or no complete response. */
  isCaDown = false;
  readonly #clock: Clock;
  readonly #signal: AbortSignal;
  readonly #client: Deno.HttpClient;

  constructor(clock: Clock, { directoryCa, signal }: Pick<Order, "directoryCa" | "signal">) {
    this.#clock = clock;
    this.#signal = signal;
    this.#client = Deno.createHttpClient({ caCerts: directoryCa ? [directoryCa] : [] });
  }

  /** Throws for every error except a stale nonce, which the library retries a few times. */
  async request(url: string, method: string, body: unknown): Promise<CaResponse> {
    if (!url.startsWith("https://")) throw new Error(`The CA named a URL without HTTPS: ${url}`);
    this.isCaDown = true;
    const response = await this.#send(url, method, body);
    this.isCaDown = response.status >= 500;
    const { status, data, headers: { "retry-after": pause = "0" } } = response;
    const pauseMs = /^\d{1,12}$/.test(pause)
      ? Number(pause) * 1_000
      : Date.parse(pause) - this.#clock.wallTime();
    this.retryAfterMs = Math.max(0, pauseMs || 0);
    const { type, detail } = isJsonObject(data) ? data : { type: undefined, detail: undefined };
    if (status < 300 || type === "urn:ietf:params:acme:error:badNonce") return response;
    const what = status === 429 ? "The CA is rate-limiting" : `The CA answered ${status}`;
    throw new ClusterError("UNAVAILABLE", typeof detail === "string" ? `${what}: ${detail}` : what);
  }

  [Symbol.dispose](): void {
    this.#client.close();
  }

  async #send(url: string, method: string, body: unknown): Promise<CaResponse> {
    const late = new AbortController();
    const timer = this.#clock.setTimer(
      CA_REQUEST_MS,
      () => late.abort(new Error(`The CA did not answer within ${CA_REQUEST_MS / 1_000} s`)),
    );
    const signal = AbortSignal.any([this.#signal, late.signal]);
    try {
      const response = await fetch(url, {
        method,
        headers: { "content-type": "application/jose+json", "user-agent": "muster acme-client" },
        body: body === undefined ? null : JSON.stringify(body),
        redirect: "manual",
        // The console checks this file against the browser's types, which lack this option.
        ...{ client: this.#client },
        signal,
      });
      const headers = Object.fromEntries(response.headers);
      return { status: response.status, headers, data: await contentOf(response) };
    } catch (cause) {
      signal.throwIfAborted();
      throw new Error(`Cannot reach the CA: ${messageOf((cause as Error).cause ?? cause)}`, {
        cause,
      });
    } finally {
      timer.cancel();
    }
  }
}

/** The body as JSON, or else as a string. */
async function contentOf({ body }: Response): Promise<unknown> {
  const decoder = new TextDecoder();
  let [text, bytes] = ["", 0];
  for await (const chunk of body ?? []) {
    bytes += chunk.length;
    if (bytes > CA_RESPONSE_BYTES) {
      throw new Error(`its response is over ${CA_RESPONSE_BYTES} bytes`);
    }
    text += decoder.decode(chunk, { stream: true });
  }
  try {
    return JSON.parse(text + decoder.decode());
  } catch {
    return text;
  }
}
