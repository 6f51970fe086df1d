import { assert, assertEquals, assertThrows } from "@std/assert";
import {
  type ClusterError,
  type Json,
  type JsonObject,
  type NodeId,
  SeededRandom,
  Signal,
} from "../../../lib/base/core/mod.ts";
import type { Member } from "../../../lib/cluster/membership/swim/mod.ts";
import type { NodeContext } from "../../../lib/base/part/mod.ts";
import { checkCaller } from "../../../lib/base/rpc/call_access.ts";
import { AuthorityKeys, LinkGuard } from "../../../lib/cluster/security/mod.ts";
import {
  type AuthorityRecord,
  CLOCK_SKEW_MS,
  ROTATION_LOOK_MS,
  SECURITY_SERVICE,
} from "../../../lib/cluster/security/rules/mod.ts";
import {
  type KeptSecurity,
  SecuredIdentity,
} from "../../../lib/cluster/security/secured_identity.ts";
import {
  Security,
  type SecurityParts,
  type SecurityStart,
} from "../../../lib/cluster/security/security.ts";
import type { NodeEvent } from "../../../lib/base/wire/mod.ts";
import { settle } from "../../support/settle.ts";
import { ADA, AgreedSecurity, BOB, CLUSTER, codeOf, EVE } from "./agreed_security.ts";

/** A member as others know it. */
function memberOf(id: NodeId, more: Partial<Member> = {}): Member {
  const address = `10.0.0.${id.at(-1) === "a" ? 1 : 2}:8001`;
  return { id, name: `n${id.at(-1)}`, address, state: "alive", tags: {}, ...more } as Member;
}

/** Ada's node, which leads the cluster that it has founded; all below its security is played. */
class Node {
  readonly agreed: AgreedSecurity & Awaited<ReturnType<typeof AgreedSecurity.founded>>;
  readonly identity: SecuredIdentity;
  readonly security: Security;
  readonly members = [memberOf(ADA), memberOf(BOB)];
  readonly warned: string[] = [];
  /** What membership was told, and why links were closed. */
  readonly told: unknown[] = [];
  readonly onChange = new Signal();
  readonly onApplied = new Signal();
  readonly open: object[] = [];
  failure: ClusterError | undefined;
  /** By how much this machine's clock is ahead of the master's. */
  aheadMs = 0;

  constructor(
    agreed: Node["agreed"],
    start?: SecurityStart,
    isFounding = false,
    keys = agreed.keys,
  ) {
    this.agreed = agreed;
    const { clock, certificates, founder } = agreed;
    const guard = new LinkGuard(certificates, () => clock.time);
    const founding = isFounding ? founder : undefined;
    this.identity = new SecuredIdentity(certificates, guard, keys, founder.certificate, founding);
    const emit = (event: NodeEvent) => {
      if (event.event === "warning") this.warned.push(`${event.code} ${event.message}`);
    };
    const context = {
      ...{ id: ADA, events: { emit }, fail: (error: ClusterError) => this.failure = error },
      ports: { clock, random: new SeededRandom(1) },
    };
    const onApplied = this.onApplied;
    const view = { term: 1, voters: [ADA, BOB] };
    const leaderCalls = { call: (service: string, body: Json) => this.ask(service, body, ADA) };
    const below = {
      membership: {
        ...{ cluster: CLUSTER, onChange: this.onChange, members: () => this.members },
        member: (id: NodeId) => this.members.find((each) => each.id === id),
        step: (input: object) => void this.told.push(input),
      },
      consensus: { onApplied, view, leader: ADA, hasCopyHere: true },
      state: { table: () => agreed, leaderCalls, ownedLeases: () => [] },
      connections: { open: this.open },
      // The others have the authorities' keys.
      rpc: { client: { call: () => Promise.resolve({ keys: agreed.keys.all }) } },
    };
    this.security = new Security(
      context as unknown as NodeContext,
      this.identity,
      below as unknown as SecurityParts,
      { keysInUse: () => [], exposed: () => ({}) },
      start,
    );
  }

  /** Asks a service of its security, as that member or program. */
  async ask(service: string, body: Json, from?: NodeId): Promise<Json> {
    const answer = await this.security.services[service]?.serve(body, { from } as never) as Json;
    const { time } = answer as JsonObject;
    // Who answers is another machine, with a clock of its own.
    return typeof time === "number"
      ? { ...answer as JsonObject, time: time - this.aheadMs }
      : answer;
  }

  /** A link to whoever has that certificate; it notes why it is closed. */
  link(id: NodeId, authority: string): void {
    const link = { standing: { standing: "member", identity: { id, authority } } };
    this.open.push({ link, close: (reason: string) => this.told.push([id.at(-1), reason]) });
  }

