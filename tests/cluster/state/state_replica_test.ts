import { assertEquals, assertThrows } from "@std/assert";
import type { ConsensusService } from "../../../lib/cluster/consensus/mod.ts";
import { ClusterError, type Json, type JsonObject, Signal } from "../../../lib/base/core/mod.ts";
import { StateReplica } from "../../../lib/cluster/state/state_replica.ts";
import {
  HISTORY_REVISIONS,
  HISTORY_SLACK_REVISIONS,
} from "../../../lib/cluster/state/store/limits.ts";
import { TableRegistry } from "../../../lib/cluster/state/store/mod.ts";
import { ManualClock } from "../../support/manual_clock.ts";
import { readInto } from "../../support/replicated_state.ts";

const TTL_MS = 1_000;

/** A node's copy of the state, whose log a test plays. */
class PlayedLog {
  readonly clock = new ManualClock();
  readonly replica: StateReplica;
  /** What the copy proposed by itself. */
  readonly proposed: JsonObject[] = [];
  readonly #onLeading: Signal<[isLeading: boolean]> = new Signal();
  readonly #onApplied: Signal = new Signal();
  readonly #raft = {
    isLeader: false,
    propose: (command: JsonObject) => {
      this.proposed.push(command);
      return Promise.reject(new Error("nobody waits for it"));
    },
  };

  constructor() {
    const consensus = {
      raft: this.#raft,
      onLeading: this.#onLeading,
      onApplied: this.#onApplied,
      attach: () => {},
    };
    const registry = new TableRegistry();
    this.replica = new StateReplica(this.clock, consensus as unknown as ConsensusService, registry);
  }

  /** Commits a command. */
  commit(command: Json): void {
    this.replica.apply(this.replica.state.appliedIndex + 1, command);
    this.#onApplied.emit();
  }

  /** Makes the node the leader, or no leader any more. */
  lead(isLeading = true): void {
    this.#raft.isLeader = isLeading;
    this.#onLeading.emit(isLeading);
  }

  /** Lets time pass, and says what was proposed meanwhile. */
  pass(ms: number): unknown[] {
    this.proposed.length = 0;
    for (const end = this.clock.time + ms; this.clock.time < end;) {
      this.clock.advance(this.clock.time + 10);
    }
    return this.proposed.map(({ type }) => type);
  }
}

Deno.test("the leader expires each lease a full TTL after its election", () => {
  const log = new PlayedLog();
  log.commit({ type: "lease-grant", ttlMs: TTL_MS });
  assertEquals(log.pass(3 * TTL_MS), [], "a follower's clock ends nothing");
  log.lead();
  assertEquals(log.pass(TTL_MS - 10), []);
  assertEquals(log.pass(20), ["expire"]);
  log.commit(log.proposed[0] as Json);
  log.commit({ type: "lease-grant", ttlMs: TTL_MS });
  assertEquals(log.pass(TTL_MS + 10), ["expire"], "one that was granted while it leads");
  log.commit({ type: "lease-grant", ttlMs: TTL_MS });
  log.lead(false);
  assertEquals(log.pass(3 * TTL_MS), []);
  log.lead();
  log.replica.stop();
  assertEquals(log.pass(3 * TTL_MS), [], "a node that stops proposes nothing");
});

Deno.test("the leader compacts history", () => {
  const log = new PlayedLog();
  const write = () => log.commit({ type: "put", key: "a", value: 1 });
  const most = HISTORY_REVISIONS + HISTORY_SLACK_REVISIONS;
  for (let at = 0; at < most; at++) write();
  assertEquals(log.proposed, []);
  log.lead();
  write();
  const compact = { type: "compact", revision: 2 + HISTORY_SLACK_REVISIONS };
  assertEquals(log.proposed, [compact]);
  log.commit(compact);
  assertEquals(log.proposed.length, 1, "there is nothing more to compact");
});

/** How often a watch of one key was woken. */
function watching(log: PlayedLog, key: string): { times: number } {
  const woken = { times: 0 };
  log.replica.watches.add(key, { key });
  log.replica.wakeOnNews(key, () => woken.times++);
  return woken;
}

Deno.test("a watch is woken by changes of its keys, and no more once nobody waits", () => {
  const log = new PlayedLog();
  const [a, b] = [watching(log, "a"), watching(log, "b")];
  log.commit({ type: "put", key: "a", value: 1 });
  log.replica.watches.take("a");
  log.replica.wakeOnNews("a", undefined);
  log.commit({ type: "put", key: "a", value: 2 });
  assertEquals([a.times, b.times], [1, 0]);
});

Deno.test("watches are woken when history ends, another state comes, or the node stops", () => {
  const other = new PlayedLog();
  for (const key of ["a", "b"]) other.commit({ type: "put", key, value: 1 });
  const table: [what: string, happen: (log: PlayedLog) => void][] = [
    ["an advance", (log) => log.commit({ type: "advance", revisions: 1_000 })],
    ["a snapshot", (log) => readInto(log.replica, other.replica.snapshot())()],
    ["the end", (log) => log.replica.stop()],
  ];
  for (const [what, happen] of table) {
    const log = new PlayedLog();
    const woken = watching(log, "a");
    happen(log);
    assertEquals(woken.times, 1, what);
  }
});

Deno.test("a snapshot replaces the state only when it is told to, and an empty one is not a state", () => {
  const [log, other] = [new PlayedLog(), new PlayedLog()];
  other.commit({ type: "put", key: "a", value: 1 });
  const adopt = readInto(log.replica, other.replica.snapshot());
  assertEquals(log.replica.state.revision, 1);
  adopt();
  assertEquals(log.replica.state.digest(), other.replica.state.digest());
  assertThrows(() => readInto(log.replica, []), ClusterError, "it is incomplete");
  assertEquals(log.replica.state.revision, 2);
});

Deno.test("large leases that run out together expire one after another", () => {
  const log = new PlayedLog();
  for (const lease of [1, 2]) log.commit({ type: "lease-grant", ttlMs: TTL_MS, drawnId: lease });
  for (let i = 0; i < 20_000; i++) {
    log.commit({ type: "put", key: `k${i}`, value: 0, lease: 1 + i % 2 });
  }
  log.lead();
  for (const ms of [TTL_MS + 10, 100]) {
    log.pass(ms);
    assertEquals(log.proposed.flatMap(({ leases }) => leases).length, 1);
  }
});

Deno.test("a large deletion wakes the right watches, and its memory is freed over several turns", () => {
  const log = new PlayedLog();
  const { state } = log.replica;
  for (let i = 0; i < 5_000; i++) log.commit({ type: "put", key: `k${i}`, value: 0 });
  const [deleted, other] = [watching(log, "k7"), watching(log, "k")];
  log.commit({ type: "delete", prefix: "k" });
  assertEquals([deleted.times, other.times], [1, 0]);
  log.commit({ type: "advance", revisions: 1 });
  assertEquals([state.status().bytes, state.sweeper.needsSweep], [0, true]);
  log.pass(100);
  assertEquals(state.sweeper.needsSweep, false);
});
