import { assertEquals } from "@std/assert";
import { type JsonObject, REGAINED_TERMS, Signal } from "../../../lib/base/core/mod.ts";
import type { Leadership } from "../../../lib/cluster/consensus/mod.ts";
import type { AdmissionCalls } from "../../../lib/cluster/security/admission_calls.ts";
import type { Policy } from "../../../lib/cluster/security/policy.ts";
import { PolicyKeeper } from "../../../lib/cluster/security/policy_keeper.ts";
import {
  type AuthorityRecord,
  CLOCK_SKEW_MS,
  HEARD_MS,
  POLICY_RETRY_MS,
  POLICY_WAIT_MS,
  SKEW_AGAIN_MS,
} from "../../../lib/cluster/security/rules/mod.ts";
import { ManualClock } from "../../support/manual_clock.ts";
import { settle } from "../../support/settle.ts";
import { AgreedSecurity, BOB, EVE } from "./agreed_security.ts";

/** How a member goes by the policies that masters tell it, one after another. */
async function heededOf(told: readonly (readonly [epoch: number, revision: number])[]) {
  const clock = new ManualClock();
  const left = [...told];
  const over = new AbortController();
  const calls = {
    leader: () => {
      const next = left.shift();
      if (next === undefined) return new Promise(() => {});
      const [epoch, revision] = next;
      const signing = { pin: "", overMs: 0 };
      return Promise.resolve({ epoch, revision, removed: [], trust: [], time: 0, signing });
    },
  } as unknown as AdmissionCalls;
  const heeded: string[] = [];
  const changed = ({ epoch, revision }: Policy) => void heeded.push(`${epoch}.${revision}`);
  const none = {} as never;
  const keeper = new PolicyKeeper(clock, none, calls, none, changed, () => {}, () => "");
  void keeper.run(over.signal);
  for (let turn = 0; turn < 100; turn++) await Promise.resolve();
  over.abort();
  return heeded;
}

Deno.test("a policy never goes back, except in a new epoch", async () => {
  const told = [[0, 7], [0, 9], [0, 8], [0, 9], [1, 3], [0, 12], [1, 2], [1, 4]] as const;
  assertEquals(await heededOf(told), ["0.7", "0.9", "1.3", "1.4"]);
});

/** The master of a cluster that Ada has founded, in that term. */
async function master(term = 1) {
  const agreed = await AgreedSecurity.founded();
  const onApplied = new Signal();
  const consensus = { onApplied, view: { term } } as unknown as Leadership;
  const none = {} as never;
  const keeper = new PolicyKeeper(agreed.clock, agreed, none, consensus, none, none, none);
  const remove = (node: string) => {
    agreed.copy.apply({ type: "security-remove", node, at: agreed.clock.time });
    onApplied.emit();
  };
  return { agreed, clock: agreed.clock, keeper, remove, onApplied };
}

Deno.test("a long poll returns at once for an older policy, and otherwise on a change", async () => {
  const { agreed, clock, keeper, remove, onApplied } = await master(3 * REGAINED_TERMS - 1);
  const [{ pin, certificate }] = agreed.copy.authorities as [AuthorityRecord];
  const policy = {
    ...{ epoch: 2, revision: 1, removed: [], trust: [certificate], time: clock.time },
    signing: { pin, overMs: 0 },
  };
  const ask = (more: { since: number; epoch?: number }) =>
    keeper.answer(BOB, { epoch: 2, signer: "a", ...more });
  // What it knows of another epoch counts for nothing.
  for (const older of [{ since: 0 }, { since: 9, epoch: 1 }]) {
    assertEquals(await ask(older), policy);
    assertEquals(keeper.known.get(BOB), { revision: 0, signer: "a" });
  }
  let answer: Policy | undefined;
  const wait = () => void ask({ since: 1 }).then((given) => answer = given);
  wait();
  await settle();
  onApplied.emit();
  await settle();
  assertEquals([answer, keeper.known.get(BOB)?.revision], [undefined, 1]);
  remove(EVE);
  await settle();
  assertEquals([answer?.["revision"], answer?.["removed"], clock.due], [2, [EVE], []]);
  for (const end of [() => clock.advance(clock.time + POLICY_WAIT_MS), () => keeper.stop()]) {
    answer = undefined;
    void ask({ since: 2 }).then((given) => answer = given);
    await settle();
    assertEquals([answer, clock.due], [undefined, [clock.time + POLICY_WAIT_MS]]);
    end();
    await settle();
    assertEquals([answer?.["revision"], clock.due], [2, []]);
  }
});

