import type { CarriedPaths, Json, JsonObject, Millis } from "../../base/core/mod.ts";
import {
  KEY_VALUE_SERVICE,
  type KeyValue,
  type Outcome,
  resultOf,
  type StateRequest,
  type WatchRequest,
} from "../../cluster/state/access/mod.ts";
import type { Client } from "./client.ts";

/** A result from the replicated state, with its revision. */
export interface StateAnswer<T> {
  /** The latest revision of the state. */
  readonly revision: number;
  /** The operation's result. */
  readonly result: T;
}

/** The connection and options for state requests. */
export interface StateAsker {
  /** A connection to a member. */
  readonly client: Pick<Client, "call">;
  /** The timeout of each request. */
  readonly timeoutMs: Millis;
  /** The requests' W3C `traceparent`. Default: none. */
  readonly traceparent?: string | undefined;
}

/** Sends a request to the replicated state, and throws a failed outcome as a `ClusterError`. */
export async function askState<T>(
  { client, timeoutMs, traceparent }: StateAsker,
  request: Exclude<StateRequest, WatchRequest>,
  carried?: CarriedPaths,
): Promise<StateAnswer<T>> {
  const body = request as unknown as Json;
  const service = KEY_VALUE_SERVICE;
  const reply = await client.call({ service, body, timeoutMs, traceparent, carried });
  const outcome = reply as unknown as Outcome;
  return { revision: outcome.revision, result: resultOf(outcome) as T };
}

/** An entry in its public form, where `revision` is that of its last write. */
export function entryView({ key, value, modRevision, ...rest }: KeyValue): JsonObject {
  return { key, value, revision: modRevision, ...rest };
}
