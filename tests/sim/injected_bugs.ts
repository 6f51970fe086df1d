import { Divergence } from "../../lib/cluster/consensus/divergence.ts";
import {
  ConsensusService,
  type Leadership,
  type ReplicatedMachine,
} from "../../lib/cluster/consensus/mod.ts";
import {
  type AutopilotRules,
  type AutopilotStep,
  Consensus,
  nextStep,
  RULES,
} from "../../lib/cluster/consensus/raft/mod.ts";
import { Backoff } from "../../lib/cluster/consensus/raft/backoff.ts";
import { Progress } from "../../lib/cluster/consensus/raft/progress.ts";
import type { Json, JsonObject, Store } from "../../lib/base/core/mod.ts";
import { Client } from "../../lib/messaging/client/mod.ts";
import { State } from "../../lib/cluster/state/store/mod.ts";
import { readInto } from "../support/replicated_state.ts";
import { KeySpace } from "../../lib/cluster/state/store/key_space.ts";
import { CONSENSUS_TIMING } from "../../lib/cluster/consensus/timing.ts";
import { AutopilotRunner } from "../../lib/cluster/consensus/autopilot_runner.ts";
import { Lifecycle } from "../../lib/node/lifecycle.ts";
import type { NodeBug } from "./sim_cluster.ts";

/** A bug of a node around its machines, and the scenario that has to find it. */
export interface InjectedBug {
  scenario: string;
  bug: NodeBug;
  /**
   * What is altered of the node's own parts while the scenario is played; gives back what undoes
   * it.
   */
  alter?(): () => void;
}

/** A store in which some methods are not what they should be. */
export function altered(store: Store, change: Partial<Store>): Store {
  return {
    isDurable: store.isDurable,
    ...(store.snapshotEntries === undefined ? {} : { snapshotEntries: store.snapshotEntries }),
    blobs: store.blobs,
    identity: () => store.identity(),
    saveIdentity: (identity) => store.saveIdentity(identity),
    load: () => store.load(),
    persist: (log) => store.persist(log),
    noteCommit: (index) => store.noteCommit(index),
    saveChunks: (index, first, chunks) => store.saveChunks(index, first, chunks),
    compact: (through, snapshot) => store.compact(through, snapshot),
    install: (snapshot) => store.install(snapshot),
    latestSnapshot: () => store.latestSnapshot(),
    close: () => store.close(),
    ...change,
  };
}

/** Bugs that a node's use of its disk may have; the simulator has to find every one of them. */
export const INJECTED_BUGS: Readonly<Record<string, InjectedBug>> = {
  "a snapshot drops the session table": dropping("sessions", "results"),
  "a snapshot drops what the sessions were answered": dropping("results"),
  "a snapshot drops the history": dropping("history"),
  "a vote is sent before its sync has returned": {
    scenario: "crashes while voting",
    bug: { isAwaited: (record) => record.type !== "log" || record.vote === undefined },
  },
  "entries are answered for before their sync has returned": {
    scenario: "restarts with disks",
    bug: { isAwaited: (record) => record.type !== "log" || record.entries.length === 0 },
  },
  "effects are not held during a background sync": {
    scenario: "restarts with disks",
    bug: {
      store: (store) =>
        altered(store, { syncInBackground: (failed) => store.syncInBackground?.(failed) }),
    },
  },
  "acknowledgements do not wait for a stalled disk": {
    scenario: "power fails while disks stall",
    ...replacing(RULES, { waitsForDisk: () => false }),
  },
  "a master counts entries that its own disk lacks": {
    scenario: "power fails while disks stall",
    ...replacing(RULES, { ownMatch: (_synced, last) => last }),
  },
  "a receipt counts as an acknowledgement": {
    scenario: "power fails while disks stall",
    ...replacing(Progress.prototype, { received: Progress.prototype.agreed }),
  },
  "heartbeats wait for the disk": {
    scenario: "all disks stall",
    ...replacing(RULES, { sendsReceipts: () => false }),
  },
  "a master with a stalled disk stays": {
    scenario: "one disk stalls",
    ...replacing(RULES, { isDiskBehind: () => false }),
  },
  "a member with a failed disk stays alive": {
    scenario: "a disk stalls for good",
    ...replacing(Consensus.prototype, { isDiskLeftBehind: false }),
  },
  "a master hands over although no voter is better off": {
    scenario: "all disks stall",
    ...replacing(RULES, { isDiskBehind: () => true }),
  },
  "elections repeat while a vote waits for the disk": {
    scenario: "an election on stalled disks",
    ...replacing(RULES, { mayElect: () => true }),
  },
  "a follower counts its own pause against the master": {
    scenario: "a follower is paused",
    ...replacing(RULES, { excusedMs: () => 0 }),
  },
  "stalls and elections do not lengthen the timeout": {
    scenario: "all hosts pause again and again",
    ...replacing(Backoff.prototype, { timeoutAt: () => 0 }),
  },
  "a write that failed is taken for done": {
    scenario: "disk fails",
    bug: {
      store: (store) =>
        altered(store, {
          persist(change) {
            try {
              store.persist(change);
            } catch {
              // It goes on as if nothing were wrong.
            }
          },
        }),
    },
  },
  "a new address builds state and consensus anew": {
    scenario: "a founder learns its address",
    bug: {},
    alter: buildAnew,
  },
  "a contradicted node goes on": {
    scenario: "a folder that was put back",
    bug: {},
    alter: () => {
      const { contradicted } = Divergence.prototype;
      Divergence.prototype.contradicted = () => {};
      return () => Divergence.prototype.contradicted = contradicted;
    },
  },
  "a client follows another cluster": {
    scenario: "another cluster at the address",
    bug: {},
    alter: () => {
      const { connect } = Client;
      Client.connect = (ports, addresses, timeoutMs) => connect(ports, addresses, timeoutMs);
      return () => Client.connect = connect;
    },
  },
  "a token goes back on a restore": {
    scenario: "a restored backup",
    bug: {},
    alter: () => {
      const { advance, fill } = KeySpace.prototype;
      KeySpace.prototype.advance = () => {};
      // It goes on where the last write of the backup was, whatever the time is.
      KeySpace.prototype.fill = function (revision, compacted, base, history) {
        const written = [...history];
        const last = written.at(-1)?.event.revision ?? compacted;
        fill.call(this, Math.min(revision, last), compacted, base, written);
      };
      return () => Object.assign(KeySpace.prototype, { advance, fill });
    },
  },
  "a dead voter's successor gets its vote before that one goes": {
    scenario: "a spare dies between two entries",
    ...choosing({ vacatesFirst: () => false }),
  },
  "a voter that keeps nothing is waited for": {
    scenario: "one crash after another",
    ...choosing({ isAwaited: () => true }),
  },
  "a voter with a folder is waited for no longer than one without": {
    scenario: "two of the last three",
    ...choosing({ isAwaited: () => false }),
  },
  "a leaver's vote is taken by hearsay": {
    scenario: "a leave while another hangs",
    ...choosing({ hasAnswered: () => true }),
  },
  "the second of two is removed and added again, instead of demoted": {
    scenario: "two, three and two",
    ...choosing({}, (step) => step?.type === "demote" ? { ...step, type: "remove" } : step),
  },
  "a restart forgets its last entry": {
    scenario: "restarts with disks",
    bug: {
      store: (store) =>
        altered(store, {
          load() {
            const log = store.load();
            return log === undefined ? undefined : { ...log, entries: log.entries.slice(0, -1) };
          },
        }),
    },
  },
};

