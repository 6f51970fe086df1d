import { assertEquals } from "@std/assert";
import { LEAVING_SAY_MS, type Ports } from "../../../lib/base/core/mod.ts";
import { LEAVING_FORGOTTEN_MS, LEAVING_RETRY_MS } from "../../../lib/cluster/consensus/limits.ts";
import { idOf } from "../../support/street.ts";
import type { Member, MemberState } from "../../../lib/cluster/membership/swim/mod.ts";
import { VoterDrain } from "../../../lib/cluster/consensus/voter_drain.ts";
import { ManualClock } from "../../support/manual_clock.ts";

/** A voter among others that are in those states. */
function voterAmong(states: Readonly<Record<string, MemberState>>) {
  const members = Object.entries({ self: "alive" as const, ...states }).map(([id, state]) =>
    ({ id, state, isSelf: id === "self", incarnation: 1, tags: {} }) as unknown as Member
  );
  const sent: string[] = [];
  const clock = new ManualClock();
  const awaited: string[][] = [];
  /** Whom the others would miss, as the master says. */
  const silent: string[] = [];
  const membership = {
    members: () => members,
    member: (id: string) => members.find((member) => member.id === id),
    send: (to: string, { type, voters }: { type: string; voters?: unknown }) =>
      void (type === "awaits" ? awaited.push([to, ...voters as string[]]) : sent.push(to)),
  };
  const view = { leader: undefined, term: 1, voters: members.map(({ id }) => id), learners: [] };
  const drain = new VoterDrain(
    { id: "self", ports: { clock } as unknown as Ports },
    membership,
    { leader: undefined, view, hasVote: () => true },
    { leaves: () => silent },
  );
  /** Lets time pass in steps, each with all that follows from it. */
  const pass = async (toMs: number) => {
    for (let at = clock.time; at <= toMs; at += 10) {
      clock.advance(at);
      for (let turn = 0; turn < 10; turn++) await null;
    }
  };
  return { drain, sent, awaited, silent, clock, pass };
}

Deno.test("a leaving voter is needed only while a live or suspect member stays", () => {
  for (const state of ["alive", "suspect", "dead", "left"] as const) {
    const { drain } = voterAmong({ other: state, dead: "dead" });
    assertEquals(drain.isNeeded(), state === "alive" || state === "suspect", state);
  }
});

Deno.test("a member that is also leaving does not keep a voter, even while it is suspect", () => {
  for (const state of ["alive", "suspect"] as const) {
    const { drain } = voterAmong({ other: state, third: "left" });
    drain.onVoterLeaving("other");
    assertEquals(drain.isNeeded(), false, state);
  }
  const { drain } = voterAmong({ other: "suspect", third: "alive" });
  for (const voter of ["other", "third"]) drain.onVoterLeaving(voter);
  assertEquals(drain.isNeeded(), false);
});

Deno.test("a suspect voter is notified that another is leaving", async () => {
  const { drain, sent } = voterAmong({ other: "suspect", third: "dead" });
  const parting = drain.run(0.001, () => {});
  drain.stop();
  await Promise.race([parting, Promise.resolve()]);
  assertEquals(sent, ["other"]);
});

Deno.test("the others hear once that a voter leaves, however often something changes meanwhile", async () => {
  const { drain, sent } = voterAmong({ other: "alive", third: "alive" });
  const parting = drain.run(60_000, () => {});
  for (let change = 0; change < 5; change++) {
    drain.changed();
    for (let turn = 0; turn < 5; turn++) await null;
  }
  assertEquals(sent, ["other", "third"]);
  drain.stop();
  assertEquals((await parting).ok, true);
});

Deno.test("a voter that is not released repeats its request, reports why, and times out", async () => {
  const { drain, sent, silent, clock, pass } = voterAmong({ other: "alive" });
  silent.push("other");
  const waits: string[][] = [];
  let outcome: unknown;
  const waitMs = LEAVING_SAY_MS + 2 * LEAVING_RETRY_MS;
  void drain.run(waitMs, (whom) => waits.push(whom)).then((done) => outcome = done);
  await pass(LEAVING_RETRY_MS - 10);
  assertEquals(sent.length, 1);
  await pass(LEAVING_SAY_MS - 10);
  assertEquals([sent.length, waits], [Math.ceil(LEAVING_SAY_MS / LEAVING_RETRY_MS), []]);
  await pass(LEAVING_SAY_MS + LEAVING_RETRY_MS);
  assertEquals(waits, [["other"]]);
  assertEquals(outcome, undefined);
  await pass(waitMs);
  assertEquals([outcome, waits.length, clock.due], [{ ok: false, silent: ["other"] }, 1, []]);
  // The next time begins without what was heard in the last one.
  silent.length = 0;
  const again = drain.run(0, () => {});
  assertEquals(await again, { ok: false, silent: [] });
});

Deno.test("the master's reply and changes of members take effect at once", async () => {
  const { drain, awaited, silent, pass } = voterAmong({ other: "alive", third: "dead" });
  let outcome: unknown;
  void drain.run(60_000, () => {}).then((done) => outcome = done);
  await pass(0);
  drain.onVoterLeaving("stranger");
  drain.onVoterLeaving("other");
  for (let turn = 0; turn < 10; turn++) await null;
  assertEquals([outcome, awaited], [{ ok: true }, []]);
  silent.push("third");
  drain.onVoterLeaving("other");
  assertEquals(awaited, [["other", "third"]]);
  // Who does not say any more that it goes has thought better of it.
  assertEquals(drain.isNeeded(), false);
  await pass(LEAVING_FORGOTTEN_MS);
  assertEquals(drain.isNeeded(), true);
});

Deno.test("only a bounded list of ids is taken of those that a master waits for", async () => {
  const { drain, pass } = voterAmong({ other: "alive" });
  const ids = Array.from({ length: 9 }, (_, at) => idOf(at));
  const leaving = drain.run(LEAVING_RETRY_MS, () => {});
  drain.awaits(["odd", ...ids, 5]);
  drain.awaits("nobody");
  await pass(LEAVING_RETRY_MS);
  assertEquals(await leaving, { ok: false, silent: ids.slice(0, 8) });
});
