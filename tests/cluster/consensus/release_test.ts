import { assertEquals, assertThrows } from "@std/assert";
import { ClusterError, type Json, LEAVING_SAY_MS, type Ports } from "../../../lib/base/core/mod.ts";
import { LEAVING_LOOK_MS, LEAVING_RETRY_MS } from "../../../lib/cluster/consensus/limits.ts";
import { Departures } from "../../../lib/cluster/consensus/departures.ts";
import { Release, RELEASE_SERVICE } from "../../../lib/cluster/consensus/release.ts";
import type { VoterDrain } from "../../../lib/cluster/consensus/voter_drain.ts";
import type { NodeEvent } from "../../../lib/base/wire/mod.ts";
import { ManualClock } from "../../support/manual_clock.ts";
import { idOf } from "../../support/street.ts";

const PATIENCE_MS = 8_000;
const [SELF, VOTER, SILENT] = [idOf(1), idOf(2), idOf(3)] as [string, string, string];

/** A master whose voters cannot do without another. */
class Mastery {
  readonly clock = new ManualClock();
  readonly warned: string[] = [];
  leader: string | undefined = SELF;
  hasItsVote = true;
  silent: string[] = [SILENT];
  released = 0;
  confirmed = Promise.withResolvers<void>();
  answer: (body: Json) => Promise<Json> = (body) => this.release.serve(RELEASE_SERVICE.parse(body));
  readonly #context = {
    id: SELF,
    ports: { clock: this.clock } as unknown as Ports,
    events: {
      emit: (event: NodeEvent) => void this.warned.push((event as { message: string }).message),
    },
  };
  readonly view = { leader: undefined, term: 1, voters: [SELF, VOTER, SILENT], learners: [] };
  readonly release: Release = new Release(
    this.#context,
    this,
    { read: () => this.confirmed.promise },
    this,
    { call: (_, { body }) => this.answer(body) },
    PATIENCE_MS,
  );
  readonly departures: Departures = new Departures(
    this.#context,
    { member: () => undefined },
    this,
    { run: () => Promise.resolve({ ok: false, silent: [] }) } as unknown as VoterDrain,
    this.release,
  );

  hasVote(node: string): boolean {
    return node === VOTER && this.hasItsVote;
  }

  nameOf(node: string): string {
    return `node ${node.at(-1)}`;
  }

  leaves(): string[] {
    this.released++;
    return this.silent;
  }

  missedBy(): string[] {
    return this.silent;
  }

  /** What comes of something, and when. */
  async comesTo<T>(work: Promise<T>): Promise<[T | string, at: number]> {
    let ended: [T | string, number] | undefined;
    work.then(
      (value) => ended = [value, this.clock.now()],
      (error) => ended = [(error as ClusterError).code, this.clock.now()],
    );
    for (let at = 0; ended === undefined && at <= 2 * PATIENCE_MS; at += 10) {
      this.clock.advance(at);
      for (let turn = 0; turn < 20; turn++) await Promise.resolve();
    }
    return ended ?? ["never", Infinity];
  }
}

Deno.test("a voter is released at once if a quorum remains, and otherwise waits up to the timeout", async () => {
  const refused = { ok: false, silent: [SILENT] };
  const table: [forMs: number, isDone: boolean, comes: Json, at: number][] = [
    [5_000, true, { ok: true }, 0],
    [1_000, false, refused, 1_000],
    [0, false, refused, 0],
    [PATIENCE_MS + 5_000, false, refused, PATIENCE_MS],
  ];
  for (const [forMs, isDone, comes, at] of table) {
    const mastery = new Mastery();
    mastery.hasItsVote = !isDone;
    const serving = mastery.release.serve({ node: VOTER, forMs });
    const [what, when] = await mastery.comesTo(serving);
    assertEquals(what, comes, `${forMs}`);
    assertEquals(when >= at && when <= at + 2 * LEAVING_LOOK_MS, true, `${when} for ${at}`);
    assertEquals(mastery.released > 0, !isDone);
  }
});

Deno.test("a release check changes nothing, and uses only acknowledgements since it began", async () => {
  const mastery = new Mastery();
  mastery.silent = [];
  mastery.confirmed.resolve();
  const asking = mastery.release.serve({ node: VOTER, isAsked: true });
  assertEquals(await mastery.comesTo(asking), [{ ok: true }, 0]);
  assertEquals(mastery.released, 0);
  // However little time it has, it waits for an acknowledgement, which a moment may bring.
  const soon = new Mastery();
  soon.clock.setTimer(10, () => {
    soon.silent = [];
    soon.confirmed.resolve();
  });
  const quick = soon.release.serve({ node: VOTER, isAsked: true, forMs: 0 });
  assertEquals(await soon.comesTo(quick), [{ ok: true }, 10]);
  assertEquals(soon.clock.due, []);
  // Nothing is acknowledged: the first look comes all the same.
  const other = new Mastery();
  const late = other.release.serve({ node: VOTER, isAsked: true, forMs: 200 });
  const [what, when] = await other.comesTo(late);
  assertEquals([what, when >= 200], [{ ok: false, silent: [SILENT] }, true]);
});

Deno.test("only the master lets voters go, and only those that are named", async () => {
  const mastery = new Mastery();
  mastery.leader = VOTER;
  for (const body of [null, [], "x", {}, { node: 5 }, { node: "x" }] as Json[]) {
    const error = assertThrows(() => RELEASE_SERVICE.parse(body), ClusterError);
    assertEquals(error.code, "BAD_REQUEST");
  }
  const serving = mastery.release.serve({ node: VOTER });
  assertEquals(await mastery.comesTo(serving), ["NOT_MASTER", 0]);
});

