/** Masters that order from a simulated CA, in virtual time. */
import { assert, assertEquals, assertMatch, assertNotEquals, assertRejects } from "@std/assert";
import { CertificateStore } from "../../../lib/hosting/certificates/certificate_store.ts";
import { CertificateTable } from "../../../lib/hosting/certificates/certificate_table.ts";
import {
  CERTIFICATE_BATCH,
  CERTIFIED_NAMES,
  ORDER_MS,
} from "../../../lib/hosting/certificates/limits.ts";
import { Orders } from "../../../lib/hosting/certificates/orders.ts";
import type {
  Issued,
  Order,
  RenewalInfo,
  Setback,
} from "../../../lib/hosting/certificates/types.ts";
import { ClusterError, FRAME_BYTES } from "../../../lib/base/core/mod.ts";
import type { VoterKeys } from "../../../lib/cluster/security/mod.ts";
import { ManualClock } from "../../support/manual_clock.ts";
import { FAKE_KEYS } from "./fake_keys.ts";

const [MINUTE, HOUR, DAY] = [60_000, 3_600_000, 86_400_000];
const HOST = "shop.example.com";
const SETTINGS = { email: "ops@example.com", directory: "https://ca.test/dir" };
const PLACED = { url: "https://ca.test/order", key: "private key of the order" };

class World {
  readonly clock = new ManualClock();
  readonly table = new CertificateTable();
  readonly wanted = new Map([[HOST, ["shop"]]]);
  readonly orders: (Order & { at: number })[] = [];
  readonly keys = { ...FAKE_KEYS, authority: { pin: "first", isBreak: false } };
  readonly store = new CertificateStore(
    this.clock,
    {
      copy: this.table,
      read: () => Promise.resolve(this.table),
      propose: (write) => {
        const text = JSON.stringify(write);
        assert(text.length < FRAME_BYTES, "a command fits a frame");
        return Promise.resolve(this.table.apply(JSON.parse(text)));
      },
    },
    this.keys as unknown as VoterKeys,
    () => this.capacity,
  );
  capacity = CERTIFICATE_BATCH;
  ca: (order: Order) => Issued | Promise<Issued> = () => this.issue();
  publish = (): Promise<string[]> => Promise.resolve([]);
  askRenewal = (): Promise<RenewalInfo> => Promise.resolve({ retryAfterMs: 0 });
  isHeld = (): boolean => false;
  expectStall = (): Promise<void> => Promise.resolve();
  leadership = new AbortController();

  static async create(): Promise<World> {
    const world = new World();
    await world.store.setup(SETTINGS, false);
    return world;
  }

  get key(): string | undefined {
    return this.store.open(this.table.rows.get(HOST)?.certificate?.sealed, HOST);
  }

  issue(lifetimeMs = 90 * DAY): Issued {
    const { time } = this.clock;
    return { chain: "chain", key: `private ${time}`, notBefore: time, notAfter: time + lifetimeMs };
  }

  /** Makes each attempt fail, after it has placed an order if it had none. */
  failWith(details: Setback | "interruption"): void {
    this.ca = async ({ placed, save }) => {
      if (placed === undefined) await save(PLACED);
      if (details !== "interruption") throw new ClusterError("UNAVAILABLE", "failed", { details });
      this.leadership.abort();
      throw new Error("The master changed");
    };
  }

  /** Each step is a new master's, so only the table remembers anything. Returns the problems. */
  async step(): Promise<string> {
    const order = async (order: Order) => {
      this.orders.push({ ...order, at: this.clock.time });
      return await this.ca(order);
    };
    const loadAcme = () =>
      Promise.resolve({ createKey: () => `private ${crypto.randomUUID()}`, order });
    const master = new Orders({ ...this, wanted: () => this.wanted, loadAcme });
    this.leadership = new AbortController();
    await master.step(this.leadership.signal);
    return master.views().flatMap(({ problem }) => problem ?? []).join();
  }

