import { assert, assertEquals, assertMatch, assertRejects } from "@std/assert";
import { ClusterError, type Json, type JsonObject } from "../../../lib/base/core/mod.ts";
import { ClusterVersion } from "../../../lib/cluster/state/mod.ts";
import { REPLACED_KEPT_MS, SECRET_BYTES, SECRETS } from "../../../lib/hosting/secrets/limits.ts";
import {
  SECRETS_SERVICE,
  type SecretsInUse,
  type SecretsSet,
  type SecretValues,
  type SecretVersions,
  type SecretView,
} from "../../../lib/hosting/secrets/mod.ts";
import { type SecuredMember, SecuredWorld } from "../../sim/secured_world.ts";
import { inject } from "../apps/deploy_world.ts";

const WITHIN_MS = 60_000;

/** A simulated cluster in which the test plays the part of deploys. */
class SecretsWorld {
  readonly cluster: SecuredWorld;
  inUse: SecretsInUse | undefined;
  mayHave: (node: string, name: string) => boolean = () => true;
  /** The applications that `onChange` has named on the first member. */
  readonly changes: string[] = [];

  private constructor(cluster: SecuredWorld) {
    this.cluster = cluster;
    Object.assign(cluster.secretUsers, {
      mayHave: (node: string, _app: string, name: string) => this.mayHave(node, name),
      inUse: () => this.inUse,
    });
    cluster.member(1).secrets.onChange.subscribe((app) => this.changes.push(app));
  }

  static async of(voters: number, others = 0, seed = 1): Promise<SecretsWorld> {
    return new SecretsWorld(await SecuredWorld.of(voters, others, seed));
  }

  get master(): SecuredMember {
    return this.cluster.master as SecuredMember;
  }

  call<Reply>(body: Json, { node } = this.master, service = SECRETS_SERVICE.name): Promise<Reply> {
    // As if the member had checked an admin's token, or claimed to have.
    const options = { node: node.id, timeoutMs: 20_000, rights: { allows: () => true } };
    return node.call<Reply>(service, body, options);
  }

  complete<T>(promise: Promise<T>): Promise<T> {
    return this.cluster.world.complete(promise, WITHIN_MS, "a request");
  }

  set(values: SecretValues, through?: SecuredMember): Promise<SecretsSet> {
    return this.complete(this.call({ op: "set", app: "shop", values }, through));
  }

  async list(): Promise<SecretView[]> {
    return (await this.complete(this.call<{ secrets: SecretView[] }>({ op: "list" }))).secrets;
  }

  values(number: number, versions: SecretVersions): Promise<SecretValues> {
    return this.complete(this.cluster.member(number).secrets.values("shop", versions));
  }

