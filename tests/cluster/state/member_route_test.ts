import { assertEquals, assertStrictEquals } from "@std/assert";
import type {
  ConsensusService,
  PaceAdvice,
  VoterName,
} from "../../../lib/cluster/consensus/mod.ts";
import { ClusterError, type Json } from "../../../lib/base/core/mod.ts";
import type { AnswerTo, StateRequest } from "../../../lib/cluster/state/mod.ts";
import { RequestWindow } from "../../../lib/cluster/state/access/mod.ts";
import { MemberRoute } from "../../../lib/cluster/state/member_route.ts";
import type { StateService } from "../../../lib/cluster/state/state_service.ts";
import { failureOf } from "../../support/local_cluster.ts";
import { ManualClock } from "../../support/manual_clock.ts";

/** The way of `n1`, whose own answers are those of `answer`. */
function routeOf(
  answer: (request: StateRequest, signal?: AbortSignal) => Promise<unknown>,
  consensus: Partial<ConsensusService> = {},
) {
  const clock = new ManualClock();
  const called: Json[] = [];
  const rpc = {
    call: (node: string, { service, body }: { service: string; body: Json }) => {
      called.push([node, service, body]);
      return Promise.resolve("of another");
    },
  };
  const knows = (request: StateRequest) => request !== NEWER;
  const service = { answer, knows } as unknown as StateService;
  const window = new RequestWindow(clock, () => Promise.resolve());
  const route = new MemberRoute("n1", clock, consensus as ConsensusService, service, rpc, window);
  return { clock, route, called };
}

const GET = { op: "get", key: "a" } as const;
const NEWER = { op: "apply", command: { type: "of a later version" } } as unknown as StateRequest;

Deno.test("local requests are served in process, and others through the service", async () => {
  const own = { ok: true, revision: 1, result: { type: "get", entry: null } };
  const asked: StateRequest[] = [];
  const { route, called } = routeOf((request) => {
    asked.push(request);
    return Promise.resolve(own);
  });
  const here: unknown = await route.ask("n1", GET, 100).answer;
  assertEquals([here === own, asked[0] === GET, called], [true, true, []]);
  assertEquals<unknown>(await route.ask("n2", GET, 100).answer, "of another");
  assertEquals(called, [["n2", "muster.state", GET]]);
  assertEquals<unknown>(await route.ask("n2", NEWER, 100).answer, own);
  assertEquals(called.length, 1, "nobody else is asked for what this version does not know");
  route.stop();
});

Deno.test("each local request times out at its own deadline", async () => {
  let answerLate: (answer: unknown) => void = () => {};
  const { clock, route } = routeOf(() => new Promise((resolve) => answerLate = resolve));
  const [short, long] = [100, 5_000].map((ms) => route.ask("n1", GET, ms));
  clock.advance(99);
  let isOver = false;
  const failing = failureOf(short?.answer as Promise<unknown>).finally(() => isOver = true);
  await Promise.resolve();
  assertEquals(isOver, false);
  clock.advance(110);
  const { code, details } = await failing;
  assertEquals([code, details], ["TIMEOUT", { outcome: "unknown" }]);
  const answer = { ok: true } as AnswerTo<typeof GET>;
  answerLate(answer);
  assertEquals(await long?.answer, answer);
  route.stop();
});

Deno.test("a failed local request keeps its error, and is no longer tracked", async () => {
  const denied = new ClusterError("NOT_MASTER", "another leads");
  const { clock, route } = routeOf(() => Promise.reject(denied));
  const attempt = route.ask("n1", GET, 100);
  assertStrictEquals(await failureOf(attempt.answer), denied);
  clock.advance(100);
  assertEquals(clock.due, []);
  route.stop();
});

Deno.test("an abandoned watch is aborted", async () => {
  const told: unknown[] = [];
  const { route } = routeOf((_, signal) => {
    signal?.addEventListener("abort", () => told.push("aborted"));
    return new Promise(() => {});
  });
  const attempt = route.ask("n1", { op: "watch", prefix: "" }, 20_000);
  attempt.giveUp();
  const { code, details } = await failureOf(attempt.answer);
  assertEquals([code, details], ["CANCELLED", { outcome: "unknown" }]);
  assertEquals(told, ["aborted"]);
  route.stop();
});

Deno.test("a finished watch is not aborted when its deadline passes", async () => {
  const answers = [Promise.resolve("answered"), Promise.reject(new Error("refused"))];
  for (const answer of answers) {
    let signal: AbortSignal | undefined;
    const { clock, route } = routeOf((_, given) => {
      signal = given;
      return answer;
    });
    const attempt = route.ask("n1", { op: "watch", prefix: "" }, 100);
    await Promise.allSettled([attempt.answer]);
    for (const time of [100, 200, 10_000]) clock.advance(time);
    assertEquals(signal?.aborted, false);
    route.stop();
  }
});

Deno.test("a timeout names the silent voters if the master knows them", () => {
  const silent: VoterName[] = [];
  const asked: number[] = [];
  const silentSince = (since: number) => {
    asked.push(since);
    return silent;
  };
  const paces: PaceAdvice[] = [];
  const consensus = { silentSince, paceAdvice: () => paces[0], stallNotes: () => ["slow disk"] };
  const { route } = routeOf(() => new Promise(() => {}), consensus);
  assertEquals(route.unheardError(7, undefined), undefined);
  silent.push({ id: "n2", name: "ada", address: "a:1" });
  const error = route.unheardError(8, undefined);
  assertEquals([error?.details, asked], [{ missing: ["ada"] }, [7, 8]]);
  assertEquals(error?.message.endsWith("; slow disk"), true);
  // Who is too far away is not silent, only late.
  silent.pop();
  paces.push({ text: "use --profile wan", roundTripMs: 300 });
  const late = route.unheardError(9, undefined);
  assertEquals([late?.code, late?.details], ["TIMEOUT", { roundTripMs: 300 }]);
});
