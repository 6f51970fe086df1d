import type { ClusterError } from "./errors.ts";
import type { Signal } from "./signal.ts";

/**
 * What may be done with a cluster: `see` who is there and how it is, `read` and `write` keys, hold
 * a `lock`, `call` and `offer` services, `enqueue` and `consume` jobs, `operate` members, and
 * `admin`: everything, security too.
 */
export type Action =
  | "see"
  | "read"
  | "write"
  | "lock"
  | "call"
  | "offer"
  | "enqueue"
  | "consume"
  | "publish"
  | "subscribe"
  | "transact"
  | "operate"
  | "admin";

/** What a request takes of its sender, in a secured cluster. */
export interface Need {
  /** What it does. */
  readonly action: Action;
  /** With which key, lock or service. Default: with nothing that has a name. */
  readonly name?: string;
  /** Whether it is about everything that begins with that name. Default: false. */
  readonly isPrefix?: boolean;
  /** What would do as well. Default: nothing. */
  readonly or?: Need;
}

/** What a program may do that uses a secured cluster. */
export interface Rights {
  /**
   * Who it is, as members tell each other and as leases and sessions are owned: `client:TOKEN-ID`.
   */
  readonly principal: string;
  /** Whether it may do that. */
  allows(need: Need): boolean;
  /** Why it has lost all its rights: its token was revoked, or its time is over. */
  readonly over: ClusterError | undefined;
  /** It may do more or less than before: whatever goes on for it is judged again. */
  readonly onChange: Signal;
  /** Its program is gone: nobody judges its rights. */
  leave(): void;
}

/** Who a token stands for, and what its roles allow. */
export interface TokenGrant {
  /** `client:TOKEN-ID`. */
  readonly principal: string;
  /** Rules such as `see` and `call:billing.*`. */
  readonly rules: readonly string[];
}

/** What takes nothing but to be known. */
export const NO_NEEDS: readonly Need[] = [];
/** What changing who may do what takes. */
export const ADMIN_NEEDS: readonly Need[] = [{ action: "admin" }];
/** What asking who is there, and how it is, takes. */
export const SEE_NEEDS: readonly Need[] = [{ action: "see" }];
/** What operating the members takes. */
export const OPERATE_NEEDS: readonly Need[] = [{ action: "operate" }];

/** The refusal for a connection without a token, which may be from a command or a library. */
export const TOKEN_REQUIRED: string =
  "This cluster is secured: provide a token (--token, MUSTER_TOKEN or a library's token option). " +
  "Commands also use a saved `muster login`; libraries only if MUSTER_CONTEXT names it";
