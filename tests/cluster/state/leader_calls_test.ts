import { assertEquals } from "@std/assert";
import { type ConsensusService, HANDOVER_MS } from "../../../lib/cluster/consensus/mod.ts";
import {
  ClusterError,
  type ErrorCode,
  LEADER_WAIT_MS,
  OUTCOME_UNKNOWN,
  Signal,
} from "../../../lib/base/core/mod.ts";
import type { OutgoingRequest } from "../../../lib/base/rpc/mod.ts";
import { LeaderCalls } from "../../../lib/cluster/state/leader_calls.ts";
import { failureOf } from "../../support/local_cluster.ts";
import { listenersOf } from "../../support/listeners_of.ts";
import { ManualClock } from "../../support/manual_clock.ts";
import { turn } from "./scripted_state.ts";

/** Calls to whoever leads, where a test says who does, and what each member answers. */
class Played {
  readonly clock = new ManualClock();
  /** Who was asked, and for how long. */
  readonly asked: [node: string, timeoutMs: number][] = [];
  /** What they were asked. */
  readonly requests: { readonly service: string; readonly body: unknown }[] = [];
  /** Whom consensus heard to have failed, and whether that does not lead. */
  readonly denied: [node: string, isDenied: boolean][] = [];
  /** How many wait for news of who leads. */
  waiting = 0;
  /** What the last error said. */
  message = "";
  readonly #changes: Signal<[view: { leader: string | undefined }]> = new Signal();
  readonly #consensus = {
    leader: undefined as string | undefined,
    onChange: {
      subscribe: (subscriber: (view: { leader: string | undefined }) => void) => {
        this.waiting++;
        const stop = this.#changes.subscribe(subscriber);
        return () => {
          this.waiting--;
          stop();
        };
      },
    },
    nameOf: (node: string) => `node ${node}`,
    missingVoters: () => ({ silent: [], left: [] }),
    reportFailure: (node: string, isDenied: boolean) => void this.denied.push([node, isDenied]),
  };
  readonly calls: LeaderCalls;

  /**
   * @param answers errors, or their codes, by who answers with one; others do as they are asked.
   * @param silent who never answers.
   */
  constructor(answers: Readonly<Record<string, ErrorCode | Error>> = {}, silent?: string) {
    // A clock that shows 0 hides what is reckoned with the wrong sign.
    this.clock.time = 10_000;
    const rpc = {
      call: (node: string, request: OutgoingRequest & { timeoutMs: number }) => {
        const { service, body, timeoutMs, signal } = request;
        this.asked.push([node, timeoutMs]);
        this.requests.push({ service, body });
        if (node === silent) {
          return new Promise((_, reject) => {
            if (signal?.aborted === true) reject(signal.reason);
            signal?.addEventListener("abort", () => reject(signal.reason));
          });
        }
        const error = answers[node];
        if (error === undefined) return Promise.resolve(`done by ${node}`);
        return Promise.reject(error instanceof Error ? error : new ClusterError(error, "no"));
      },
    };
    const consensus = this.#consensus as unknown as ConsensusService;
    this.calls = new LeaderCalls(this.clock, consensus, rpc as never);
  }

  /** Another leads, or nobody. */
  async lead(leader: string | undefined): Promise<void> {
    this.#consensus.leader = leader;
    this.#changes.emit({ leader });
    await turn();
  }

  /** Asks, and notes what comes of it. */
  call(timeoutMs: number, signal?: AbortSignal, isRepeatable?: boolean): unknown[] {
    const ended: unknown[] = [];
    this.calls.call("service", null, timeoutMs, signal, isRepeatable).then(
      (answer) => ended.push(answer),
      (error: ClusterError) => {
        ended.push(error.code);
        this.message = error.message;
      },
    );
    return ended;
  }
}

Deno.test("a call that meets a former leader goes to the next one", async () => {
  for (const code of ["NOT_MASTER", "SHUTTING_DOWN"] as const) {
    const played = new Played({ a: code });
    await played.lead("a");
    const ended = played.call(1_000);
    await turn();
    assertEquals([played.denied, ended], [[["a", true]], []]);
    played.clock.advance(10_400);
    await played.lead("b");
    assertEquals([played.asked, ended], [[["a", 1_000], ["b", 600]], ["done by b"]]);
    assertEquals([played.clock.due, played.waiting], [[], 0]);
  }
});

Deno.test("a call that a stopping master may have run is resent only if repeatable", async () => {
  const ending = new ClusterError("SHUTTING_DOWN", "It leaves", OUTCOME_UNKNOWN);
  for (const isRepeatable of [false, true]) {
    const played = new Played({ a: ending });
    await played.lead("a");
    const ended = played.call(1_000, undefined, isRepeatable);
    await turn();
    await played.lead("b");
    assertEquals(ended, [isRepeatable ? "done by b" : "SHUTTING_DOWN"]);
  }
});

