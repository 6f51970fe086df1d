import {
  ClusterError,
  isInteger,
  isJsonObject,
  type Json,
  type JsonObject,
  otherMaster,
  SEE_NEEDS,
  utf8Bytes,
} from "../../base/core/mod.ts";
import type { ConsensusService } from "../consensus/mod.ts";
import type { ServedCall, SystemServices } from "../../base/rpc/mod.ts";
import type { LeaseView, LeaseWithKeys, LockView } from "../../base/wire/mod.ts";
import type { LeaderCalls } from "./leader_calls.ts";
import { LEASE_KEYS_SHOWN, LOCKS_PAGE_BYTES } from "./limits.ts";
import type { StateReplica } from "./state_replica.ts";
import {
  holderKey,
  type LeaseStanding,
  lockOf,
  type LockStanding,
  needOfReading,
} from "./store/mod.ts";

/** The service that lists locks and leases. */
export const LOCKS_SERVICE = "muster.locks";
/** The master's service, to which members forward those requests. */
const LEADER_SERVICE = "muster.leases";

/**
 * Lists locks and leases from the leader, which alone knows each lease's remaining time.
 *
 *     {op: "locks", prefix?, after?}  ─► {locks, next?}     pass `next` as `after` for more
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

  /** Serves from `replica` on the leader, and forwards to the leader otherwise. */
  constructor(replica: StateReplica, consensus: ConsensusService, leader: LeaderCalls) {
    this.#replica = replica;
    this.#consensus = consensus;
    this.#leader = leader;
  }

  async #ask(body: Json, context: ServedCall): Promise<Json> {
    readRequest(body);
    const leftMs = Math.max(1, Math.ceil(context.deadline - this.#replica.clock.now()));
    return shownTo(
      context,
      await this.#leader.call(LEADER_SERVICE, body, leftMs, context.signal, true),
    );
  }

  /** @throws {ClusterError} `NOT_MASTER` or `NO_QUORUM`. */
  async #answer({ op, prefix, after }: LocksRequest): Promise<Json> {
    const { raft, leader } = this.#consensus;
    if (!raft.isLeader) throw otherMaster(leader);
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

/** Removes from a reply the key names that the caller may not read. */
export function shownTo(context: ServedCall, answer: Json): Json {
  if (context.principal === undefined || !isJsonObject(answer)) return answer;
  const { leases } = answer as unknown as { leases?: LeaseWithKeys[] };
  if (leases === undefined) return answer;
  const rights = context.rights;
  const mayRead = (key: string) => rights?.allows(needOfReading(key)) === true;
  const shown = leases.map((lease) => ({ ...lease, keys: lease.keys.filter(mayRead) }));
  return { ...answer, leases: shown } as unknown as Json;
}

/** A request to `muster.locks`. */
export interface LocksRequest {
  /** What to list. */
  readonly op: "locks" | "leases";
  /** The prefix of the lock names. */
  readonly prefix: string;
  /** The previous page's `next`. */
  readonly after: string | number | undefined;
}

/** Parses a request, or throws `BAD_REQUEST`. */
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

/** Fills one page. `last` is its last item if more follow. */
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

/** Builds the reply from a page and the cursor of the next. */
export function pageAnswer(page: object, next: string | number | undefined): Json {
  return { ...page, ...next === undefined ? {} : { next } } as Json;
}
