import { createPrivateKey, generateKeyPairSync, X509Certificate } from "node:crypto";
import { type Clock, ClusterError, messageOf, readPem, sleep } from "../core/mod.ts";
import { AcmeTransport } from "./acme_transport.ts";
import { CA_POLL_MS, CHAIN_CHARACTERS, ORDER_MS } from "./limits.ts";
import type { Acme, Issued, Order } from "./types.ts";

type Library = Awaited<ReturnType<typeof loadLibrary>>;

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
      return await place(library, transport, clock, order).catch((cause) => {
        const details = { retryAfterMs: transport.retryAfterMs };
        throw new ClusterError("UNAVAILABLE", messageOf(cause), { cause, details });
      });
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

/** The steps of RFC 8555, section 7.4. */
async function place(
  library: Library,
  transport: AcmeTransport,
  clock: Clock,
  { host, email, directory, accountKey, signal, publish }: Order,
): Promise<Issued> {
  const client = new library.Client({ directoryUrl: directory, accountKey });
  // Every request of the pinned version goes through this undocumented method.
  Object.assign((client as unknown as { http: object }).http, {
    request: (url: string, method: string, options?: { data?: unknown }) =>
      transport.request(url, method, options?.data),
  });
  await client.createAccount({ termsOfServiceAgreed: true, contact: [`mailto:${email}`] });
  let order = await client.createOrder({ identifiers: [{ type: "dns", value: host }] });
  const pause = () =>
    sleep(clock, Math.min(ORDER_MS, Math.max(CA_POLL_MS, transport.retryAfterMs)), signal);
  const readChallenge = async () => {
    const authorizations = order.authorizations.slice(0, 1);
    const [authorization] = await client.getAuthorizations({ ...order, authorizations });
    return authorization?.challenges.find(({ type }) => type === "http-01");
  };
  if (order.status === "pending") {
    const challenge = await readChallenge();
    if (challenge === undefined) throw new Error("The CA offers no HTTP-01 challenge");
    await publish({
      token: challenge.token,
      answer: await client.getChallengeKeyAuthorization(challenge),
    });
    if (challenge.status === "pending") await client.completeChallenge(challenge);
    while (order.status === "pending") {
      await pause();
      order = await client.getOrder(order);
    }
  }
  if (order.status !== "ready") {
    const why = detailOf((await readChallenge())?.error ?? order.error);
    throw new Error(
      `The CA could not validate the name; check its DNS records and port 80: ${why}`,
    );
  }
  const key = createKey();
  const [, request] = await library.crypto.createCsr({ altNames: [host] }, key);
  order = await client.finalizeOrder(order, request);
  // The certificate now counts against the CA's rate limits, so a brief outage must not lose it.
  const retried = <Result>(read: () => Promise<Result>): Promise<Result> =>
    read().catch(async (error) => {
      if (!transport.isCaDown || transport.retryAfterMs >= ORDER_MS) throw error;
      await pause();
      if (signal.aborted) throw error;
      return retried(read);
    });
  while (order.status === "processing") {
    await pause();
    order = await retried(() => client.getOrder(order));
  }
  if (order.status !== "valid") {
    throw new Error(`The CA refused the order: ${detailOf(order.error)}`);
  }
  return checked(host, String(await retried(() => client.getCertificate(order))), key);
}

function detailOf(problem: object | undefined): string {
  return problem && "detail" in problem ? String(problem.detail) : "it gave no reason";
}

/** A wrong certificate must not replace one that works. */
function checked(host: string, pem: string, key: string): Issued {
  const all = readPem(pem).certificates.map((each) => new X509Certificate(each));
  const [leaf] = all;
  if (!leaf?.checkPrivateKey(createPrivateKey(key)) || !leaf.checkHost(host)) {
    throw new Error("The CA sent no certificate for this name and key");
  }
  const chain = all.map((each) => `${each.toString().trim()}\n`).join("");
  if (chain.length > CHAIN_CHARACTERS) {
    throw new Error(`The CA's chain is over ${CHAIN_CHARACTERS} characters`);
  }
  return { chain, key, notBefore: Date.parse(leaf.validFrom), notAfter: Date.parse(leaf.validTo) };
}
