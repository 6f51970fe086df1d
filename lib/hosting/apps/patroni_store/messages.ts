/**
 * The messages between a member's gateway, which accepts Patroni's etcd requests, and the master,
 * which has the store and answers them.
 */
import type { Json, JsonObject } from "../../../base/core/mod.ts";
import {
  integer,
  object,
  oneOf,
  reply,
  type RequestOf,
  singleService,
  string,
  unchecked,
} from "../../../base/core/shapes/mod.ts";
import { APP_STORE_POLL_MS } from "../limits.ts";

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

/** @internal The master's service for gateways. */
export const STORE_SERVICE = singleService("muster.apps-etcd", { from: "member" }, {
  request: object({
    /** The application that the gateway has authenticated. */
    app: string,
    /** The path of its program's request. */
    method: oneOf(...STORE_METHODS),
    /** The body, which the store validates. */
    request: unchecked<Json>(),
  }, {
    /** How long a watch may wait for a change. */
    waitMs: integer(0, APP_STORE_POLL_MS),
  }),
  reply: reply<StoreReply>(),
});

/** A program's request, as its member passes it on. */
export type StoreCall = RequestOf<typeof STORE_SERVICE>;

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