Deno.test("a member needed for the quorum stays, and the error names the blocking voters", async () => {
  const cost = "Without its vote no majority of the voters is left";
  const price = "or remove it anyway (--force)";
  const table: [silent: string[], leader: string, missing: string[], words: string][] = [
    [[SILENT], SELF, ["node 3"], "no answer from node 3 in 8 s, so it stays; start that one again"],
    [
      [SELF, SILENT],
      SELF,
      ["node 1", "node 3"],
      "no answer from node 1, node 3 in 8 s, so it stays; start those again",
    ],
    // Another leads, and it does not say why.
    [[], VOTER, [], "no master released it in 8 s, so it stays; try again"],
  ];
  for (const [silent, leader, missing, words] of table) {
    const mastery = new Mastery();
    mastery.leader = leader;
    if (leader === SELF) mastery.silent = silent;
    else mastery.answer = () => Promise.resolve({ ok: false, silent });
    let error: unknown;
    const removing = mastery.departures.remove(VOTER, false).catch((thrown) => error = thrown);
    await mastery.comesTo(removing);
    const { code, message, details } = error as ClusterError;
    assertEquals([code, details], ["NO_QUORUM", { missing }]);
    assertEquals(message, `${cost}: ${words}, ${price}`);
  }
});

Deno.test("a voter that missed its release learns of it from the master, and leaves", async () => {
  const comes = async (answer: Json, isForced = false) => {
    const mastery = new Mastery();
    let asked = 0;
    mastery.answer = () => Promise.resolve((asked++, answer));
    const leaving = mastery.departures.leave(() => isForced, PATIENCE_MS);
    return [(await mastery.comesTo(leaving))[0], asked];
  };
  assertEquals(await comes({ ok: true }), [undefined, 1]);
  assertEquals(await comes({ ok: false, silent: [] }), ["NO_QUORUM", 1]);
  assertEquals(await comes({ ok: false, silent: [] }, true), [undefined, 0]);
});

Deno.test("a forced removal proceeds, with a warning of its cost", async () => {
  for (const [isForced, code] of [[true, undefined], [false, "NO_QUORUM"]] as const) {
    const mastery = new Mastery();
    const removing = mastery.departures.remove(VOTER, isForced);
    assertEquals((await mastery.comesTo(removing))[0], code);
    const cost =
      "Without its vote no majority of the voters is left: nothing can be written until " +
      "node 3 is back";
    assertEquals(mastery.warned, isForced ? [cost] : []);
  }
});

Deno.test("a release is retried with each new master until the timeout", async () => {
  const mastery = new Mastery();
  const asked: Json[] = [];
  const answers: (Json | Error)[] = [
    new Error("it does not answer"),
    { ok: false, silent: [SILENT, "odd"] },
    { ok: true },
  ];
  mastery.answer = (body) => {
    asked.push((body as Record<string, Json>)["forMs"] as Json);
    const answer = answers[asked.length - 1] ?? null;
    return answer instanceof Error ? Promise.reject(answer) : Promise.resolve(answer);
  };
  const releasing = mastery.release.run(VOTER);
  assertEquals(await mastery.comesTo(releasing), [{ ok: true }, 2 * LEAVING_RETRY_MS]);
  assertEquals(asked, [0, 1, 2].map((at) => PATIENCE_MS - at * LEAVING_RETRY_MS));
  for (const [leader, silent] of [[VOTER, [SILENT]], [undefined, []]] as const) {
    const stubborn = new Mastery();
    stubborn.leader = leader;
    stubborn.answer = () => Promise.resolve({ ok: false, silent: [SILENT] });
    const refused = { ok: false, silent: [...silent] };
    assertEquals(await stubborn.comesTo(stubborn.release.run(VOTER)), [refused, PATIENCE_MS]);
  }
});

Deno.test("a leaving voter is told once for whom it waits", async () => {
  const mastery = new Mastery();
  mastery.answer = () => Promise.resolve({ ok: false, silent: [SILENT] });
  const told: [silent: string[], at: number][] = [];
  const waiting = mastery.release.await(
    VOTER,
    () => true,
    (silent) => told.push([silent, mastery.clock.now()]),
  );
  assertEquals(await mastery.comesTo(waiting), [{ ok: false, silent: [SILENT] }, PATIENCE_MS]);
  assertEquals(told, [[[SILENT], LEAVING_SAY_MS]]);
  const free = new Mastery();
  assertEquals(await free.comesTo(free.release.await(VOTER, () => false, () => {})), [
    { ok: true },
    0,
  ]);
  free.answer = () => Promise.resolve({ ok: true });
  assertEquals((await free.comesTo(free.release.await(VOTER, () => true, () => {})))[0], {
    ok: true,
  });
});

Deno.test("where nobody leads, a removal fails for want of the voters that are not there", async () => {
  const mastery = new Mastery();
  mastery.leader = undefined;
  let error: unknown;
  const removing = mastery.departures.remove(VOTER, false).catch((thrown) => error = thrown);
  await mastery.comesTo(removing);
  assertEquals((error as ClusterError).details, { missing: ["node 2", "node 3"] });
  assertEquals(mastery.departures.notes, []);
});
