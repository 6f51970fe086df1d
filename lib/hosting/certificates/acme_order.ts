import { createPrivateKey, generateKeyPairSync, X509Certificate } from "node:crypto";
import { type Clock, ClusterError, messageOf, readPem, sleep } from "../../base/core/mod.ts";
import { AcmeTransport, CaError, detailOf } from "./acme_transport.ts";
import {
  CA_FINALIZE_MS,
  CA_PAUSE_MAX_MS,
  CA_POLL_MS,
  CA_RETRIES,
  CHAIN_CHARACTERS,
  ORDER_URL_CHARACTERS,
} from "./limits.ts";
import { certificateId } from "./renewal_info.ts";
import type { Acme, Issued, Order, PlacedOrder, Setback } from "./types.ts";

type Library = Awaited<ReturnType<typeof loadLibrary>>;
type Client = InstanceType<Library["Client"]>;
type CaOrder = Awaited<ReturnType<Client["getOrder"]>>;

/** The undocumented object through which the pinned version makes every request. */
interface LibraryHttp {
  request(url: string, method: string, options?: { data?: unknown }): Promise<unknown>;
  getDirectory(): Promise<{ renewalInfo?: unknown }>;
}

/** What one attempt knows of an order. */
interface Progress extends PlacedOrder {
  /** As the CA last described it. */
  latest?: CaOrder;
  /** Whether this attempt has published the challenge, and the CA knows that it may validate. */
  hasAnswered?: boolean;
}

/** An order that cannot yield a certificate any more. */
class DeadOrder extends Error {}

/** Loads the ACME library. Throws if the node lacks a permission for it. */
export async function loadAcme(clock: Clock): Promise<Acme> {
  // The library's dependencies read the environment as they load.
  for (const name of ["env", "net"] as const) {
    if (Deno.permissions.querySync({ name }).state === "granted") continue;
    throw new Error(`The master needs the permission --allow-${name} to order certificates`);
  }
  const library = await loadLibrary();
  return {
    createKey,
    async order(order: Order): Promise<Issued> {
      using transport = new AcmeTransport(clock, order);
      return await new Attempt(library, transport, clock, order).run();
    },
  };
}

async function loadLibrary() {
  return (await import("npm:acme-client@5.4.0")).default;
}

function createKey(): string {
  const { privateKey } = generateKeyPairSync("ec", { namedCurve: "P-256" });
  return privateKey.export({ type: "pkcs8", format: "pem" }).toString();
}

/**
 * The steps of RFC 8555, section 7.4. The order's status at the CA decides each step, so starting,
 * retrying after a lost response, and resuming another master's order are all the same.
 */
class Attempt {
  readonly #library: Library;
  readonly #transport: AcmeTransport;
  readonly #clock: Clock;
  readonly #order: Order;
  readonly #client: Client;
  readonly #http: LibraryHttp;
  #progress: Progress | undefined;
  /** What has last held the order up, which explains a timeout. */
  #delay: string | undefined;