  /** Returns when orders began, in steps from now. */
  async run(steps: number, stepMs: number): Promise<number[]> {
    const [from, before] = [this.clock.time, this.orders.length];
    for (let step = 0; step < steps; step++) {
      await this.step();
      this.clock.advance(this.clock.time + stepMs);
    }
    return this.orders.slice(before).map(({ at }) => (at - from) / stepMs);
  }
}

Deno.test("a certificate is renewed at two thirds of any lifetime, with one account", async () => {
  for (const unit of [1_000, HOUR, DAY]) {
    const world = await World.create();
    world.ca = () => world.issue(90 * unit);
    assertEquals(await world.run(150, unit), [0, 60, 120]);
    assertEquals(new Set(world.orders.map(({ accountKey }) => accountKey)).size, 1);
    assert(!JSON.stringify([world.table.account, ...world.table.rows]).includes("private"));
    world.ca = () => ({ ...world.issue(90 * unit), notBefore: -900 * unit });
    assertEquals(await world.run(100, unit), [30, 60, 90], "backdating causes no loop");
  }
});

Deno.test("a master announces a stall before it first loads the ACME library", async () => {
  const world = await World.create();
  const steps: string[] = [];
  const master = new Orders({
    ...world,
    wanted: () => world.wanted,
    async expectStall() {
      await world.store.change(() => undefined);
      const hasQuorum = steps.length > 0;
      steps.push(hasQuorum ? "announced" : "refused");
      if (!hasQuorum) throw new ClusterError("NO_QUORUM", "No majority");
    },
    loadAcme() {
      steps.push("loaded");
      return Promise.resolve({
        createKey: () => "key",
        order: () => Promise.resolve(world.issue()),
      });
    },
  });
  world.wanted.set("blog.example.com", ["blog"]);
  await master.step(world.leadership.signal);
  await master.step(world.leadership.signal);
  assertEquals(steps, ["refused", "announced", "loaded", "loaded"]);
  assertEquals(master.views().map(({ state }) => state), ["valid", "valid"]);
});

Deno.test("failures back off across failovers, obey Retry-After, and keep the certificate", async () => {
  const world = await World.create();
  await world.run(60, DAY);
  world.ca = () => Promise.reject(new Error("down"));
  assertEquals(await world.run(1_300, MINUTE), [0, 2, 6, 14, 30, 62, 126, 254, 510, 870, 1_230]);
  world.ca = () =>
    Promise.reject(new ClusterError("UNAVAILABLE", "limited", { details: { retryAfterMs: DAY } }));
  for (const expected of [[0], [4]]) {
    await world.store.setup({ email: SETTINGS.email }, false);
    assertEquals(await world.run(20, HOUR), expected);
  }
  assertEquals([await world.step(), world.key], ["limited", "private 0"]);
  assertEquals(world.table.account?.settings, SETTINGS);
});

Deno.test("a failure on a master whose clock was far ahead does not delay the renewal", async () => {
  for (const [aheadMs, retryAfterMs] of [[70 * DAY, 0], [900 * DAY, HOUR]] as const) {
    const world = await World.create();
    await world.step();
    world.clock.time = aheadMs;
    world.ca = () =>
      Promise.reject(new ClusterError("UNAVAILABLE", "down", { details: { retryAfterMs } }));
    await world.step();
    world.clock.time = 0;
    world.ca = () => world.issue();
    assertEquals(await world.run(90, DAY), [60]);
  }
});

Deno.test("a deposed master's late result does not replace a newer certificate", async () => {
  const world = await World.create();
  const [begun, late] = [Promise.withResolvers<Order>(), Promise.withResolvers<Issued>()];
  world.ca = (order) => (begun.resolve(order), late.promise);
  const deposed = world.step();
  const { signal, save } = await begun.promise;
  world.ca = () => world.issue();
  assertEquals(await world.run(3, ORDER_MS / 2), [0]);
  await assertRejects(() => save(PLACED), Error, "Another attempt");
  assert(signal.aborted);
  late.resolve({ ...world.issue(), key: "late" });
  await deposed;
  assertEquals(world.key, "private 0");
});

