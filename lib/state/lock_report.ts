import {
  ClusterError,
  isInteger,
  isJsonObject,
  type Json,
  type JsonObject,
  SEE_NEEDS,
  utf8Bytes,
} from "../core/mod.ts";
import type { ConsensusService } from "../consensus/mod.ts";
import type { ServedCall, SystemServices } from "../rpc/mod.ts";
import type { LeaseView, LeaseWithKeys, LockView } from "../wire/mod.ts";
import { needOfReading } from "./access_needs.ts";
import type { LeaderCalls } from "./leader_calls.ts";
import { LEASE_KEYS_SHOWN, LOCKS_PAGE_BYTES } from "./limits.ts";
import type { StateReplica } from "./state_replica.ts";
import { holderKey, type LeaseStanding, lockOf, type LockStanding } from "./store/mod.ts";

/** The service that tells who holds which lock, and which leases live. */
export const LOCKS_SERVICE = "muster.locks";
/** The same at the master, for members that were asked. */
const LEADER_SERVICE = "muster.leases";

/**
 * Tells of locks and leases, as the leader's copy has them: it alone knows how long each lease has
 * left.
 *
 *     {op: "locks", prefix?, after?}  ─► {locks, next?}     `next`: what to ask `after` for more
 *     {op: "leases", after?}          ─► {leases, next?}
 */
export class LockReport {
  /** `muster.locks` for programs that may see the cluster, `muster.leases` for members. */
  readonly services: SystemServices = {
    [LOCKS_SERVICE]: {
      from: "anyone",
      needs: () => SEE_NEEDS,
      serve: (body, context) => this.#ask(body, context),
    },
    [LEADER_SERVICE]: { from: "member", serve: (body) => this.#answer(readRequest(body)) },
  };
  readonly #replica: StateReplica;
  readonly #consensus: ConsensusService;
  readonly #leader: LeaderCalls;

  /** Answers from that copy while this node leads, and asks the leader otherwise. */
  constructor(replica: StateReplica, consensus: ConsensusService, leader: LeaderCalls) {
    this.#replica = replica;
    this.#consensus = consensus;
    this.#leader = leader;
  }

  /** A program is told the names of those keys alone that it may read. */
  async #ask(body: Json, context: ServedCall): Promise<Json> {
    readRequest(body);
    const leftMs = Math.max(1, Math.ceil(context.deadline - this.#replica.clock.now()));
    return shownTo(
      context,
      await this.#leader.call(LEADER_SERVICE, body, leftMs, context.signal, true),
    );
  }

  /** @throws {ClusterError} `NOT_MASTER` when another leads, or `NO_QUORUM`. */
  async #answer({ op, prefix, after }: LocksRequest): Promise<Json> {
    const { raft, leader } = this.#consensus;
    if (!raft.isLeader) {
      throw new ClusterError("NOT_MASTER", "Another member is the master", {
        details: { leader: leader ?? null },
      });
    }
    await raft.read();
    raft.readiness.check();
    const { state } = this.#replica;
    const view = (lease: LeaseStanding): LeaseView => ({
      ...lease,
      leftMs: this.#replica.leaseLeftMs(lease.lease) ?? null,
    });
    if (op === "leases") {
      const { items, last } = pageOf(
        state.leaseStandings(isInteger(after) ? after : 0, LEASE_KEYS_SHOWN),
        ({ keys, keyCount, ...lease }): LeaseWithKeys => ({ ...view(lease), keyCount, keys }),
      );
      return pageAnswer({ leases: items }, last?.lease);
    }
    const { items, last } = pageOf(
      state.lockStandings(prefix, typeof after === "string" ? after : undefined),
      ({ leases, ...lock }: LockStanding) => {
        const [holder, ...waiters] = leases.map(view);
        return { ...lock, holder, waiters } as LockView;
      },
    );
    return pageAnswer({ locks: items }, last && holderKey(last));
  }
}

/** An answer without the names of keys that its caller may not read. */
export function shownTo(context: ServedCall, answer: Json): Json {
  if (context.principal === undefined || !isJsonObject(answer)) return answer;
  const { leases } = answer as unknown as { leases?: LeaseWithKeys[] };
  if (leases === undefined) return answer;
  const rights = context.rights;
  const mayRead = (key: string) => rights?.allows(needOfReading(key)) === true;
  const shown = leases.map((lease) => ({ ...lease, keys: lease.keys.filter(mayRead) }));
  return { ...answer, leases: shown } as unknown as Json;
}

/** What `muster.locks` is asked. */
export interface LocksRequest {
  /** About which of them. */
  readonly op: "locks" | "leases";
  /** What the names of the locks begin with. */
  readonly prefix: string;
  /** The `next` of the page before. */
  readonly after: string | number | undefined;
}

/**
 * Reads what is asked.
 *
 * @throws {ClusterError} `BAD_REQUEST` that says what is wrong.
 */
export function readRequest(body: Json): LocksRequest {
  const { op = "locks", prefix = "", after } = (body ?? {}) as JsonObject;
  if (op !== "locks" && op !== "leases") throw bad('takes {"op":"locks"} or {"op":"leases"}');
  if (typeof prefix !== "string" || !prefix.isWellFormed()) throw bad("takes a string as prefix");
  const isPlace = op === "leases" ? isInteger(after, 1) : isHolderKey(after);
  if (after !== undefined && !isPlace) throw bad('takes the "next" of an answer as "after"');
  return { op, prefix, after: after as string | number | undefined };
}

function isHolderKey(after: unknown): boolean {
  return typeof after === "string" && after.isWellFormed() && lockOf(after) !== undefined;
}

function bad(what: string): ClusterError {
  return new ClusterError("BAD_REQUEST", `"${LOCKS_SERVICE}" ${what}`);
}

/** As many items as a page holds; `last`: the last of them, if there are more. */
export function pageOf<Standing, View>(
  standings: Iterable<Standing>,
  view: (standing: Standing) => View,
): { items: View[]; last: Standing | undefined } {
  const items: View[] = [];
  let last: Standing | undefined;
  let bytes = 0;
  for (const standing of standings) {
    const item = view(standing);
    bytes += utf8Bytes(JSON.stringify(item));
    if (items.length > 0 && bytes > LOCKS_PAGE_BYTES) return { items, last };
    items.push(item);
    last = standing;
  }
  return { items, last: undefined };
}

/** The answer with a page, and where the next one begins. */
export function pageAnswer(page: object, next: string | number | undefined): Json {
  return { ...page, ...next === undefined ? {} : { next } } as Json;
}
