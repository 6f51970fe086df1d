// An ACME account and its certificates, which a release's own code has stored.
import { assertEquals } from "@std/assert";
import type { Order } from "../../lib/hosting/certificates/types.ts";
import type { SnapshotSection } from "../../lib/cluster/state/store/mod.ts";
import { ManualClock } from "../support/manual_clock.ts";
import { HAS_RELEASES, mainOf } from "../support/release.ts";
import { FAKE_KEYS } from "../hosting/certificates/fake_keys.ts";

const DAY_MS = 86_400_000;
const HOST = "shop.test";
const SETTINGS = { email: "ops@example.com", directory: "https://ca.test/dir" };
const CURRENT = new URL("../../main.ts", import.meta.url).pathname;

/** Masters of any version, which have only a snapshot and the encryption keys in common. */
class Masters {
  readonly clock = new ManualClock();
  readonly orders: Order[] = [];
  #snapshot = "{}";

  /** Runs one step of a new master. Returns the chain and the key that it would serve. */
  async step(main: string): Promise<unknown[]> {
    const directory = main === CURRENT ? "lib/hosting" : "lib";
    const load = (path: string) =>
      import(new URL(`${directory}/${path}.ts`, `file://${main}`).href);
    const { CertificateTable } = await load("certificates/certificate_table");
    const { CertificateStore } = await load("certificates/certificate_store");
    const { Orders } = await load("certificates/orders");
    const { clock } = this;
    const table = new CertificateTable();
    table.restore({ of: (type: string) => JSON.parse(this.#snapshot)[type] ?? [] });
    const store = new CertificateStore(
      clock,
      {
        copy: table,
        read: () => table,
        propose: (write: object) => table.apply(write),
      },
      { ...FAKE_KEYS, authority: { pin: "first", isBreak: false } },
      () => 1,
    );
    if (this.#snapshot === "{}") await store.setup(SETTINGS, false);
    await new Orders({
      clock,
      store,
      wanted: () => new Map([[HOST, ["shop"]]]),
      publish: () => [],
      expectStall() {},
      askRenewal: () => ({ renewAt: clock.time + 50 * DAY_MS, retryAfterMs: 0 }),
      loadAcme: () => ({ createKey: () => crypto.randomUUID(), order: this.#order.bind(this) }),
    }).step(new AbortController().signal);
    assertEquals(table.account.settings, SETTINGS);
    const sections: SnapshotSection[] = table.snapshot();
    this.#snapshot = JSON.stringify(Object.fromEntries(
      sections.map(({ type, items }) => [type, Array.from(items, ({ item }) => item)]),
    ));
    const { chain, sealed } = table.rows.get(HOST).certificate;
    return [chain, store.open(sealed, HOST)];
  }

  async #order(order: Order): Promise<object> {
    const [count, notBefore] = [this.orders.push(order), this.clock.time];
    const [chain, key] = [`chain ${count}`, `key ${count}`];
    await order.save?.({ url: "https://ca.test/order", key });
    return { chain, key, notBefore, notAfter: notBefore + 90 * DAY_MS };
  }
}

Deno.test("certificates and the account survive an upgrade from 5bc46062", {
  ignore: !HAS_RELEASES,
}, async () => {
  const masters = new Masters();
  for (const main of [await mainOf("5bc46062"), CURRENT]) {
    assertEquals([await masters.step(main), masters.orders.length], [["chain 1", "key 1"], 1]);
  }
  masters.clock.advance(61 * DAY_MS);
  assertEquals(await masters.step(CURRENT), ["chain 2", "key 2"]);
  assertEquals(masters.orders[1]?.accountKey, masters.orders[0]?.accountKey);
});