  /** Something that is agreed on has arrived. */
  async hear(): Promise<void> {
    this.onApplied.emit();
    await settle();
  }
}

Deno.test("a removed member is put out everywhere, and the others stay", async () => {
  let founded = 0;
  const node = new Node(await AgreedSecurity.founded(), { founded: () => founded++ });
  const { agreed, identity } = node;
  const [{ pin }] = agreed.copy.authorities as [AuthorityRecord];
  for (const id of [BOB, EVE]) node.link(id, pin);
  node.open.push({ link: { standing: { standing: "stranger" } } }, { link: {} });
  // A voter that was away has signed for itself: the others know of its key now.
  const { issued } = agreed.copy;
  const { key } = issued.get(ADA)!;
  issued.set(ADA, { ...issued.get(ADA)!, key: "0".repeat(64) });
  node.security.joined();
  await settle();
  assertEquals([founded, issued.get(ADA)?.key], [0, key]);
  assertEquals(Object.keys(node.security.messages), ["admit", "renew", "find-voters"]);
  assertEquals([node.told, node.security.status()["policy"]], [[], 1]);
  const removed = node.security.removing(BOB);
  await settle();
  await node.hear();
  assertEquals(node.told, [
    { type: "remove", node: BOB },
    ["b", "that member was removed from the cluster"],
  ]);
  assertEquals([[...identity.guard.removed], node.failure], [[BOB], undefined]);
  agreed.clock.advance(agreed.clock.time + 20);
  await settle();
  assertEquals((await removed)["unheard"], []);
  // Who is removed itself ends.
  agreed.copy.apply({ type: "security-remove", node: ADA, at: agreed.clock.time });
  await node.hear();
  assertEquals(node.failure?.code, "REMOVED");
  node.security.stop();
  await settle();
  assertEquals(agreed.clock.due, [], "no timer is left");
});

for (const isStolen of [false, true]) {
  const ends = isStolen ? "end with it" : "stay";
  Deno.test(`a node switches to a new CA, and links of the older one ${ends}`, async () => {
    const node = new Node(await AgreedSecurity.founded());
    const { agreed, identity } = node;
    const { clock } = agreed;
    const pins = () => agreed.copy.authorities.map(({ pin }) => pin);
    const [old] = pins() as [string];
    node.members.pop();
    node.security.joined();
    await settle();
    await node.ask(SECURITY_SERVICE, { op: "ca-rotate", overMs: 10_000, isStolen });
    await node.hear();
    assertEquals([[...identity.counting], identity.signer], [pins(), old]);
    const next = pins()[1] as string;
    for (const [id, pin] of [[BOB, old], [EVE, next]] as const) node.link(id, pin);
    for (let look = 0; look < 100 && agreed.copy.rotation !== undefined; look++) {
      clock.advance(clock.time + ROTATION_LOOK_MS);
      await node.hear();
    }
    await node.hear();
    assertEquals([pins(), identity.signer], [[next], next]);
    // The new one shows how the older one leads to it, unless that is in wrong hands.
    assertEquals(node.told, isStolen ? [["b", "its certificate is no longer valid"]] : []);
    assertEquals(identity.authorities.map(({ pin }) => pin), [next]);
    const { authorities, canSign, kind } = node.security.status();
    assertEquals([authorities, canSign, kind], [1, true, "voter"]);
    node.security.stop();
  });
}

Deno.test("a voter gets the authority's key from the others, and keeps all that it signs with", async () => {
  const agreed = await AgreedSecurity.founded();
  const node = new Node(agreed, {}, false, new AuthorityKeys(agreed.certificates));
  const { issued, authorities } = agreed.copy;
  issued.set(BOB, { ...issued.get(ADA)!, node: BOB });
  let kept: KeptSecurity | undefined;
  const { identity } = node;
  identity.changed = () => void (kept = identity.keep() as unknown as KeptSecurity);
  assertEquals(node.security.status()["canSign"], false);
  node.security.joined();
  await settle();
  assertEquals(node.security.status()["canSign"], true);
  assertEquals([kept?.sealKeys, kept?.authorities], [agreed.keys.all, authorities]);
  await node.ask(SECURITY_SERVICE, { op: "ca-rotate", overMs: 10_000 });
  await node.hear();
  assertEquals([agreed.copy.rotation?.overMs, kept?.authorities?.length], [10_000, 2]);
  node.security.stop();
});

