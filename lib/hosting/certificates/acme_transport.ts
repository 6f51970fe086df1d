import { type Clock, isJsonObject, messageOf, type Millis } from "../../base/core/mod.ts";
import { CA_PAUSE_MAX_MS, CA_REQUEST_MS, CA_RESPONSE_BYTES, CA_RETRIES } from "./limits.ts";
import type { Order } from "./types.ts";

/** A response, in the form that the ACME library expects. */
interface CaResponse {
  readonly status: number;
  readonly headers: Record<string, string>;
  readonly data: unknown;
}

/** A request to the CA that failed. */
export class CaError extends Error {
  /** The HTTP status; 0 without a usable response. */
  readonly status: number;
  /** The problem type of RFC 8555, section 6.7, without its namespace. */
  readonly type: string;
  /** The response's `Retry-After`; 0 if it had none. */
  readonly retryAfterMs: Millis;

  constructor(message: string, { status = 0, type = "", retryAfterMs = 0 } = {}) {
    super(message);
    this.status = status;
    this.type = type;
    this.retryAfterMs = retryAfterMs;
  }

  /** Whether the CA asks for fewer requests. */
  get isLimit(): boolean {
    return this.status === 429 || this.type === "rateLimited" || this.retryAfterMs > 0;
  }

  /** Whether it may pass soon. A CA's replica answers 404 for what it has not received yet. */
  get isTransient(): boolean {
    if (this.isLimit) return this.retryAfterMs > 0 && this.retryAfterMs <= CA_PAUSE_MAX_MS;
    return [0, 404, 408, 409].includes(this.status) || this.status >= 500 ||
      ["badNonce", "orderNotReady"].includes(this.type);
  }
}

/** The explanation in a problem document, with those of its subproblems. */
export function detailOf(problem: unknown): string | undefined {
  if (!isJsonObject(problem)) return undefined;
  const details = [problem, problem["subproblems"]].flat().filter(isJsonObject)
    .map(({ detail, type }) => detail ?? type).filter((text) => typeof text === "string");
  return details.join(": ") || undefined;
}

/**
 * The requests of one attempt. The library's own transport has process-wide settings, cannot be
 * canceled, and sleeps through a `Retry-After` that the next master must know of.
 */
export class AcmeTransport implements Disposable {
  /** The `Retry-After` of the last response; 0 if it had none. */
  retryAfterMs = 0;
  /** The nonces that were refused in a row. */
  #badNonces = 0;
  readonly #clock: Clock;
  readonly #signal: AbortSignal;
  readonly #client: Deno.HttpClient;

  constructor(clock: Clock, { directoryCa, signal }: Pick<Order, "directoryCa" | "signal">) {
    this.#clock = clock;
    this.#signal = signal;
    this.#client = Deno.createHttpClient({ caCerts: directoryCa ? [directoryCa] : [] });
  }

  /** Throws for every error except a stale nonce, which the library retries a few times. */
  async request(
    url: string,
    method: string,
    body?: unknown,
    limitMs: Millis = CA_REQUEST_MS,
  ): Promise<CaResponse> {
    if (!url.startsWith("https://")) throw new Error(`The CA named a URL without HTTPS: ${url}`);
    this.retryAfterMs = 0;
    const response = await this.#send(url, method, body, limitMs);
    const { status, data, headers: { "retry-after": pause = "0" } } = response;
    const pauseMs = /^\d{1,12}$/.test(pause)
      ? Number(pause) * 1_000
      : Date.parse(pause) - this.#clock.wallTime();
    this.retryAfterMs = Math.max(0, pauseMs || 0);
    const type = String(isJsonObject(data) ? data["type"] : "").replace(/^.*:/, "");
    if (body !== undefined) this.#badNonces = type === "badNonce" ? this.#badNonces + 1 : 0;
    if (status < 300 || (type === "badNonce" && this.#badNonces <= CA_RETRIES)) return response;
    const isLimited = status === 429 || type === "rateLimited";
    const what = isLimited ? "The CA is rate-limiting" : `The CA answered ${status}`;
    const detail = detailOf(data);
    const { retryAfterMs } = this;
    throw new CaError(detail ? `${what}: ${detail}` : what, { status, type, retryAfterMs });
  }

  [Symbol.dispose](): void {
    this.#client.close();
  }

  async #send(url: string, method: string, body: unknown, limitMs: Millis): Promise<CaResponse> {
    const late = new AbortController();
    const timer = this.#clock.setTimer(
      limitMs,
      () => late.abort(new CaError(`The CA did not answer within ${limitMs / 1_000} s`)),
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
      throw new CaError(`Cannot reach the CA: ${messageOf((cause as Error).cause ?? cause)}`);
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
