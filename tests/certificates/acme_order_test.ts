/** The ACME client against a scripted `fetch`: no request leaves the process. */
import { assertEquals, assertMatch } from "@std/assert";
import { Buffer } from "node:buffer";
import { loadAcme } from "../../lib/certificates/acme_order.ts";
import { CA_REQUEST_MS, ORDER_MS } from "../../lib/certificates/limits.ts";
import { messageOf, type Timer } from "../../lib/core/mod.ts";
import { testWith } from "../clients/conformance.ts";
import { ManualClock } from "../support/manual_clock.ts";
import { outputOf } from "../support/npm_package.ts";
import { writeCertificate } from "../web/http_peers.ts";

const CA = "https://ca.test";
const SIGN = "openssl x509 -req -inform DER -in csr -CA ca.crt -CAkey ca.key -copy_extensions copy";

/** Skips the pauses between requests, and ends the order at its time limit. */
class SkippingClock extends ManualClock {
  readonly late = new AbortController();

  override setTimer(delay: number, callback: () => void): Timer {
    if (delay !== CA_REQUEST_MS) queueMicrotask(() => this.advance(this.time + delay));
    if (this.time >= ORDER_MS) this.late.abort();
    return super.setTimer(delay, callback);
  }
}

/** Returns the chain or the error. Each read after finalizing takes the next of `faults`. */
async function order(cwd: string, faults: (ResponseInit | "drop" | null)[]): Promise<string> {
  const clock = new SkippingClock();
  const acme = await loadAcme(clock);
  const replies: Record<string, object> = {
    "/dir": { newNonce: `${CA}/nonce`, newAccount: `${CA}/account`, newOrder: `${CA}/new` },
    "/new": { status: "ready", finalize: `${CA}/finalize` },
    "/finalize": { status: "processing" },
    "/order": { status: "valid", certificate: `${CA}/chain` },
  };
  const { fetch } = globalThis;
  globalThis.fetch = async (url: unknown, init?: RequestInit) => {
    const path = String(url).slice(CA.length);
    const fault = ["/order", "/chain"].includes(path) && faults.shift();
    if (fault === "drop") throw new TypeError("connection reset");
    if (fault) return new Response("", fault);
    if (path === "/chain") return new Response(await outputOf(["sh", "-c", SIGN], cwd));
    if (path === "/finalize") {
      const { payload } = JSON.parse(String(init?.body));
      const { csr } = JSON.parse(Buffer.from(payload, "base64url").toString());
      await Deno.writeFile(`${cwd}/csr`, Buffer.from(csr, "base64url"));
    }
    return Response.json(replies[path] ?? {}, {
      status: ["/account", "/new"].includes(path) ? 201 : 200,
      headers: { "replay-nonce": "nonce", location: `${CA}/order` },
    });
  };
  return await acme.order({
    host: "shop.test",
    email: "ops@example.com",
    directory: `${CA}/dir`,
    accountKey: acme.createKey(),
    signal: clock.late.signal,
    publish: () => Promise.resolve(),
  }).then(({ chain }) => chain, messageOf).finally(() => globalThis.fetch = fetch);
}

testWith(["openssl"], "a brief outage of the CA loses no issued certificate", async (cwd) => {
  await writeCertificate(cwd, "ca", "ca.test");
  const down = { status: 503 };
  assertMatch(await order(cwd, [down, "drop", null, "drop", down]), /^-----BEGIN CERTIFICATE/);
  assertEquals(await order(cwd, [{ status: 404 }]), "The CA answered 404");
  const closed = { ...down, headers: { "retry-after": "3600" } };
  assertEquals(await order(cwd, [closed]), "The CA answered 503");
  assertEquals(await order(cwd, Array(1_000).fill(down)), "The CA answered 503");
});
