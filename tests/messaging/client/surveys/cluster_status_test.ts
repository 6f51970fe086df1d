import { assert, assertEquals } from "@std/assert";
import { clusterStatus } from "../../../../lib/messaging/client/surveys/mod.ts";
import { systemPorts } from "../../../../lib/base/io/mod.ts";
import { LocalCluster } from "../../../support/local_cluster.ts";
import { PlayedMembers } from "../../../support/played_members.ts";
import { idOf } from "../../../support/street.ts";
import type { MembersView } from "../../../../lib/base/wire/mod.ts";

Deno.test("each member says how it is, and who does not has a row that says why", async () => {
  await using cluster = new LocalCluster();
  const [a, b] = await cluster.start("a", "b");
  assert(a !== undefined && b !== undefined);
  await a.kv.put("color", "blue");
  const known = a.membersView();
  const [first] = known.members;
  assert(first !== undefined);
  const view = {
    ...known,
    members: [
      ...known.members,
      { ...first, id: "moved", name: "moved", address: b.address },
      { ...first, id: "silent", name: "silent", address: "127.0.0.1:1" },
      { ...first, id: "dead", name: "dead", state: "dead" as const },
      { ...first, id: "left", name: "left", state: "left" as const },
      { ...first, id: "guest", name: "guest", state: "guest" as const },
    ],
  };
  const rows = await clusterStatus(systemPorts(), view, 5_000);
  assertEquals(rows.map(({ name, error }) => [name, error]), [
    ["a", null],
    ["b", null],
    ["moved", "another node is there"],
    ["silent", "connection refused: nothing listens there"],
    ["dead", "it is dead, and was not asked"],
  ]);
  const [ofA, , , ofSilent] = rows;
  assert((ofA?.appliedIndex ?? 0) > 1 && (ofA?.uptimeMs ?? -1) >= 0 && ofA?.version !== null);
  assertEquals([ofA?.role, ofA?.lag, ofA?.term], ["master", 0, 1]);
  // It is worse than 0 while the machine is busy.
  assertEquals(typeof ofA?.health, "number");
  const { version, term, appliedIndex, lag, health, uptimeMs } = ofSilent ?? {};
  assertEquals([version, term, appliedIndex, lag, health, uptimeMs], Array(6).fill(null));

  const late = await clusterStatus(systemPorts(), known, 0);
  assertEquals(late.map(({ error }) => error), Array(2).fill("it was not asked in time"));
});

Deno.test("status fields of an unexpected type are null", async () => {
  const odd = [
    { version: 5, term: "3", health: null, uptimeMs: "long", consensus: "later" },
    { consensus: { appliedIndex: "7", lag: null } },
    { version: "2", term: 3, consensus: { appliedIndex: 7, lag: { node0: "much" } } },
  ];
  const members = new PlayedMembers(
    odd.map(() => ({ afterMs: 10 })),
    (house) => ({ type: "status", ...odd[house] }),
  );
  const view = (master: number) => ({
    master: idOf(master),
    members: odd.map((_, house) => ({
      ...{ id: idOf(house), name: `node${house}`, address: `10.0.0.${house}:8001` },
      ...{ state: "alive", role: "voter" },
    })),
  } as unknown as MembersView);
  for (const master of odd.keys()) {
    const asked = clusterStatus(members.ports, view(master), 1_000);
    const [rows] = await members.comesTo(asked);
    const told = rows.map((
      { error, version, term, appliedIndex, lag, health, uptimeMs },
    ) => [error, version, term, appliedIndex, lag, health, uptimeMs]);
    const nothing = Array(7).fill(null);
    assertEquals(told, [nothing, nothing, [null, "2", 3, 7, null, null, null]]);
  }
});

Deno.test("one timeout covers all members, from the first dial to the last response", async () => {
  const members = new PlayedMembers(
    [{ afterMs: 300 }, "silent", { afterMs: 10 }],
    (house) =>
      house === 2 ? { type: "status", version: "1", consensus: { lag: { node0: 5 } } } : undefined,
  );
  const view = {
    master: idOf(2),
    members: members.street.addresses.map(({ host, port }, house) => ({
      id: idOf(house),
      name: `node${house}`,
      address: `${host}:${port}`,
      state: house === 0 ? "suspect" : "alive",
      role: house === 2 ? "master" : "voter",
    })),
  } as unknown as MembersView;
  const [rows, at] = await members.comesTo(clusterStatus(members.ports, view, 1_000));
  assertEquals(at, 1_000);
  assertEquals(rows.map(({ error, version, lag }) => [error, version, lag]), [
    ['No answer to "status" in 700 ms', null, 5],
    ["no answer within 1000 ms", null, null],
    [null, "1", 0],
  ]);
  const [hurried] = await members.comesTo(clusterStatus(members.ports, view, 1));
  assertEquals(hurried[1]?.error, "no answer within 1 ms");
});
