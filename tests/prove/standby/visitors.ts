/** The clients of `--wait`. They upload through every host, and record each success response. */
import { createHash, randomBytes } from "node:crypto";
import { setTimeout as delay } from "node:timers/promises";
import { untilPasses } from "../../support/polling.ts";
import { DATABASE_HOSTS, MEMBER_HOSTS } from "../support/network_lab.ts";
import { PORT } from "./application.ts";

/** No fault cuts this address off, so visitors still reach a holder that has lost its peers. */
export const VISITORS_HOST: string = DATABASE_HOSTS.postgres;
const VISITORS_PER_HOST = 2;
/** The mean time from a response to the same visitor's next request. */
const THINK_MS = 500;
/** After this long, a visitor sends its next request, but still takes the response. */
const PATIENCE_MS = 4_000;
const REQUEST_MS = 40_000;

/** A request that has ended. Its times are Unix milliseconds. */
export interface Visit {
  readonly name: string;
  /** The address of the host that it was sent to. */
  readonly entry: string;
  readonly sentAt: number;
  readonly endedAt: number;
  readonly isAcknowledged: boolean;
}

export class Visitors implements AsyncDisposable {
  /** The requests that have ended since the last audit. */
  visits: Visit[] = [];
  readonly #client = Deno.createHttpClient({ localAddress: VISITORS_HOST });
  readonly #over = new AbortController();
  readonly #inFlight = new Set<Promise<void>>();
  readonly #running: Promise<void>[];
  /** The uploads that an audit has found. Each request deletes one, so the volume stays small. */
  #audited: Visit[] = [];
  #isResting = false;

  constructor() {
    this.#running = MEMBER_HOSTS.flatMap((entry) =>
      Array.from({ length: VISITORS_PER_HOST }, () => this.#visit(entry))
    );
  }

  /** Sends a request through a host. */
  fetch(entry: string, path: string, init: RequestInit = {}): Promise<Response> {
    const options = { signal: this.#over.signal, ...init, client: this.#client };
    return fetch(`http://${entry}:${PORT}${path}`, options);
  }

  /** Stops sending, and waits for all responses. Returns a function that resumes. */
  async rest(): Promise<() => void> {
    this.#isResting = true;
    await Promise.all(this.#inFlight);
    return () => this.#isResting = false;
  }

  /** Asks the application which acknowledged uploads lack their file or their row. */
  async audit(entry: string): Promise<{ acknowledged: number; lost: Visit[] }> {
    const recent = this.visits.splice(0).filter(({ isAcknowledged }) => isAcknowledged);
    const expected = [...this.#audited.splice(0), ...recent];
    const { files, rows }: Record<string, string[]> = await untilPasses(async () => {
      const response = await this.fetch(entry, "/", { signal: AbortSignal.timeout(PATIENCE_MS) });
      return await response.json();
    });
    const stored = new Set(files).intersection(new Set(rows));
    this.#audited = expected.filter(({ name }) => stored.has(name));
    return { acknowledged: recent.length, lost: expected.filter(({ name }) => !stored.has(name)) };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#over.abort();
    await Promise.all([...this.#running, ...this.#inFlight]);
    this.#client.close();
  }

  async #visit(entry: string): Promise<void> {
    for (; !this.#over.signal.aborted; await delay(2 * THINK_MS * Math.random())) {
      if (this.#isResting) continue;
      const upload = this.#upload(entry).finally(() => this.#inFlight.delete(upload));
      this.#inFlight.add(upload);
      await Promise.race([upload, delay(PATIENCE_MS)]);
    }
  }

  async #upload(entry: string): Promise<void> {
    // One upload in twenty has several blocks.
    const body = new Uint8Array(randomBytes(Math.random() < 0.05 ? 200_000 : 6_000));
    const name = createHash("md5").update(body).digest("hex");
    const path = `/${name}?${this.#audited.shift()?.name ?? ""}`;
    const signal = AbortSignal.any([this.#over.signal, AbortSignal.timeout(REQUEST_MS)]);
    const sentAt = Date.now();
    const isAcknowledged = await this.fetch(entry, path, { method: "PUT", body, signal })
      .then(async (response) => {
        // The head alone is a promise.
        await response.bytes().catch(() => {});
        return response.ok;
      }, () => false);
    this.visits.push({ name, entry, sentAt, endedAt: Date.now(), isAcknowledged });
  }
}