Deno.test("only voters get seal keys and operator requests", async () => {
  const node = new Node(await AgreedSecurity.founded());
  const { agreed } = node;
  const { copy, keys } = agreed;
  const [voters, members] = ["muster.authority", "muster.admission"];
  const issue = (id: NodeId, kind: "voter" | "node") =>
    copy.issued.set(id, { ...copy.issued.get(ADA)!, node: id, kind });
  issue(BOB, "node");
  const { mayVote } = node.security.access;
  assertEquals([ADA, BOB, EVE].map((id) => mayVote(id)), [true, false, false]);
  for (const from of [BOB, EVE]) {
    assertEquals(await codeOf(node.ask(voters!, { op: "seal" }, from)), "FORBIDDEN");
  }
  issue(BOB, "voter");
  assertEquals(await node.ask(voters!, { op: "seal" }, BOB), {
    keys: [keys.keyOf(copy.authorities[0]!)!],
  });
  for (const service of [voters, members]) {
    assertEquals(await codeOf(node.ask(service!, { op: "fly" }, BOB)), "BAD_REQUEST");
  }
  // What members ask each other is not passed on for a client, not even for an admin.
  assertEquals(await codeOf(node.ask(SECURITY_SERVICE, { op: "seal" })), "BAD_REQUEST");
  const checkFrom = (from: NodeId) =>
    checkCaller(
      node.security.services[SECURITY_SERVICE]!,
      { op: "token-list" },
      { from } as never,
      ADA,
    );
  assertThrows(() => checkFrom(BOB), Error, "requires an admin token");
  checkFrom(ADA);
  for (const from of [undefined, ADA]) {
    const { tokens } = await node.ask(SECURITY_SERVICE, { op: "token-list" }, from) as JsonObject;
    assertEquals((tokens as Json[]).length, 2);
  }
  const token = agreed.token("client");
  const { known } = await node.ask(
    members!,
    { op: "known-tokens", ids: [token.id] },
    BOB,
  ) as JsonObject;
  assertEquals((known as Json[]).length, 1);
  // From a stolen key nobody gets the next one.
  await node.ask(SECURITY_SERVICE, { op: "ca-rotate", isStolen: true });
  assertEquals(await node.ask(voters!, { op: "seal" }, BOB), { keys: [] });
  // Before a cluster has its authority anybody may vote.
  copy.authorities.splice(0);
  assertEquals(mayVote?.(EVE), true);
});

Deno.test("a new cluster's security is initialized once, despite interruptions", async () => {
  for (const isAgreed of [false, true]) {
    const agreed = await AgreedSecurity.founded();
    if (!isAgreed) {
      agreed.copy.authorities.splice(0);
      agreed.copy.tokens.clear();
    }
    let founded = 0;
    let isReady = false;
    const { propose, read } = agreed;
    agreed.read = () => isReady ? read.call(agreed) : Promise.reject(new Error("no leader"));
    const node = new Node(agreed, { founded: () => founded++ }, true);
    node.security.joined();
    await settle();
    assertEquals(founded, 0);
    isReady = true;
    agreed.clock.advance(agreed.clock.time + 200);
    await settle();
    assertEquals([founded, agreed.proposed.length], [1, isAgreed ? 0 : 1]);
    assertEquals([agreed.copy.authorities.length, agreed.copy.tokens.size], [1, 2]);
    node.security.stop();
    assert(propose !== undefined);
  }
});

Deno.test("a node that goes on without the majority lets none of the lost voters back in", async () => {
  const agreed = await AgreedSecurity.founded();
  const { copy } = agreed;
  for (const [id, kind] of [[BOB, "voter"], [EVE, "node"]] as const) {
    copy.issued.set(id, { ...copy.issued.get(ADA)!, node: id, kind });
  }
  const node = new Node(agreed, { isForced: true });
  node.security.joined();
  await settle();
  assertEquals([[...copy.removed.keys()], [...copy.issued.keys()]], [[BOB], [ADA, EVE]]);
  node.security.stop();
});

Deno.test("hosts of live members are known, and people hear which way a clock is off", async () => {
  const node = new Node(await AgreedSecurity.founded());
  const { identity: { guard }, agreed: { clock } } = node;
  node.aheadMs = 2 * CLOCK_SKEW_MS;
  node.security.joined();
  await settle();
  assertEquals(node.warned.map((text) => text.split(":")[0]), [
    "CLOCK_SKEW This machine's clock is 120 s ahead of the master's",
  ]);
  const hosts = () => ["10.0.0.1", "10.0.0.2"].map((host) => guard.isMemberHost(host));
  assertEquals(hosts(), [true, true]);
  node.members.splice(1, 1, memberOf(BOB, { state: "dead" }));
  node.onChange.emit();
  assertEquals(hosts(), [true, false]);
  const metrics = [...node.security.metrics()].map(([name]) => name);
  assertEquals(metrics.includes("muster_policy_age_seconds"), true);
  node.security.stop();
  await settle();
  assertEquals(clock.due, []);
});
