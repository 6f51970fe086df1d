import { assertEquals } from "@std/assert";
import { PACE_LOOK_MS, PACE_WARNING_MS } from "../../../lib/cluster/consensus/limits.ts";
import { paceAdvice, PaceWatch } from "../../../lib/cluster/consensus/pace.ts";
import { CONSENSUS_TIMING } from "../../../lib/cluster/consensus/timing.ts";
import type { Ports } from "../../../lib/base/core/mod.ts";
import type { Member } from "../../../lib/cluster/membership/swim/mod.ts";
import { noQuorum } from "../../../lib/cluster/state/state_errors.ts";
import { ManualClock } from "../../support/manual_clock.ts";

const adviceOf = (profile: "lan" | "wan" | "local", ...roundTrips: (number | undefined)[]) =>
  paceAdvice(
    profile,
    CONSENSUS_TIMING,
    roundTrips.map((roundTripMs, at) => ({
      name: `n${at + 2}`,
      ...(roundTripMs === undefined ? {} : { roundTripMs }),
    })),
  );

Deno.test("voters whose round trips take more than a third of the election timeout are too far apart", () => {
  assertEquals(adviceOf("lan"), undefined);
  assertEquals(adviceOf("lan", undefined, 0.2, 233), undefined);
  assertEquals(adviceOf("lan", 1, 400, 234), {
    text: "Round trips to n3, n4 take 400 ms, more than a third of the election timeout of the " +
      "lan profile (700 ms): unless a host is overloaded, use --profile wan on every node",
    roundTripMs: 400,
  });
  const wanted = (advice: { text: string } | undefined) => advice?.text.split(/[:,] /).at(-1);
  assertEquals(wanted(adviceOf("local", 101)), "use --profile lan on every node");
  assertEquals(wanted(adviceOf("local", 400)), "use --profile wan on every node");
  assertEquals(adviceOf("wan", 800), undefined);
  assertEquals(wanted(adviceOf("wan", 900)), "wan is for up to 833 ms");
});

Deno.test("the distance warning repeats once a minute, only while it applies", () => {
  const clock = new ManualClock();
  const said: number[] = [];
  const [near, far] = [1, 400];
  const other = { name: "b", state: "alive", roundTripMs: near } as Member;
  const context = {
    id: "a",
    ports: { clock } as unknown as Ports,
    events: { emit: () => void said.push(clock.time) },
  };
  const view = { leader: "a", term: 1, voters: ["a", "b"], learners: [] };
  const membership = { member: () => other };
  const withoutCpu = new Set<string>();
  const stalls = { check() {}, lacksCpu: (id: string) => withoutCpu.has(id) };
  const watch = new PaceWatch(context, "lan", membership, { view }, { hasState: true }, stalls);
  watch.start();
  const runTo = (end: number) => {
    for (let at = clock.time + PACE_LOOK_MS; at <= end; at += PACE_LOOK_MS) clock.advance(at);
  };
  runTo(20_000);
  assertEquals(said, []);
  Object.assign(other, { roundTripMs: far });
  runTo(25_000);
  // A voter that lacks CPU may not have said so yet.
  assertEquals(watch.confirmedAdvice(), undefined);
  runTo(160_000);
  assertEquals(watch.confirmedAdvice()?.roundTripMs, far);
  assertEquals(said, [30_000, 30_000 + PACE_WARNING_MS, 30_000 + 2 * PACE_WARNING_MS]);
  for (const id of view.voters) {
    withoutCpu.add(id);
    assertEquals(watch.advice(), undefined);
    withoutCpu.clear();
  }
  watch.stop();
  assertEquals(clock.due, []);
});

Deno.test("forced recovery is not suggested when distance costs the quorum", () => {
  const missing = {
    silent: [{ id: "2", name: "n2", address: "10.0.0.2:8001" }],
    left: [],
  };
  const far = noQuorum(missing, undefined, undefined, adviceOf("lan", 400));
  assertEquals(far.message.includes("use --profile wan"), true);
  assertEquals(far.message.includes("--force-new-cluster"), false);
  assertEquals(far.details, { missing: ["n2"], roundTripMs: 400 });
  const lost = noQuorum(missing, undefined);
  assertEquals(lost.message.includes("--force-new-cluster"), true);
  assertEquals(lost.details, { missing: ["n2"] });
});