Deno.test("a rotation keeps the keys, unless the cluster's CA was stolen", async () => {
  const world = await World.create();
  await world.step();
  world.keys.authority = { pin: "second", isBreak: false };
  assertEquals([await world.run(2, HOUR), world.key], [[], "private 0"]);
  world.keys.authority = { pin: "third", isBreak: true };
  assertEquals([await world.run(2, HOUR), world.table.account?.retired.length], [[0], 2]);
  assertNotEquals(world.orders[0]?.accountKey, world.orders[1]?.accountKey);
});

Deno.test("the CA is not asked beyond the quota, without port 80, or for a name that returns", async () => {
  const world = await World.create();
  await world.step();
  world.wanted.clear();
  await world.run(2, DAY);
  world.wanted.set(HOST, ["shop"]);
  for (let index = 0; index < world.capacity; index++) world.wanted.set(`${index}.test`, ["shop"]);
  await world.run(world.capacity, MINUTE);
  assertMatch(await world.step(), /^A cluster can have certificates for \d+ names$/);
  world.wanted.delete(HOST);
  world.publish = () => Promise.reject(new Error("no port"));
  assertEquals([await world.step(), world.orders.length], ["no port", world.capacity]);
});

Deno.test("there is no default CA: the first setup must name one, and a reset keeps it", async () => {
  const { store, table } = new World();
  const { email } = SETTINGS;
  for (const isReset of [false, true]) {
    await assertRejects(() => store.setup({ email }, isReset), ClusterError, "--directory");
  }
  await store.setup(SETTINGS, false);
  await store.setup({ email }, true);
  assertEquals(table.account?.settings, SETTINGS);
});

Deno.test("a new master resumes the order at once, and only a crash loop backs off", async () => {
  const world = await World.create();
  world.failWith("interruption");
  assertEquals([await world.step(), await world.step()], ["", ""]);
  assertEquals([world.orders[1]?.placed, world.table.rows.get(HOST)?.attempts], [PLACED, 1]);
  assert(!JSON.stringify([...world.table.rows]).includes("private"));
  assertEquals(await world.run(12, MINUTE), [0, 1, 2, 3, 5, 9]);
  assertMatch(await world.step(), /interrupted repeatedly/);
});

Deno.test("an order is kept until it is dead, or has stalled for two days", async () => {
  const cases = [["dead", [0, 1, 2, 3, 4]], ["stalled", [0, 3]], ["unknown", [0]]] as const;
  for (const [order, days] of cases) {
    const world = await World.create();
    world.failWith({ order });
    await world.run(5, DAY);
    assertEquals(world.orders.flatMap(({ placed, at }) => placed ? [] : at / DAY), [...days]);
  }
});

Deno.test("an order outlasts an undeploy, a setup and a rotation, but no theft or other CA", async () => {
  const world = await World.create();
  world.failWith({ order: "stalled" });
  await world.step();
  world.wanted.clear();
  await world.run(2, HOUR);
  const cases: [() => unknown, boolean][] = [
    [() => world.wanted.set(HOST, ["shop"]), true],
    [() => world.store.setup(SETTINGS, false), true],
    [() => world.keys.authority = { pin: "second", isBreak: false }, true],
    [() => world.keys.authority = { pin: "third", isBreak: true }, false],
    [() => world.store.setup({ ...SETTINGS, directory: "https://other.test" }, false), false],
  ];
  for (const [change, isKept] of cases) {
    await change();
    assertEquals(await world.run(1, HOUR), [0]);
    assertEquals(world.orders.at(-1)?.placed, isKept ? PLACED : undefined, String(change));
  }
});