Deno.test("any other error is the answer, and so is every error once time is over", async () => {
  const failing = new Played({ a: "FORBIDDEN" });
  await failing.lead("a");
  const ended = failing.call(1_000);
  await turn();
  assertEquals([ended, failing.denied], [["FORBIDDEN"], []]);
  const late = new Played({ a: "NOT_MASTER" });
  await late.lead("a");
  const endedLate = late.call(0);
  await turn();
  // There is always time for one question, and the time is in whole milliseconds.
  assertEquals([endedLate, late.asked], [["NOT_MASTER"], [["a", 1]]]);
  late.call(1.5);
  await turn();
  assertEquals(late.asked.at(-1), ["a", 2]);
});

Deno.test("a leader is waited for as long as an election takes, or the caller has time", async () => {
  for (const timeoutMs of [500, 10 * LEADER_WAIT_MS]) {
    const waitMs = Math.min(timeoutMs, LEADER_WAIT_MS);
    const played = new Played();
    const ended = played.call(timeoutMs);
    played.clock.advance(10_000 + waitMs - 1);
    // That nobody leads is no news to who waits.
    await played.lead(undefined);
    assertEquals(ended, []);
    played.clock.advance(10_000 + waitMs);
    await turn();
    assertEquals([ended, played.waiting], [["NO_QUORUM"], 0]);
  }
});

Deno.test("a caller that gives up hears so at once, and nothing waits for a leader any more", async () => {
  for (const isBefore of [true, false]) {
    const played = new Played();
    const giveUp = new AbortController();
    const listeners = listenersOf(giveUp.signal);
    if (isBefore) giveUp.abort();
    const ended = played.call(1_000, giveUp.signal);
    await turn();
    assertEquals(ended.length, isBefore ? 1 : 0);
    giveUp.abort();
    await turn();
    assertEquals([ended, played.clock.due, played.asked], [["CANCELLED"], [], []]);
    assertEquals([played.waiting, listeners()], [0, 0]);
  }
});

Deno.test("a node that has left waits for no leader, and asks none", async () => {
  const played = new Played();
  const waiting = played.call(1_000);
  played.calls.stop();
  await turn();
  await played.lead("a");
  const late = played.call(1_000);
  await turn();
  assertEquals([waiting, late, played.asked], [["SHUTTING_DOWN"], ["SHUTTING_DOWN"], []]);
  assertEquals([played.clock.due, played.waiting], [[], 0]);
});

Deno.test("a silent former leader is waited for only if the call is not repeatable", async () => {
  const played = new Played({}, "a");
  await played.lead("a");
  const [once, again] = [played.call(1_000), played.call(1_000, undefined, true)];
  await played.lead("b");
  await turn();
  assertEquals([once, again, played.waiting], [[], ["done by b"], 0]);
});

Deno.test("a repeatable call waits until the leader changes or the caller aborts", async () => {
  const played = new Played({ b: "FORBIDDEN" }, "a");
  await played.lead("a");
  const giveUp = new AbortController();
  const [patient, hasty] = [
    played.call(1_000, undefined, true),
    played.call(1_000, giveUp.signal, true),
  ];
  await played.lead(undefined);
  await played.lead("a");
  assertEquals([patient, hasty, played.asked.length], [[], [], 2]);
  giveUp.abort(new ClusterError("CANCELLED", "enough"));
  await turn();
  assertEquals([patient, hasty], [[], ["CANCELLED"]]);
  // What that one says is the answer.
  await played.lead("b");
  assertEquals(patient, ["FORBIDDEN"]);
});

Deno.test("a transfer waits for a leader, and then asks it to hand over", async () => {
  const played = new Played();
  const [any, named] = [played.calls.transfer(undefined), played.calls.transfer("c")];
  await turn();
  assertEquals(played.asked, []);
  played.clock.advance(11_000);
  await played.lead("a");
  assertEquals([await any, await named], ["done by a", "done by a"]);
  assertEquals(played.asked, [["a", HANDOVER_MS - 1_000], ["a", HANDOVER_MS - 1_000]]);
  const service = "muster.transfer";
  assertEquals(played.requests, [{ service, body: {} }, { service, body: { to: "c" } }]);
});

Deno.test("a handover to the present master does nothing, and any other tells why it failed", async () => {
  const played = new Played({ a: "BAD_REQUEST" });
  await played.lead("a");
  assertEquals(await played.calls.transfer("a"), "a");
  for (const to of ["b", undefined]) {
    assertEquals((await failureOf(played.calls.transfer(to))).code, "BAD_REQUEST");
  }
});

Deno.test("a former leader is asked once more while there is time, and doubt is kept", async () => {
  const cases = [{ timerAt: 10_900, timeouts: [1_000, 100] }, {
    timerAt: 10_999,
    timeouts: [1_000],
  }];
  for (const { timerAt, timeouts } of cases) {
    const cause = new ClusterError("UNREACHABLE", "lost", OUTCOME_UNKNOWN);
    const played = new Played({ a: new ClusterError("NOT_MASTER", "no", { cause }) });
    await played.lead("a");
    const failure = failureOf(played.calls.call("service", null, 1_000, undefined, true));
    await turn();
    played.clock.advance(timerAt);
    const { code, details } = await failure;
    assertEquals([code, details], ["NOT_MASTER", OUTCOME_UNKNOWN.details]);
    assertEquals(played.asked.map(([, timeoutMs]) => timeoutMs), timeouts);
  }
});
