import { assertEquals } from "@std/assert";
import { REFUSED_RETRIES } from "../../../../lib/cluster/membership/swim/limits.ts";
import { PROFILES } from "../../../../lib/cluster/membership/swim/mod.ts";
import { PlayedMachine, sendsOf } from "./played_machine.ts";
import { idOf, recordOf } from "./records.ts";

const { probeIntervalMs, refusedRetryMs } = PROFILES.lan;

Deno.test("a newcomer is not probed while its machine is busy starting", () => {
  const played = new PlayedMachine(1);
  played.wait(3 * probeIntervalMs, played.answering());
  const joinedAt = played.now;
  played.hear(2, recordOf(9));
  let probedAt = Infinity;
  while (probedAt === Infinity) {
    const probes = sendsOf(played.wait(10, played.answering()), "probe");
    if (probes.some(({ to }) => to === idOf(9))) probedAt = played.now;
  }
  const waitedMs = probedAt - joinedAt;
  assertEquals([waitedMs > 2 * probeIntervalMs, waitedMs <= 4 * probeIntervalMs], [true, true]);
});

Deno.test("without helpers silence alone is the cause of a suspicion", () => {
  const played = new PlayedMachine(1);
  played.wait(2.2 * probeIntervalMs);
  assertEquals(played.machine.history(idOf(2)).at(-1)?.cause, "no answer to a probe");
});

Deno.test("refused dials make a member suspect once a period, however often it refutes", () => {
  const played = new PlayedMachine(4);
  let incarnation = 1;
  const refuse = () => {
    played.input({ type: "unreachable", node: idOf(3), kind: "refused" });
    const state = played.state(3);
    played.hear(3, recordOf(3, { incarnation: ++incarnation }));
    return state;
  };
  assertEquals([refuse(), refuse()], ["suspect", "alive"]);
  played.now += probeIntervalMs - 1;
  assertEquals(refuse(), "alive");
  played.now += 1;
  assertEquals(refuse(), "suspect");
});

Deno.test("a refusing address is redialled soon, a bounded number of times", () => {
  const played = new PlayedMachine(4);
  const refuse = () => played.input({ type: "unreachable", node: idOf(3), kind: "refused" });
  refuse();
  let retries = 0;
  for (let time = 0; time < REFUSED_RETRIES + 5; time++) {
    const probes = sendsOf(played.wait(refusedRetryMs, played.answering(3)), "probe")
      .filter(({ to }) => to === idOf(3));
    if (probes.length === 0) break;
    retries++;
    refuse();
  }
  assertEquals(retries, REFUSED_RETRIES);
});

Deno.test("a member that has just refuted is redialled only once it may be suspected again", () => {
  const played = new PlayedMachine(4);
  const refuse = () => played.input({ type: "unreachable", node: idOf(3), kind: "refused" });
  refuse();
  const mayAgainAt = played.now + probeIntervalMs;
  played.hear(3, recordOf(3, { incarnation: 2 }));
  played.now += 10;
  refuse();
  const dialled: number[] = [];
  while (played.now < mayAgainAt) {
    const sent = sendsOf(played.wait(10, played.answering(3)));
    const asks = sent.some(({ to, message }) => message.type === "probe-request" && to !== idOf(3));
    if (asks) dialled.push(played.now);
  }
  assertEquals(dialled, [mayAgainAt]);
});

Deno.test("each ack improves the local health score by one, and helpers are asked once", () => {
  const played = new PlayedMachine(4);
  played.hear(2, recordOf(1, { state: "suspect", incarnation: 1 }));
  played.hear(2, recordOf(1, { state: "suspect", incarnation: 2 }));
  played.hear(2, recordOf(1, { state: "suspect", incarnation: 3 }));
  assertEquals(played.machine.healthScore(), 3);
  const broken = () => played.input({ type: "link-broken", node: idOf(3), kind: "reset" });
  const [probe] = sendsOf(broken(), "probe");
  if (probe?.message.type !== "probe") throw new Error("it was not probed");
  assertEquals(sendsOf(broken(), "probe-request"), []);
  played.ack(probe.to, probe.message.sequence);
  assertEquals(played.machine.healthScore(), 2);
});
