import { assertEquals } from "@std/assert";
import type { ConsensusService } from "../../../lib/cluster/consensus/mod.ts";
import {
  ClusterError,
  type Json,
  type JsonObject,
  SeededRandom,
  Signal,
  WATCH_POLL_MS,
} from "../../../lib/base/core/mod.ts";
import type { WatchRequest } from "../../../lib/cluster/state/mod.ts";
import { StateReplica } from "../../../lib/cluster/state/state_replica.ts";
import { StateService } from "../../../lib/cluster/state/state_service.ts";
import { VALUE_BYTES } from "../../../lib/cluster/state/store/limits.ts";
import { type Command, TableRegistry } from "../../../lib/cluster/state/store/mod.ts";
import { failureOf } from "../../support/local_cluster.ts";
import { ManualClock } from "../../support/manual_clock.ts";
import { turn } from "./scripted_state.ts";
import { stateOfOne } from "./state_of_one.ts";

/** A node that has a copy of the state, and no majority; it keeps what is to come into the log. */
function serviceAlone() {
  const clock = new ManualClock();
  const proposed: unknown[] = [];
  const refusals: (ClusterError | undefined)[] = [];
  const raft = {
    propose: (command: unknown) => {
      proposed.push(command);
      const refusal = refusals.shift();
      return refusal === undefined ? Promise.resolve({ ok: true }) : Promise.reject(refusal);
    },
    hasState: true,
    read: () => Promise.reject(new ClusterError("NO_QUORUM", "alone")),
    readiness: { check: () => {} },
  };
  const consensus = { raft, onLeading: new Signal(), onApplied: new Signal(), attach: () => {} };
  const known = consensus as unknown as ConsensusService;
  const registry = new TableRegistry();
  const replica = new StateReplica(clock, known, registry);
  return {
    service: new StateService(replica, known, registry, new SeededRandom(1)),
    replica,
    clock,
    proposed,
    refusals,
  };
}

Deno.test("commands of one request that the log has no room for leave the others in doubt", async () => {
  const { service, proposed, refusals } = serviceAlone();
  refusals.push(
    undefined,
    new ClusterError("OVERLOADED", "Too many writes are waiting for a majority"),
  );
  const put = { type: "put", key: "a", value: 1, session: 1 } as const;
  const commands = [{ ...put, sequence: 1 }, { ...put, sequence: 2 }];
  const { code, details } = await failureOf(service.answer({ op: "apply-all", commands }));
  assertEquals([proposed.length, code, details?.["outcome"]], [2, "OVERLOADED", "unknown"]);
});

Deno.test("a command that no replica would take never comes into the log", async () => {
  const { service, proposed } = serviceAlone();
  const put = { type: "put", key: "a", value: 1 } as const;
  const tooLarge = { ...put, value: "x".repeat(VALUE_BYTES) };
  const refused: [Command, string][] = [
    [tooLarge, "TOO_LARGE"],
    [{ type: "transaction", then: [{ ...tooLarge }] } as unknown as Command, "TOO_LARGE"],
    [{ ...put, key: "" }, "BAD_REQUEST"],
    [{ ...put, session: 1, sequence: 0 }, "BAD_REQUEST"],
    [{ type: "lease-grant", ttlMs: 1 }, "BAD_REQUEST"],
  ];
  for (const [command, code] of refused) {
    const outcome = await service.answer({ op: "apply", command });
    assertEquals([outcome.ok, outcome.ok || outcome.error.code], [false, code], command.type);
  }
  assertEquals(proposed, []);
  await service.answer({ op: "apply", command: put });
  assertEquals(proposed, [put]);
});

Deno.test("a stale watch from now on needs no majority, and tells what the copy learns", async () => {
  const { service, replica } = serviceAlone();
  const watching = service.answer({ op: "watch", prefix: "", stale: true });
  await Promise.resolve();
  replica.apply(1, { type: "put", key: "a", value: 1 });
  const outcome = await watching;
  assertEquals(outcome.ok ? outcome.events.map(({ key }) => key) : outcome.error, ["a"]);
});