Deno.test("an expired certificate is ordered again, unless the master's clock is wrong", async () => {
  for (const [notAfter, isKept] of [[-DAY, true], [MINUTE, false]] as const) {
    const world = await World.create();
    world.failWith({});
    await world.run(1, HOUR);
    world.ca = () => ({ ...world.issue(), notAfter });
    assertMatch(await world.step(), isKept ? /clock$/ : /expired$/);
    assertEquals(world.table.rows.get(HOST)?.order !== undefined, isKept);
  }
});

Deno.test("the CA's renewal time is followed, but causes neither an expiry nor a loop", async () => {
  const cases = [[40, [0, 40]], [70, [0, 70]], [900, [0, 75]], [-1, [0, 1, 2, 3, 4, 7, 18, 48]]];
  for (const [days, expected] of cases as [number, number[]][]) {
    const world = await World.create();
    world.askRenewal = () =>
      Promise.resolve({ renewAt: Number(world.orders.at(-1)?.at) + days * DAY, retryAfterMs: 0 });
    assertEquals(await world.run(76, DAY), expected);
    assertEquals(world.orders.slice(0, 2).map(({ replaces }) => replaces), [undefined, "chain"]);
  }
});

Deno.test("renewal information is polled as the CA asks, and its failure is no problem", async () => {
  for (const [retryAfterMs, expected] of [[0, 8], [12 * HOUR, 4], [90 * DAY, 2], [undefined, 48]]) {
    const world = await World.create();
    let requests = 0;
    world.askRenewal = () => {
      requests++;
      if (retryAfterMs === undefined) throw new Error("down");
      return Promise.resolve({ retryAfterMs });
    };
    assertEquals([await world.run(96, HOUR / 2), requests, await world.step()], [
      [0],
      expected,
      "",
    ]);
  }
});

Deno.test("a held cluster asks the CA for neither a certificate nor renewal information", async () => {
  const world = await World.create();
  await world.step();
  let asked = 0;
  world.askRenewal = () => (asked++, Promise.resolve({ retryAfterMs: 0 }));
  world.isHeld = () => true;
  assertEquals([await world.run(70, DAY), asked], [[], 0]);
  assertMatch(await world.step(), /muster resume/);
  world.isHeld = () => false;
  assertEquals(await world.run(2, DAY), [0]);
  assert(asked > 0);
});

Deno.test("a full table of certificates is restored, re-encrypted and moved to another CA", async () => {
  const world = new World();
  const certificates = Array.from({ length: 1_000 }, (_, at) => ({
    host: `www.customer${at}.example.com`,
    key: `key ${at}`.padEnd(241),
    chain: `chain ${at}`.padEnd(3_000),
    notBefore: 0,
    notAfter: 90 * DAY,
    issuedAt: 1,
  }));
  const small = new World();
  const renewed = certificates.map((each, at) => ({
    ...each,
    notAfter: (at < 900 ? 1 : 90) * DAY,
  }));
  assertEquals(await small.store.import({ settings: SETTINGS, certificates: renewed }), 900);
  assertEquals((await small.store.export())?.certificates, renewed.slice(900));
  world.capacity = CERTIFIED_NAMES;
  assertEquals(await world.store.import({ settings: SETTINGS, certificates }), 0);
  const failing = { ...world.table.rows.values().next().value!, attempts: 3, error: "refused" };
  await world.store.change(() => ({ put: [failing] }));

  world.keys.authority = { pin: "second", isBreak: false };
  await world.store.rotate();
  assertEquals(world.table.account?.key.authority, "second");
  assertEquals((await world.store.export())?.certificates, certificates);
  assertEquals(world.table.rows.get(failing.host)?.error, "refused");

  await world.store.setup({ ...SETTINGS, directory: "https://other.test/dir" }, false);
  const stale = certificates.map((each) => ({ ...each, isStale: true as const }));
  assertEquals((await world.store.export())?.certificates, stale);
  assertEquals(world.table.rows.get(failing.host)?.error, undefined);
});
