/**
 * Tests how long a command waits for the copies of a replicated volume to become ready. The clock
 * and the cluster's replies are fakes.
 */
import { assertMatch } from "@std/assert";
import { awaitCopies } from "../../../../lib/hosting/procedures/mod.ts";

const HOUR_MS = 3_600_000;

/**
 * Runs a wait that needs the third copy, and returns when and how it ends, as in `20 s: done`. A
 * stage has one word for the state of each copy. Each stage lasts 10 s, and the last one forever.
 * The state `away` means that the copy's member is down. The `phase` "beginning" means that the
 * volume's first copy is starting.
 */
async function outcomeOf(
  stages: readonly string[],
  phase?: string,
  endAt = HOUR_MS,
): Promise<string> {
  let now = 0;
  const setTimer = (delayMs: number, callback: () => void) => {
    // Timers fire at once. After an hour, time passes in steps of an hour, to keep the test short.
    now += now > HOUR_MS ? HOUR_MS : delayMs;
    queueMicrotask(callback);
    return { cancel() {} };
  };
  const ask = () => {
    const states = (stages[Math.floor(now / 10_000)] ?? stages.at(-1)!).split(" ");
    const copies = states.map((state, at) => ({
      number: at + 1,
      id: `copy${at + 1}`,
      member: { id: `n${at + 1}`, name: `n${at + 1}` },
      role: state.endsWith("ready") ? "standby" : state,
      isReady: state === "primary" || state === "ready",
      canTakeOver: state === "ready",
      ...state === "unready" && { note: `at byte ${now}` },
    }));
    const problem = states.includes("primary") ? undefined : "it has no primary";
    return {
      notes: [],
      placement: [],
      volumes: [{ problem, replication: { wanted: 3, copies, warnings: [], phase } }],
    };
  };
  const session = { ask, say() {}, clock: { now: () => now, setTimer } };
  const options = { endAt, needed: "n3" };
  const outcome = await awaitCopies(session as never, "db", options)
    .then(() => "done", (error) => error.message);
  return `${now / 1_000} s: ${outcome}`;
}

Deno.test("a command waits long only for a cloning standby or a volume's first copy", async (t) => {
  const cloning = "primary ready unready";
  const rows = [
    { stages: [cloning], outcome: /^3600 s: Stopped waiting/ },
    { stages: ["unready"], phase: "beginning", outcome: /^3600 s: Stopped waiting/ },
    { stages: ["primary away ready"], outcome: /^0 s: done/ },
    { stages: [cloning, "primary ready away"], outcome: /^40 s: .*copy 3 on n3 is down/ },
    { stages: [cloning, "primary ready stopped"], outcome: /^40 s: .*copy 3 on n3 is stopped/ },
    { stages: [cloning, "primary ready away", "primary ready ready"], outcome: /^20 s: done/ },
    { stages: [cloning, "away unready unready"], outcome: /^1\d\d.* s: db is down: it has no/ },
  ];
  for (const { stages, phase, outcome } of rows) {
    await t.step(
      stages.join(", then "),
      async () => assertMatch(await outcomeOf(stages, phase), outcome),
    );
  }
});

Deno.test("without a timeout, the wait for a clone ends after a day", async () => {
  const outcome = await outcomeOf(["primary ready unready"], undefined, Infinity);
  assertMatch(outcome, /^8640\d.* s: Stopped waiting/);
});