  /** A member's seal keys that are not those of a CA. */
  keysOf({ identity }: SecuredMember): string[] {
    const sealed = identity.authorities.map(({ sealedKey }) => sealedKey);
    for (const text of sealed) this.#ofAuthorities.add(text.split(" ")[0] as string);
    return identity.keys.all.filter((key) => !this.#ofAuthorities.has(key));
  }
  readonly #ofAuthorities = new Set<string>();

  async until(what: string, isDone: () => boolean): Promise<void> {
    assert(await this.cluster.world.runUntil(isDone, WITHIN_MS) !== undefined, what);
  }

  elect(): Promise<void> {
    return this.until("a master is elected", () => this.cluster.master !== undefined);
  }
}

async function refusal(promise: Promise<unknown>): Promise<string> {
  const { code, message } = await assertRejects(() => promise, ClusterError);
  return `${code}: ${message}`;
}

Deno.test("a member gets only what is placed on it, and one that may not vote has no key", async () => {
  const world = await SecretsWorld.of(3, 1);
  const { cluster } = world;
  assertEquals(cluster.running.flatMap((member) => world.keysOf(member)), []);
  const { versions } = await world.set({ A: "alpha", constructor: "beta" }, cluster.member(2));
  assertEquals(cluster.running.map((member) => world.keysOf(member).length), [1, 1, 1, 0]);
  assertEquals(await world.values(4, versions), { A: "alpha", constructor: "beta" });
  assertEquals(world.master.secrets.latest("shop"), versions);

  const joined = cluster.member(4);
  world.mayHave = (node, name) => node !== joined.node.id || name === "A";
  assertMatch(await refusal(world.values(4, versions)), /^FORBIDDEN: No program of shop/);
  assertEquals(await world.values(4, { A: 1 }), { A: "alpha" });
  assertMatch(await refusal(world.set({ A: "its own" }, joined)), /^FORBIDDEN/);
  assertMatch(await refusal(world.complete(world.call({ op: "list" }, joined))), /^FORBIDDEN/);

  // No token can read a value, and only an admin's can write one.
  for (const role of ["admin", "operator"]) {
    const token = await cluster.token("admin", [role]);
    const client = await world.complete(cluster.connect(token, 1, cluster.outside()));
    const ask = (service: string, body: Json) =>
      world.complete(client.call({ service, body, node: client.node.id }));
    const read = ask("muster.secret-values", { app: "shop", versions });
    assertMatch(await refusal(read), /^UNKNOWN_SERVICE/);
    const write = ask(SECRETS_SERVICE.name, { op: "set", app: "shop", values: { B: role } });
    if (role === "admin") await write;
    else assertMatch(await refusal(write), /^FORBIDDEN/);
  }
});

Deno.test("a bad batch changes nothing, and its error quotes no value", async () => {
  const world = await SecretsWorld.of(1);
  await world.set({ KEPT: "before", OTHER: "" });
  const many = (count: number, value: string) =>
    Object.fromEntries(Array.from({ length: count }, (_, at) => [`N${at}`, value]));
  const cases: [JsonObject, string][] = [
    [{ "A=canary": "x" }, "BAD_REQUEST"],
    [{ "1A": "x" }, "BAD_REQUEST"],
    [{ A: "canary\0" }, "BAD_REQUEST"],
    [{ A: ["canary"] }, "BAD_REQUEST"],
    [{ A: "canary".padEnd(SECRET_BYTES + 1) }, "TOO_LARGE"],
    [many(SECRETS - 1, "canary"), "TOO_MANY"],
    [many(13, "canary".padEnd(SECRET_BYTES)), "NO_SPACE"],
  ];
  for (const [values, code] of cases) {
    const message = await refusal(world.set({ KEPT: "after", ...values } as SecretValues));
    assert(message.startsWith(code) && !message.includes("canary"), message);
  }
  assertEquals((await world.list()).map(({ version }) => version), [1, 1]);
});

Deno.test("the live version outlasts newer ones, and unused versions are deleted", async () => {
  const world = await SecretsWorld.of(1);
  await world.set({ A: "good", B: "other" });
  world.inUse = { live: { A: 1 } };
  assertEquals((await world.set({ A: "good", B: "other" })).changed, []);
  assertEquals(await world.set({ A: "wrong", B: "new" }), {
    versions: { A: 2, B: 2 },
    changed: ["A", "B"],
    rolling: ["A"],
  });
  // The rollout has failed: the same value is tried again.
  assertEquals((await world.set({ A: "wrong" })).versions, { A: 3 });
  await world.cluster.world.run(REPLACED_KEPT_MS + 2_000);
  assertEquals(await world.values(1, { A: 1, B: 2 }), { A: "good", B: "new" });
  assertMatch(await refusal(world.values(1, { A: 2 })), /does not exist/);
  assertMatch(await refusal(world.values(1, { B: 1 })), /does not exist/);
  assertEquals((await world.list()).map(({ liveVersion }) => liveVersion), [1, null]);

  const remove = (name: string) => world.complete(world.call({ op: "delete", app: "shop", name }));
  assertMatch(await refusal(remove("A")), /A is in use/);
  await remove("B");
  assertMatch(await refusal(remove("B")), /shop has no secret B/);
  assertEquals(world.changes.length, 4);
});

Deno.test("in a full store, a secret can be replaced by one of the same size", async () => {
  const world = await SecretsWorld.of(3);
  const large = (text: string) => text.padEnd(SECRET_BYTES);
  const live: Record<string, number> = {};
  world.inUse = { live };
  for (let size = SECRET_BYTES, at = 0; size >= 1; at++) {
    const { versions } = await world.set({ [`N${at}`]: "first".padEnd(size).slice(0, size) })
      .catch(() => ({ versions: void (size = Math.floor(size / 8)) }));
    if (at > 0) Object.assign(live, versions);
  }

  // No release uses N0, so its previous version makes room.
  await world.set({ N0: large("second") });
  for (const name of ["N1", "N2", "N3"]) {
    const { versions } = await world.set({ [name]: large("second") });
    assertEquals(await world.values(2, { [name]: live[name]! }), { [name]: large("first") });
    Object.assign(live, versions);
  }
  const all = { N4: large("second"), N5: large("second") };
  assertMatch(await refusal(world.set(all)), /^NO_SPACE: .*change fewer at a time/);
  assertMatch(await refusal(world.set({ MORE: large("") })), /^NO_SPACE: .*delete some/);

  // A failed value stays beside the live one, and the store can still be changed.
  await world.set({ N4: large("wrong") });
  await world.set({ N4: large("right") });
  await world.complete(world.call({ op: "delete", app: "shop", name: "N0" }));
  await world.cluster.world.run(1_000);
  const { N3 = 0, N4 = 0 } = world.master.secrets.latest("shop");
  const latest = { N3, N4 };
  for (const member of [1, 2, 3]) {
    assertEquals(await world.values(member, latest), { N3: large("second"), N4: large("right") });
  }
});

Deno.test("the first secret is whole or absent, whenever the master crashes", async () => {
  for (const how of ["kill", "silence"] as const) {
    for (const moment of ["key made", "key shared", "acknowledged"] as const) {
      const world = await SecretsWorld.of(3);
      const { cluster, master } = world;
      const other = cluster.running.find((member) => member !== master) as SecuredMember;
      let wasSet = false;
      const setting = world.call({ op: "set", app: "shop", values: { A: "first" } }, other)
        .then(() => wasSet = true, () => {});
      const holder = moment === "key made" ? master : other;
      await world.until(
        moment,
        () => moment === "acknowledged" ? wasSet : world.keysOf(holder).length > 0,
      );
      master.process[how]();
      await world.complete(setting);
      assertEquals(wasSet, moment === "acknowledged");
      await world.elect();
      // Until the table is first used, its version gate waits for every voter.
      if (!wasSet) await cluster.start(master.number);
      await cluster.world.run(3_000);
      const { versions } = await world.set({ B: "second" });
      assertEquals((await world.list()).length, wasSet ? 2 : 1);
      assertEquals(await world.values(other.number, { ...wasSet ? { A: 1 } : {}, ...versions }), {
        ...wasSet ? { A: "first" } : {},
        B: "second",
      });
    }
  }
});

Deno.test("voters that were away or are new get the key, and all restart with it", async () => {
  const world = await SecretsWorld.of(3, 1);
  const { cluster } = world;
  const { versions } = await world.set({ A: "alpha" });
  const [old] = world.keysOf(world.master);
  cluster.member(3).process.kill();
  await cluster.operate({ op: "ca-rotate" });
  await world.until("the key is replaced", () => !world.keysOf(cluster.member(1)).includes(old!));
  const token = await cluster.token("voter");
  const late = [
    await cluster.start(3),
    await cluster.start(5, token),
    await cluster.start(6, token),
  ];
  const current = world.master.identity.keys.all.at(-1) as string;
  await world.until(
    "they have only the new key",
    () =>
      late.every(({ identity: { keys } }) =>
        keys.all.includes(current) && !keys.all.includes(old!)
      ),
  );
  await cluster.world.run(10_000);

  for (const number of [1, 2, 3, 5, 6]) cluster.member(number).process.silence();
  assertMatch(await refusal(world.values(4, versions)), /^UNAVAILABLE: No member that holds/);
  // One voter is no quorum, but it holds the key.
  await cluster.start(3);
  assertEquals(await world.values(3, versions), { A: "alpha" });
  await cluster.world.run(10_000);
  assertEquals(await world.values(4, versions), { A: "alpha" });
});

Deno.test("a CA rotation replaces the key, whenever the master crashes", async () => {
  for (const [seed, isStolen] of [[1, false], [2, true], [3, false], [4, true]] as const) {
    const world = await SecretsWorld.of(3, 1, seed);
    const { cluster, master } = world;
    const { versions } = await world.set({ A: "alpha", B: "beta" });
    const [old] = world.keysOf(master);
    const reply = await cluster.operate({ op: "ca-rotate", isStolen }) as JsonObject;
    assertEquals(reply["secrets"], isStolen ? { shop: ["A", "B"] } : undefined);
    const hasNew = (member: SecuredMember) =>
      member.identity.keys.all.length > 2 && world.keysOf(member).some((key) => key !== old);
    if (seed > 2) {
      await world.until(
        "a new key is on its way",
        () =>
          cluster.running.some((member) => member !== master && hasNew(member)) &&
          master.identity.signer === master.identity.authorities.at(-1)?.pin,
      );
      master.process.kill();
      await world.elect();
      await cluster.start(master.number);
    }
    await world.until(
      "the old key is gone",
      () => cluster.running.every((member) => !member.identity.keys.all.includes(old as string)),
    );
    await cluster.world.run(3_000);
    for (const number of [1, 2, 3, 4]) {
      assertEquals(await world.values(number, versions), { A: "alpha", B: "beta" });
    }
    assertEquals(world.changes, ["shop"], "re-encryption is no change");
    await world.set({ A: "changed" });
    assertEquals((await world.list()).map(({ isExposed }) => isExposed), [false, isStolen]);
  }
});

Deno.test("after a restore, a secret is set without rolling the release that was live", async () => {
  const world = await SecretsWorld.of(1);
  world.inUse = { live: { A: 7 } };
  assertEquals(await world.set({ A: "again" }), {
    versions: { A: 8 },
    changed: ["A"],
    rolling: [],
  });
  assertEquals((await world.list()).map(({ liveVersion }) => liveVersion), [null]);
  const { secrets } = world.master;
  assertEquals([secrets.has("shop", { A: 7 }), secrets.has("shop", { A: 8 })], [false, true]);
});

Deno.test("500 applications have six secrets each, once no member runs 0.8.0", async () => {
  const world = await SecretsWorld.of(1);
  const set = (batch: number) => {
    const names = Array.from({ length: 1_000 }, (_, at) => `DATABASE_URL_${batch}_${at}`);
    return world.set(Object.fromEntries(names.map((name) => [name, "x".repeat(60)])));
  };
  await set(0);
  {
    const behind = new ClusterError("NOT_READY", "upgrade", { retryable: false });
    using _old = inject(ClusterVersion.prototype, "require", () => () => Promise.reject(behind));
    assertEquals((await refusal(set(1))).startsWith("NOT_READY"), true);
    await world.set({ STILL_FITS: "x" });
  }
  await set(1);
  await set(2);
  assertEquals((await world.list()).length, 3_001);
});