Deno.test("a watch without changes returns at its timeout, or when aborted", async () => {
  const table: [what: string, waitMs: unknown, passMs: number][] = [
    ["in its time", 50, 50],
    ["in the longest time", undefined, WATCH_POLL_MS],
    ["in a time that is none", "50", WATCH_POLL_MS],
    ["in a time past the longest", WATCH_POLL_MS + 1, WATCH_POLL_MS],
  ];
  for (const [what, waitMs, passMs] of table) {
    const { service, clock } = serviceAlone();
    const request = { op: "watch", key: "a", fromRevision: 2, waitMs } as WatchRequest;
    const answers: unknown[] = [];
    const watching = service.answer(request).then((answer) => answers.push(answer));
    await Promise.resolve();
    clock.advance(passMs - 1);
    await turn();
    assertEquals(answers, [], what);
    clock.advance(passMs);
    await watching;
    assertEquals(answers, [{ ok: true, revision: 1, events: [], nextRevision: 2 }], what);
  }
  const [before, during] = [new AbortController(), new AbortController()];
  before.abort();
  for (const { signal } of [before, during]) {
    const { service, clock, replica } = serviceAlone();
    const watching = service.answer({ op: "watch", key: "a", fromRevision: 2 }, signal);
    await turn();
    if (signal === during.signal) {
      assertEquals(clock.due, [WATCH_POLL_MS]);
      during.abort();
    }
    assertEquals((await watching).ok, true);
    assertEquals([clock.due, replica.watches.size], [[], 0], "nothing is left of it");
  }
});

const READS = {
  get: { op: "get", key: "a" },
  list: { op: "list", prefix: "" },
  watch: { op: "watch", key: "a", waitMs: 0 },
};

Deno.test("a member without a copy of the state, or with one that may lack something, answers no reads", async () => {
  const { one, state, ask } = stateOfOne();
  const stale = Object.values(READS).map((request) => ({ ...request, stale: true }));
  const codes = (requests: object[]) =>
    Promise.all(requests.map(async (request) => {
      const { code, details } = await failureOf(ask("muster.state", request, {}, "n2"));
      return details === undefined ? code : [code, details];
    }));
  one.isReady = false;
  assertEquals(await codes(stale), ["NOT_READY", "NOT_READY", "NOT_READY"]);
  Object.assign(one, { isReady: true, hasMajority: false });
  assertEquals(await codes(Object.values(READS)), ["NO_QUORUM", "NO_QUORUM", "NO_QUORUM"]);
  const { ok } = await ask("muster.state", stale[0], {}, "n2") as { ok: boolean };
  assertEquals(ok, true, "it needs no majority");
  one.hasCopy = false;
  const denied = ["NOT_MASTER", { leader: "n1" }];
  assertEquals(await codes(stale), [denied, denied, denied]);
  one.lead(undefined);
  assertEquals(await codes(stale.slice(0, 1)), [["NOT_MASTER", { leader: null }]]);
  state.stop();
});

Deno.test("a watch with pending changes returns at once, and others after waitMs", async () => {
  const { one, state, clock, ask } = stateOfOne();
  await one.commit({ type: "put", key: "a", value: 1 });
  const watch = (about: object) => ask("muster.state", { ...READS.watch, ...about }, {}, "n2");
  const news = await watch({ fromRevision: 2, waitMs: 5_000 }) as { events: Json[] };
  assertEquals([news.events.length, clock.due], [1, []]);
  const silent = watch({ fromRevision: 3 });
  await turn();
  assertEquals(clock.due, [clock.time]);
  clock.advance(clock.time);
  assertEquals(await silent, { ok: true, revision: 2, events: [], nextRevision: 3 });
  const { ok, revision } = await watch({ key: "" }) as { ok: boolean; revision: number };
  assertEquals([ok, revision], [false, 2]);
  state.stop();
});

Deno.test("a watch whose changes were compacted before delivery fails", async () => {
  const { one, state, ask } = stateOfOne();
  const watching = ask("muster.state", { ...READS.watch, waitMs: 5_000 }, {}, "n2");
  await turn();
  for (const value of [1, 2]) void one.commit({ type: "put", key: "a", value });
  void one.commit({ type: "compact", revision: 3 });
  const { ok, revision, error } = await watching as { ok: boolean; revision: number; error: Json };
  assertEquals([ok, revision, (error as JsonObject)["code"]], [false, 3, "COMPACTED"]);
  state.stop();
});

Deno.test("a command of a later version is named, and so is one that is the master's alone", async () => {
  const { state, ask } = stateOfOne();
  const refused = async (type: string) =>
    (await failureOf(ask("muster.state", { op: "apply", command: { type } }, {}, "n2"))).message;
  const unknown = await refused("x".repeat(70));
  assertEquals(
    unknown.startsWith(`The master, name of n1, does not support "${"x".repeat(64)}"`),
    true,
  );
  assertEquals(await refused("expire"), 'Only the master can propose "expire"');
  state.stop();
});
