import type { Json, Millis, NodeId } from "../../base/core/mod.ts";
import {
  array,
  integer,
  openObject,
  reply,
  type ReplyIn,
  type RequestOf,
  string,
  tableService,
  unchecked,
} from "../../base/core/shapes/mod.ts";
import type { MemberCalls } from "../../base/rpc/mod.ts";
import type { LeaderCalls } from "../state/mod.ts";
import type { SealRecord } from "./authority_keys.ts";
import { ADMISSION_REQUEST, type Admitted, RENEWAL_REQUEST } from "./certificate_issuer.ts";
import type { KnownToken } from "./client_sessions.ts";
import { ADMIN_OPERATIONS, type HostTokens } from "./rules/operations/mod.ts";
import type { MemberRemoval, Policy } from "./policy.ts";
import { ADMIT_TIMEOUT_MS } from "./rules/mod.ts";

const strings = array(string, Number.MAX_SAFE_INTEGER);

/** Operations that any member may call and retry. */
const MEMBER_OPERATIONS = {
  admit: { request: ADMISSION_REQUEST, reply: reply<Admitted & { readonly proof: string }>() },
  renew: { request: RENEWAL_REQUEST, reply: reply<Admitted>() },
  policy: {
    request: openObject({ since: integer(0), epoch: integer(0), signer: string }),
    reply: reply<Policy>(),
  },
  "known-tokens": {
    request: openObject({ ids: strings }),
    reply: reply<{ known: KnownToken[] }>(),
  },
};

/** Operations for voters only, which are not retried. */
const VOTER_OPERATIONS = {
  ...ADMIN_OPERATIONS,
  seal: { request: openObject({}), reply: reply<{ keys: string[] }>() },
  "take-seal": {
    request: openObject({ keys: strings }, {
      authority: openObject<SealRecord>({ pin: string, seal: string, sealedKey: string }),
    }),
    reply: reply<Record<string, never>>(),
  },
  remove: {
    request: openObject({ node: string }, { principal: unchecked<string | null>() }),
    reply: reply<MemberRemoval & HostTokens>(),
  },
  "self-issued": { request: openObject({ chain: strings }), reply: reply<Record<string, never>>() },
};

/** The service for all members: admission, renewal, the policy and token lookups. */
export const ADMISSION = tableService("muster.admission", { from: "member" }, MEMBER_OPERATIONS);
/** The service for voters only: CA keys, tokens and removals. */
export const AUTHORITY = tableService("muster.authority", { from: "voter" }, VOTER_OPERATIONS);

/** A request that any member may make. */
export type MemberRequest = RequestOf<typeof ADMISSION>;
/** A request that only a voter may make. */
export type VoterRequest = RequestOf<typeof AUTHORITY>;
/** The reply to one. */
export type VoterReply = ReplyIn<typeof VOTER_OPERATIONS[VoterRequest["op"]]>;

type Operations = typeof MEMBER_OPERATIONS & typeof VOTER_OPERATIONS;

/** Calls the security services of the master and other members. */
export class AdmissionCalls {
  readonly #leader: LeaderCalls;
  readonly #rpc: MemberCalls;
  readonly #signal: AbortSignal;

  /** `signal` cancels calls in flight. */
  constructor(leader: LeaderCalls, rpc: MemberCalls, signal: AbortSignal) {
    this.#leader = leader;
    this.#rpc = rpc;
    this.#signal = signal;
  }

  /** Calls the master. */
  async leader<Op extends keyof Operations>(
    request: (MemberRequest | VoterRequest) & { op: Op },
    timeoutMs: Millis = ADMIT_TIMEOUT_MS,
  ): Promise<ReplyIn<Operations[Op]>> {
    const isForAll = Object.hasOwn(MEMBER_OPERATIONS, request.op);
    const { name } = isForAll ? ADMISSION : AUTHORITY;
    const reply = await this.#leader.call(name, request as Json, timeoutMs, this.#signal, isForAll);
    return reply as ReplyIn<Operations[Op]>;
  }

  /** Calls a voter; `undefined` on any failure. */
  member<Op extends keyof typeof VOTER_OPERATIONS>(
    node: NodeId,
    request: VoterRequest & { op: Op },
  ): Promise<ReplyIn<typeof VOTER_OPERATIONS[Op]> | undefined> {
    const send = (service: string, body: Json) =>
      this.#rpc.call(node, { service, body, signal: this.#signal });
    return AUTHORITY.call<Op>(request, send).catch(() => undefined);
  }
}
