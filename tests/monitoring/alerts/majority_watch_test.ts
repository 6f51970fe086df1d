/** Tests that when two voters lose the majority together, only one of them sends the alert. */
import { assertEquals } from "@std/assert";
import type { AlertsDependencies } from "../../../lib/monitoring/alerts/dependencies.ts";
import { MajorityWatch } from "../../../lib/monitoring/alerts/sending/majority_watch.ts";
import { ManualClock } from "../../support/manual_clock.ts";

/** Runs two voters for ten virtual minutes, and returns the sender of each message. */
async function sendersOf(isLostAt: (second: number) => boolean): Promise<string[]> {
  const clock = new ManualClock();
  const voters = ["ada", "grace"];
  const watches = new Map<string, MajorityWatch>();
  const senders: string[] = [];
  let isLost = true;
  for (const id of voters) {
    // An id is generated once for each message, so this stub records who sends one.
    const ids = { next: () => senders.push(id) };
    const dependencies = {
      node: { id, self: { name: id }, store: {}, ports: { clock, ids } },
      table: { copy: { record: { silences: [] } } },
      consensus: { view: { voters }, nameOf: String },
      membership: { member() {}, members: () => voters.map((id) => ({ id, state: "alive" })) },
      state: { leaderCalls: { call: () => isLost && Promise.reject(new Error("no answer")) } },
      rpc: { client: { call: (to: string) => Promise.resolve(watches.get(to)?.status) } },
      history: { share() {} },
      secrets: { own: () => [] },
    } as unknown as AlertsDependencies;
    watches.set(id, new MajorityWatch(dependencies, new AbortController().signal));
  }
  for (let second = 0; second < 600; second += 5) {
    clock.advance(second * 1_000);
    isLost = isLostAt(second);
    for (const id of voters.toReversed()) await watches.get(id)?.tick();
  }
  return senders;
}

Deno.test("one voter sends the alert and its resolution, even if the majority flaps", async () => {
  assertEquals(await sendersOf((second) => second < 200 && second !== 100), ["ada", "ada"]);
});

// grace leaves the first outage to ada, so its duration must not count toward an alert of her own.
Deno.test("after an outage, one failed probe does not make the other voter alert", async () => {
  assertEquals(await sendersOf((second) => second < 200 || second === 400), ["ada", "ada"]);
});
