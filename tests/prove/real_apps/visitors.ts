/**
 * Visitors who reach sites over HTTPS through chosen hosts, and verify the certificates.
 *
 * @module
 */
import type { IncomingMessage } from "node:http";
import { request } from "node:https";
import { text } from "node:stream/consumers";
import { setTimeout as delay } from "node:timers/promises";
import { assertEquals } from "@std/assert";
import type { IsolatedHost } from "../support/isolated_host.ts";

const REQUEST_MS = 20_000;
/** The pause between one host's requests. They do not wait for each other. */
const PAUSE_MS = 150;

/** One request of a load. */
export interface Visit {
  readonly via: string;
  /** Since the load began. */
  readonly sentMs: number;
  /** The unique body of a POST. */
  readonly posted: string | undefined;
  readonly error: string | undefined;
}

/** Clients that trust one CA. */
export class Visitors {
  readonly #ca: string;

  constructor(ca: string) {
    this.#ca = ca;
  }

  /** Sends a GET, or with a body a POST. Returns the body of a 200, and otherwise throws. */
  async send(via: IsolatedHost, url: string, body?: string): Promise<string> {
    const { host, pathname } = new URL(url);
    const options = {
      method: body === undefined ? "GET" : "POST",
      headers: { host },
      servername: host,
      ca: this.#ca,
      agent: false,
      signal: AbortSignal.timeout(REQUEST_MS),
    };
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      request(`https://${via.address}${pathname}`, options, resolve).on("error", reject).end(body);
    });
    const reply = await text(response);
    assertEquals(response.statusCode, 200, reply.slice(0, 200));
    return reply;
  }

  /** Sends GETs and POSTs through these hosts until `work` has ended. */
  async during(
    hosts: readonly IsolatedHost[],
    url: string,
    work: Promise<unknown>,
  ): Promise<Visit[]> {
    const visits: Promise<Visit>[] = [];
    const startedAt = performance.now();
    const ended = work.then(() => true);
    do {
      for (const host of hosts) {
        const posted = Math.random() < 0.7 ? crypto.randomUUID() : undefined;
        const visit = { via: host.name, sentMs: performance.now() - startedAt, posted };
        const outcome = this.send(host, url, posted).then(() => undefined, String);
        visits.push(outcome.then((error) => ({ ...visit, error })));
      }
    } while (!await Promise.race([ended, delay(PAUSE_MS, false)]));
    return await Promise.all(visits);
  }
}