  constructor(library: Library, transport: AcmeTransport, clock: Clock, order: Order) {
    const { directory: directoryUrl, accountKey } = order;
    this.#library = library;
    this.#transport = transport;
    this.#clock = clock;
    this.#order = order;
    this.#client = new library.Client({ directoryUrl, accountKey });
    this.#http = (this.#client as unknown as { http: LibraryHttp }).http;
    this.#http.request = (url, method, options) => {
      const limitMs = url === this.#progress?.latest?.finalize ? CA_FINALIZE_MS : undefined;
      return transport.request(url, method, options?.data, limitMs);
    };
  }

  async run(): Promise<Issued> {
    const { email, placed, signal } = this.#order;
    try {
      const contact = [`mailto:${email}`];
      await this.#client.createAccount({ termsOfServiceAgreed: true, contact });
      return (placed && await this.#resume({ ...placed })) ??
        await this.#finish(await this.#place());
    } catch (cause) {
      const limit = cause instanceof CaError && cause.isLimit ? cause : undefined;
      const state = this.#progress && !limit ? "stalled" : "unknown";
      const details: Setback = {
        retryAfterMs: limit?.retryAfterMs ?? 0,
        order: cause instanceof DeadOrder ? "dead" : state,
      };
      const delay = signal.aborted && this.#delay ? `: ${this.#delay}` : "";
      throw new ClusterError("UNAVAILABLE", messageOf(cause) + delay, { cause, details });
    }
  }

  /** `undefined` if the order has failed or vanished since the attempt that placed it. */
  #resume(progress: Progress): Promise<Issued | undefined> {
    return this.#finish(progress).catch((error) => {
      const isGone = progress.latest === undefined && error instanceof CaError && !error.isLimit &&
        [400, 401, 403, 404, 410].includes(error.status) && error.type !== "badNonce";
      if (isGone || (error instanceof DeadOrder && !progress.hasAnswered)) return undefined;
      throw error;
    });
  }

  async #place(): Promise<Progress> {
    const { host, replaces: chain, save } = this.#order;
    const { renewalInfo } = await this.#http.getDirectory();
    const replaces = renewalInfo && chain ? certificateId(chain) : undefined;
    const create = (more: object) =>
      this.#client.createOrder({ identifiers: [{ type: "dns", value: host }], ...more });
    const latest = await create({ replaces }).catch((error) => {
      // CAs differ in how they refuse a certificate that is unknown or already replaced.
      if (replaces && error instanceof CaError && !error.isLimit) return create({});
      throw error;
    });
    if (latest.url.length > ORDER_URL_CHARACTERS) {
      throw new Error(`The URL of the CA's order is over ${ORDER_URL_CHARACTERS} characters`);
    }
    const placed = { url: latest.url, key: createKey() };
    await save(placed);
    return { ...placed, latest };
  }

  async #finish(progress: Progress): Promise<Issued> {
    const { signal } = this.#order;
    this.#progress = progress;
    for (let failures = 0;;) {
      let pauseMs = CA_POLL_MS;
      try {
        const issued = await this.#advance(progress);
        if (issued !== undefined) return issued;
      } catch (error) {
        if (!(error instanceof CaError && error.isTransient) || failures >= CA_RETRIES) throw error;
        this.#delay = error.message;
        pauseMs *= 2 ** failures++;
      }
      const askedMs = Math.min(this.#transport.retryAfterMs, CA_PAUSE_MAX_MS);
      await sleep(this.#clock, Math.max(pauseMs, askedMs), signal);
      signal.throwIfAborted();
    }
  }

  /** Reads the order, and does what its status calls for. */
  async #advance(progress: Progress): Promise<Issued | undefined> {
    const { host } = this.#order;
    const { url, key } = progress;
    let order = progress.latest = await this.#client.getOrder({ url } as CaOrder);
    if (order.status === "pending") return void await this.#validate(order, progress);
    this.#delay = undefined;
    if (order.status === "ready") {
      const [, request] = await this.#library.crypto.createCsr({ altNames: [host] }, key);
      order = await this.#client.finalizeOrder(order, request);
    }
    if (order.status === "invalid") {
      const { challenge } = await this.#authorization(order).catch(() => undefined) ?? {};
      if (challenge?.error) throw notValidated(detailOf(challenge.error));
      const why = detailOf(order.error) ?? "it gave no reason";
      throw new DeadOrder(`The CA refused the order: ${why}`);
    }
    if (order.status !== "valid" || !order.certificate) return undefined;
    return checked(host, String(await this.#client.getCertificate(order)), key);
  }

  async #validate(order: CaOrder, progress: Progress): Promise<void> {
    const { status, challenge } = await this.#authorization(order);
    // A reused authorization may list only a challenge of another type.
    if (status === "valid") return;
    const why = this.#delay = detailOf(challenge?.error);
    if (status !== "pending") throw notValidated(why ?? `its authorization is ${status}`);
    if (challenge === undefined) throw new DeadOrder("The CA offers no HTTP-01 challenge");
    // A CA that will retry says `processing` (section 8.2). step-ca says `pending`, and does not.
    const isAbandoned = progress.hasAnswered && challenge.status === "pending" && why !== undefined;
    if (challenge.status === "invalid" || isAbandoned) throw notValidated(why);
    if (progress.hasAnswered) return;
    const answer = await this.#client.getChallengeKeyAuthorization(challenge);
    await this.#order.publish({ token: challenge.token, answer });
    if (challenge.status === "pending") await this.#client.completeChallenge(challenge);
    progress.hasAnswered = true;
  }

  async #authorization(order: CaOrder) {
    const authorizations = order.authorizations.slice(0, 1);
    const [first] = await this.#client.getAuthorizations({ ...order, authorizations });
    const challenge = first?.challenges?.find(({ type }) => type === "http-01");
    return { status: first?.status ?? "missing", challenge };
  }
}

function notValidated(why = "it gave no reason"): DeadOrder {
  return new DeadOrder(
    `The CA could not validate the name; check its DNS records and port 80: ${why}`,
  );
}

/** A wrong certificate must not replace one that works. */
function checked(host: string, pem: string, key: string): Issued {
  const all = readPem(pem).certificates.map((each) => new X509Certificate(each));
  const [leaf] = all;
  if (leaf === undefined) throw new CaError("The CA sent no certificate");
  if (!leaf.checkPrivateKey(createPrivateKey(key)) || !leaf.checkHost(host)) {
    throw new DeadOrder("The CA sent no certificate for this name and key");
  }
  const chain = all.map((each) => `${each.toString().trim()}\n`).join("");
  if (chain.length > CHAIN_CHARACTERS) {
    throw new Error(`The CA's chain is over ${CHAIN_CHARACTERS} characters`);
  }
  return { chain, key, notBefore: Date.parse(leaf.validFrom), notAfter: Date.parse(leaf.validTo) };
}
