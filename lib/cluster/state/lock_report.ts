import { type Json, type JsonObject, otherMaster, utf8Bytes } from "../../base/core/mod.ts";
import {
  expect,
  integer,
  openObject,
  reply,
  shape,
  singleService,
  tagged,
} from "../../base/core/shapes/mod.ts";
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

/** What to list; by default, locks. `after` is the previous page's `next`. */
export type LocksRequest =
  | { readonly op?: "locks"; readonly prefix?: string; readonly after?: string }
  | { readonly op: "leases"; readonly after?: number };

/** One page of locks or of leases. */
export type LocksPage = {
  readonly locks?: readonly LockView[];
  readonly leases?: readonly LeaseWithKeys[];
  /** Absent on the last page. */
  readonly next?: string | number;
};

const prefix = expect("a well-formed string", isWellFormed);
const PAGE_REQUEST = tagged("op", {
  locks: openObject({}, {
    prefix,
    after: expect('the "next" of a reply', (key) => isWellFormed(key) && lockOf(key) !== undefined),
  }),
  leases: openObject({}, { prefix, after: integer(1) }),
});
const LIST = {
  request: shape<LocksRequest | null>(
    { type: ["object", "null"] },
    (body, field) => PAGE_REQUEST({ op: "locks", ...body as JsonObject }, field),
  ),
  reply: reply<LocksPage>(),
};

/** @internal The service that lists locks and leases. */
export const LOCKS_SERVICE = singleService("muster.locks", { from: "anyone" }, {
  ...LIST,
  rights: ["see"],
});
/** The master's service, to which members forward those requests. */
const LEADER_SERVICE = singleService("muster.leases", { from: "member" }, LIST);

/** Lists locks and leases from the leader, which alone knows each lease's remaining time. */
export class LockReport {
  /** `muster.locks` for programs that may see the cluster, `muster.leases` for members. */
  readonly services: SystemServices = {
    ...LOCKS_SERVICE.offer((request, context: ServedCall) => this.#ask(request, context)),
    ...LEADER_SERVICE.offer((request) => this.#answer(request ?? {})),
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

  async #ask(request: LocksRequest | null, context: ServedCall): Promise<LocksPage> {
    const leftMs = Math.max(1, Math.ceil(context.deadline - this.#replica.clock.now()));
    const send = (service: string, body: Json) =>
      this.#leader.call(service, body, leftMs, context.signal, true);
    return shownTo(context, await LEADER_SERVICE.call(request, send));
  }

  /** @throws {ClusterError} `NOT_MASTER` or `NO_QUORUM`. */
  async #answer(request: LocksRequest): Promise<LocksPage> {
    const { raft, leader } = this.#consensus;
    if (!raft.isLeader) throw otherMaster(leader);
    await raft.read();
    raft.readiness.check();
    const { state } = this.#replica;
    const view = (lease: LeaseStanding): LeaseView => ({
      ...lease,
      leftMs: this.#replica.leaseLeftMs(lease.lease) ?? null,
    });
    if (request.op === "leases") {
      const { items, last } = pageOf(
        state.leaseStandings(request.after ?? 0, LEASE_KEYS_SHOWN),
        ({ keys, keyCount, ...lease }): LeaseWithKeys => ({ ...view(lease), keyCount, keys }),
      );
      return pageAnswer({ leases: items }, last?.lease);
    }
    const { items, last } = pageOf(
      state.lockStandings(request.prefix ?? "", request.after),
      ({ leases, ...lock }: LockStanding) => {
        const [holder, ...waiters] = leases.map(view);
        return { ...lock, holder, waiters } as LockView;
      },
    );
    return pageAnswer({ locks: items }, last && holderKey(last));
  }
}

/** Removes from a reply the key names that the caller may not read. */
export function shownTo(context: ServedCall, page: LocksPage): LocksPage {
  const { leases } = page;
  if (context.principal === undefined || leases === undefined) return page;
  const rights = context.rights;
  const mayRead = (key: string) => rights?.allows(needOfReading(key)) === true;
  const shown = leases.map((lease) => ({ ...lease, keys: lease.keys.filter(mayRead) }));
  return { ...page, leases: shown };
}

function isWellFormed(value: unknown): value is string {
  return typeof value === "string" && value.isWellFormed();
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
export function pageAnswer(page: LocksPage, next: LocksPage["next"]): LocksPage {
  return next === undefined ? page : { ...page, next };
}
