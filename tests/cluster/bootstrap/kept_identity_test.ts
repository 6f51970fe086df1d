import { assertEquals, assertThrows } from "@std/assert";
import { ClusterError, type Json, type Store } from "../../../lib/base/core/mod.ts";
import { IDENTITY_SAVE_MS, REMEMBERED_MEMBERS } from "../../../lib/cluster/bootstrap/limits.ts";
import {
  checkKeptEngine,
  IdentityKeeper,
  identityOf,
  isSecured,
  type KeptIdentity,
  readIdentity,
  wasSecured,
  worthRemembering,
} from "../../../lib/cluster/bootstrap/kept_identity.ts";
import { VoterNames } from "../../../lib/cluster/consensus/mod.ts";
import { recordOf } from "../membership/swim/records.ts";
import { ManualClock } from "../../support/manual_clock.ts";
import { idOf } from "../../support/street.ts";

const IDENTITY: KeptIdentity = {
  id: idOf(1),
  cluster: idOf(2),
  isFounder: true,
  incarnation: 3,
  address: "a:1",
  members: [],
  voters: [],
};

/** A store of which only the identity is looked at. */
function storeOf(identity: Json | undefined, hasLog = false, isDurable = true): Store {
  return { isDurable, identity: () => identity, load: () => hasLog ? {} : undefined } as never;
}

Deno.test("changes are saved once after a delay, and again when the node stops", () => {
  const clock = new ManualClock();
  const saved: number[] = [];
  const store = { isDurable: true, saveIdentity: () => void saved.push(clock.now()) };
  let identity: KeptIdentity | undefined = IDENTITY;
  const keeper = new IdentityKeeper(store as never, clock, () => identity, () => {});
  keeper.changed();
  clock.time = 10;
  keeper.changed();
  assertEquals(clock.due, [IDENTITY_SAVE_MS]);
  clock.advance(IDENTITY_SAVE_MS);
  keeper.changed();
  assertEquals([saved, clock.due], [[IDENTITY_SAVE_MS], [2 * IDENTITY_SAVE_MS]]);
  identity = undefined;
  clock.advance(2 * IDENTITY_SAVE_MS);
  assertEquals(saved.length, 1);
  identity = IDENTITY;
  keeper.changed();
  keeper.stop();
  keeper.stop();
  keeper.changed();
  assertEquals([saved.length, clock.due], [2, []]);
});

Deno.test("a failed save stops the node, except the final one; a memory store saves nothing", () => {
  const clock = new ManualClock();
  const failures: unknown[] = [];
  const full = new ClusterError("STORE_FAILED", "full");
  const store = {
    isDurable: true,
    saveIdentity: () => {
      throw full;
    },
  };
  const fail = (error: unknown) => failures.push(error);
  const keeper = new IdentityKeeper(store as never, clock, () => IDENTITY, fail);
  keeper.changed();
  clock.advance(IDENTITY_SAVE_MS);
  assertEquals(failures, [full]);
  keeper.stop();
  assertEquals(failures.length, 1);
  const memory = { ...store, isDurable: false };
  new IdentityKeeper(memory as never, clock, () => IDENTITY, fail).changed();
  assertEquals(clock.due, []);
});

Deno.test("a malformed identity is refused, and so is a log without one", () => {
  assertEquals(readIdentity(storeOf(IDENTITY as unknown as Json)), IDENTITY);
  assertEquals(readIdentity(storeOf(IDENTITY as unknown as Json, true, false)), undefined);
  assertEquals(readIdentity(storeOf(undefined)), undefined);
  const bad: (Json | undefined)[] = [undefined, null, [], "x"];
  const fields: [string, Json[]][] = [
    ["id", ["x", 5]],
    ["cluster", ["x", null]],
    ["incarnation", [0, 1.5, "1"]],
    ["address", [5]],
    ["members", [{}, "x"]],
  ];
  for (const [field, values] of fields) {
    for (const value of values) bad.push({ ...IDENTITY as unknown as object, [field]: value });
  }
  for (const kept of bad) {
    let code = "none";
    try {
      readIdentity(storeOf(kept, true));
    } catch (error) {
      code = (error as ClusterError).code;
    }
    assertEquals(code, "STORE_FAILED", JSON.stringify(kept));
  }
});

Deno.test("a folder tells whether its node, or the backup that it was made from, was secured", () => {
  const table: [identity: Json | undefined, is: boolean, was: boolean][] = [
    [undefined, false, false],
    [{ certified: {} }, true, false],
    [{ restored: { isSecured: true } }, false, true],
    [{ restored: { isSecured: false } }, false, false],
    [{ restored: true }, false, false],
    ["text", false, false],
  ];
  for (const [identity, is, was] of table) {
    const store = storeOf(identity);
    assertEquals([isSecured(store), wasSecured(store)], [is, was], JSON.stringify(identity));
    const memory = storeOf(identity, false, false);
    assertEquals([isSecured(memory), wasSecured(memory)], [false, false]);
  }
});

Deno.test("a node stores the members that may be there after a restart, live ones first", () => {
  const records = [
    recordOf(1),
    recordOf(2, { state: "dead" }),
    recordOf(3, { state: "left" }),
    recordOf(4, { state: "left", forced: true }),
    recordOf(5, { state: "suspect" }),
    recordOf(6),
  ];
  const remembered = worthRemembering(records, recordOf(1).id).map(({ name }) => name);
  assertEquals(remembered, ["n5", "n6", "n2", "n4"]);
  const many = Array.from({ length: REMEMBERED_MEMBERS + 2 }, (_, at) => recordOf(at + 2));
  assertEquals(worthRemembering(many, recordOf(1).id).length, REMEMBERED_MEMBERS);
});

Deno.test("a restarted node keeps its stored members until it has met one", () => {
  const before = { ...IDENTITY, members: ["those of before"] };
  const { id, name, address } = recordOf(1);
  const membersOf = (others: number, kept?: KeptIdentity) => {
    const snapshot = Array.from({ length: 1 + others }, (_, at) => recordOf(at + 1));
    const membership = { snapshot: () => snapshot, selfRecord: () => recordOf(1) };
    const known = { cluster: idOf(2), isFounder: false, voters: [], names: new VoterNames() };
    return identityOf({
      ...{ self: { id, name, address }, ...known, kept },
      membership: membership as never,
    }).members.length;
  };
  assertEquals([membersOf(0, before), membersOf(2, before), membersOf(0)], [1, 2, 0]);
});

Deno.test("a data directory requires its original backend, and a restored one the embedded backend", () => {
  const [etcd, other] = ["1", "2"].map((id) => ({ kind: "etcd", id }));
  const restored = { restored: { isSecured: false } };
  const table: [identity: Json, kept: typeof etcd, node: typeof etcd, isSound: boolean][] = [
    [{}, undefined, undefined, true],
    [{}, etcd, etcd, true],
    [{}, etcd, other, false],
    [{}, undefined, etcd, false],
    [restored, undefined, undefined, true],
    [restored, etcd, etcd, false],
  ];
  for (const [identity, kept, node, isSound] of table) {
    const check = () => checkKeptEngine(storeOf(identity), kept, node);
    if (isSound) check();
    else assertEquals(assertThrows(check, ClusterError).code, "ENGINE_MISMATCH");
  }
});

Deno.test("a data directory with only a pending admission has no identity", () => {
  assertEquals(readIdentity(storeOf({ admitting: {} })), undefined);
  for (const kept of [{ admitting: {}, id: idOf(1) }, { other: {} }]) {
    assertThrows(() => readIdentity(storeOf(kept)), ClusterError);
  }
});