Deno.test("a removal returns when all have confirmed, or after a few seconds", async () => {
  const { clock, keeper, remove } = await master();
  remove(EVE);
  const say = (node: string, revision: number) => keeper.known.set(node, { revision, signer: "" });
  say("a", 2);
  say("b", 1);
  assertEquals(await keeper.unheard(["a"]), []);
  for (const isHeard of [true, false]) {
    say("b", 1);
    let unheard: readonly string[] | undefined;
    void keeper.unheard(["a", "b", "c"]).then((missing) => unheard = missing);
    const endsAt = clock.time + HEARD_MS;
    while (clock.time < endsAt - 1_000) {
      clock.advance(clock.time + 20);
      await settle();
    }
    assertEquals(unheard, undefined);
    if (isHeard) { for (const node of ["b", "c"]) say(node, 2); }
    else keeper.known.delete("c");
    clock.advance(isHeard ? clock.time + 20 : endsAt);
    await settle();
    assertEquals(unheard, isHeard ? [] : ["b", "c"]);
  }
});

/** A member whose master answers as the test says, or does not. */
function member(answer: () => JsonObject | undefined) {
  const clock = new ManualClock();
  const asked: JsonObject[] = [];
  const skews: number[] = [];
  const leader = (body: JsonObject) => {
    asked.push(body);
    const given = answer();
    return given === undefined ? Promise.reject(new Error("no master")) : Promise.resolve(given);
  };
  const calls = { leader } as unknown as AdmissionCalls;
  const none = {} as never;
  const skewed = (aheadMs: number) => void skews.push(aheadMs);
  const keeper = new PolicyKeeper(clock, none, calls, none, () => {}, skewed, () => "pin");
  return { clock, asked, skews, keeper };
}

Deno.test("a member asks on while there is no master, and knows how old its policy is", async () => {
  const over = new AbortController();
  const answers: JsonObject[] = [];
  const { clock, asked, keeper } = member(() => answers.shift());
  void keeper.run(over.signal);
  await settle();
  assertEquals([asked.length, keeper.ageMs, clock.due], [1, undefined, [POLICY_RETRY_MS]]);
  // What is no policy is none.
  answers.push({ revision: "new" });
  clock.advance(POLICY_RETRY_MS);
  await settle();
  assertEquals([asked.length, keeper.ageMs, keeper.revision], [2, undefined, 0]);
  keeper.tell();
  assertEquals(asked.at(-1), { op: "policy", since: 0, epoch: 0, signer: "pin" });
  over.abort();
});

Deno.test("clock skew of a minute or more is reported, once an hour", async () => {
  const over = new AbortController();
  let aheadMs = 0;
  let left = 0;
  const policy = { epoch: 0, revision: 1, removed: [], trust: [], signing: { pin: "", overMs: 0 } };
  const { clock, skews, keeper } = member(() =>
    left-- > 0 ? { ...policy, time: clock.time - aheadMs } : undefined
  );
  const hear = async (ahead: number) => {
    [aheadMs, left] = [ahead, 1];
    clock.advance(clock.time + POLICY_RETRY_MS);
    await settle();
  };
  void keeper.run(over.signal);
  await settle();
  await hear(CLOCK_SKEW_MS - 1);
  await hear(1 - CLOCK_SKEW_MS);
  assertEquals([skews, keeper.revision], [[], 1]);
  clock.time += 5;
  assertEquals(keeper.ageMs, 5);
  await hear(-CLOCK_SKEW_MS);
  const toldAt = clock.time;
  await hear(CLOCK_SKEW_MS);
  assertEquals(skews, [-CLOCK_SKEW_MS]);
  clock.time = toldAt + SKEW_AGAIN_MS - POLICY_RETRY_MS - 1;
  await hear(CLOCK_SKEW_MS);
  assertEquals(skews.length, 1);
  await hear(CLOCK_SKEW_MS);
  assertEquals(skews, [-CLOCK_SKEW_MS, CLOCK_SKEW_MS]);
  over.abort();
});
