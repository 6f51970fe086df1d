import { assertEquals } from "@std/assert";
import { sleep } from "../../../../lib/base/core/mod.ts";
import { type Command, resultOf } from "../../../../lib/cluster/state/mod.ts";
import { FalseEngines } from "./false_engines.ts";
import { LeapingClock } from "./leaping_clock.ts";

const ADA = "client:c0000000001";
const EVE = "client:c0000000002";

/** What comes of commands about the leases and sessions of others. */
const OTHERS: readonly [about: (ids: Ids) => Command, says: unknown][] = [
  [({ lease }) => ({ type: "put", key: "a", value: 1, lease }), "LEASE_NOT_FOUND"],
  [({ members }) => ({ type: "put", key: "a", value: 1, lease: members }), "LEASE_NOT_FOUND"],
  [
    ({ lease }) => ({ type: "transaction", then: [{ type: "put", key: "a", value: 1, lease }] }),
    "LEASE_NOT_FOUND",
  ],
  [({ lease }) => ({ type: "lock-acquire", name: "m", lease }), "LEASE_NOT_FOUND"],
  [({ lease }) => ({ type: "lock-release", name: "l", lease }), { type: "done", changed: false }],
  [({ session }) => ({ type: "session-close", session }), { type: "done", changed: false }],
  [({ session }) => ({ type: "put", key: "a", value: 1, session, sequence: 1 }), "SESSION_EXPIRED"],
  [({ lease }) => ({ type: "lease-revoke", lease }), "LEASE_NOT_FOUND"],
];

/** A lease and a session of ada's, and a lease of a member's. */
interface Ids {
  readonly lease: number;
  readonly session: number;
  readonly members: number;
}

async function owned(engines: FalseEngines): Promise<Ids> {
  const { first, second } = engines;
  const grant = { type: "lease-grant", ttlMs: 60_000 } as const;
  const open = { type: "session-open", ttlMs: 60_000 } as const;
  const { lease } = resultOf(await first.apply({ ...grant, principal: ADA }));
  const { session } = resultOf(await first.apply({ ...open, principal: ADA }));
  const { lease: members } = resultOf(await second.apply(grant));
  await first.apply({ type: "lock-acquire", name: "l", lease, principal: ADA });
  return { lease, session, members };
}

Deno.test("a client's leases and sessions are invisible to other clients", async () => {
  using engines = new FalseEngines({ clock: new LeapingClock() }, "/m/");
  const { first, second } = engines;
  const ids = await owned(engines);
  const { lease, session, members } = ids;
  for (const [about, says] of OTHERS) {
    // Neither the member that granted it nor another one lets her.
    for (const engine of [first, second]) {
      const outcome = await engine.apply({ ...about(ids), principal: EVE });
      assertEquals(
        outcome.ok ? outcome.result : outcome.error.code,
        says,
        JSON.stringify(about(ids)),
      );
    }
  }
  const keep = { type: "keep-alive", leases: [lease, members], sessions: [session] } as const;
  const kept = async (principal?: string) => {
    const command = { ...keep, leases: [...keep.leases], sessions: [...keep.sessions] };
    const outcome = await second.apply(
      principal === undefined ? command : { ...command, principal },
    );
    return outcome.ok && outcome.result.lost;
  };
  assertEquals(await kept(EVE), { leases: [lease, members], sessions: [session] });
  assertEquals(await kept(ADA), { leases: [members], sessions: [] });
  assertEquals(await kept(), { leases: [], sessions: [] });
  const found = await second.ownedLeases();
  const expected = [{ lease, owner: ADA, locks: ["l"] }, { lease: session, owner: ADA, locks: [] }];
  assertEquals(new Set(found), new Set(expected));
});

Deno.test("the owner and members may use a lease or session", async () => {
  for (const principal of [ADA, undefined]) {
    using engines = new FalseEngines({ clock: new LeapingClock() });
    const ids = await owned(engines);
    for (const [about] of OTHERS.filter((_, at) => at !== 1 && at !== 5)) {
      const command = about(ids);
      const outcome = await engines.second.apply(
        principal === undefined ? command : { ...command, principal },
      );
      assertEquals(outcome.ok, true, JSON.stringify([command, outcome]));
    }
    assertEquals((await engines.first.ownedLeases()).map(({ lease }) => lease), [ids.session]);
  }
});

Deno.test("keep-alives renew a program's own leases, and tell which of them are gone", async () => {
  const clock = new LeapingClock();
  using engines = new FalseEngines({ clock });
  const { first, second } = engines;
  const { lease, session } = await owned(engines);
  const { lease: gone } = resultOf(
    await second.apply({ type: "lease-grant", ttlMs: 60_000, principal: ADA }),
  );
  await first.apply({ type: "lease-revoke", lease: gone });
  const keep = async (principal: string) => {
    await sleep(clock, 20_000);
    const about = { leases: [lease, gone], sessions: [session], principal };
    return resultOf(await second.apply({ type: "keep-alive", ...about })).lost;
  };
  assertEquals(await keep(EVE), { leases: [lease, gone], sessions: [session] });
  assertEquals((await first.timeToLive(lease)).leftMs, 40_000);
  assertEquals(await keep(ADA), { leases: [gone], sessions: [] });
  for (const id of [lease, session]) {
    assertEquals((await first.timeToLive(id)).leftMs, 60_000);
  }
});

Deno.test("the owner of a lease is looked up once, and not by the node that granted it", async () => {
  using engines = new FalseEngines({ clock: new LeapingClock() });
  const { first, second, etcd } = engines;
  const { lease } = await owned(engines);
  const put = { type: "put", key: "a", value: 1, lease, principal: ADA } as const;
  const requests = async (engine: typeof first) => {
    const before = etcd.requests;
    resultOf(await engine.apply(put));
    return etcd.requests - before;
  };
  await second.apply({ type: "put", key: "a", value: 1 });
  assertEquals([await requests(first), await requests(second), await requests(second)], [1, 2, 1]);
});

Deno.test("the leases of programs are read page by page, however many bytes they are", async () => {
  using engines = new FalseEngines({ clock: new LeapingClock() });
  const client = engines.etcd.client();
  const value = new TextEncoder().encode("x".repeat(2_000));
  const count = 2_200;
  for (let lease = 1; lease <= count; lease++) {
    const key = new TextEncoder().encode(`l/${lease}`);
    await client.call("put", { key, value });
  }
  assertEquals((await engines.first.ownedLeases()).length, count);
});
