import { assertEquals } from "@std/assert";
import { ClusterError, DIAL_MS, JOIN_MS } from "../../../lib/base/core/mod.ts";
import {
  type JoinAnswer,
  JoinMachine,
  type Otherwise,
} from "../../../lib/cluster/bootstrap/join_machine.ts";
import { JOIN_BUSY_MS } from "../../../lib/cluster/bootstrap/limits.ts";

const id = (digit: number) => `01939fd0-0000-7000-8000-00000000000${digit}`;
const reason = "";
const ANSWERS = {
  joined: { outcome: "joined", through: "ada" },
  refused: { outcome: "refused", error: new ClusterError("NAME_TAKEN", "taken") },
  closed: { outcome: "no-answer", reason, isCertain: true },
  silent: { outcome: "no-answer", reason, isCertain: false },
  busy: { outcome: "no-answer", reason, isCertain: false, isBusy: true },
  "no DNS": { outcome: "no-answer", reason, isCertain: false, isBusy: true },
  forbidden: { outcome: "not-asked", reason },
  leaving: { outcome: "not-yet", reason },
  "smaller founder": { outcome: "not-yet", reason, joining: { node: id(1), founds: true } },
  "greater founder": { outcome: "not-yet", reason, joining: { node: id(9), founds: true } },
  joiner: { outcome: "not-yet", reason, joining: { node: id(1), founds: false } },
} satisfies Record<string, JoinAnswer>;

/** Gives the same answers in every round, at once, and returns the verdict and its time. */
function run(otherwise: Otherwise, names: (keyof typeof ANSWERS)[]): [string, number] {
  const addresses = names.map((name, port) => ({
    host: "h",
    port,
    ...name === "no DNS" && { unresolved: "failed" as const },
  }));
  const machine = new JoinMachine(id(5), addresses, otherwise, 0);
  for (let now = 0; true;) {
    machine.beginRound(addresses, now);
    const verdict = machine.endRound(names.map((name) => ANSWERS[name]), now);
    if (verdict.type !== "again") return [verdict.type, now];
    now += verdict.pauseMs;
  }
}

Deno.test("a node concludes that there is no cluster only when none can be hidden", () => {
  const cases: { otherwise: Otherwise; at: Parameters<typeof run>[1]; ends: [string, number] }[] = [
    { otherwise: "fail", at: ["refused", "joined"], ends: ["joined", 0] },
    { otherwise: "found", at: ["closed", "refused"], ends: ["refused", 0] },
    { otherwise: "fail", at: ["closed"], ends: ["nobody", 600] },
    { otherwise: "fail", at: ["silent"], ends: ["nobody", JOIN_MS] },
    { otherwise: "fail", at: ["busy"], ends: ["nobody", JOIN_BUSY_MS] },
    { otherwise: "fail", at: ["leaving"], ends: ["too-late", JOIN_MS] },
    { otherwise: "fail", at: ["joiner", "busy"], ends: ["too-late", JOIN_BUSY_MS] },
    { otherwise: "fail", at: ["forbidden"], ends: ["forbidden", 0] },
    { otherwise: "fail", at: ["forbidden", "closed"], ends: ["nobody", 600] },
    { otherwise: "ask-again", at: ["busy"], ends: ["nobody", 0] },
    { otherwise: "found", at: ["silent"], ends: ["nobody", 0] },
    { otherwise: "found", at: ["busy"], ends: ["nobody", JOIN_BUSY_MS] },
    { otherwise: "found", at: ["no DNS"], ends: ["too-late", JOIN_BUSY_MS] },
    { otherwise: "found", at: ["no DNS", "joiner"], ends: ["too-late", JOIN_BUSY_MS] },
    { otherwise: "found", at: ["forbidden", "closed"], ends: ["forbidden", 0] },
    { otherwise: "found", at: ["forbidden", "joiner"], ends: ["forbidden", 1_400] },
    { otherwise: "found", at: ["greater founder", "joiner"], ends: ["nobody", 1_400] },
    { otherwise: "found", at: ["smaller founder"], ends: ["too-late", JOIN_MS] },
    { otherwise: "found", at: ["greater founder", "busy"], ends: ["nobody", JOIN_BUSY_MS] },
    {
      otherwise: "found",
      at: ["smaller founder", "busy"],
      ends: ["too-late", JOIN_BUSY_MS + JOIN_MS],
    },
  ];
  for (const { otherwise, at, ends } of cases) {
    assertEquals(run(otherwise, at), ends, `${otherwise}: ${at}`);
  }
});

Deno.test("a busy address is reported once and gets longer dials, and new addresses start afresh", () => {
  const [a, b, c] = [{ host: "a", port: 1 }, { host: "b", port: 1 }, { host: "c", port: 1 }];
  const machine = new JoinMachine(id(5), [a, b], "found", 0);
  const first = { addresses: [a, b], withinMs: JOIN_MS - 1, patienceMs: DIAL_MS, before: [] };
  assertEquals(machine.beginRound([a, b], 1), first);
  const answers = [ANSWERS.closed, ANSWERS.busy];
  const busy = { at: 1, leftMs: JOIN_BUSY_MS - 10 };
  assertEquals(machine.endRound(answers, 10), { type: "again", pauseMs: 200, busy });

  const { addresses, patienceMs, before } = machine.beginRound([b, a], 210);
  assertEquals([addresses, patienceMs, before], [[a, b], 2 * DIAL_MS, answers]);
  const beside = [ANSWERS["smaller founder"], ANSWERS.busy];
  assertEquals(machine.endRound(beside, 220), { type: "again", pauseMs: 400 });
  assertEquals(machine.beginRound([c], JOIN_BUSY_MS), {
    ...first,
    addresses: [c],
    withinMs: JOIN_MS,
  });
});
