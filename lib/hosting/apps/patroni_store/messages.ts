/**
 * The messages between a member's gateway, which accepts Patroni's etcd requests, and the master,
 * which has the store and answers them.
 */
import type { Json, JsonObject } from "../../../base/core/mod.ts";

/** The master's service for gateways: it takes a {@linkcode StoreCall}. */
export const STORE_SERVICE = "muster.apps-etcd";

/** The paths under `/v3/` that the master serves. */
export const STORE_METHODS = [
  "kv/range",
  "kv/put",
  "kv/deleterange",
  "kv/txn",
  "lease/grant",
  "lease/keepalive",
  "watch",
] as const;

/** A program's request, as its member passes it on. */
export type StoreCall = {
  /** The application that the gateway has authenticated. */
  readonly app: string;
  /** The request's path. */
  readonly method: typeof STORE_METHODS[number];
  /** Its body, which the master validates. */
  readonly request: Json;
  /** How long a watch may wait for a change. */
  readonly waitMs?: number;
};

/** The master's answer: etcd's response, or the status with which etcd would refuse. */
export type StoreReply =
  | { readonly response: JsonObject }
  | { readonly status: GrpcStatus; readonly message: string };

/** The names of the gRPC status codes in use. */
export type GrpcStatus =
  | "InvalidArgument"
  | "NotFound"
  | "ResourceExhausted"
  | "OutOfRange"
  | "Unimplemented"
  | "Unavailable"
  | "Unauthenticated";

/**
 * A refused request. Patroni recognizes errors by their text, so messages that begin with
 * `etcdserver:` must stay exactly as etcd has them.
 */
export class StoreError extends Error {
  /** Its gRPC status. */
  readonly status: GrpcStatus;

  /** The program sees `message`. */
  constructor(status: GrpcStatus, message: string) {
    super(message);
    this.status = status;
  }
}