/** A bug in what is saved of a state: the log is right, and what it leads to is not. */
function dropping(...types: string[]): InjectedBug {
  return {
    scenario: "restarts one by one",
    bug: {
      store(store) {
        let dropped = 0;
        // The snapshot is whole all the same: its end says how many items there are.
        const without = (chunk: JsonObject): JsonObject => {
          const { type, items } = chunk;
          if (type === "end") return { ...chunk, items: Number(items) - dropped };
          if (!types.includes(String(type)) || !Array.isArray(items)) return chunk;
          dropped += items.length;
          return { ...chunk, items: [] };
        };
        return altered(store, {
          saveChunks(index, first, chunks) {
            if (first === 0) dropped = 0;
            store.saveChunks(index, first, (chunks as JsonObject[]).map(without) as Json[]);
          },
        });
      },
    },
  };
}

/** A node that is told its address takes part anew, over what its store has. */
function buildAnew(): () => void {
  const { prototype } = Lifecycle;
  const { run } = prototype;
  const machineOf = new WeakMap<Leadership, ReplicatedMachine>();
  const { attach } = ConsensusService.prototype;
  ConsensusService.prototype.attach = function (machine) {
    machineOf.set(this, machine);
    attach.call(this, machine);
  };
  const enterAgain = (consensus: Leadership, cluster: string | undefined) => {
    if (cluster === undefined) return;
    const machine = machineOf.get(consensus);
    if (machine !== undefined) readInto(machine, new State().snapshot() as Iterable<Json>)();
    consensus.joined?.({ cluster, isFounder: true });
  };
  prototype.run = function (parts) {
    const { local } = this;
    local.onReaddress.subscribe(() => enterAgain(parts.consensus, local.cluster));
    return run.call(this, parts);
  };
  return () => {
    prototype.run = run;
    ConsensusService.prototype.attach = attach;
  };
}

/** Replaces some methods of an object while the scenario runs. */
function replacing<T extends object>(target: T, methods: Partial<T>) {
  const alter = () => {
    const original = Object.getOwnPropertyDescriptors(target);
    Object.defineProperties(target, Object.getOwnPropertyDescriptors(methods));
    return () => void Object.defineProperties(target, original);
  };
  return { bug: {}, alter };
}

/** A master that chooses its voters by other rules, or does something else than it chose. */
function choosing(
  rules: Partial<AutopilotRules>,
  change: (step: AutopilotStep | undefined) => AutopilotStep | undefined = (step) => step,
): Pick<InjectedBug, "bug" | "alter"> {
  const alter = () => {
    const { prototype } = AutopilotRunner;
    const { choose } = prototype;
    prototype.choose = (status, members, now) =>
      change(nextStep(status, members, now, CONSENSUS_TIMING.lan.autopilot, rules));
    return () => void (prototype.choose = choose);
  };
  return { bug: {}, alter };
}
