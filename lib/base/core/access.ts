import type { ClusterError } from "./errors.ts";
import { isJsonObject } from "./json/json.ts";
import type { Signal } from "./waiting/signal.ts";

/**
 * A permission: `see` members and status, `read` and `write` keys, hold a `lock`, `call` and
 * `offer` services, `enqueue` and `consume` jobs, `deploy` an application, `operate` members.
 * `admin` allows everything.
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
  | "deploy"
  | "operate"
  | "admin";

/** A permission that a request requires in a secured cluster. */
export interface Need {
  /** The action. */
  readonly action: Action;
  /** The key, lock, service or application that it acts on, if any. */
  readonly name?: string;
  /** Whether `name` is a prefix. Default: false. */
  readonly isPrefix?: boolean;
  /** An alternative that also suffices. */
  readonly or?: Need;
}

/** The permissions of one client of a secured cluster. */
export interface Rights {
  /** `client:TOKEN-ID` or `program:NAME`, which also owns the client's leases and sessions. */
  readonly principal: string;
  /** Whether it is a program of this node, which cannot use another member. Default: false. */
  readonly isProgram?: boolean;
  /** A client token's current rules, for display. */
  readonly rules?: readonly string[];
  /** Whether the client has that permission. */
  allows(need: Need): boolean;
  /** Set once the token is revoked or has expired. */
  readonly over: ClusterError | undefined;
  /** Fires when the permissions change, so that running operations are checked again. */
  readonly onChange: Signal;
  /** Stops tracking these permissions, when the client is gone. */
  leave(): void;
}

/** A token's principal, and what its roles allow. */
export interface TokenGrant {
  /** `client:TOKEN-ID` or `program:NAME`. */
  readonly principal: string;
  /** Rules such as `see` and `call:billing.*`. */
  readonly rules: readonly string[];
}

/** The token of one process of a program. Only the node that minted it accepts it. */
export interface ProgramToken {
  /** The value for `MUSTER_TOKEN`. */
  readonly text: string;
  /** Its rights, for the calls that the process makes over its pipe. */
  readonly rights: Rights;
  /** Invalidates it, and closes its connections. */
  revoke(): void;
}

/** The prefix of a program's principal. */
export const PROGRAM_PRINCIPAL = "program:";

/** For requests that only require authentication. */
export const NO_NEEDS: readonly Need[] = [];
/** For requests that change access control. */
export const ADMIN_NEEDS: readonly Need[] = [{ action: "admin" }];
/** For requests that read members and status. */
export const SEE_NEEDS: readonly Need[] = [{ action: "see" }];
/** For requests that operate members. */
export const OPERATE_NEEDS: readonly Need[] = [{ action: "operate" }];

/** The right to deploy the `app` of a request. Without one, only an admin may make it. */
export function needToDeploy(request: unknown): Need {
  const name = isJsonObject(request) ? request["app"] : undefined;
  return typeof name === "string" ? { action: "deploy", name } : { action: "admin" };
}

/** Whether a caller has a token without `admin`, which is held to its application's grant. */
export function lacksAdmin(rights: Rights | undefined): boolean {
  return rights?.allows({ action: "admin" }) === false;
}

/** The secret with the settings that a `replicated` service's server has. */
export const APPLIED_SECRET = "REPLICATED_SERVER";
/** The secret with those that it is to get. */
export const WANTED_SECRET = "REPLICATED_WANTED";

/** The prefix of the queues and schedules of programs with `cron`. */
export const CRON_PREFIX = "muster.cron:";

/** Whether a name is reserved for programs with `cron`. */
export function isCronName(name: unknown): boolean {
  return typeof name === "string" && name.startsWith(CRON_PREFIX);
}

/** The refusal for a connection without a token, which may be from a command or a library. */
export const TOKEN_REQUIRED: string =
  "This cluster is secured: provide a token (--token, MUSTER_TOKEN or a library's token option). " +
  "Commands also use a saved `muster login`; libraries only if MUSTER_CONTEXT names it";
